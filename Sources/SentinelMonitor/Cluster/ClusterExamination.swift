// SPDX-License-Identifier: Apache-2.0

import Doctor
import Failover
import RESP

extension DeploymentFacts.Server {
  /// Parses the `ACL DRYRUN` replies for these commands. An error says nothing about a permission.
  mutating func readClusterPermissions(_ replies: [RESPValue], for commands: [String]) {
    for (command, reply) in zip(commands, replies) {
      if case .error = reply { continue }
      if reply.text != "OK" { missingPermissions?.append(command) }
    }
  }
}

extension SentinelMonitor {
  /// Queries all nodes of the cluster concurrently.
  func examineCluster() async -> DeploymentFacts {
    let status = status.cluster
    // A node's `masterauth` is tested only at the other nodes of its shard.
    var nodes: [(address: NodeAddress, peers: [NodeAddress])] = []
    for shard in status?.shards ?? [] {
      let all: [NodeAddress] =
        [shard.view.address].compactMap { $0 } + shard.replicas.map(\.address)
      for node in all { nodes.append((address: node, peers: all.filter { $0 != node })) }
    }
    if nodes.isEmpty {
      // A missing permission may be the reason why no shard is known.
      for seed in configuration.cluster?.seeds ?? [] { nodes.append((address: seed, peers: [])) }
    }
    var facts = DeploymentFacts()
    facts.nodes = await inOrder(nodes) { node in
      await self.ask(clusterNode: node.address, peers: node.peers)
    }
    facts.cluster = ClusterFacts()
    facts.cluster?.shards = (status?.owners ?? []).map { shard in
      ClusterFacts.Shard(
        master: shard.view.address?.description ?? "shard \(shard.index)",
        replicas: shard.replicas.map(\.address.description))
    }
    facts.cluster?.servingShardCount = status?.servingShardCount ?? 0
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
    if report.missingPermissions != nil {
      let user = configuration.redisCredentials()?.username ?? "default"
      let needs = ClusterFacts.neededCommands(withFastFailover: configuration.haste == .refused)
      let trials: [[String]] = needs.map { need in
        let arguments: [String] = need.split(separator: " ").map { String($0) }
        return ["ACL", "DRYRUN", user] + arguments
      }
      let answer = try? await ask(dialer, trials)
      report.readClusterPermissions(answer?.replies ?? [], for: needs)
    }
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
