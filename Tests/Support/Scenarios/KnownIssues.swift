// SPDX-License-Identifier: Apache-2.0
import Testing

/// What the recommended setup is known to get wrong in one event.
struct KnownIssue {
  /// A kind of finding.
  enum Mark {
    case rule(Finding.Rule)
    /// A forbidden error with this code.
    case error(String)

    func matches(_ finding: Finding) -> Bool {
      switch self {
      case .rule(let rule): finding.rule == rule
      case .error(let code):
        finding.rule == .forbiddenError && finding.exchange?.error?.code == code
      }
    }
  }

  let cause: String
  /// What the simulator finds with the first seed. It fails if one of these is missing.
  var marks: [Mark] = [.rule(.longPause)]
  /// What the same cause leads to only with other seeds or on real processes.
  var intermittent: [Mark] = []

  /// The errors of a pause that outlasts `failover.waitMilliseconds`.
  private static var timeouts: [Mark] {
    ["NOMASTER", "UNREPLICATED", "LOCKBUSY", "LOADING", "NOREPLICAS"].map(Mark.error)
  }

  static func of(_ event: Scenario.Event, _ mode: Scenario.Mode) -> KnownIssue? {
    switch (event, mode) {
    case (.stopWithSlowSave, _):
      Self(cause: "A master does not hand over before it saves", intermittent: timeouts)
    case (.rollingReboot, .cluster):
      Self(
        cause: "Two masters end up on one host",
        intermittent: timeouts)
    default: nil
    }
  }
}

extension ScenarioRun {
  /// Records the findings that are known issues as such, and returns the others.
  package func unexpectedFindings(isSimulated: Bool) -> [Finding] {
    var remaining = findings
    guard let event = scenario.event, let issue = KnownIssue.of(event, scenario.mode) else {
      return remaining
    }
    func expect(_ mark: KnownIssue.Mark, isIntermittent: Bool) {
      withKnownIssue("\(issue.cause) (\(mark))", isIntermittent: isIntermittent) {
        if let finding = remaining.first(where: mark.matches) { Issue.record("\(finding.text)") }
      }
      remaining.removeAll(where: mark.matches)
    }
    let isRepeatable = isSimulated && scenario.seed == Scenario.firstEventSeed
    for mark in issue.marks { expect(mark, isIntermittent: !isRepeatable) }
    for mark in issue.intermittent where !isRepeatable { expect(mark, isIntermittent: true) }
    return remaining
  }
}
