// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// With only the servers' addresses, writes continue through one replica's fault. The servers'
/// timeouts and the loads outlast each test, so they cannot end the wait.
@Suite(.faultTest) struct ReplicaFaultTests {
  /// Restarts a replica, which then takes over a minute to load its own or the master's snapshot.
  private static func reloadSlowly(_ replica: Node, from master: Node, key: String, isEmpty: Bool)
    async throws
  {
    let value = String(repeating: "v", count: 2000)
    for node in [master, replica] {
      try await node.query(["CONFIG", "SET", "rdbcompression", "no"])
    }
    for number in 0..<300 { try await master.query(["SET", "{\(key)}\(number)", value]) }
    try await eventually("the replica's keys") {
      try await replica.query(["DBSIZE"]).clampedInteger ?? 0 >= 300
    }
    try await replica.query(["SAVE"])
    try await replica.query(["CONFIG", "SET", "key-load-delay", "300000"])
    try await replica.query(["CONFIG", "SET", "loading-process-events-interval-bytes", "1024"])
    try await replica.query(["CONFIG", "REWRITE"])
    try await replica.restart(empty: isEmpty, isLoaded: false)
    try await eventually("the load") { try await replica.info("persistence")["loading"] == "1" }
  }

  @Test(arguments: [1, 2]) func writesSkipAFrozenReplica(replicas: Int) async throws {
    var options = TopologyOptions.slowToFailOver()
    options.replicas = replicas
    try await withLab(options, setup: .onlyAddresses) { lab, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "cart", "7") == .okay)
      lab.nodes[1].freeze()
      #expect(try await client.command("SET", "cart", "8") == .okay)
    }
  }

  @Test(arguments: [1, 2]) func writesSkipAPreferredReplicaThatLoads(replicas: Int) async throws {
    var options = TopologyOptions.slowToFailOver()
    options.replicas = replicas
    try await withLab(options, setup: .onlyAddresses) { lab, daemon in
      let (client, replica) = (try await daemon.connect(), lab.nodes[1])
      try await replica.query(["CONFIG", "SET", "replica-priority", "10"])
      try await Self.reloadSlowly(
        replica, from: lab.initialMaster, key: "cart", isEmpty: replicas == 1)
      try await eventually("the sentinels' new records") {
        try await lab.sentinels[0].query(["SENTINEL", "REPLICAS", lab.options.masterName]).elements?
          .contains { $0.dictionary?["slave-priority"]?.text == "10" } == true
      }
      #expect(try await client.command("SET", "cart", "7") == .okay)
      #expect(try await replica.info("persistence")["loading"] == "1")
    }
  }

  /// The former master is the only replica left, and the sentinels cannot correct its role.
  @Test func aFormerMasterRejoinsWithoutSentinel() async throws {
    try await withLab(.slowToFailOver(), setup: .onlyAddresses) { lab, daemon in
      let (first, client) = (lab.initialMaster, try await daemon.connect())
      #expect(try await client.command("SET", "cart", "7") == .okay)
      await first.kill()
      try await daemon.waitUntilServing(insteadOf: first)
      let second = try await lab.masterAgreed(with: daemon)
      for node in lab.nodes where node !== first && node !== second { await node.kill() }
      try await lab.rename("SLAVEOF", to: "PING", at: lab.sentinels)
      try await first.restart()
      try await daemon.waitForLog("because it has restarted as a master")
      #expect(try await client.command("APPEND", "cart", "8") == .integer(2))
      #expect(try await first.query(["GET", "cart"]) == .text("78"))
      try await first.restart()
      #expect(try await first.info("replication")["role"] == "slave", "the role is saved")
    }
  }

  @Test func writesSkipAShardsFrozenOnlyReplica() async throws {
    try await ClusterRig.with(.slowToFailOver, setup: .onlyAddresses) { rig in
      let (shard, app) = (rig.shards[0], try await rig.connect())
      let name = try shard.name("cart")
      try await app.expect("SET \(name) 7", .okay)
      try shard.replica.freeze()
      try await app.expect("SET \(name) 8", .okay)
    }
  }

  @Test func writesSkipAShardsOnlyReplicaWhileItLoads() async throws {
    try await ClusterRig.with(.slowToFailOver, setup: .onlyAddresses) { rig in
      let (shard, app) = (rig.shards[0], try await rig.connect())
      let name = try shard.name("cart")
      try await Self.reloadSlowly(shard.replica, from: shard.master, key: name, isEmpty: false)
      try await app.expect("SET \(name) 7", .okay)
      #expect(try await shard.replica.info("persistence")["loading"] == "1")
    }
  }
}
