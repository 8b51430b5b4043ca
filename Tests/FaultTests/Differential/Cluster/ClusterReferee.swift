// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport

/// Judges the exchanges of one sequence on a cluster, and counts what they have exercised.
final class ClusterReferee {
  private let kind: SequenceKind
  private let seed: UInt64
  private let movedSlot: HashSlot?
  private var findings = ClusterPair.Findings()
  /// Whether a documented difference has ended the comparison.
  private var isEndExplained = false
  /// The commands that the current transaction has queued.
  private var queued: [Request] = []

  init(kind: SequenceKind, seed: UInt64, movedSlot: HashSlot?) {
    self.movedSlot = movedSlot
    self.kind = kind
    self.seed = seed
  }

  /// Returns whether the comparison can continue after this exchange.
  func allows(_ exchange: Exchange) -> Bool {
    let executed = executedRequests(exchange)
    findings.coverage.count("replies")
    if ClusterDifferences.allow(exchange, isOpen: kind == .administration) {
      count(exchange, executed: executed)
      return true
    }
    isEndExplained = ClusterDifferences.endsComparison(
      exchange, executed: executed, movedSlot: movedSlot)
    if isEndExplained { findings.coverage.count("documented divergence") }
    return false
  }

  func finish(with difference: ReplyDifference?) -> ClusterPair.Findings {
    findings.coverage.count(difference == nil ? "complete \(kind) sequence" : "cut short")
    if let difference, !isEndExplained { findings.unexpected.append(describe(difference)) }
    return findings
  }

  private func describe(_ difference: ReplyDifference) -> String {
    "HOLDFAST_SEED=\(seed): \(difference.at(kind.rawValue))"
  }

  /// Returns the requests whose results are in the plain Redis' reply.
  private func executedRequests(_ exchange: Exchange) -> [Request] {
    guard let cluster = exchange.request.cluster, cluster.isInTransaction else {
      if exchange.request.name == "MULTI" { queued = [] }
      return [exchange.request]
    }
    if exchange.plainStarts(with: "+QUEUED") { queued.append(exchange.request) }
    let isCommitted = exchange.plainStarts(with: "*") && !exchange.plainStarts(with: "*-1")
    return exchange.request.name == "EXEC" && isCommitted ? queued : []
  }

  private func count(_ exchange: Exchange, executed: [Request]) {
    guard let cluster = exchange.request.cluster else { return }
    if let code = cluster.refusal { return findings.coverage.count(code) }
    guard exchange.plain == exchange.holdfast, !exchange.plainStarts(with: "-") else { return }
    if exchange.request.isPublication, exchange.plain.count > 1 {
      findings.coverage.count("message from \(exchange.request.name)")
    }
    if exchange.request.name == "EXEC", cluster.watchedSlot != nil {
      findings.coverage.count(executed.isEmpty ? "empty or aborted WATCH" : "committed WATCH")
    }
    if cluster.isSplit, !executed.isEmpty { findings.coverage.count("split transaction") }
    let suffix = cluster.isInTransaction ? " in MULTI" : ""
    for request in executed {
      let slots = request.cluster?.slots ?? []
      if slots.count > 1 {
        findings.coverage.count((Set(slots).count > 1 ? "split command" : "several keys") + suffix)
      }
      if request.name.hasPrefix("RENAME"), Set(slots).count > 1 {
        findings.coverage.count("rename across slots")
      }
      if request.isBlocking { findings.coverage.count("blocking command" + suffix) }
      if ["EVAL", "EVALSHA", "FCALL"].contains(request.name) {
        findings.coverage.count(request.name + suffix)
      }
    }
  }
}
