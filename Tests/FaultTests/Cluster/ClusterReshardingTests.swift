// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Slots move between a cluster's masters", .faultTest)
struct ClusterReshardingTests {
  @Test("Resharding under load causes no error and loses nothing")
  func underLoad() async throws {
    try await ClusterRig.with(.slowToFailOver) { rig in
      try await Self.moveSlots(rig, "existing", from: rig.shards[0], to: rig.shards[1].master)
      let added = try await rig.cluster.addMaster()
      try await Self.moveSlots(rig, "added", from: rig.shards[2], to: added)
    }
  }

  @Test("A slot stays open with some of its keys moved")
  func openSlot() async throws {
    try await ClusterRig.with(arguments: setting("failover.onLostSubscription=restore")) { rig in
      await rig.run(
        Self.singleKeyCommandsFindTheirKeys, Self.pipelinedWritesKeepTheirOrder,
        Self.incrementsKeepTheirOrderWhileTheKeyMoves, Self.scriptIsLoadedAtTheImportingNode,
        Self.multiKeyCommandOutlastsTheMigration, Self.blockingPopWaitsAtTheImportingNode,
        Self.shardedSubscriptionFollowsItsSlot, Self.groupReaderFollowsItsStream,
        Self.switchoverIsRefused)
    }
  }

  private static func moveSlots(
    _ rig: ClusterRig, _ name: String, from shard: RedisCluster.Shard, to target: Node
  ) async throws {
    let uncertain = try await rig.underLoad(name, slot: shard.slot()) { progress in
      let held = try await rig.cluster.openSlots([shard.slot()], to: target)
      try await progress()
      try await held.finish()
      try await rig.cluster.moveSlots((1..<200).map { try shard.slot($0) }, to: target)
    }
    #expect(uncertain == 0, "\(name): no connection broke, so every outcome is known")
    #expect(try await rig.cluster.owner(of: shard.slot(199)) === target)
  }

  /// A slot of the first shard with two keys whose value is 0. Only one has moved to the second.
  private struct OpenSlot {
    let moved: String
    let unmoved: String
    let absent: String
    let migration: SlotMigration

    init(_ rig: ClusterRig, offset: Int) async throws {
      let slot = try rig.shards[0].slot(offset)
      (moved, unmoved, absent) = (slot.key("moved"), slot.key("unmoved"), slot.key("absent"))
      #expect(try await rig.shards[0].master.query(["MSET", moved, "0", unmoved, "0"]) == .okay)
      migration = try await rig.cluster.openSlots([slot], to: rig.shards[1].master)
      try await migration.move(keys: [moved])
    }
  }

  private static func singleKeyCommandsFindTheirKeys(_ rig: ClusterRig) async throws {
    let (app, slot) = try await (rig.connect(), OpenSlot(rig, offset: 0))
    // Alternating shows that ASK does not change the daemon's slot map.
    for round in 0..<2 {
      for key in [slot.moved, slot.unmoved] {
        try await app.expect("GET \(key)", .text("\(round)"))
        try await app.expect("INCR \(key)", .count(round + 1))
      }
    }
    try await app.expect("GET \(slot.absent)", .null)
    try await app.expect("SET \(slot.absent) new", .okay)
    try await app.expect("GET \(slot.absent)", .text("new"))
    try await slot.migration.finish()
    let all = [slot.moved, slot.unmoved, slot.absent]
    #expect(try await slot.migration.target.query(["MGET"] + all) == .bulks("2", "2", "new"))
    try await app.expect("GET \(slot.unmoved)", .text("2"))
  }

  private static func pipelinedWritesKeepTheirOrder(_ rig: ClusterRig) async throws {
    let (app, slot) = try await (rig.connect(), OpenSlot(rig, offset: 1))
    for key in [slot.moved, slot.unmoved, slot.absent] {
      let lines = (0..<50).flatMap { ["SET \(key) old\($0)", "SET \(key) new\($0)", "GET \(key)"] }
      let expected = (0..<50).flatMap { [RESPValue.okay, .okay, .text("new\($0)")] }
      #expect(try await app.pipeline(lines) == expected, "\(key)")
    }
    try await slot.migration.finish()
  }

  /// Without a pause between batches, new commands compete with redirected ones.
  private static func incrementsKeepTheirOrderWhileTheKeyMoves(_ rig: ClusterRig) async throws {
    let (app, slot) = try await (rig.connect(), OpenSlot(rig, offset: 2))
    let batch = Array(repeating: "INCR \(slot.unmoved)", count: 20)
    let isFinished = Flag()
    let migrating = Task { [migration = slot.migration, key = slot.unmoved] in
      defer { isFinished.set() }
      try await migration.move(keys: [key])
      try await migration.finish()
    }
    var replies: [RESPValue] = []
    try await app.send(batch)
    var isLast = false
    while !isLast {
      isLast = isFinished.isSet
      try await app.send(batch)
      replies += try await app.receive(batch)
    }
    replies += try await app.receive(batch)
    try await migrating.value
    let misplaced = replies.indices.filter { replies[$0] != .count($0 + 1) }
    #expect(misplaced.prefix(5).map { "reply \($0 + 1): \(replies[$0])" } == [])
    try await app.expect("GET \(slot.unmoved)", .text("\(replies.count)"))
  }

