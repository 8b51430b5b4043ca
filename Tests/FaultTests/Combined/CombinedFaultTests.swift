// SPDX-License-Identifier: Apache-2.0
import RedisLab
import Scenarios
import TestSupport
import Testing

/// Events and overlapping faults on real processes. A seed fixes the settings and the faults, but
/// not their timing. Between them, the fixed seeds cover every kind of fault.
@Suite(.faultTest, .fullTier)
struct CombinedFaultTests {
  private static let explorationTime = TestRun.explorationTime("HOLDFAST_NEMESIS_SECONDS")
  private static let modes = [Scenario.Mode.sentinel, .cluster]
  /// A host or a path cannot be lost on loopback. `Integration/HostLoss` covers that.
  private static let longEvents = Scenario.Event.allCases.filter {
    ![.hostLoss, .replicaLag, .crash].contains($0)
  }
  private static let controls = Scenario.Control.all.filter {
    $0.brokenRule != nil && ![.hostLoss, .replicaLag].contains($0.scenario.event)
  }

  // MARK: The recommended setup

  @Test(arguments: modes) func crash(mode: Scenario.Mode) async throws {
    try await check(Scenario(.crash, mode: mode))
  }

  @Test(.longTier, arguments: modes, longEvents)
  func event(mode: Scenario.Mode, event: Scenario.Event) async throws {
    try await check(Scenario(event, mode: mode))
  }

  @Test(.longTier, arguments: controls)
  func control(_ control: Scenario.Control) async throws {
    let run = try await run(control.scenario)
    expectInTime(run.findings.contains { $0.rule == control.brokenRule }, "\(run.summary) passed")
  }

  @Test(arguments: modes, TestRun.seeds([9]))
  func recommended(mode: Scenario.Mode, seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: mode))
  }

  // MARK: The defaults

  @Test(arguments: TestRun.seeds([2, 5, 9, 10])) func sentinel(seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: .sentinel, setup: .defaults))
  }

  @Test(arguments: TestRun.seeds([6, 9, 21, 28, 33])) func cluster(seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: .cluster, setup: .defaults))
  }

  @Test(.longTier, arguments: modes, TestRun.seeds([9]))
  func inSync(mode: Scenario.Mode, seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: mode, setup: .drawn(usesInSyncSet: true)))
  }

  @Test(.longTier, arguments: modes, TestRun.seeds([6]))
  func hostLoss(mode: Scenario.Mode, seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: mode, setup: .drawn(detectsHostLoss: true)))
  }

  @Test(arguments: TestRun.seeds([3, 7])) func address(seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: .address, setup: .defaults))
  }

  @Test(
    .runs(in: "long tier", if: explorationTime != nil),
    arguments: [Scenario.Mode.sentinel, .cluster, .address])
  func newSeeds(mode: Scenario.Mode) async throws {
    let end = ContinuousClock.now + (try #require(Self.explorationTime))
    var seed = TestRun.newSeed()
    repeat {
      try await check(Scenario(seed: seed, mode: mode, setup: .defaults))
      try await check(Scenario(seed: seed, mode: mode, setup: .drawn()))
      if mode != .address {
        try await check(Scenario(seed: seed, mode: mode))
        let detects = seed.isMultiple(of: 2)
        try await check(
          Scenario(
            seed: seed, mode: mode, setup: .drawn(usesInSyncSet: true, detectsHostLoss: detects)))
      }
      seed += 1
    } while ContinuousClock.now < end
  }

  private func run(_ scenario: Scenario) async throws -> ScenarioRun {
    do {
      let run = try await ScenarioLab.run(scenario)
      if scenario.event != nil {
        print("\(scenario): paused for \(run.longestPauseMilliseconds) ms")
      }
      return run
    } catch {
      throw LabError.failed("\(scenario): \(error)")
    }
  }

  private func check(_ scenario: Scenario) async throws {
    let run = try await run(scenario)
    for (finding, fault) in run.explainedFindings {
      let text = "\(run.summary)\n\(finding.text)"
      if let fault {
        withKnownIssue("\(fault)") { Issue.record("\(text)") }
      } else if finding.rule.dependsOnTiming {
        expectInTime(false, text)
      } else {
        Issue.record("\(text)")
      }
    }
    let coverage = run.coverage
    let outcomes = [
      "status sampled", "message delivered", "function succeeded", "set succeeded",
      "login succeeded", "lock succeeded",
    ]
    #expect(outcomes.filter { coverage[$0] == 0 } == [], "\(scenario)")
  }
}
