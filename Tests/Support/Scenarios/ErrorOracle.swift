// SPDX-License-Identifier: Apache-2.0

// An app sees only the errors that the manual allows for its situation. The rules come from
// reference/errors.md, "Guarantees" in how-it-works.md, and "Transactions" in
// reference/redis-compatibility.md.
extension ScenarioRun {
  /// How much earlier than the daemon's deadline an app's own clock may show a timeout.
  private static let toleranceMilliseconds: Int64 = 120
  /// A routine event may fail only the requests that were in flight.
  private static let routineErrors = ["UNCERTAIN", "EXECABORT", "NOSCRIPT", AppExchange.closed]

  var errorFindings: [Finding] {
    exchanges.compactMap { exchange in
      guard exchange.answered != nil else { return Finding(.noRecovery, "unanswered", exchange) }
      guard exchange.error != nil else { return nil }
      let situation = situation(of: exchange)
      guard !isAllowed(exchange, situation) else { return nil }
      // Later commands can forbid a retry.
      let later = laterCommands(exchange).map { ", followed by (\($0))" }.joined()
      return Finding(.forbiddenError, "during \(situation.faults)\(later)", exchange)
    }
  }

  func hasTimedOut(_ exchange: AppExchange) -> Bool {
    exchange.waited >= scenario.settings.waitMilliseconds - Self.toleranceMilliseconds
  }

  /// The commands that follow this one in its pipeline.
  func laterCommands(_ exchange: AppExchange) -> ArraySlice<AppExchange> {
    exchanges[(exchange.command.token + 1)...].prefix { $0.pipeline == exchange.pipeline }
  }

  private func isAllowed(_ exchange: AppExchange, _ situation: Situation) -> Bool {
    guard let error = exchange.error else { return true }
    if exchange.isRefusedPage { return true }
    let isRoutine = scenario.hasPauseLimit || scenario.isRoutine && !hasTimedOut(exchange)
    // A read cannot be retried after a later script of its pipeline, if that may have run.
    let precedesUncertainScript =
      exchange.kind == .read && error.code == "NOMASTER" && !scenario.hasPauseLimit
      && laterCommands(exchange).contains { $0.kind.isScript && $0.effect == .unknown }
    if isRoutine, !precedesUncertainScript, !Self.routineErrors.contains(error.code) {
      return false
    }
    let settings = scenario.settings
    let isDisturbed = !situation.isCalm
    let lacksReplica = isDisturbed || !situation.hasReplica
    // Sentinel closes the connections of the nodes that it reconfigures.
    let isReconfigured =
      situation.has(.switchover)
      || situation.has(.isolateReplica) && scenario.layout.isQuorumOnOneHost
    let mayLoseReplies =
      situation.mayBreakConnections || scenario.mode == .sentinel && isReconfigured
    let mayGiveUp =
      hasTimedOut(exchange) || isFailoverImpossible(situation) && mayKnowOfLoss(exchange)
      || isSuperseded(exchange)
    // A transaction waits only if Redis rejects its first queued command.
    let isLateRejection = exchange.kind.isTransaction && error.position > 1

    switch error.code {
    case "NOMASTER":
      return (isDisturbed || !situation.hasMaster || settings.needsReplica && lacksReplica)
        && mayGiveUp
    case "UNCERTAIN":
      // Exactly-once writes resolve whatever a routine event kept from taking effect.
      if isRoutine, scenario.mode != .address, settings.durability != .async,
        wasRetryable(exchange)
      {
        return false
      }
      return isDisturbed && mayGiveUp || mayLoseReplies && !exchange.kind.isIdempotent
    case "UNREPLICATED":
      let countsDeadNode = settings.durability == .allReplicas && situation.hasDeadNode
      // Without replicas, other in-sync writes are not sent. A lock can still be released.
      if case .inSync = settings.durability, !isDisturbed, exchange.kind != .unlock { return false }
      return settings.durability != .async && exchange.kind != .read && !exchange.kind.isPop
        && (lacksReplica || countsDeadNode)
    case "NOREPLICAS":
      return settings.minReplicasToWrite > 0 && lacksReplica && (mayGiveUp || isLateRejection)
    case "LOADING": return situation.mayLoseMaster && (mayGiveUp || isLateRejection)
    case "READONLY": return isDisturbed && isLateRejection
    case "EXECABORT":
      return mayLoseReplies || situation.has(.switchover) || isDisturbed && mayGiveUp
        || settings.minReplicasToWrite > 0 && lacksReplica
    // A wait that ends while Redis has not answered.
    case "LOCKBUSY":
      return exchange.kind == .lock && (lacksReplica || situation.hasDeadNode)
        && hasTimedOut(exchange)
    case "NOSCRIPT": return !exchange.kind.isSessionCommand && !isScriptKnown(exchange)
    case AppExchange.closed:
      if exchange.kind == .subscribe { return isDisturbed || !situation.hasMaster }
      // A client that blocks is closed where another would get UNCERTAIN.
      return exchange.kind.isPop
        && (situation.mayBreakConnections || isDisturbed && hasTimedOut(exchange))
    default: return false
    }
  }

