// SPDX-License-Identifier: Apache-2.0
import RedisLab
import Scenarios
import TestSupport
import Testing

/// Random settings and overlapping faults on real processes. A seed fixes the settings and the
/// faults, but not their timing. Between them, the fixed seeds cover every kind of fault.
@Suite(.faultTest, .enabled(if: TestRun.runsRandomFaults))
struct CombinedFaultTests {
  private static let explorationTime = TestRun.explorationTime("HOLDFAST_NEMESIS_SECONDS")

  @Test(arguments: TestRun.seeds([2, 5, 9, 10])) func sentinel(seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: .sentinel))
  }

  @Test(arguments: TestRun.seeds([6, 9, 21, 28, 33])) func cluster(seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: .cluster))
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster], TestRun.seeds([9]))
  func inSync(mode: Scenario.Mode, seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: mode, usesInSyncSet: true))
  }

  @Test(arguments: [Scenario.Mode.sentinel, .cluster], TestRun.seeds([6]))
  func hostLoss(mode: Scenario.Mode, seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: mode, detectsHostLoss: true))
  }

  @Test(arguments: TestRun.seeds([3, 7])) func address(seed: UInt64) async throws {
    try await check(Scenario(seed: seed, mode: .address))
  }

  @Test(
    .enabled(if: explorationTime != nil), arguments: [Scenario.Mode.sentinel, .cluster, .address])
  func newSeeds(mode: Scenario.Mode) async throws {
    let end = ContinuousClock.now + (try #require(Self.explorationTime))
    var seed = TestRun.newSeed()
    repeat {
      try await check(Scenario(seed: seed, mode: mode))
      if mode != .address {
        let detects = seed.isMultiple(of: 2)
        try await check(
          Scenario(seed: seed, mode: mode, usesInSyncSet: true, detectsHostLoss: detects))
      }
      seed += 1
    } while ContinuousClock.now < end
  }

  private func check(_ scenario: Scenario) async throws {
    let run: ScenarioRun
    do {
      run = try await ScenarioLab.run(scenario)
    } catch {
      throw LabError.failed("\(scenario): \(error)")
    }
    for finding in run.findings.prefix(5) {
      let text = "\(run.summary)\n\(finding.text)"
      if finding.rule.dependsOnTiming { expectInTime(false, text) } else { Issue.record("\(text)") }
    }
    let coverage = run.coverage
    let outcomes = ["status sampled", "message delivered", "function succeeded", "set succeeded"]
    #expect(outcomes.filter { coverage[$0] == 0 } == [], "\(scenario)")
  }
}
