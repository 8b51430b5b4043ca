// SPDX-License-Identifier: Apache-2.0

/// A fault of the product that the oracles find, and that is not fixed yet. Tests record its
/// findings as known issues. Delete a case with its fix.
package enum KnownFault: CaseIterable, Sendable {
  /// The sentinels on a replica's host reach the quorum alone. When that host returns from a
  /// partition, they promote its replica, although writes have continued without it.
  case minorityQuorum
  /// Writes wait for a restarted replica while it loads its data.
  case loadingReplica
  /// Writes wait for a replica that is silent or lags.
  case silentReplica
  /// A turn that ends without a change releases its route's waiters together, whose saves then
  /// conflict.
  case releasedWriters
}

extension ScenarioRun {
  /// By then the servers have marked the replica as down, and the daemon has left it out.
  private static let silentReplicaPauseMillisecondsMax: Int64 = 8000

  /// Examples of the findings, each with the known fault that explains it, if there is one.
  package var explainedFindings: [(finding: Finding, fault: KnownFault?)] {
    let byFault = Dictionary(grouping: findings, by: knownFault)
    return ([nil] + KnownFault.allCases).flatMap { fault in
      byFault[fault, default: []].examples.map { ($0, fault) }
    }
  }

  /// Returns nil unless the finding has all the marks of a known fault.
  private func knownFault(behind finding: Finding) -> KnownFault? {
    guard let exchange = finding.exchange else { return nil }
    if finding.rule == .refusedPage {
      return followsUnchangedTurn(exchange) ? .releasedWriters : nil
    }
    let time = finding.rule == .longPause ? exchange.sent : exchange.answered ?? .max
    guard scenario.event == nil, let index = rounds.lastIndex(where: { $0.start <= time })
    else { return nil }
    if finding.rule == .longPause { return knownFault(behindPauseInRound: index) }
    let lossesToFailover: [Finding.Rule] = [
      .forbiddenError, .lostWrite, .lostJob, .repeatedJob, .lostSession, .revivedSession, .lostLock,
    ]
    return lossesToFailover.contains(finding.rule) && isPromotedOnReturn(inRound: index)
      ? .minorityQuorum : nil
  }

  /// Whether only a minority of the sentinels can have replaced the master.
  private func isPromotedOnReturn(inRound index: Int) -> Bool {
    let kinds = scenario.rounds[index].map(\.kind)
    return hasMinorityQuorum && rounds[index].hasNewMaster && kinds.contains(.isolateReplica)
      && !kinds.contains(where: \.losesMaster)
  }

  private var hasMinorityQuorum: Bool {
    scenario.mode == .sentinel && scenario.layout.quorum <= scenario.layout.sentinelsPerHostMax
  }

  private func knownFault(behindPauseInRound index: Int) -> KnownFault? {
    let fault = scenario.rounds[index][0]
    let pause = longestPause(from: rounds[index].start...rounds[index].settled)?.milliseconds ?? 0
    switch fault.kind {
    case .isolateReplica where hasMinorityQuorum: return .minorityQuorum
    case .silenceReplica, .isolateReplica, .lagReplica:
      return pause <= Self.silentReplicaPauseMillisecondsMax ? .silentReplica : nil
    case .killReplica:
      return fault.isPermanent || scenario.layout.slowNodes.isEmpty ? nil : .loadingReplica
    default: return nil
    }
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
