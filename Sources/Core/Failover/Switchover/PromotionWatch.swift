// SPDX-License-Identifier: Apache-2.0

/// Decides what a handover does between its request and the promotion. Times are in milliseconds.
package struct PromotionWatch: Sendable {
  /// What to do after a poll of the leader.
  package enum Step: Sendable, Equatable {
    case wait
    /// Move the other replicas to the one that the leader has selected.
    case follow(NodeAddress)
    /// Make the leader abort its failover, which is stuck.
    case abort(SentinelPoll)
    /// Point the moved replicas back at the old master.
    case giveBack
    /// The leader has aborted the failover.
    case fail
    /// The leader reports this new master. Ask the other sentinels.
    case confirm(NodeAddress)
    /// The leader does not answer. Unless another sentinel reports a new master, connect again.
    case reconnect(givesBack: Bool)
  }

  /// A leader sees its promotion within about 1.3 s. After this time it counts as stuck.
  private static let stuckMilliseconds: Int64 = 4000

  private let oldMaster: NodeAddress?
  private let freeze: WriteFreeze
  /// Renewals of the pause end here, so that a slow failover does not keep a healthy master paused.
  private let renewalsEnd: Int64
  private let stuckAt: Int64
  private var hasLeaderDied = false
  private var hasSentAbort = false

  /// - Parameter oldMaster: The master that the leader reported before the request.
  package init(
    oldMaster: NodeAddress?, freeze: WriteFreeze, renewalMilliseconds: Int64, now: Int64
  ) {
    (self.oldMaster, self.freeze) = (oldMaster, freeze)
    (renewalsEnd, stuckAt) = (now + renewalMilliseconds, now + Self.stuckMilliseconds)
  }

  package func shouldRenew(_ pause: WritePause?, at now: Int64) -> Bool {
    guard now < renewalsEnd, let pause, pause.isRenewable else { return false }
    return freeze == .renewed || pause.isExpiring(at: now)
  }

  /// - Parameter poll: Nil if the leader has not answered.
  package mutating func step(after poll: SentinelPoll?, at now: Int64) -> Step {
    let isStuck = !hasSentAbort && now >= stuckAt
    guard let poll, let named = poll.master else {
      return .reconnect(givesBack: isStuck || hasLeaderDied)
    }
    guard named == oldMaster else { return .confirm(named) }
    guard poll.record?.flags.contains(.failoverInProgress) == true else { return .fail }
    if hasSentAbort { return .giveBack }
    if isStuck {
      hasSentAbort = true
      return .abort(poll)
    }
    let selected = poll.replicas?.first { $0.flags.contains(.promoted) }
    return selected.map { .follow($0.address) } ?? .wait
  }

  /// A refused connection shows that the leader's process has died.
  package mutating func reconnectFailed(_ failure: ProbeFailure) {
    hasLeaderDied = failure == .refused
  }
}
