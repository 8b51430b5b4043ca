// SPDX-License-Identifier: Apache-2.0

/// A problem and its fix.
package struct Finding: Sendable, Equatable {
  /// How severe the problem is.
  package enum Severity: Int, Sendable, Comparable, CaseIterable {
    /// Worth knowing.
    case advice
    /// Will cause harm soon, or at the next failover.
    case warning
    /// Sessions are at risk now.
    case critical

    /// Orders by increasing severity.
    package static func < (left: Severity, right: Severity) -> Bool {
      left.rawValue < right.rawValue
    }

    /// The exit status of a program that found it.
    package var exitCode: Int { rawValue }

    /// The name, for programs.
    package var name: String {
      switch self {
      case .advice: "advice"
      case .warning: "warning"
      case .critical: "critical"
      }
    }
  }

  /// How severe the problem is.
  package let severity: Severity
  /// The kind of finding, for programs.
  package let code: String
  /// What it is about: an address, or the whole deployment.
  package let subject: String
  /// What was found.
  package let title: String
  /// What to change, and why.
  package let advice: String

  init(
    _ severity: Severity, _ code: String, _ subject: String, _ title: String, _ advice: String
  ) {
    self.severity = severity
    self.code = code
    self.subject = subject
    self.title = title
    self.advice = advice
  }
}
