// SPDX-License-Identifier: Apache-2.0
import Failover

extension Metric {
  /// These are absent unless `cluster.addresses` is set.
  static let cluster: [Metric] = [
    clusterGauge("holdfast_cluster_nodes_known", "Nodes of the cluster.") { $0.nodesKnown },
    clusterGauge("holdfast_cluster_nodes_reachable", "Cluster nodes reachable from this host.") {
      $0.nodesReachable
    },
    clusterGauge("holdfast_cluster_slots_assigned", "Hash slots that belong to a shard, of 16384.")
    { $0.assignedSlotCount },
    Metric(
      name: "holdfast_shard_info", kind: .gauge, help: "1 for the current master of each shard."
    ) { snapshot in
      snapshot.monitor.cluster?.shards.map {
        Sample(1, ("shard", "\($0.index)"), ("master", $0.view.address?.description ?? ""))
      }
    },
    shardGauge("holdfast_shard_serving", "1 while this host has a verified master for the shard.") {
      $0.view.isServing ? 1 : 0
    },
    shardGauge("holdfast_shard_slots", "Hash slots that the shard owns.") { $0.slots.slotCount },
    shardGauge("holdfast_shard_replicas_promotable", "The shard's replicas that could be promoted.")
    { $0.promotableCount },
    shardGauge(
      "holdfast_shard_generation", "Increases with each new or restarted master of the shard."
    ) { Int(clamping: $0.view.generation) },
  ]

  private static func clusterGauge(
    _ name: String, _ help: String, _ value: @escaping @Sendable (ClusterStatus) -> Int
  ) -> Metric {
    Metric(name: name, kind: .gauge, help: help) { $0.monitor.cluster.map { [Sample(value($0))] } }
  }

  private static func shardGauge(
    _ name: String, _ help: String, _ value: @escaping @Sendable (ClusterStatus.Shard) -> Int
  ) -> Metric {
    Metric(name: name, kind: .gauge, help: help) { snapshot in
      snapshot.monitor.cluster?.shards.map { Sample(value($0), ("shard", "\($0.index)")) }
    }
  }
}

extension ClusterStatus {
  /// One sample for each replica's address, unless its value is unknown.
  func replicaSamples(_ value: (Replica) -> Int64?) -> [Metric.Sample] {
    // A replaced node keeps its address until it is forgotten, and a label must not repeat.
    var byAddress: [String: Replica] = [:]
    for replica in shards.flatMap(\.replicas)
    where byAddress[replica.address.description]?.isLinked != true {
      byAddress[replica.address.description] = replica
    }
    return byAddress.keys.sorted().compactMap { address in
      byAddress[address].flatMap(value).map { Metric.Sample($0, ("replica", address)) }
    }
  }
}
