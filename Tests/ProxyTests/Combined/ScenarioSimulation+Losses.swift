// SPDX-License-Identifier: Apache-2.0
@testable import Scenarios

extension ScenarioSimulation {
  private static let lossRules: [Scenarios.Finding.Rule] = [
    .lostWrite, .lostJob, .lostSession, .lostLock, .revivedSession, .wrongResult,
  ]

  /// The findings about wrong data, for runs whose faults justify errors and pauses.
  var losses: [String] {
    // The faults can outlast a logout's deadline. If the logout has left its tombstone
    // despite the error, the session was revoked and not lost.
    let logouts = run.exchanges.filter {
      $0.kind == .logout && $0.effect == .notExecuted
    }
    let revoked: [String?] = logouts.map(\.command.key).filter {
      deployment.value(of: $0)?.hasSuffix(":gone") == true
    }
    return run.findings.filter {
      Self.lossRules.contains($0.rule) && !revoked.contains($0.exchange?.command.key)
    }.map(\.text)
  }
}
