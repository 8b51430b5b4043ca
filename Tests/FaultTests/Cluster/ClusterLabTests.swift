// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("The lab's cluster, without a daemon", .faultTest)
struct ClusterLabTests {
  @Test("It forms, migrates slots, grows and fails over on command, with a password")
  func operations() async throws {
    var options = RedisCluster.Options.slowToFailOver
    options.password = "secret"
    try await RedisCluster.with(options) { cluster in
      let shards = try await cluster.shards()
      try #require(shards.map(\.slots) == [[0...5460], [5461...10921], [10922...16383]])
      #expect(shards.map(\.replicas.count) == [1, 1, 1])
      try await Self.migratesStepByStep(cluster, from: shards[0], to: shards[1].master)
      try await Self.movesSlotsToANewMaster(cluster, from: shards[1])
      try await Self.failsOverOnCommand(cluster, shards[2])
      try await Self.restartsAsAReplica(cluster, shards[0])
    }
  }

  @Test("A master that is cut off is replaced, and returns as a replica")
  func partition() async throws {
    let options = RedisCluster.Options {
      $0.isRelayed = true
      $0.nodeTimeoutMilliseconds = 2000
    }
    try await RedisCluster.with(options) { cluster in
      let shard = try #require(try await cluster.shards().first)
      try cluster.partition([shard.master])
      let promoted = try await cluster.waitForPromotion(in: shard)
      #expect(try await shard.master.info("replication")["role"] == "master")
      #expect(try await cluster.owner(of: shard.slot()) === promoted)
      try cluster.partition([])
      try await cluster.waitUntilConverged()
      #expect(try await shard.master.info("replication")["role"] == "slave")
    }
  }

  private static func migratesStepByStep(
    _ cluster: RedisCluster, from shard: RedisCluster.Shard, to target: Node
  ) async throws {
    let (slot, source) = (try shard.slot(), shard.master)
    let (moved, unmoved) = (slot.key("moved"), slot.key("unmoved"))
    #expect(try await source.query(["MSET", moved, "1", unmoved, "2"]) == .okay)
    let migration = try await cluster.openSlots([slot], to: target)
    try await migration.move(keys: [moved])
    #expect(try await source.query(["GET", moved]).errorWord == "ASK")
    #expect(try await source.query(["GET", unmoved]) == .text("2"))
    try await migration.finish()
    #expect(try await source.query(["GET", unmoved]).errorWord == "MOVED")
    #expect(try await target.query(["MGET", moved, unmoved]) == .bulks("1", "2"))
    #expect(try await cluster.owner(of: slot) === target)
  }

  private static func movesSlotsToANewMaster(
    _ cluster: RedisCluster, from shard: RedisCluster.Shard
  ) async throws {
    let key = try shard.key("k", slot: 59)
    #expect(try await shard.master.query(["SET", key, "v"]) == .okay)
    let added = try await cluster.addMaster()
    try await cluster.moveSlots((0..<60).map { try shard.slot($0) }, to: added)
    #expect(try await added.query(["GET", key]) == .text("v"))
    #expect(try await cluster.shards().first { $0.master === added }?.slots == [5461...5520])
  }

  private static func failsOverOnCommand(
    _ cluster: RedisCluster, _ shard: RedisCluster.Shard
  ) async throws {
    try await cluster.failOver(to: shard.replica)
    try await cluster.waitUntilConverged()
    #expect(try await cluster.owner(of: shard.slot()) === shard.replica)
    #expect(cluster.failoverCount == 1 && cluster.forcedFailoverRequestCount == 0)
  }

  private static func restartsAsAReplica(
    _ cluster: RedisCluster, _ shard: RedisCluster.Shard
  ) async throws {
    await shard.master.kill()
    try await cluster.failOver(to: shard.replica, force: true)
    try await shard.master.restart()
    try await cluster.waitUntilConverged()
    let now = try #require(try await cluster.shards().first { $0.master === shard.replicas[0] })
    #expect(now.replicas.map(\.name) == [shard.master.name])
    #expect(cluster.failoverCount == 2 && cluster.forcedFailoverRequestCount == 1)
  }
}
