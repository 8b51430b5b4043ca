// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// Run this on Redis 8 and Valkey too: Redis 7.0 hides a barrier that is not replicated.
@Suite("A cluster confirms only what a replica has", .faultTest)
struct ClusterDurabilityTests {
  @Test("One shard's replica is frozen")
  func frozenReplica() async throws {
    let arguments = setting("sessions.idStorage=plain", "sessions.confirmationMilliseconds=1500")
    try await ClusterRig.with(.slowToFailOver, setup: .withoutDurability, arguments: arguments) {
      rig in
      try await Self.replicatedWritesSucceed(rig, on: rig.shards)
      try rig.shards[0].replica.freeze()
      await rig.run(
        Self.replicatedWriteIsUnreplicated, Self.waitReportsTheWorstShard,
        { try await Self.replicatedWritesSucceed($0, on: Array($0.shards.dropFirst())) },
        Self.logoutOnHealthyShardsIsConfirmed, Self.logoutsArePending)
      try rig.shards[0].replica.thaw()
      try await Self.replicatedWritesSucceed(rig, on: rig.shards)
    }
  }

  private static func connect(
    _ rig: ClusterRig, timeoutMilliseconds: Int, check: String = #function
  ) async throws -> ClusterApp {
    let app = try await rig.connect(check: check)
    let durability = "REPLICATED REPLICAS ALL TIMEOUT \(timeoutMilliseconds)"
    try await app.expect("HOLDFAST.DURABILITY \(durability)", .text(durability))
    return app
  }

  private static func replicatedWritesSucceed(
    _ rig: ClusterRig, on shards: [RedisCluster.Shard]
  ) async throws {
    let app = try await connect(rig, timeoutMilliseconds: 10_000)
    for shard in shards { try await app.expect("SET \(shard.key("safe")) v", .okay) }
  }

  private static func replicatedWriteIsUnreplicated(_ rig: ClusterRig) async throws {
    let app = try await connect(rig, timeoutMilliseconds: 300)
    let keys = try rig.keys("unsafe")
    try await app.expect("SET \(keys[0]) v", error: "UNREPLICATED")
    #expect(try await rig.shards[0].master.query(["GET", keys[0]]) == .text("v"))
    try await app.expect("MSET \(keys[1]) w \(keys[0]) w", error: "UNREPLICATED")
    // An error would lose these jobs.
    let queue = try rig.shards[0].key("queue")
    try await app.expect("RPUSH \(queue) first second", error: "UNREPLICATED")
    try await app.expect("BLPOP \(queue) 1", .array([.text(queue), .text("first")]))
    try await app.expect("MULTI", .okay)
    try await app.expect("LPOP \(queue)", .simple("QUEUED"))
    try await app.expect("EXEC", .array([.text("second")]))
    try await app.expect("GET \(keys[0])", .text("w"))
  }

  private static func waitReportsTheWorstShard(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    for key in try rig.keys("waited") { try await app.expect("SET \(key) v", .okay) }
    try await app.expect("WAIT 1 300", .integer(0))
  }

  private static func logoutOnHealthyShardsIsConfirmed(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let user = try rig.shards[2].name("healthy")
    try await app.createSession(rig.shards[1].name("session-on-healthy-shard"), user: user)
    let reply = try await app.elements("SESSION.LOGOUTALL \(user)")
    #expect(reply.first == .integer(1))
    expectInTime(reply.last?.text == "confirmed", "the logout was not confirmed: \(reply)")
  }

  private static func logoutsArePending(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let shard = rig.shards[0]
    let user = try shard.name("unconfirmed")
    let ids = try (0..<3).map { try shard.name("session-without-replica-\($0)") }
    let logouts = ["SESSION.DESTROY \(ids[0])", "SESSION.LOGOUTALL \(user)", "SESSION.LOGOUTALL *"]
    for (id, logout) in zip(ids, logouts) {
      try await app.createSession(id, user: user)
      #expect(try await app.elements(logout).last?.text == "pending", "\(logout)")
      try await app.expect("SESSION.GET \(id)", .null)
    }
  }
}
