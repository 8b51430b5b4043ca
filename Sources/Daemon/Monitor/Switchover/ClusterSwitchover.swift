// SPDX-License-Identifier: Apache-2.0

import Failover

// A daemon's use of ``ShardHandover``.
extension TopologyMonitor {
  /// Starts a shard's switchover, and returns the replica that is to be promoted.
  ///
  /// - Parameters:
  ///   - successor: If set, no other replica is considered.
  ///   - allowsLag: Whether to use a replica that has not caught up within two seconds.
  package func commandSwitchover(
    from master: NodeAddress, to successor: NodeAddress? = nil, allowsLag: Bool
  ) async throws(FailoverRefusal) -> NodeAddress {
    let handover = try await prepareHandover(
      allowsLag ? .forced : .requested, from: master, toOneOf: successor.map { [$0] })
    try await start(handover, by: .max)
    return handover.successor.address
  }

  /// Changes nothing.
  func prepareHandover(
    _ purpose: SwitchoverPurpose, from master: NodeAddress, toOneOf successors: [NodeAddress]?
  ) async throws(FailoverRefusal) -> ShardHandover {
    guard let cluster = status.cluster else {
      throw FailoverRefusal("the cluster is not known yet")
    }
    let plan = ShardSwitchover(master: master, in: cluster)
    if let obstacle = plan.obstacle { throw FailoverRefusal(obstacle) }
    let allowed = plan.candidates.filter { successors?.contains($0) ?? true }
    let healthy = allowed.filter { !nodeSpeeds.slow.contains($0) }
    var site = ShardHandover.Site(
      master: master, successors: [healthy.isEmpty ? allowed : healthy], nodeLinks: nodeLinks)
    let serving: [NodeAddress] = cluster.shards.filter(\.view.isServing).compactMap(\.view.address)
    site.otherMasters = serving.filter { $0 != master }
    return try await ShardHandover(site, purpose: purpose)
  }

  /// Returns when the successor has accepted. Its election is followed in the background.
  ///
  /// - Parameter deadline: No failover is requested after this time.
  func start(_ handover: ShardHandover, by deadline: Int64) async throws(FailoverRefusal) {
    let plan = status.cluster.map { ShardSwitchover(master: handover.master.address, in: $0) }
    let (all, slow) = (plan?.candidates ?? [], nodeSpeeds.slow)
    let replicas: [[NodeAddress]] = [all.filter { !slow.contains($0) }, all.filter(slow.contains)]
    // Posted first, because a probe may see the promotion before the reply is read here.
    try await handover.start(by: deadline) {
      inbox.post(.switchoverRequested(replica: handover.successor.address))
    }
    Task {
      try? await handover.supersedeIfUnknown(withOneOf: replicas) {
        inbox.post(.switchoverRequested(replica: $0))
      }
    }
  }
}
