// SPDX-License-Identifier: Apache-2.0

/// A fault of the product that the oracles find, and that is not fixed yet. Tests record its
/// findings as known issues. Delete a case with its fix.
package enum KnownFault: CaseIterable, Sendable {
  /// A turn that ends without a change releases its route's waiters together, whose saves then
  /// conflict.
  case releasedWriters
}

extension ScenarioRun {
  /// Examples of the findings, each with the known fault that explains it, if there is one.
  package var explainedFindings: [(finding: Finding, fault: KnownFault?)] {
    let byFault = Dictionary(grouping: findings, by: knownFault)
    return ([nil] + KnownFault.allCases).flatMap { fault in
      byFault[fault, default: []].examples.map { ($0, fault) }
    }
  }

  /// Returns nil unless the finding has all the marks of a known fault.
  private func knownFault(behind finding: Finding) -> KnownFault? {
    guard let exchange = finding.exchange, finding.rule == .refusedPage else { return nil }
    return followsUnchangedTurn(exchange) ? .releasedWriters : nil
  }

  /// Whether this page, or one that overlapped it, had waited for a form that changed nothing.
  private func followsUnchangedTurn(_ save: AppExchange) -> Bool {
    let pages = traffic.browser.pages
    guard let refused = pages.first(where: { $0.ending == save.command.token }) else {
      return false
    }
    let forms = pages.filter {
      $0.sessionID == refused.sessionID && $0.purpose.route == refused.purpose.route
    }
    let unchangedEnds = forms.filter { $0.purpose == .invalidAddition }.compactMap(\.ending)
    return forms.contains { page in
      let opening = exchanges[page.opening]
      guard let ending = page.ending, let opened = opening.answered else { return false }
      return opened <= save.answered ?? .max
        && exchanges[ending].answered ?? .max >= exchanges[refused.opening].sent
        && unchangedEnds.contains { (opening.sent...opened).contains(exchanges[$0].sent) }
    }
  }
}
