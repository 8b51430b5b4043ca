// SPDX-License-Identifier: Apache-2.0

/// What one sentinel last reported about its master.
struct SentinelReport: Equatable {
  /// A sentinel pings the master every second. After this long without a reply it has lost contact,
  /// whatever its flags say.
  private static let silentAfterMilliseconds: Int64 = 2000

  var epoch: UInt64
  var master: NodeAddress
  var masterRunID: String?
  var flags: InstanceFlags
  var failoverState: String?
  var quorum: Int
  var otherSentinels: Int
  var downAfterMilliseconds: Int64
  /// How long the master had not answered the sentinel.
  var silentMilliseconds: Int64
  var failoverTimeoutMilliseconds: Int64
  var receivedAt: Int64
  /// When the poll was sent. The report may be that old.
  var askedAt = Int64.min

  var claim: Claim { Claim(address: master, epoch: epoch) }
  var isMasterDown: Bool { !flags.isDisjoint(with: [.subjectivelyDown, .objectivelyDown]) }
  var isFailingOver: Bool { flags.contains(.failoverInProgress) }

  /// Whether the sentinel may mark the master as down before it reconnects, which it tries once a
  /// second (`sentinel.c`, `sentinelReconnectInstance`).
  var maySoonMarkDown: Bool {
    flags.contains(.disconnected) && silentMilliseconds + 1500 > downAfterMilliseconds
  }

  /// Whether the leader has selected a replica that it does not report as the master yet.
  var hasSelectedReplica: Bool { isReplacingMaster && failoverState != "select_slave" }

  /// Whether the leader is about to replace the node that it still reports. `wait_start` does not
  /// count, because a failover without enough votes stays there for ten seconds and then aborts.
  var isReplacingMaster: Bool {
    isFailingOver
      && ["select_slave", "send_slaveof_noone", "wait_promotion"].contains(failoverState)
  }

  var opinion: TrackerStatus.Sentinel.Opinion {
    if isFailingOver { return .leads }
    if flags.contains(.objectivelyDown) { return .quorumDown }
    if flags.contains(.subjectivelyDown) { return .down }
    return flags.contains(.disconnected) || silentMilliseconds >= Self.silentAfterMilliseconds
      ? .silent : .up
  }
}

/// One report for each reachable sentinel of this deployment, in no particular order.
typealias Votes = [SentinelReport]

extension Votes {
  var isAnyFailingOver: Bool { contains(where: \.isFailingOver) }

  func supporting(_ master: NodeAddress, since: Int64) -> Votes {
    filter { $0.master == master && $0.receivedAt >= since }
  }

  func isReplacing(_ master: NodeAddress) -> Bool {
    contains { $0.master == master && $0.isReplacingMaster }
  }

  /// The lower median of a setting, so that a single deviating sentinel decides nothing.
  func median<Number: Comparable>(_ setting: (SentinelReport) -> Number) -> Number? {
    isEmpty ? nil : map(setting).sorted()[(count - 1) / 2]
  }
}
