// SPDX-License-Identifier: Apache-2.0

/// Finds out whether the replicas that have disconnected from a shard's master were promoted.
///
/// A replica that is loading or whose host is rebooting cannot answer that itself. But the winner
/// of an election informs all nodes as it disconnects (`clusterFailoverReplaceYourMaster`), so
/// there is no winner if a majority of the masters still names this master afterward.
struct AbsentReplicas {
  private enum State: Equatable {
    case unexplained(since: Int64)
    case notPromoted
  }

  /// The time that a winner's announcement gets to reach the masters.
  static let announcementMilliseconds: Int64 = 250
  /// Workers repeat their reports at least this often while writes wait.
  private static let reportMilliseconds: Int64 = 1000

  /// By node ID.
  private var states: [String: State] = [:]
  private var awaitedUntil = Int64.min
  /// Whether to ask the masters. All hosts share them, so they are asked only after a report.
  private(set) var needsVotes = false

  /// A worker has reported that its view of the shard may be stale.
  mutating func reported(at now: Int64) { awaitedUntil = now + Self.reportMilliseconds }

  func isPromotionRuledOut(_ replica: ClusterMember) -> Bool { states[replica.id] == .notPromoted }

  /// - Parameter votes: When each voter that names the master was asked, and how many are needed.
  mutating func update(
    master: ClusterMember, _ followers: [ClusterMember], _ probes: ClusterProbes, at now: Int64,
    votes: () -> (askedAt: [Int64], majority: Int)
  ) {
    let previous = states
    (states, needsVotes) = ([:], false)
    // A master that does not answer may be replaced meanwhile, so earlier votes no longer count.
    guard let identity = probes.identity(of: master),
      identity.distinctReplicaCount < followers.count
    else { return }
    for replica in followers where !replica.isMaster {
      if identity.replicas.contains(where: { $0.address == replica.address && $0.offset != nil }) {
        continue
      }
      let state = previous[replica.id] ?? .unexplained(since: now)
      states[replica.id] = state
      guard case .unexplained(let since) = state, now < awaitedUntil, !replica.isFailed,
        probes.failure(of: replica) != nil
      else { continue }
      let (times, majority) = votes()
      if times.count(where: { $0 >= since + Self.announcementMilliseconds }) >= majority {
        states[replica.id] = .notPromoted
      } else {
        needsVotes = true
      }
    }
  }
}
