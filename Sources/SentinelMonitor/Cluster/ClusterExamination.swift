// SPDX-License-Identifier: Apache-2.0

import Doctor
import Failover
import RESP

extension SentinelMonitor {
  /// Queries all nodes of the cluster concurrently.
  func examineCluster() async -> DeploymentFacts {
    let status = status.cluster
    // A node's `masterauth` is tested only at the other nodes of its shard.
    let nodes = (status?.shards ?? []).flatMap { shard in
      let all = [shard.view.address].compactMap { $0 } + shard.replicas.map(\.address)
      return all.map { node in (address: node, peers: all.filter { $0 != node }) }
    }
    var facts = DeploymentFacts()
    facts.nodes = await inOrder(nodes) { await self.ask(clusterNode: $0.address, peers: $0.peers) }
    facts.cluster = ClusterFacts()
    facts.cluster?.shards = (status?.owners ?? []).map { shard in
      ClusterFacts.Shard(
        master: shard.view.address?.description ?? "shard \(shard.index)",
        replicas: shard.replicas.map(\.address.description))
    }
    return facts
  }

  private func ask(
    clusterNode address: NodeAddress, peers: [NodeAddress]
  ) async -> DeploymentFacts.Server {
    var report = await ask(node: address, besides: peers)
    // A cluster has one database.
    report.missingPermissions?.removeAll { $0 == "SELECT" }
    let commands =
      [["CLUSTER", "INFO"], ["CLUSTER", "NODES"]]
      + ClusterFacts.parameters.map { ["CONFIG", "GET", $0] }
    let dialer = Dialer(node: address, .operators, configuration, group)
    guard report.failure == nil, let replies = try? await ask(dialer, commands).replies else {
      return report
    }
    report.info["cluster_slots_assigned"] = replies[0].infoField("cluster_slots_assigned")
    let table = ClusterNodeTable(replies[1].text ?? "", from: address, usesTLS: false)
    report.info[ClusterFacts.openSlotsField] = table?.myself?.openSlots.slotList
    for reply in replies.dropFirst(2) {
      for (key, value) in reply.dictionary ?? [:] { report.settings[key] = value.text }
    }
    return report
  }
}
