// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Scenarios
import TestSupport
import Testing

/// Random settings and overlapping faults, in simulated time. A seed repeats a run exactly.
@Suite struct CombinedSimulationTests {
  @Test func sentinel() async {
    await simulate(
      .sentinel, seeds: [2, 5, 7, 9, 10, 11])
  }

  @Test func cluster() async {
    await simulate(
      .cluster, seeds: [2, 3, 9, 21, 22, 30, 45] + (TestRun.isFull ? [1043] : []))
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func inSync(mode: Scenario.Mode) async {
    for seed in TestRun.seeds(Array(1...(TestRun.isFull ? 24 : 3)), exploring: 500) {
      await Task.yield()
      _ = simulate(Scenario(seed: seed, mode: mode, usesInSyncSet: true))
    }
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func hostLoss(mode: Scenario.Mode) async {
    for seed in TestRun.seeds(Array(1...(TestRun.isFull ? 12 : 3)), exploring: 500) {
      await Task.yield()
      let scenario = Scenario(
        seed: seed, mode: mode, usesInSyncSet: seed.isMultiple(of: 3), detectsHostLoss: true)
      _ = simulate(scenario)
    }
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func theGeneralPathGivesTheSameReplies(mode: Scenario.Mode) {
    let seeds = TestRun.seeds(TestRun.isFull ? [2, 9, 22, 38] : [38], exploring: 100)
    expectSameRepliesWithoutFastPaths(seeds: seeds) { seed, usesFastPaths in
      let simulation = ScenarioSimulation(
        Scenario(seed: seed, mode: mode), usesFastPaths: usesFastPaths)
      simulation.runRounds()
      return simulation.run.traffic.transcript.map { Array($0.utf8) }
    }
  }

  /// - Parameter seeds: The default tier's seeds, chosen to cover every kind of fault.
  private func simulate(_ mode: Scenario.Mode, seeds: [UInt64]) async {
    var coverage = Coverage()
    for seed in TestRun.seeds(seeds + (TestRun.isFull ? Array(1...50) : []), exploring: 500) {
      await Task.yield()
      coverage += simulate(Scenario(seed: seed, mode: mode))
    }
    coverage.expectReached(
      ScenarioRun.basicOutcomes + Scenario.Fault.Kind.weighted(for: mode).map { "fault \($0)" }
        + ["fast failover", "NOMASTER", "UNCERTAIN", "UNREPLICATED"],
      by: "the combined simulator (\(mode))")
  }

  private func simulate(_ scenario: Scenario) -> Coverage {
    let simulation = ScenarioSimulation(scenario)
    simulation.runRounds()
    let problems = simulation.problems + simulation.run.findings.map(\.text)
    if !problems.isEmpty {
      Issue.record("\(simulation.run.summary)\n\(problems.prefix(5).joined(separator: "\n"))")
    }
    return simulation.run.coverage
  }
}
