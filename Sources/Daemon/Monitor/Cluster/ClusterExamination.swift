// SPDX-License-Identifier: Apache-2.0

import Doctor
import Failover
import RESP

extension TopologyMonitor {
  /// Queries all nodes of the cluster concurrently.
  func examineCluster(_ known: DeploymentFacts) async -> DeploymentFacts {
    let status = status.cluster
    // A node's `masterauth` is tested only at the other nodes of its shard.
    let foreign = status?.foreignAddresses ?? []
    var nodes: [(address: NodeAddress, peers: [NodeAddress])] = []
    for shard in status?.shards ?? [] {
      let all: [NodeAddress] =
        [shard.view.address].compactMap { $0 } + shard.replicas.map(\.address)
      let own = all.filter { !foreign.contains($0) }
      for node in all { nodes.append((address: node, peers: own.filter { $0 != node })) }
    }
    if nodes.isEmpty {
      // A missing permission may be the reason why no shard is known.
      for seed in configuration.cluster?.seeds ?? [] { nodes.append((address: seed, peers: [])) }
    }
    var facts = known
    facts.cluster = ClusterFacts()
    let permissions = known.features.permissions(in: .cluster)
    facts.nodes = await inOrder(nodes) { [known = facts] node in
      guard foreign.contains(node.address) else {
        return await self.ask(clusterNode: node.address, peers: node.peers, permissions, known)
      }
      var server = DeploymentFacts.Server(node.address)
      server.failure = ClusterFacts.foreignFailure
      return server
    }
    facts.cluster?.awaitsAcceptance = status?.awaitsAcceptance == true
    facts.cluster?.shards = (status?.owners ?? []).map { shard in
      ClusterFacts.Shard(
        master: shard.view.address?.description ?? "shard \(shard.index)",
        replicas: shard.replicas.map(\.address.description))
    }
    facts.cluster?.servingShardCount = status?.servingShardCount ?? 0
    for seed in status?.unusableSeeds ?? [] {
      facts.cluster?.seedFailures[seed.address.description] = seed.failure
    }
    return facts
  }

  /// The value of a node's numeric setting; nil if it cannot be read.
  package func setting(_ name: String, at address: NodeAddress) async -> Int64? {
    let dialer = Dialer(node: address, .operators, configuration, group)
    let answer = try? await ask(dialer, [["CONFIG", "GET", name]])
    return answer?.replies.first?.dictionary?[name]?.integerValue
  }

  /// Returns a node's replies, or nil if it does not answer.
  package func replies(to commands: [[String]], at address: NodeAddress) async -> [RESPValue]? {
    try? await ask(Dialer(node: address, .operators, configuration, group), commands).replies
  }

  private func ask(
    clusterNode address: NodeAddress, peers: [NodeAddress], _ permissions: [Permission],
    _ known: DeploymentFacts
  ) async -> DeploymentFacts.Server {
    var report = await ask(node: address, besides: peers, permissions, known)
    // A cluster has one database.
    report.missingPermissions?.removeAll { $0 == "SELECT" }
    let commands = [["CLUSTER", "INFO"], ["CLUSTER", "NODES"]]
    let dialer = Dialer(node: address, .operators, configuration, group)
    if report.failure == nil {
      let user = configuration.redisCredentials()?.username ?? "default"
      // Scripts rely on the code and the exit status of the finding for this command.
      let needs = Permission.cluster + permissions.filter { $0 == .clusterFailover }
      do throws(ConnectionError) {
        let missing = try await deniedPermissions(of: needs, user: user, dialer)
          .filter { $0.cause != .absent }.map(\.permission.name)
        if !missing.isEmpty {
          report.missingPermissions = (report.missingPermissions ?? []) + missing
        }
      } catch {
        report.failure = error.failure.reason
      }
    }
    guard report.failure == nil, let replies = try? await ask(dialer, commands).replies else {
      return report
    }
    report.info["cluster_slots_assigned"] = replies[0].infoField("cluster_slots_assigned")
    let table = ClusterNodeTable(replies[1].text ?? "", from: address, usesTLS: false)
    report.info[ClusterFacts.openSlotsField] = table?.myself?.openSlots.slotList
    report.info[ClusterFacts.nodeIDField] = table?.myself?.id
    let flagged = table?.nodes.filter { $0.isSuspected || $0.isFailed }
    report.info[ClusterFacts.flaggedNodesField] = flagged?.map(\.id).joined(separator: " ")
    let replaced = table?.nodes.filter { $0.address == nil && $0.slots.isEmpty }
    report.info[ClusterFacts.replacedNodesField] = replaced?.map(\.id).joined(separator: " ")
    return report
  }
}