  /// Whether a write took no effect, and no later command of its pipeline forbids a retry.
  private func wasRetryable(_ exchange: AppExchange) -> Bool {
    [.append, .transaction].contains(exchange.kind)
      && data[exchange.command.key]?.contains(exchange.command.token) == false
      && !laterCommands(exchange).contains { $0.kind == .publish || $0.kind.isScript }
  }

  /// A cluster's node counts as down only once the others have flagged it, after the node timeout.
  private func mayKnowOfLoss(_ exchange: AppExchange) -> Bool {
    guard scenario.mode == .cluster, let answered = exchange.answered else { return true }
    return zip(rounds, scenario.rounds).contains { round, faults in
      faults.contains { fault in
        let flagged = round.start + fault.delayMilliseconds + scenario.timers.failureMilliseconds
        let isCurrent = fault.isPermanent || exchange.sent <= round.end
        return (fault.kind.losesMaster || fault.kind.stopsNode) && isCurrent
          && answered >= flagged - Self.toleranceMilliseconds
      }
    }
  }

  /// Whether `NOMASTER` may be immediate.
  private func isFailoverImpossible(_ situation: Situation) -> Bool {
    guard situation.hasMaster else { return true }
    guard scenario.mode != .address, situation.mayBreakConnections else { return false }
    let isolatedCount = situation.has(.isolateReplica) ? scenario.layout.sentinelsPerHostMax : 0
    let hasDeadSentinel = scenario.faults.contains { $0.kind == .killSentinel && $0.isPermanent }
    let absentCount = isolatedCount + (hasDeadSentinel || situation.has(.killSentinel) ? 1 : 0)
    if scenario.mode == .sentinel,
      scenario.layout.sentinelCount - absentCount < scenario.layout.votesMin
    {
      return true
    }
    // A request that spans two rounds can see the dead master's successor fail too.
    let lostMasters = situation.faults.filter(\.kind.losesMaster)
    let isMasterDead = lostMasters.last?.isPermanent == true
    let stopped = situation.faults.count {
      $0.kind.impairsReplica && $0.kind.stopsNode && !$0.isPermanent
    }
    return situation.liveNodes - (isMasterDead ? 0 : 1) - stopped <= 0
  }

  /// Whether a retry could have reordered the command with a later write. A script can write to
  /// any key.
  private func isSuperseded(_ exchange: AppExchange) -> Bool {
    laterCommands(exchange).contains {
      let mayShareKey =
        $0.kind.isScript || exchange.kind.isScript || $0.kind == .set && exchange.kind == .read
      // A script may have written before it failed.
      let mayHaveRun = $0.effect != .notExecuted || $0.kind.isScript && $0.error?.code != "NOSCRIPT"
      return mayShareKey && $0.kind != .read && mayHaveRun
    }
  }

  /// Whether an app had already run this script through the daemon.
  private func isScriptKnown(_ exchange: AppExchange) -> Bool {
    exchanges[..<exchange.command.token].contains {
      $0.kind == .script && $0.succeeded && $0.answered ?? .max < exchange.sent
        && $0.command.scriptVersion == exchange.command.scriptVersion
    }
  }
}
