// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Scenarios
import TestSupport
import Testing

@testable import Simulators

/// Events and overlapping faults, in simulated time. A seed repeats a run exactly.
@Suite struct CombinedSimulationTests {
  // MARK: The recommended setup

  @Test(arguments: [Scenario.Mode.sentinel, .cluster], Scenario.Event.allCases)
  func event(mode: Scenario.Mode, event: Scenario.Event) async {
    for seed in TestRun.seeds(Scenario.firstEventSeed...(TestRun.isFull ? 3 : 1)) {
      await Task.yield()
      _ = simulate(Scenario(event, mode: mode, seed: seed))
    }
  }

  @Test(arguments: Scenario.Control.all) func control(_ control: Scenario.Control) {
    let impaired = run(control.scenario)
    if let rule = control.brokenRule {
      #expect(impaired.findings.contains { $0.rule == rule }, "\(impaired.summary)")
    } else {
      let saved = impaired.longestPauseMilliseconds - run(control.baseline).longestPauseMilliseconds
      #expect(saved > 300)
    }
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func recommended(mode: Scenario.Mode) async {
    for seed in TestRun.seeds(Array(1...(TestRun.isFull ? 24 : 2)), exploring: 500) {
      await Task.yield()
      _ = simulate(Scenario(seed: seed, mode: mode, variesLayout: true))
    }
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func defaults(mode: Scenario.Mode) async {
    for seed in TestRun.seeds(Array(1...(TestRun.isFull ? 66 : 11)), exploring: 500) {
      await Task.yield()
      _ = simulate(Scenario(seed: seed, mode: mode, setup: .defaults, variesLayout: true))
    }
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func singleFaults(mode: Scenario.Mode) async {
    // These reach the known faults, a replica that loads slowly, one that is cut off with a quorum
    // of the sentinels, once with a read copy, and a shard's only replica that receives nothing.
    let revealing: [UInt64] = mode == .sentinel ? [29, 150, 219, 2073] : [3, 17, 71]
    let fixed: [UInt64] = Array(1...(TestRun.isFull ? 100 : 8))
    var coverage = Coverage()
    for seed in TestRun.seeds(fixed, regressions: revealing, exploring: 1000) {
      await Task.yield()
      coverage += simulate(
        Scenario(seed: seed, mode: mode, setup: .singleFaults, variesLayout: true))
    }
    coverage.expectReached(
      KnownFault.allCases.map { "\($0): \($0.symptom)" } + ["fault isolateReplica"],
      by: "single faults (\(mode))")
  }

  // MARK: Combined opt-outs

  @Test func sentinel() async {
    await simulate(
      .sentinel, seeds: [2, 4, 5, 7, 9, 10, 11])
  }

  @Test func cluster() async {
    await simulate(
      .cluster, seeds: [2, 3, 9, 21, 22, 30, 45] + (TestRun.isFull ? [1043] : []))
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func inSync(mode: Scenario.Mode) async {
    // In these, a login's wait ends before the servers notice that its master is isolated.
    let isolated: [UInt64] = mode == .sentinel ? [68, 97] : [105, 108]
    let fixed: [UInt64] = Array(1...(TestRun.isFull ? 24 : 1))
    for seed in TestRun.seeds(fixed, regressions: isolated, exploring: 500) {
      await Task.yield()
      _ = simulate(
        Scenario(seed: seed, mode: mode, setup: .drawn(usesInSyncSet: true), variesLayout: true))
    }
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func hostLoss(mode: Scenario.Mode) async {
    for seed in TestRun.seeds(Array(1...(TestRun.isFull ? 12 : 1)), exploring: 500) {
      await Task.yield()
      let scenario = Scenario(
        seed: seed, mode: mode,
        setup: .drawn(usesInSyncSet: seed.isMultiple(of: 3), detectsHostLoss: true),
        variesLayout: true)
      _ = simulate(scenario)
    }
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster])
  func theGeneralPathGivesTheSameReplies(mode: Scenario.Mode) {
    let seeds = TestRun.seeds(TestRun.isFull ? [2, 9, 22, 38] : [38], exploring: 100)
    expectSameRepliesWithoutFastPaths(seeds: seeds) { seed, usesFastPaths in
      let simulation = ScenarioSimulation(
        Scenario(seed: seed, mode: mode, setup: .drawn(), variesLayout: true),
        usesFastPaths: usesFastPaths)
      simulation.runRounds()
      return simulation.run.traffic.transcript.map { Array($0.utf8) }
    }
  }

  /// - Parameter seeds: The standard tier's seeds, chosen to cover every kind of fault.
  private func simulate(_ mode: Scenario.Mode, seeds: [UInt64]) async {
    var coverage = Coverage()
    for seed in TestRun.seeds(seeds + (TestRun.isFull ? Array(1...50) : []), exploring: 500) {
      await Task.yield()
      coverage += simulate(Scenario(seed: seed, mode: mode, setup: .drawn(), variesLayout: true))
    }
    coverage.expectReached(
      ScenarioRun.basicOutcomes + Scenario.Fault.Kind.weighted(for: mode).map { "fault \($0)" }
        + ["fast failover", "NOMASTER", "UNCERTAIN", "UNREPLICATED"],
      by: "the combined simulator (\(mode))")
  }

  private func simulate(_ scenario: Scenario) -> Coverage {
    let run = run(scenario)
    var coverage = run.coverage
    for (finding, fault) in run.explainedFindings {
      let text = "\(run.summary)\n\(finding.text)"
      guard let fault else {
        Issue.record("\(text)")
        continue
      }
      withKnownIssue("\(fault)") { Issue.record("\(text)") }
      coverage.count("\(fault): \(finding.rule)")
    }
    return coverage
  }

  private func run(_ scenario: Scenario) -> ScenarioRun {
    let simulation = ScenarioSimulation(scenario)
    simulation.runRounds()
    #expect(simulation.problems == [], "\(simulation.run.summary)")
    if scenario.event != nil {
      print("\(scenario): paused for \(simulation.run.longestPauseMilliseconds) ms")
    }
    return simulation.run
  }
}

extension KnownFault {
  /// The worst rule that the fault breaks.
  fileprivate var symptom: Finding.Rule {
    switch self {
    case .releasedWriters: .refusedPage
    }
  }
}
