// SPDX-License-Identifier: Apache-2.0
import Failover
import Wording

extension ClusterStatus {
  /// The rows of the status page's node table: each master, followed by its replicas.
  var nodes: [Node] { shards.flatMap { [$0.masterNode] + $0.replicaNodes } }

  /// The whole cluster as one box of the topology diagram.
  func node(_ health: Health) -> Node {
    Node(
      role: "Cluster", name: "\(nodesReachable) of \(nodesKnown) nodes up", tone: health.tone,
      state: "\(servingShardCount) of \(counted(owners.count, "shard")) serving")
  }
}

extension ClusterStatus.Shard {
  fileprivate var masterNode: Node {
    Node(
      role: "Shard \(index) master", name: view.address?.description ?? "Unknown",
      tone: view.isServing ? .good : .bad, state: view.isServing ? "Serving" : "Unavailable",
      details: reason ?? "\(counted(slots.slotCount, "slot")), epoch \(epoch)")
  }

  fileprivate var replicaNodes: [Node] {
    replicas.map { replica in
      let (tone, state): (Tone, String) =
        replica.failure != nil
        ? (.bad, "Unreachable")
        : replica.isLinked ? (.good, "Replicating") : (.warning, "Not replicating")
      return Node(
        role: "Shard \(index) replica", name: "\(replica.address)", tone: tone, state: state,
        details: replica.failure
          ?? (replica.isPromotable ? "Can be promoted" : "Cannot be promoted"))
    }
  }
}