  /// `NOSCRIPT` uses up `ASKING`, so the retry needs both the script and another `ASKING`.
  private static func scriptIsLoadedAtTheImportingNode(_ rig: ClusterRig) async throws {
    let (app, slot) = try await (rig.connect(), OpenSlot(rig, offset: 3))
    let digest = try #require(
      try await app.ask("SCRIPT LOAD return(redis.call('INCR',KEYS[1]))").text)
    #expect(try await slot.migration.target.query(["SCRIPT", "FLUSH"]) == .okay)
    try await app.expect("EVALSHA \(digest) 1 \(slot.moved)", .integer(1))
    try await app.expect("GET \(slot.moved)", .text("1"))
    try await slot.migration.finish()
  }

  /// Redis answers `TRYAGAIN` until both keys are on one node.
  private static func multiKeyCommandOutlastsTheMigration(_ rig: ClusterRig) async throws {
    let (app, slot) = try await (rig.connect(), OpenSlot(rig, offset: 4))
    try await app.send("MGET \(slot.moved) \(slot.unmoved)")
    try await eventually("holdfast status reporting the wait", every: 500) {
      let run = try await runProgram(
        try Program.find("holdfast"), ["status", "--brief", "--socket", rig.daemon.socketPath],
        in: TestDirectory())
      return run.status == .exited(1) && "\(run)".contains("requests have waited")
    }
    try await slot.migration.finish()
    #expect(try await app.receive("MGET") == .bulks("0", "0"))
  }

  private static func blockingPopWaitsAtTheImportingNode(_ rig: ClusterRig) async throws {
    let (worker, slot) = try await (rig.connect(), OpenSlot(rig, offset: 5))
    let producer = try await rig.connect()
    let target = slot.migration.target
    try await worker.send("BLPOP \(slot.absent) 0")
    try await eventually("BLPOP blocking at \(target)") {
      try await target.info("clients")["blocked_clients"] == "1"
    }
    try await producer.expect("RPUSH \(slot.absent) job", .integer(1))
    #expect(try await worker.receive("BLPOP") == .bulks(slot.absent, "job"))
    try await slot.migration.finish()
  }

  /// Redis 7.0 ends the read with `UNBLOCKED` when the stream is migrated.
  private static func groupReaderFollowsItsStream(_ rig: ClusterRig) async throws {
    let (reader, writer) = try await (rig.connect(), rig.connect())
    let (source, slot) = (rig.shards[0].master, try rig.shards[0].slot(7))
    let stream = slot.key("events")
    try await writer.expect("XGROUP CREATE \(stream) group $ MKSTREAM", .okay)
    try await reader.send("XREADGROUP GROUP group reader BLOCK 0 STREAMS \(stream) >")
    try await eventually("XREADGROUP blocking at \(source)") {
      try await source.info("clients")["blocked_clients"] == "1"
    }
    let migration = try await rig.cluster.openSlots([slot], to: rig.shards[1].master)
    try await migration.move(keys: [stream])
    try await writer.expect("XADD \(stream) 1-1 a 1", .text("1-1"))
    try await migration.finish()
    let reply = try await reader.receive("XREADGROUP")
    #expect(reply.elements?.first?.elements?.first == .text(stream), "\(reply)")
  }

  private static func switchoverIsRefused(_ rig: ClusterRig) async throws {
    let slot = try await OpenSlot(rig, offset: 8)
    for shard in rig.shards.prefix(2) {
      let master = "\(shard.master.endpoint)"
      let arguments = ["switchover", "--yes", "--force", "--master", master]
      let run = try await runProgram(
        try Program.find("holdfast"), arguments + ["--socket", rig.daemon.socketPath],
        in: TestDirectory())
      #expect(run.status == .exited(1) && "\(run)".contains("finish the migration first"), "\(run)")
    }
    try await rig.connect().expect("GET \(slot.moved)", .text("0"))
    try await slot.migration.finish()
  }

  private static func shardedSubscriptionFollowsItsSlot(_ rig: ClusterRig) async throws {
    let (subscriber, slot) = try await (rig.connect(), OpenSlot(rig, offset: 6))
    let publisher = try await rig.connect()
    let (channel, target) = (slot.absent, slot.migration.target)
    let confirmation = RESPValue.array([.text("ssubscribe"), .text(channel), .integer(1)])
    try await subscriber.expect("SSUBSCRIBE \(channel)", confirmation)
    try await publisher.expect("SPUBLISH \(channel) before", .integer(1))
    #expect(try await subscriber.receive(channel) == .bulks("smessage", channel, "before"))
    try await slot.migration.finish()
    let subscribed = RESPValue.array([.text(channel), .integer(1)])
    try await eventually("a subscriber at \(target)") {
      try await target.query(["PUBSUB", "SHARDNUMSUB", channel]) == subscribed
    }
    try await publisher.expect("SPUBLISH \(channel) after", .integer(1))
    #expect(try await subscriber.receive(channel) == .bulks("smessage", channel, "after"))
  }
}
