// SPDX-License-Identifier: Apache-2.0

/// A promise that a run has broken.
package struct Finding: Sendable {
  package enum Rule: Sendable {
    /// An app saw an error that the manual does not allow in its situation.
    case forbiddenError
    /// A command ran twice, out of order or despite its error, or a reply was wrong.
    case wrongResult
    case lostWrite
    case lostJob
    /// More jobs were delivered again than the failovers explain.
    case repeatedJob
    case lostSession, revivedSession, lostLock
    /// A page failed because of another one, although both were fast.
    case refusedPage
    case longPause
    /// Service did not return although the servers could serve.
    case noRecovery
    /// A request waited although no failover was possible.
    case uselessWait
    case missedMessages
    /// `holdfast status` disagreed with what the apps experienced.
    case statusTooGood, statusTooBad

    /// Whether a stall of the whole machine can cause such a finding.
    package var dependsOnTiming: Bool {
      switch self {
      case .wrongResult, .lostWrite, .lostJob, .repeatedJob, .lostSession, .revivedSession,
        .lostLock:
        false
      default: true
      }
    }
  }

  package let rule: Rule
  package let text: String
  /// The exchange that shows the problem best.
  let exchange: AppExchange?
  /// When that exchange ended.
  package var time: Int64? { exchange?.answered }

  init(_ rule: Rule, _ text: String, _ exchange: AppExchange? = nil) {
    self.rule = rule
    self.text = "\(rule): \(text)" + (exchange.map { ": \($0)" } ?? "")
    self.exchange = exchange
  }
}

extension [Finding] {
  /// The first finding of each rule and error code, for a failure's message.
  package var examples: [Finding] {
    var seen: Set<String> = []
    return filter { seen.insert("\($0.rule) \($0.exchange?.error?.code ?? "")").inserted }
  }
}
