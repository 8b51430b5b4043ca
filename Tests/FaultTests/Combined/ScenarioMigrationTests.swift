// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Scenarios
import TestSupport
import Testing

/// The lab must finish a migration whose source was isolated, whatever the order of the cluster's
/// messages is. These tests force the rare orders, and run without a daemon.
@Suite(.faultTest, .fullTier)
struct ScenarioMigrationTests {
  /// The target believes that the old master still owns the open slot, so its `UPDATE` message
  /// takes all slots but that one. The old master then loses its last slot separately, which Redis
  /// 7.0 does not recognize as a failover (`cluster.c`, `clusterUpdateSlotsConfigWith`).
  @Test func replacedSourceHearsFromTargetFirst() async throws {
    try await withOpenSlot { migration, cluster, source, replica, target in
      try cluster.partition([source])
      try await eventually("\(target) learning of the promotion", every: 50) {
        try await flags(of: replica, at: target).contains("master")
      }
      for (node, peer) in [(source, target), (target, source)] {
        let (relay, address) = (try #require(cluster.busRelay(of: node)), try #require(peer.source))
        relay.cutSources.remove(address)
      }
      try await eventually("\(source) losing slots", every: 50) {
        let slots = try await cluster.shards().first { $0.master === source }?.slots ?? []
        return slots.joined().count <= 1
      }
      try cluster.partition([])

      try await migration.finish()
      try await migration.servers.settle()
      #expect(try await cluster.owner(of: migration.slot) === target)
      #expect(try await migration.servers.nodes(of: migration.fault.shard).master === replica)
    }
  }

  @Test func migrationWaitsWhileSourceCanBeReplaced() async throws {
    try await withOpenSlot { migration, cluster, source, replica, target in
      // Stands in for an election that starts late.
      try await replica.query(["CONFIG", "SET", "cluster-replica-no-failover", "yes"])
      try cluster.partition([source])
      try await eventually("\(replica) marking \(source) as failed", every: 50) {
        try await flags(of: source, at: replica).contains("fail")
      }
      try cluster.partition([])

      try await migration.finish()
      #expect(try await flags(of: source, at: replica) == ["master"])
      #expect(try await cluster.owner(of: migration.slot) === target)
    }
  }

  private func withOpenSlot(
    _ body:
      @Sendable (
        ScenarioMigration, RedisCluster, _ source: Node, _ replica: Node, _ target: Node
      ) async throws -> Void
  ) async throws {
    // Any scenario with one replica per master, an open slot and a partition will do.
    let scenario = Scenario(seed: 33, mode: .cluster, setup: .drawn())
    try #require(scenario.settings.replicas == 1)
    let fault = try #require(scenario.faults.first { $0.kind == .openSlot })
    try await ScenarioServers.with(scenario) { servers in
      let cluster = try #require(servers.cluster)
      let (source, replicas) = try await servers.nodes(of: fault.shard)
      let target = try await servers.nodes(of: fault.targetShard).master
      let migration = ScenarioMigration(servers: servers, fault: fault)
      _ = try await cluster.openSlots([migration.slot], to: target)
      try await body(migration, cluster, source, try #require(replicas.first), target)
    }
  }

  /// The flags that `observer` lists for `node` in `CLUSTER NODES`.
  private func flags(of node: Node, at observer: Node) async throws -> [Substring] {
    let id = try await node.query(["CLUSTER", "MYID"]).text ?? ""
    let table = try await observer.query(["CLUSTER", "NODES"]).text ?? ""
    let row = table.split(separator: "\n").first { $0.hasPrefix(id) }
    return row?.split(separator: " ").dropFirst(2).first?.split(separator: ",") ?? []
  }
}
