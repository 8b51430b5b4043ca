// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("An app uses a cluster like a single Redis", .faultTest)
struct ClusterCommandTests {
  @Test("Commands on one, several and all shards")
  func commands() async throws {
    try await ClusterRig.with { rig in
      // The first check counts keys, so it needs the empty cluster.
      await rig.run(
        Self.keyspaceCommandsCoverAllShards, Self.keysReachTheirOwners, Self.pipelineKeepsOrder,
        Self.multiKeyCommandsAreSplit, Self.otherCrossSlotCommandsFail, Self.loadedScriptRuns,
        Self.evaluatedScriptRunsOnOtherShards, Self.transactionsRun, Self.watchDetectsChanges,
        Self.blockingPopIsServed, Self.messagesReachSubscribers, Self.resp3KeepsItsTypes,
        Self.selectIsRejected, Self.selectIsFolded, Self.waitCoversAllWrittenShards,
        Self.keyspaceEventsComeFromAllShards,
        Self.transactionsAndRenamesCrossSlots)
    }
  }

  private static func transactionsAndRenamesCrossSlots(_ rig: ClusterRig) async throws {
    let arguments = setting(
      "cluster.splitTransactions=true", "cluster.renameAcrossSlots=true",
      "rewrites.tombstonePrefixes={")
    try await rig.withAnotherDaemon(arguments: arguments) { rig in
      let (app, keys) = (try await rig.connect(), try rig.keys("crossing"))
      let replies = try await app.pipeline([
        "MULTI", "HSET \(keys[0]) cart 7", "SET \(keys[2]) taken", "EXPIRE \(keys[0]) 600",
        "EXISTS \(keys.joined(separator: " "))", "EXEC",
      ])
      #expect(replies.last == .array([.integer(1), .okay, .integer(1), .integer(2)]))
      try await app.expect("RENAMENX \(keys[0]) \(keys[2])", .integer(0))
      try await app.expect("RENAMENX \(keys[0]) \(keys[1])", .integer(1))
      #expect(
        try await app.pipeline([
          "RENAME \(keys[1]) \(keys[2])", "HGET \(keys[2]) cart", "EXISTS \(keys[0]) \(keys[1])",
        ]) == [.okay, .text("7"), .integer(0)])
      #expect(1...600 ~= (try await app.ask("TTL \(keys[2])").integerValue ?? 0))
      try await app.expect("RENAME \(keys[0]) \(keys[2])", .error("ERR no such key"))
      // A rename leaves no tombstone.
      try await app.expect("SET \(keys[0]) again", .okay)
      try await app.expect("GET \(keys[0])", .text("again"))
    }
  }

  private static func keyspaceCommandsCoverAllShards(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let keys = try (0..<40).flatMap { try rig.keys("all:\($0)") }.sorted()
    #expect(try await app.pipeline(keys.map { "SET \($0) v" }).allSatisfy { $0 == .okay })
    try await app.expect("DBSIZE", .integer(Int64(keys.count)))
    #expect(try await app.elements("KEYS *all:*").compactMap(\.text).sorted() == keys)

    var scanned: Set<String> = []
    var cursor = "0"
    for _ in 0..<10_000 {
      let page = try await app.elements("SCAN \(cursor) MATCH *all:* COUNT 7")
      cursor = try #require(page.first?.text)
      // Clients parse the cursor as a number.
      try #require(UInt64(cursor) != nil, "cursor \(cursor)")
      scanned.formUnion(page.last?.elements?.compactMap(\.text) ?? [])
      if cursor == "0" { break }
    }
    #expect(cursor == "0")
    #expect(scanned.sorted() == keys)
  }

  private static func keysReachTheirOwners(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    for shard in rig.shards {
      let last = shard.slots.joined().count - 1
      for key in try [shard.key("first"), shard.key("last", slot: last), shard.name("untagged")] {
        try await app.expect("SET \(key) \(key)", .okay)
        try await app.expect("GET \(key)", .text(key))
        #expect(try await shard.master.query(["GET", key]) == .text(key))
      }
    }
  }

  private static func pipelineKeepsOrder(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let keys = try rig.keys("ordered")
    var lines: [String] = []
    var expected: [RESPValue] = []
    for round in 1...100 {
      for (index, key) in keys.enumerated() {
        lines.append("INCRBY \(key) \(1000 + index)")
        expected.append(.count(round * (1000 + index)))
      }
      lines.append("ECHO \(round)")
      expected.append(.text("\(round)"))
    }
    // The first shard answers last.
    rig.shards[0].master.freeze()
    defer { rig.shards[0].master.thaw() }
    try await app.send(lines)
    try #require(try await app.earlyReply() == nil)
    rig.shards[0].master.thaw()
    #expect(try await app.receive(lines) == expected)
  }

  private static func multiKeyCommandsAreSplit(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    // Two slots share a node, and two keys share a slot.
    let (a, b, c) = try (rig.shards[2].key("a"), rig.shards[0].key("b"), rig.shards[1].key("c"))
    let (d, e) = try (rig.shards[0].key("d", slot: 1), rig.shards[2].key("e"))
    let absent = try rig.shards[1].key("absent", slot: 1)
    try await app.expect("MSET \(a) 0 \(b) 2 \(c) 3 \(d) 4 \(e) 5 \(a) 1", .okay)
    try await app.expect("MGET \(a) \(b) \(c) \(d) \(e) \(a)", .bulks("1", "2", "3", "4", "5", "1"))
    try await app.expect("MGET \(e) \(absent) \(b)", .array([.text("5"), .null, .text("2")]))
    try await app.expect("EXISTS \(a) \(b) \(absent) \(d) \(a)", .integer(4))
    try await app.expect("TOUCH \(a) \(b) \(absent) \(c)", .integer(3))
    try await app.expect("DEL \(a) \(b) \(absent) \(a)", .integer(2))
    try await app.expect("UNLINK \(b) \(c) \(d) \(e)", .integer(3))
    try await app.expect("EXISTS \(a) \(b) \(c) \(d) \(e)", .integer(0))
  }

  private static func otherCrossSlotCommandsFail(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let keys = try rig.keys("cross")
    let neighbor = try rig.shards[0].key("cross", slot: 1)
    try await app.expect("SET \(keys[0]) v", .okay)
    try await app.expect("RENAME \(keys[0]) \(keys[1])", error: "CROSSSLOT")
    try await app.expect("RENAME \(keys[0]) \(neighbor)", error: "CROSSSLOT")
    try await app.expect("MSETNX \(keys[1]) v \(keys[2]) v", error: "CROSSSLOT")
    try await app.expect("MGET \(keys[0]) \(keys[1])", .array([.text("v"), .null]))
  }

  private static func loadedScriptRuns(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let digest = try #require(try await app.ask("SCRIPT LOAD return(KEYS[1])").text)
    for shard in rig.shards {
      #expect(try await shard.master.query(["SCRIPT", "EXISTS", digest]) == .array([.integer(1)]))
      let key = try shard.key("script")
      try await app.expect("EVALSHA \(digest) 1 \(key)", .text(key))
    }
  }

  private static func evaluatedScriptRunsOnOtherShards(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let script = "return(redis.call('INCR',KEYS[1]))"
    let keys = try rig.keys("evaluated")
    let hashing = ["EVAL", "return redis.sha1hex(ARGV[1])", "0", script]
    let digest = try #require(try await rig.shards[0].master.query(hashing).text)
    try await app.expect("EVAL \(script) 1 \(keys[0])", .integer(1))
    for key in keys.dropFirst() { try await app.expect("EVALSHA \(digest) 1 \(key)", .integer(1)) }
  }

  private static func transactionsRun(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let queued = RESPValue.simple("QUEUED")
    for key in try rig.keys("multi") {
      try await app.expect("MULTI", .okay)
      try await app.expect("SET \(key):other v", queued)
      try await app.expect("INCR \(key)", queued)
      try await app.expect("EXEC", .array([.okay, .integer(1)]))
      let replies = try await app.pipeline(["MULTI", "INCR \(key)", "EXEC", "GET \(key)"])
      #expect(replies == [.okay, queued, .array([.integer(2)]), .text("2")])
    }
  }

  private static func watchDetectsChanges(_ rig: ClusterRig) async throws {
    let (app, rival) = try await (rig.connect(), rig.connect())
    for key in try rig.keys("watch") {
      try await app.expect("WATCH \(key)", .okay)
      #expect(try await app.pipeline(["MULTI", "SET \(key) 1", "EXEC"]).last == .array([.okay]))
      try await app.expect("WATCH \(key)", .okay)
      try await rival.expect("SET \(key) rival", .okay)
      #expect(try await app.pipeline(["MULTI", "SET \(key) 2", "EXEC"]).last == .null)
      try await app.expect("GET \(key)", .text("rival"))
    }
  }

  private static func blockingPopIsServed(_ rig: ClusterRig) async throws {
    let (worker, producer) = try await (rig.connect(), rig.connect())
    for shard in rig.shards {
      let key = try shard.key("queue")
      try await worker.send("BLPOP \(key) 0")
      try await eventually("BLPOP blocking at \(shard.master)") {
        try await shard.master.info("clients")["blocked_clients"] == "1"
      }
      try await producer.expect("RPUSH \(key) job", .integer(1))
      #expect(try await worker.receive("BLPOP") == .bulks(key, "job"))
    }
  }

  private static func messagesReachSubscribers(_ rig: ClusterRig) async throws {
    let (subscriber, publisher) = try await (rig.connect(), rig.connect())
    let channels = try rig.keys("channel")
    for (index, channel) in channels.enumerated() {
      let confirmation = RESPValue.array([.text("subscribe"), .text(channel), .count(index + 1)])
      try await subscriber.expect("SUBSCRIBE \(channel)", confirmation)
    }
    // A duplicate would arrive in place of the next message.
    for channel in channels + channels.prefix(1) {
      // The count covers only one node's subscribers.
      #expect(try await publisher.ask("PUBLISH \(channel) hello").integerValue != nil)
      #expect(try await subscriber.receive(channel) == .bulks("message", channel, "hello"))
    }
  }

  private static func keyspaceEventsComeFromAllShards(_ rig: ClusterRig) async throws {
    let (subscriber, app) = try await (rig.connect(), rig.connect())
    for shard in rig.shards {
      let reply = try await shard.master.query(["CONFIG", "SET", "notify-keyspace-events", "El"])
      #expect(reply == .okay)
    }
    let channel = "__keyevent@0__:rpush"
    let confirmation = RESPValue.array([.text("subscribe"), .text(channel), .integer(1)])
    try await subscriber.expect("SUBSCRIBE \(channel)", confirmation)
    let unsubscribed = RESPValue.array([.text(channel), .integer(0)])
    // On a busy machine, the confirmation does not wait for every shard.
    for master in rig.shards.map(\.master) {
      try await eventually("a listener at \(master)") {
        try await master.query(["PUBSUB", "NUMSUB", channel]) != unsubscribed
      }
    }
    let keys = try rig.keys("notifying")
    // A duplicate would arrive in place of the next event.
    for key in keys + keys.prefix(1) {
      #expect(try await app.ask("RPUSH \(key) v").integerValue != nil)
      #expect(try await subscriber.receive(key) == .bulks("message", channel, key))
    }
  }

  private static func resp3KeepsItsTypes(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let hello = try await app.ask("HELLO 3").dictionary ?? [:]
    #expect(hello["proto"] == .integer(3))
    #expect(hello["mode"] == .text("standalone"))
    let keys = try rig.keys("resp3")
    for key in keys {
      try await app.expect("HSET \(key):hash f v", .integer(1))
      try await app.expect("HGETALL \(key):hash", .fields([("f", .text("v"))]))
    }
    try await app.expect("SET \(keys[1]) v", .okay)
    try await app.expect("MGET \(keys.joined(separator: " "))", .array([.null, .text("v"), .null]))
  }

  private static func selectIsRejected(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let reply = try await app.ask("SELECT 1")
    #expect(reply.errorWord != nil && "\(reply)".contains("cluster.databases"), "\(reply)")
    try await app.expect("SELECT 0", .okay)
    try await app.expect("SET after-select v", .okay)
  }

  private static func selectIsFolded(_ rig: ClusterRig) async throws {
    try await rig.withAnotherDaemon(arguments: setting("cluster.databases=fold")) { rig in
      let app = try await rig.connect()
      try await app.expect("SELECT 1", .okay)
      for shard in rig.shards {
        let key = try shard.key("folded")
        try await app.expect("SET \(key) v", .okay)
        #expect(try await shard.master.query(["GET", key]) == .text("v"))
      }
      try await app.expect("SELECT 2", .okay)
      try await app.expect("GET \(rig.shards[0].key("folded"))", .text("v"))
    }
  }

  private static func waitCoversAllWrittenShards(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    for key in try rig.keys("waited") { try await app.expect("SET \(key) v", .okay) }
    try await app.expect("WAIT 2 10000", .integer(2))
    for shard in rig.shards {
      let replica = try await LabClient.connect(shard.replica.endpoint)
      let replies = try await replica.pipeline([["READONLY"], ["GET", shard.key("waited")]])
      #expect(replies == [.okay, .text("v")])
    }
  }
}
