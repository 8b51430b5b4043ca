// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether replicated durability keeps accepting writes after the loss of one node.
extension Doctor {
  static let durabilityChecks: [Check] = [allReplicas, spareReplica]

  private static let allReplicas: Check = { facts in
    guard facts.writeRule == .all, facts.masterName != nil || facts.cluster != nil else {
      return []
    }
    return [
      Finding(
        .warning, "durability-all", "durability.replicas", "all counts dead replicas too",
        "After any crash, every write returns UNREPLICATED until the node is back or removed. Set "
          + "durability.replicas: in-sync.")
    ]
  }

  private static let spareReplica: Check = { facts in
    guard case .inSync(let minReplicas?) = facts.writeRule, minReplicas > 0 else { return [] }
    var counts = facts.cluster?.shards.map { ($0.master, $0.replicas.count) } ?? []
    if facts.cluster == nil, facts.areReplicasKnown, let master = facts.master {
      counts = [(master.address, facts.nodes.count { $0.priority != 0 } - 1)]
    }
    return counts.filter { $0.1 <= minReplicas }.map { master, count in
      guard count == minReplicas else {
        return Finding(
          .critical, "durability-too-few", master,
          "it has fewer promotable replicas than durability.minReplicas (\(minReplicas))",
          "All writes wait and then fail. Add a replica, or lower durability.minReplicas.")
      }
      return Finding(
        .warning, "durability-no-spare", master,
        "it has no replica beyond the \(minReplicas) that durability.minReplicas requires",
        "Losing one node stops its writes until that node is back. Add a replica, or lower "
          + "durability.minReplicas; with auto, a master outlives its only replica.")
    }
  }
}

extension DeploymentFacts.Server {
  var priority: Int64? { number("replica-priority") ?? infoNumber("slave_priority") }
}
