// SPDX-License-Identifier: Apache-2.0

/// Decides whether a shard's best replica would win the next election. Writes skip a slow replica
/// only then, because it stands a second later and wins if the best one cannot.
struct ElectionOutlook {
  /// A node stands only once in four times the recommended `cluster-node-timeout` (`cluster.c`,
  /// `clusterHandleSlaveFailover`).
  private static let barredMilliseconds: Int64 = 2 * VoteCooldown.milliseconds

  private var epoch: UInt64?
  /// When this host learned of the last two elections. Each one raises the epoch, even if it fails.
  private var seenAt: [Int64] = []
  private var failedMasterIDs: Set<String> = []
  /// Every replica of a failed master schedules an election, and is barred even if it never stands.
  private var failedAt = Int64.min / 2

  mutating func update(_ input: ClusterInput, _ probes: ClusterProbes) {
    let reported: [UInt64] = input.members.all.compactMap {
      probes[$0.address]?.lastTopology?.reply.topology?.currentEpoch
    }
    guard let current = reported.max() else { return }
    // At startup, any election since the cluster's creation may be recent.
    let known = min(current, epoch ?? UInt64(input.voters.count))
    seenAt = (seenAt + Array(repeating: input.now, count: Int(min(2, current - known)))).suffix(2)
    let failed = Set(input.members.all.filter { $0.isMaster && $0.isFailed }.map(\.id))
    if !failed.isSubset(of: failedMasterIDs) || epoch == nil && current > known {
      failedAt = input.now
    }
    (epoch, failedMasterIDs) = (current, failed)
  }

  func favorsBestReplica(of master: ClusterMember, among voters: [ClusterMember], now: Int64)
    -> Bool
  {
    guard now - failedAt >= Self.barredMilliseconds else { return false }
    // Otherwise a replica is barred if it has lost an election, or has won one and been replaced.
    let recentCount = seenAt.count { now - $0 < Self.barredMilliseconds }
    guard recentCount == 0 || recentCount == 1 && voters.contains(where: { $0.epoch == epoch })
    else { return false }
    // The elections after a host's loss compete for one epoch. Without a majority, there are none.
    let lostTogether = voters.count { $0.address?.host == master.address?.host }
    return lostTogether == 1 || 2 * lostTogether >= voters.count
  }
}

extension ClusterInput {
  /// The slow nodes that this master's writes need not wait for.
  func avoidedReplicas(of master: ClusterMember) -> Set<NodeAddress> {
    let avoided = speeds.avoided
    return avoided.isEmpty || outlook.favorsBestReplica(of: master, among: voters, now: now)
      ? avoided : []
  }
}
