// SPDX-License-Identifier: Apache-2.0
import Doctor
import TestSupport
import Testing

@testable import Scenarios
@testable import Simulators

/// The master crashes while a replica is leaving the in-sync set, is out of it, or is rejoining.
@Suite struct CrashSweepTests {
  private static let modes: [Scenario.Mode] = [.sentinel, .cluster]
  private static let events: [Scenario.Event] =
    [.replicaRestart, .replicaLag] + (TestRun.isLong ? [.replicaJoin, .replicaStall, .reboot] : [])
  /// A restarted replica has loaded its old data by the time that the servers fail over.
  private static let whileLoadingMilliseconds: Int64 = 5000

  private static var crashTimes: [Int64] {
    guard TestRun.isLong else { return [whileLoadingMilliseconds] }
    // Leaving the set, loading or away, resynchronizing, and rejoining.
    return [30, 120, 300, 600, 1000, 2000, 5000, 8100, 8600, 9500, 12_000, 17_000]
  }

  @Test(arguments: modes, events) func losesNothing(mode: Scenario.Mode, event: Scenario.Event)
    async
  {
    let times = Self.crashTimes
    for seed in TestRun.seeds(1...UInt64(times.count)) {
      let time = times[Int((seed &- 1) % UInt64(times.count))]
      await Task.yield()
      let simulation = ScenarioSimulation(Scenario(event, mode: mode, seed: seed))
      #expect(losses(in: simulation, crashAt: time) == [], "crash at \(time) ms")
    }
  }

  /// Leaving out a replica that a failover prefers is unsafe, and the sweep must detect that.
  @Test(arguments: modes) func control(mode: Scenario.Mode) {
    // A cluster's fast failover would choose the right replica itself.
    let simulation = ScenarioSimulation(
      Scenario(
        .replicaRestart, mode: mode, seed: Scenario.firstEventSeed,
        without: [.fastFailover, .hostLoss]))
    for node in simulation.target(of: .replicaRestart, inRound: 0).nodes {
      simulation.deployment.servers.nodes[node].isFavored = true
    }
    #expect(losses(in: simulation, crashAt: Self.whileLoadingMilliseconds) != [])
  }

  /// Sentinel lists the restarted node as replicating until it corrects the role.
  @Test func aReplicaThatRestartsAsAMasterCostsNoWriteAndNoLongPause() async {
    func simulation(seed: UInt64) -> ScenarioSimulation {
      let simulation = ScenarioSimulation(Scenario(.replicaRestart, mode: .sentinel, seed: seed))
      for node in simulation.target(of: .replicaRestart, inRound: 0).nodes {
        simulation.deployment.servers.nodes[node].isRoleUnsaved = true
      }
      return simulation
    }
    // Loading, serving as a master, noticed by Sentinel, and being corrected.
    let times: [Int64] = [9500, 300, 8100, 8600, 12_000, 17_000, 21_000, 26_000]
    for seed in TestRun.seeds(1...(TestRun.isFull ? UInt64(times.count) : 1), exploring: 40) {
      await Task.yield()
      let undisturbed = simulation(seed: seed)
      undisturbed.runRounds()
      #expect(undisturbed.problems + undisturbed.run.findings.map(\.text) == [], "seed \(seed)")
      let time = times[Int((seed &- 1) % UInt64(times.count))]
      #expect(losses(in: simulation(seed: seed), crashAt: time) == [], "seed \(seed)")
    }
  }

  private func losses(in simulation: ScenarioSimulation, crashAt time: Int64) -> [String] {
    // The second host has one of the first shard's replicas.
    (simulation.firstHost, simulation.crashDelayMilliseconds) = (1, time)
    simulation.runRounds()
    #expect(simulation.problems == [], "crash at \(time) ms")
    #expect(simulation.deployment.nodes(of: 0).master != 0, "crash at \(time) ms")
    return simulation.losses
  }
}
