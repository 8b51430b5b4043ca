// SPDX-License-Identifier: Apache-2.0

/// Decides whether a shard's best replica would win the next election. Only then may writes skip a
/// slow replica, which starts its own election a second later and wins if the best one cannot.
struct ElectionOutlook {
  /// How long a node is barred from starting another election: four times the recommended
  /// `cluster-node-timeout` (`cluster.c`, `clusterHandleSlaveFailover`).
  private static let barredMilliseconds: Int64 = 2 * VoteCooldown.milliseconds

  private var epoch: UInt64?
  /// When this host learned of the last two elections. Each one raises the epoch, even if it fails.
  private var seenAt: [Int64] = []
  private var failedMasterIDs: Set<String> = []
  /// When a master last failed. Each of its replicas then schedules an election, and is barred from
  /// the next one even if it never requests votes.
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
    // Without a master's failure, a replica is barred only if it has lost an election, or has won
    // one and been replaced.
    let recentCount = seenAt.count { now - $0 < Self.barredMilliseconds }
    guard recentCount == 0 || recentCount == 1 && voters.contains(where: { $0.epoch == epoch })
    else { return false }
    // If a host with several masters fails, their elections compete for one epoch. If the remaining
    // masters are no majority, no election takes place.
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
