// SPDX-License-Identifier: Apache-2.0
@testable import Scenarios

extension ScenarioSimulation {
  private static let lossRules: [Scenarios.Finding.Rule] = [
    .lostWrite, .lostJob, .lostSession, .lostLock, .revivedSession, .wrongResult,
  ]

  /// The findings about wrong data, for runs whose faults justify errors and pauses.
  var losses: [String] { run.findings.filter { Self.lossRules.contains($0.rule) }.map(\.text) }
}
