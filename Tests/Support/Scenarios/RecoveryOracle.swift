// SPDX-License-Identifier: Apache-2.0

// Service returns without an operator, while a dead node stays dead.
extension ScenarioRun {
  /// How long after the servers have settled the apps must be served again. It covers a
  /// connection that times out and a topology refresh.
  package static let recoveryMilliseconds: Int64 = 8000
  /// How many commands in a row show that an app is served.
  private static let successCount = 4

  /// Whether every app has been served since the last round settled, so that the round can end.
  package var hasRecovered: Bool {
    traffic.apps.indices.allSatisfy { isServed($0, inRound: rounds.count - 1) }
  }

  var recoveryFindings: [Finding] {
    rounds.indices.flatMap { index in
      traffic.apps.indices.compactMap { recoveryFinding(of: $0, inRound: index) }
    }
  }

  private func recoveryFinding(of app: Int, inRound index: Int) -> Finding? {
    let (round, group) = (rounds[index], traffic.apps[app].group)
    let situation = situation(of: group, inRound: index)
    let own = exchanges.filter { $0.command.app == app && $0.sent < round.end }
    if group != nil, !situation.hasMaster {
      guard let last = own.last, last.waited > 500, hasTimedOut(last) else { return nil }
      return Finding(.uselessWait, "the shard has no node left", last)
    }
    // Sessions and locks are spread over all shards.
    if !situation.hasMaster, own.last?.kind.isSessionCommand == true { return nil }
    let canServe = situation.hasReplica || !scenario.settings.needsReplica
    // `durability.replicas: all` is documented to count a dead node.
    if scenario.settings.durability == .allReplicas, situation.hasDeadNode { return nil }
    guard canServe, !isServed(app, inRound: index) else { return nil }
    let example = own.last { $0.sent >= round.settled && !Self.isAnswered($0) } ?? own.last
    return Finding(.noRecovery, "the \(traffic.apps[app].role) after round \(index)", example)
  }

  private func isServed(_ app: Int, inRound index: Int) -> Bool {
    let round = rounds[index]
    let isSubscriber = traffic.apps[app].role == .subscriber
    var count = 0
    for exchange in exchanges[firstExchange(since: round.settled)...] {
      guard isSubscriber ? exchange.kind == .publish : exchange.command.app == app else { continue }
      guard let answered = exchange.answered, answered <= round.end else { break }
      if isSubscriber {
        count += traffic.messages.keys.contains(exchange.command.token) ? 1 : 0
      } else if !Self.isAnswered(exchange) {
        count = 0
      } else if exchange.succeeded, exchange.kind != .read {
        count += 1
      }
      // A worker's pops can each block for a second.
      if count >= (exchange.kind.isPop ? 1 : Self.successCount) { return true }
    }
    return false
  }

  private func firstExchange(since time: Int64) -> Int {
    exchanges.lastIndex { $0.sent < time }.map { $0 + 1 } ?? 0
  }

  /// Whether the reply came from a working Redis.
  static func isAnswered(_ exchange: AppExchange) -> Bool {
    exchange.succeeded || exchange.error?.code == "NOSCRIPT" || exchange.isRefusedPage
  }
}
