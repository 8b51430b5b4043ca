// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite(.faultTest) struct ExactlyOnceFaultTests {
  private static let key = "holdfast:stamps"

  private static func awaitRegistration(on redis: LabClient) async throws {
    try await eventually("a writer") { try await redis.command("EXISTS", key) == .integer(1) }
  }

  /// Increments a counter in one of three ways, and returns the new value or an error.
  private static func increment(_ app: LabClient, form: Int) async throws -> RESPValue {
    let forms = [
      [["INCR", "n"]], [["EVAL", "return redis.call('INCR', KEYS[1])", "1", "n"]],
      [["MULTI"], ["INCR", "n"], ["EXEC"]],
    ]
    var reply = RESPValue.null
    for command in forms[form] {
      reply = try await app.command(command, timeoutMilliseconds: 60_000)
    }
    return reply.elements?.first ?? reply
  }

  /// The replicas receive the writes, or not, but their acknowledgments never arrive.
  @Test(arguments: [true, false]) func heldWritesRunOnceAcrossACrash(areReplicated: Bool)
    async throws
  {
    let options = TopologyOptions { $0.relayed = true }
    try await withLab(options, arguments: setting("pool.workers=1")) {
      lab, daemon in
      let master = try await lab.masterAgreed(with: daemon)
      let redis = try await LabClient.connect(master.endpoint)
      try await Self.awaitRegistration(on: redis)
      #expect(try await Self.increment(daemon.connect(), form: 0) == .integer(1))
      let replicas = lab.nodes.filter { $0 !== master }
      if areReplicated {
        for replica in replicas { replica.freeze() }
      } else {
        master.relay?.cutSources = Set(replicas.compactMap(\.source))
      }
      let writes = (0..<3).map { form in
        Task { try await Self.increment(daemon.connect(), form: form) }
      }
      try await eventually("the writes") { try await redis.command("GET", "n").text == "4" }
      master.relay?.mode = .refuse
      await master.kill()
      for replica in replicas where areReplicated { replica.thaw() }
      var replies: [RESPValue] = []
      for write in writes { replies.append(try await write.value) }
      #expect(replies.compactMap(\.integerValue).sorted() == [2, 3, 4], "\(replies)")
      #expect(try await daemon.connect().command("GET", "n").text == "4")
    }
  }

  @Test func aClusterKeepsHeldWritesAndHidesItsStamps() async throws {
    try await ClusterRig.with(arguments: setting("pool.workers=1")) { rig in
      let shard = try #require(rig.shards.first { $0.owns(HashSlot(key: "n".utf8)) })
      let app = try await rig.daemon.connect()
      for shard in rig.shards {
        try await eventually("a writer") { try await shard.master.query(["DBSIZE"]) != .integer(0) }
      }
      #expect(try await app.command("RANDOMKEY") == .null)
      #expect(try await Self.increment(app, form: 0) == .integer(1))
      #expect(try await app.command("LPUSH", "n", "a").errorWord == "WRONGTYPE")
      #expect(try await app.command("DBSIZE") == .integer(1))
      #expect(try await app.command("KEYS", "*") == .array([.text("n")]))

      for replica in shard.replicas { replica.freeze() }
      let writes = (0..<3).map { form in
        Task { try await Self.increment(rig.daemon.connect(), form: form) }
      }
      try await eventually("the writes") { try await shard.master.query(["GET", "n"]).text == "4" }
      await shard.master.kill()
      for replica in shard.replicas { replica.thaw() }
      var replies: [RESPValue] = []
      for write in writes { replies.append(try await write.value) }
      #expect(replies.compactMap(\.integerValue).sorted() == [2, 3, 4], "\(replies)")
      #expect(try await app.command("GET", "n").text == "4")

      let other = try #require(rig.shards.first { $0.master !== shard.master })
      // A stamp that failed while its key remained would make a write look absent.
      let key = try #require(try await other.master.query(["KEYS", "*"]).elements?.first?.text)
      let target = try #require(rig.shards.last { $0.master !== shard.master })
      let targetID = try #require(try await target.master.query(["CLUSTER", "MYID"]).text)
      let migration = ["CLUSTER", "SETSLOT", "\(HashSlot(key: key.utf8))", "MIGRATING", targetID]
      #expect(try await other.master.query(migration) == .simple("OK"))
      try await app.command("RPUSH", other.key("jobs", slot: 1), "a")
      let members = try await other.master.query(["ZRANGE", key, "0", "-1"]).elements ?? []
      #expect(members.contains { $0.text?.contains(":") == true }, "no counter was stored")

      _ = try await other.master.query(["CONFIG", "SET", "maxmemory", "1"])
      #expect(try await app.command("LPOP", other.key("jobs", slot: 1)) == .text("a"))
      #expect(try await app.command("INCR", other.key("n", slot: 1)).errorWord == "OOM")
    }
  }

  @Test func stampsAreHiddenAndDoNotBlockPopsAtMaxmemory() async throws {
    try await withLab { lab, daemon in
      let redis = try await LabClient.connect(lab.masterAgreed(with: daemon).endpoint)
      let app = try await daemon.connect()
      try await Self.awaitRegistration(on: redis)
      #expect(try await app.command("RANDOMKEY") == .null)
      for suffix in ["2", ":", ":user", ":{}", ":{a", ":{a}:b", ":{a}{b}"] {
        let key = Self.key + suffix
        try await redis.command("SET", key, "1")
        #expect(try await app.command("RANDOMKEY") == .text(key))
        #expect(try await app.command("KEYS", "*") == .array([.text(key)]))
        #expect(try await app.command("SCAN", "0").elements?.last == .array([.text(key)]))
        try await redis.command("DEL", key)
      }
      try await app.command("RPUSH", "jobs", "a")
      #expect(try await app.command("DBSIZE") == .integer(1))
      #expect(try await app.command("KEYS", "*") == .array([.text("jobs")]))
      #expect(try await app.command("SCAN", "0").elements?.last == .array([.text("jobs")]))
      #expect(try await redis.command("TTL", Self.key).integerValue ?? 0 > 0)
      try await redis.command("CONFIG", "SET", "maxmemory", "1")
      #expect(try await app.command("LPOP", "jobs") == .text("a"))
      #expect(try await app.command("INCR", "n").errorWord == "OOM")
    }
  }
}
