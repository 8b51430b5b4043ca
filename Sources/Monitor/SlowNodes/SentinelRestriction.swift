// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Performs what `VoteOnlySentinel` decides.
extension TopologyMonitor {
  private static let restrictionAttemptsMax = 10
  private static let restrictionRetryMilliseconds: Int64 = 5000

  func restrictSickSentinel(following updates: AsyncStream<TrackerStatus>) async {
    guard configuration.avoidsSlowNodes, case .sentinels(_, let name) = configuration.mode else {
      return
    }
    var (decider, retryAt) = (VoteOnlySentinel(), Int64.min)
    var attempted = VoteOnlySentinel.Decision.stay
    for await status in updates {
      let now = Self.nowMilliseconds
      let decision = decider.decide(status.sentinels, nodeSpeeds, now: now)
      if decision == .observe { requestNodeSpeeds() }
      guard case .set(let sentinel, let isVoteOnly) = decision,
        now >= retryAt || decision != attempted,
        !isVoteOnly || configuration.areWritesReplicated()
      else { continue }
      (attempted, retryAt) = (decision, now + Self.restrictionRetryMilliseconds)
      for _ in 0..<Self.restrictionAttemptsMax where !Task.isCancelled {
        do throws(ConnectionError) {
          try await set(sentinel, isVoteOnly: isVoteOnly, masterName: name)
          break
        } catch {
          if error.failure != .timedOut { break }
        }
      }
    }
  }

  /// Idempotent, so several daemons may do this together. Doctor reports a missing permission.
  private func set(_ sentinel: NodeAddress, isVoteOnly: Bool, masterName: String)
    async throws(ConnectionError)
  {
    let (link, timeout) = (try await sentinelLinks.open(sentinel), ServerLinks.replyMilliseconds)
    let fields = try await link.ask(
      [["SENTINEL", "MASTER", masterName]], timeoutMilliseconds: timeout)
    guard let record = fields.first.flatMap({ MasterRecord($0) }) else { return }
    if record.isVoteOnly != isVoteOnly {
      let quorum = record.quorum + (isVoteOnly ? VoteOnlySentinel.quorumOffset : 0)
      let replies = try await link.ask([["SENTINEL", "SET", masterName, "quorum", "\(quorum)"]])
      if case .error? = replies.first { return }
      configuration.onVoteOnly(sentinel, isVoteOnly)
    }
    report(LinkReport(generation: 0, request: .replicas))
  }
}
