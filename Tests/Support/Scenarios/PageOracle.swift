// SPDX-License-Identifier: Apache-2.0
import RESP

// A visitor's overlapping requests all succeed, and each change that succeeded is stored once. The
// rules come from frameworks/parallel-requests.md.
extension ScenarioRun {
  /// A turn that a fault has interrupted can delay or release other requests for this long.
  private static let turnMilliseconds: Int64 = 2000

  var pageFindings: [Finding] {
    let visits = Dictionary(grouping: traffic.browser.pages, by: \.visit)
    return visits.sorted { $0.key < $1.key }.flatMap { token, pages -> [Finding] in
      let visit = Visit(creation: exchanges[token], pages: pages, exchanges: exchanges)
      // Nothing can be said about a session whose creation or move a failover may have undone.
      guard mustSurvive(visit.creation), !visit.signIns.contains(where: mayBeUndone) else {
        return []
      }
      return refusals(in: visit) + overlappingLocks(in: visit) + finalData(of: visit)
    }
  }

  private struct Visit {
    let creation: AppExchange
    let pages: [(page: Page, opening: AppExchange, ending: AppExchange?)]
    let signIns: [AppExchange]

    init(creation: AppExchange, pages: [Page], exchanges: [AppExchange]) {
      self.creation = creation
      self.pages = pages.map { ($0, exchanges[$0.opening], $0.ending.map { exchanges[$0] }) }
      signIns = self.pages.compactMap(\.ending).filter { $0.kind == .signIn }
    }

    /// Whether another page may have replaced this one's ID before a reply.
    func mayHaveReplaced(_ page: Page, before reply: AppExchange) -> Bool {
      pages.contains { other, _, ending in
        guard let ending, ending.kind == .signIn, other.opening != page.opening else {
          return false
        }
        return other.sessionID == page.sessionID && ending.effect != .notExecuted
          && ending.sent <= reply.answered ?? .max
      }
    }
  }

  private func refusals(in visit: Visit) -> [Finding] {
    visit.pages.compactMap { page, opening, ending in
      let last = opening.succeeded ? ending : opening
      guard let last, last.isRefusedPage, last.kind != .endPage,
        !visit.mayHaveReplaced(page, before: last)
      else { return nil }
      if last.error?.code == "NOSESSION" { return Finding(.lostSession, "in a visit", last) }
      let period = opening.sent - Self.turnMilliseconds...(last.answered ?? .max)
      guard situation(of: nil, during: period).isCalm else { return nil }
      return Finding(.refusedPage, "\(page.purpose), without any fault", last)
    }
  }

  private func overlappingLocks(in visit: Visit) -> [Finding] {
    let holders = visit.pages.filter { _, opening, _ in
      opening.kind == .lockPage && opening.replies.last?.elements?[6].text != nil
    }.sorted { $0.opening.answered ?? .max < $1.opening.answered ?? .max }
    return zip(holders, holders.dropFirst()).compactMap { first, second in
      let isOverlapping = second.opening.answered ?? .max < first.ending?.sent ?? .min
      guard isOverlapping, mustSurvive(first.opening), mustSurvive(second.opening) else {
        return nil
      }
      return Finding(.lostLock, "a second page got it from (\(first.opening))", second.opening)
    }
  }

  private func finalData(of visit: Visit) -> [Finding] {
    guard situation(of: nil, during: 0...Int64.max).hasMaster else { return [] }
    // Each ID was replaced by the next, unless a sign-in's outcome is unknown.
    let confirmed = [visit.creation] + visit.signIns.filter(\.succeeded)
    let candidates = confirmed.suffix(1) + visit.signIns.filter { $0.effect == .unknown }
    var findings = confirmed.dropLast().filter { data[$0.command.key] != nil }.map {
      Finding(.revivedSession, "a sign-in has replaced the ID of", $0)
    }
    let copies = candidates.compactMap { data[$0.command.key]?.filter { $0 > 0 } }
    guard !copies.isEmpty else {
      return findings + [Finding(.lostSession, "after", confirmed.last)]
    }
    let saves = visit.pages.compactMap(\.ending).filter { $0.kind == .checkedSave }
    for stored in copies {
      findings += unexpected(stored, among: saves)
      if Set(stored).count < stored.count {
        findings.append(Finding(.wrongResult, "a change is stored twice", visit.creation))
      }
    }
    let present = Set(copies.joined())
    let lost = saves.filter { mustSurvive($0) && !present.contains($0.command.token) }
    return findings + lost.suffix(1).map { Finding(.lostWrite, "\(lost.count), such as", $0) }
  }
}
