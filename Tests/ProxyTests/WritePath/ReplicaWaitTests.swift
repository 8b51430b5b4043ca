// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import TestSupport
import Testing

@testable import Proxy
@testable import Simulators

/// The rule: a write of any form waits until its own deadline, and a read never needs replicas.
@Suite struct ReplicaWaitTests {
  private static let noReplicas = "NOREPLICAS Not enough good replicas to write."

  private static func rejectWrites(_ master: FakeMaster) {
    master.fault = { line, _ in
      line.hasPrefix("SET") || line.hasPrefix("INCR") ? .error(noReplicas) : nil
    }
  }

  @Test func aLongTimeoutDoesNotDelayTheGate() {
    let shard = InSyncShard(replicas: [1, 2]) {
      $0.durability = .replicated(.inSync, timeoutMilliseconds: 3000)
    }
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 1500).isEmpty)
    #expect(shard.send("SET b 1", for: 1000).isEmpty && !shard.has("b"))
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 400) == ["+OK", "+OK"])
  }

  /// Redis starts to reject writes before a random command, and stops a second later.
  @Test func aTransactionGetsTheSameRepliesAsWithoutARejection() {
    for seed in TestRun.seeds(1...40, exploring: 2000) {
      var random = SimulationRandom(state: seed)
      let body = (0..<random.number(1...5)).map { _ in random.pick(["GET n", "INCR n", "SET a 1"]) }
      let commands = ["MULTI"] + body + ["EXEC", "GET n"]
      let (start, isPipelined) = (random.number(0...body.count + 1), random.chance(50))
      let (master, healthy) = (FakeMaster(), Rig.serving())
      let rig = Rig.serving(master)
      let (client, control) = (rig.connect(), healthy.connect())
      for (index, command) in commands.enumerated() {
        if index == start {
          rig.pump()
          if command == "EXEC" { master.role = "slave" } else { Self.rejectWrites(master) }
        }
        rig.push(client, command)
        if !isPipelined { rig.pump() }
      }
      rig.advance(1000, step: 100)
      (master.fault, master.role) = (nil, "master")
      rig.advance(2000, step: 100)
      #expect(
        client.replies() == commands.flatMap { healthy.send(control, $0) }, "HOLDFAST_SEED=\(seed)")
      rig.expectNothingHeld()
    }
  }

  @Test(arguments: [false, true]) func aWatchedTransactionWaitsAndIsNeverRunUnwatched(
    recovers: Bool
  ) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 2000 }
    let client = rig.connect()
    Self.rejectWrites(master)
    rig.push(client, "WATCH a", "MULTI", "GET a", "SET a 1", "EXEC")
    rig.advance(1000)
    #expect(client.replies() == ["+OK", "+OK", "+QUEUED"])
    if recovers { master.fault = nil }
    rig.advance(1500)
    let codes = client.replies().map { $0.prefix { $0 != " " } }
    #expect(codes == (recovers ? ["+QUEUED", "nil"] : ["-NOREPLICAS", "-EXECABORT"]))
    master.fault = nil
    #expect(rig.send(client, "MULTI", "GET a", "EXEC").last == "[nil]")
    rig.expectNothingHeld()
  }

  @Test func anExecThatIsRejectedUntilItsDeadlineEndsTheTransaction() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 500 }
    let client = rig.connect()
    rig.send(client, "MULTI", "SET a 1")
    master.role = "slave"
    rig.push(client, "EXEC")
    rig.advance(1500)
    #expect(client.replies().map(\.first) == ["-"])
    master.role = "master"
    #expect(rig.send(client, "GET a") == ["nil"])
  }

  @Test(arguments: ["PUBLISH changes a", "SPUBLISH changes a"])
  func aMessageDoesNotOvertakeARejectedWrite(publish: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    for _ in 0..<2 {
      master.log = []
      Self.rejectWrites(master)
      rig.push(client, "SET a 1", publish, "SET b 1", publish)
      rig.advance(1000)
      #expect(client.replies().isEmpty && !master.log.contains(publish))
      master.fault = nil
      rig.advance(3000, step: 100)
      #expect(
        client.replies().count { $0 == "+OK" } >= 2 && master.log.count { $0 == publish } == 2)
    }
  }

  @Test(
    arguments: [["JSON.GET doc"], ["MULTI", "json.get doc", "EXEC"], ["PFCOUNT h"]], [false, true])
  func aReadDoesNotWaitForReplicas(commands: [String], areAllDown: Bool) {
    let shard = InSyncShard(replicas: [1, 2])
    shard.redis.server.fault = { line, _ in
      var reply: [UInt8] = []
      if line.hasPrefix("COMMAND INFO") {
        let flag = RESPValue.simple(line.hasSuffix("GET") ? "readonly" : "write")
        reply.write(.array([.array([.text("name"), .integer(-1), .array([flag])])]), .two)
      } else if line.contains(" doc") || line.hasPrefix("PFCOUNT") {
        reply.writeInteger(7)
      }
      return reply.isEmpty ? nil : .bytes(reply, isLast: false)
    }
    shard.acknowledging = areAllDown ? [] : [1]
    if areAllDown { shard.report(down: [1, 2]) }
    shard.rig.push(shard.client, Rig.bytes(commands))
    let replies = shard.run(for: 60)
    #expect(replies.count == commands.count && replies.contains(":7"))
    #expect(shard.send("JSON.SET doc", for: 200).isEmpty, "a module's write still waits")
  }

  @Test(arguments: [0, 1]) func waitCountsTheReplicasOfAShardThatImportsItsFirstSlot(count: Int) {
    let cluster = FakeCluster { ($0.durability, $0.hostLoss) = (.async, nil) }
    cluster.addShard()
    cluster.open(slotOf: "{a}", to: 3)
    cluster.publish()
    cluster.masters[3].replicaCount = count
    let client = cluster.rig.connect()
    cluster.rig.push(client, "SET {a} 1", "WAIT 1 200")
    cluster.rig.advance(500)
    #expect(client.replies() == ["+OK", ":\(count)"])
  }
}
