// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import TestSupport
import Testing

/// The rule: a write is retried only with proof that the current master lacks it.
@Suite struct ExactlyOnceTests {
  private static var seeds: [UInt64] {
    TestRun.seeds(1...(TestRun.isFull ? 60 : 20), exploring: 2000)
  }

  private static func makeCluster() -> FakeCluster {
    FakeCluster {
      ($0.durability, $0.isExactlyOnce) = (.replicated(.count(1), timeoutMilliseconds: 1000), true)
    }
  }

  @Test(arguments: [false, true]) func aCrashCausesNoError(isCluster: Bool) {
    for seed in Self.seeds {
      let simulation = ExactlyOnceSimulation(seed: seed, isCluster: isCluster)
      simulation.run([.crash], rounds: 3)
      #expect(simulation.violations + simulation.errors == [], "seed \(seed)")
      #expect(simulation.registerViolations == [], "seed \(seed)")
    }
  }

  @Test(arguments: [false, true], [true, false])
  func noFaultCausesADuplicateOrAWrongReply(isCluster: Bool, isExactlyOnce: Bool) {
    var repeatedSets: [String] = []
    for seed in Self.seeds {
      let simulation = ExactlyOnceSimulation(
        seed: seed, isCluster: isCluster, isExactlyOnce: isExactlyOnce)
      simulation.run(ExactlyOnceSimulation.Fault.allCases, rounds: 4)
      #expect(simulation.violations + simulation.rig.worker.miscounts == [], "seed \(seed)")
      repeatedSets += simulation.registerViolations.map { "seed \(seed): \($0)" }
    }
    // Without stamps, an idempotent write is retried although it may have run.
    #expect(repeatedSets.isEmpty == isExactlyOnce, "\(repeatedSets.prefix(5))")
  }

  @Test(arguments: [false, true]) func withoutStampsACrashLeavesWritesUncertain(isCluster: Bool) {
    let simulation = ExactlyOnceSimulation(seed: 1, isCluster: isCluster, isExactlyOnce: false)
    simulation.run([.crash], rounds: 5)
    #expect(simulation.errors.contains { $0.hasPrefix("-UNCERTAIN") })
  }

  @Test(arguments: [false, true]) func theOracleDetectsBlindRetries(isCluster: Bool) {
    let simulation = ExactlyOnceSimulation(seed: 1, isCluster: isCluster)
    simulation.retriesBlindly = true
    simulation.run([.crash], rounds: 10)
    #expect(simulation.violations.contains { $0.hasSuffix("ran twice") })
  }

  /// Redis can refuse a stamp although it would accept the write, as it does at `maxmemory`.
  @Test(arguments: [false, true], [false, true])
  func aRefusedStampDoesNotReorderAPipeline(isCluster: Bool, usesWriteLink: Bool) {
    let shard = StampedShard(isCluster: isCluster)
    let (rig, client) = (shard.rig, shard.rig.connect())
    for _ in 0..<3 where usesWriteLink { rig.send(client, "SET warm 1") }
    shard.master.forbidden = ["zadd"]
    for command in ["RPUSH jobs job", "DEL jobs"] {
      rig.push(client, command)
      rig.endIteration()
    }
    #expect(shard.replies(to: client) == [":1", ":1"])
  }

  @Test(arguments: [["PUBLISH c m"], ["MULTI", "PUBLISH c m", "EXEC"]])
  func aMessageIsNeverPublishedAgain(commands: [String]) {
    let old = JournaledMaster(number: 0)
    let rig = Rig.serving(old.server) {
      ($0.durability, $0.isExactlyOnce) = (.replicated(.count(1), timeoutMilliseconds: 1000), true)
    }
    let (new, client) = (JournaledMaster(number: 1, data: old.data), rig.connect())
    old.server.isHoldingWaits = true
    rig.push(client, Rig.bytes(commands))
    rig.pump()
    rig.serve(new.server)
    #expect(client.replies().last?.hasPrefix("-UNCERTAIN") == true)
    #expect(!new.server.store.executed.contains("PUBLISH c m"))
  }

  @Test(arguments: [["INCR {a}"], ["MULTI", "INCR {a}", "EXEC"]])
  func aRetryWaitsWhileTheClusterIsDown(commands: [String]) {
    let cluster = Self.makeCluster()
    let (rig, client) = (cluster.rig, cluster.rig.connect())
    rig.send(client, "MULTI", "GET {a}", "EXEC")
    cluster.masters[2].isFrozen = true
    rig.push(client, Rig.bytes(commands))
    rig.pump()
    cluster.kill(2)
    cluster.isDown = true
    cluster.promote(2)
    cluster.publish()
    rig.advance(500, step: 50)
    #expect(client.replies().count == commands.count - 1)
    cluster.isDown = false
    rig.advance(500, step: 50)
    #expect(client.replies() == [commands.count == 1 ? ":1" : "[:1]"])
  }

  /// The old master migrates a key with the write, and its replica receives neither event.
  @Test(
    arguments: [
      ["INCR {a}"], ["MULTI", "INCR {a}", "EXEC"], ["WATCH {a}", "MULTI", "INCR {a}", "EXEC"],
    ],
    [true, false])
  func aWriteThatWasMigratedIsNotRepeated(commands: [String], isSlotClosed: Bool) {
    let cluster = Self.makeCluster()
    let (rig, client, old) = (cluster.rig, cluster.rig.connect(), cluster.masters[2])
    let replicated = old.store.values
    old.isHoldingWaits = true
    rig.push(client, Rig.bytes(commands))
    rig.pump()
    #expect(old.store.values[FakeConnection.stamps] != replicated[FakeConnection.stamps])
    cluster.open(slotOf: "{a}", to: 0)
    if isSlotClosed { cluster.close(slotOf: "{a}") } else { cluster.migrate("{a}") }
    cluster.kill(2)
    old.store.values = replicated
    cluster.promote(2)
    cluster.publish()
    rig.advance(500, step: 50)
    let replies = client.replies()
    #expect(replies.last?.hasPrefix("-UNCERTAIN") == true, "\(replies)")
    #expect(cluster.value(of: "{a}") == "1")
  }
}
