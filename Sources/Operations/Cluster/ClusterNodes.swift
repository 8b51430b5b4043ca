// SPDX-License-Identifier: Apache-2.0
import Failover
import Wording

extension ClusterStatus {
  /// The rows of the status page's node table: each master, followed by its replicas.
  func nodes(failingAt failing: Set<String>) -> [Node] {
    shards.flatMap { [$0.masterNode(failingAt: failing)] + $0.replicaNodes }
  }

  /// The whole cluster as one box of the topology diagram.
  func node(_ health: Health) -> Node {
    Node(
      role: "Cluster", name: "\(nodesReachable) of \(nodesKnown) nodes up", tone: health.tone,
      state: "\(servingShardCount) of \(counted(owners.count, "shard")) serving")
  }
}

extension ClusterStatus.Shard {
  fileprivate func masterNode(failingAt failing: Set<String>) -> Node {
    let name = view.address?.description ?? "Unknown"
    let (tone, state): (Tone, String) =
      !view.isServing
      ? (.bad, "Unavailable")
      : failing.contains(name) ? (.bad, "Requests failing") : (.good, "Serving")
    return Node(
      role: "Shard \(index) master", name: name, tone: tone, state: state,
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
