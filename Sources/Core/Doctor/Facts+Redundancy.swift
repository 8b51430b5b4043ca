// SPDX-License-Identifier: Apache-2.0
import Failover

extension DeploymentFacts {
  /// The daemon's verdict, or for `holdfast init`, the one that a new daemon would reach.
  var redundancy: Redundancy {
    if let reportedRedundancy { return reportedRedundancy }
    let placement = Redundancy(layout, writeRule)
    return placement.isAtRisk ? placement : nodeRisk ?? placement
  }

  /// The problem and its fix, if the quorum is so low that losing one host would stop writes.
  var lowQuorumRefusal: String? {
    guard case .atRisk(let reason, let advice) = layout.quorumRisk(writeRule) else { return nil }
    return "The sentinels' quorum is too low: \(reason). \(advice)"
  }

  private var layout: ServerLayout {
    guard let cluster else {
      let quorum = reachableSentinels.compactMap { $0.number("quorum") }.max() ?? 0
      let ready = reachableSentinels.filter { !$0.isTilted && !$0.hasFlag("s_down") }.map(
        \.nodeAddress)
      let isolated = isolatedSentinels.map(\.nodeAddress)
      var voters = ServerLayout.Voters(
        ready: ready, knownCount: sentinels.count, quorum: Int(quorum))
      voters.quorumMin = reachableSentinels.compactMap { $0.number("quorum") }.min().map { Int($0) }
      // NOQUORUM names no peers, so assume that the sentinel is cut off in both directions.
      for sentinel in ready {
        let peers = isolated.contains(sentinel) ? ready : isolated
        voters.unreachablePeers[sentinel] = peers.filter { $0 != sentinel }
      }
      let shards = master.map { master in [shard(master) { $0.address != master.address }] }
      return ServerLayout(isCluster: false, voters: voters, shards: shards ?? [])
    }
    let shards = cluster.shards.compactMap { listed in
      reachableNodes.first { $0.address == listed.master }.map { master in
        shard(master) { listed.replicas.contains($0.address) }
      }
    }
    let voters = ServerLayout.Voters(ready: shards.map(\.master), knownCount: cluster.shards.count)
    return ServerLayout(isCluster: true, voters: voters, shards: shards)
  }

  private func shard(_ master: Server, isReplica: (Server) -> Bool) -> ServerLayout.Shard {
    let replicas = nodes.filter(isReplica).map { node in
      let inCluster = node.settings["cluster-replica-no-failover"] == "yes" ? 0 : 1
      return ServerLayout.Replica(
        address: node.nodeAddress, priority: cluster == nil ? Int(node.priority ?? 100) : inCluster,
        isInSync: node.failure == nil && node.info["master_link_status"] == "up",
        isConnected: node.info["master_sync_in_progress"] == "1")
    }
    return ServerLayout.Shard(
      master: master.nodeAddress, replicas: replicas,
      minReplicasToWrite: Int(master.number("min-replicas-to-write") ?? 0))
  }
}

extension DeploymentFacts.Server {
  fileprivate var nodeAddress: NodeAddress { NodeAddress(host: host, port: port) }
}
