// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Performs what `VoteOnlySentinel` decides.
extension TopologyMonitor {
  private static let restrictionAttemptsMax = 10
  private static let restrictionRetryMilliseconds: Int64 = 5000

  func restrictSickSentinel(following updates: AsyncStream<TrackerStatus>) async {
    guard configuration.policy.avoidsSlowNodes, case .sentinels(_, let name) = configuration.mode
    else {
      return
    }
    var (decider, retryAt) = (VoteOnlySentinel(), Int64.min)
    var attempted = VoteOnlySentinel.Decision.stay
    for await status in updates {
      let now = Self.nowMilliseconds
      let decision = decider.decide(status.sentinels, nodeSpeeds, now: now)
      if decision == .observe { requestNodeSpeeds() }
      guard case .change(let sentinel, let old, let new) = decision,
        now >= retryAt || decision != attempted,
        new != .active || configuration.areWritesReplicated()
      else { continue }
      (attempted, retryAt) = (decision, now + Self.restrictionRetryMilliseconds)
      // Only activating a restriction is retried. The other changes need a current observation.
      for _ in 0..<(new == .active ? Self.restrictionAttemptsMax : 1) where !Task.isCancelled {
        do throws(ConnectionError) {
          try await change(sentinel, from: old, to: new, masterName: name)
          break
        } catch {
          if error.failure != .timedOut { break }
        }
      }
    }
  }

  /// Idempotent, so several daemons may do this together. Doctor reports a missing permission.
  private func change(
    _ sentinel: NodeAddress, from old: QuorumRestriction, to new: QuorumRestriction,
    masterName: String
  ) async throws(ConnectionError) {
    let link = try await sentinelLinks.open(sentinel)
    // The read and the write each get half of the time.
    let limit = QuorumRestriction.changeMillisecondsMax / 2
    let askedAt = Self.nowMilliseconds
    let fields = try await link.ask(
      [["SENTINEL", "MASTER", masterName]], timeoutMilliseconds: ServerLinks.replyMilliseconds)
    guard let record = fields.first.flatMap({ MasterRecord($0) }) else { return }
    // A change that is late, as after a stall, could overwrite another daemon's.
    if record.restriction == old, Self.nowMilliseconds - askedAt <= limit {
      let quorum = record.quorum + new.rawValue
      let replies = try await link.ask(
        [["SENTINEL", "SET", masterName, "quorum", "\(quorum)"]], timeoutMilliseconds: limit)
      if case .error? = replies.first { return }
      if old.isVoteOnly != new.isVoteOnly { configuration.onVoteOnly(sentinel, new.isVoteOnly) }
    }
    report(LinkReport(generation: 0, event: .replicasWanted))
  }
}
