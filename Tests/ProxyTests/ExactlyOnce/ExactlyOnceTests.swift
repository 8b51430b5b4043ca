// SPDX-License-Identifier: Apache-2.0
import Proxy
import ProxyTestKit
import TestSupport
import Testing

/// The rule: a write is retried only with proof that the current master lacks it.
@Suite struct ExactlyOnceTests {
  private static var seeds: [UInt64] {
    TestRun.seeds(1...(TestRun.isFull ? 60 : 20), exploring: 2000)
  }

  @Test func aCrashCausesNoError() {
    for seed in Self.seeds {
      let simulation = ExactlyOnceSimulation(seed: seed)
      simulation.run([.crash], rounds: 3)
      #expect(simulation.violations + simulation.errors == [], "seed \(seed)")
    }
  }

  @Test(arguments: [true, false]) func noFaultCausesADuplicateOrAWrongReply(isExactlyOnce: Bool) {
    for seed in Self.seeds {
      let simulation = ExactlyOnceSimulation(seed: seed, isExactlyOnce: isExactlyOnce)
      simulation.run(ExactlyOnceSimulation.Fault.allCases, rounds: 4)
      #expect(simulation.violations + simulation.rig.worker.miscounts == [], "seed \(seed)")
    }
  }

  @Test func withoutStampsACrashLeavesWritesUncertain() {
    let simulation = ExactlyOnceSimulation(seed: 1, isExactlyOnce: false)
    simulation.run([.crash], rounds: 5)
    #expect(simulation.errors.contains { $0.hasPrefix("-UNCERTAIN") })
  }

  @Test func theOracleDetectsBlindRetries() {
    let simulation = ExactlyOnceSimulation(seed: 1)
    simulation.retriesBlindly = true
    simulation.run([.crash], rounds: 10)
    #expect(simulation.violations.contains { $0.hasSuffix("ran twice") })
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
}
