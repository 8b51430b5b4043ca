// SPDX-License-Identifier: Apache-2.0

// No command runs twice or despite its error, and an acknowledged write is lost only where the
// manual says that it can be.
extension ScenarioRun {
  /// What a healthy replica may not have received when its master dies, on a busy machine.
  private static let replicationLagMilliseconds: Int64 = 500

  var dataFindings: [Finding] {
    var findings = traffic.surplusReplies.map {
      Finding(.wrongResult, "\($0) is a reply to no request")
    }
    let byKey = Dictionary(
      grouping: exchanges.filter {
        $0.command.group != nil || $0.kind.isSessionCommand && !$0.kind.isOfPage
      },
      by: \.command.key)
    for (key, exchanges) in byKey.sorted(by: { $0.key < $1.key }) {
      guard situation(of: exchanges[0].command.group, during: 0...Int64.max).hasMaster else {
        continue
      }
      let stored = data[key] ?? []
      switch exchanges[0].kind {
      case .read, .set: findings += checkRegister(exchanges, stored: stored.first)
      case .enqueue, .pop, .blockingPop: findings += checkQueue(exchanges, stored: stored)
      case .increment: findings += checkCounter(exchanges, stored: stored.first ?? 0)
      case .login, .logout: findings += checkSession(exchanges, stored: stored.first)
      case .lock, .unlock: findings += checkLock(exchanges, stored: stored.first)
      default: findings += checkLog(exchanges, stored: stored)
      }
    }
    return findings
  }

  private func checkLog(_ writes: [AppExchange], stored: [Int]) -> [Finding] {
    var findings = unexpected(stored, among: writes)
    if let (_, token) = zip(stored, stored.dropFirst()).first(where: { $0 >= $1 }) {
      findings.append(Finding(.wrongResult, "token \(token) ran twice or out of order", writes[0]))
    }
    let present = Set(stored)
    let lost = writes.filter { !present.contains($0.command.token) && mustSurvive($0) }
    if let last = lost.last { findings.append(Finding(.lostWrite, "\(lost.count), such as", last)) }
    return findings
  }

  private func checkRegister(_ commands: [AppExchange], stored: Int?) -> [Finding] {
    let writes = commands.filter { $0.kind == .set }
    var findings = unexpected(commands.compactMap(\.receivedToken) + [stored ?? -1], among: writes)
    var latest: AppExchange?
    func check(_ token: Int?, _ source: String) {
      guard let latest, token ?? -1 < latest.command.token else { return }
      findings.append(Finding(.lostWrite, "\(source) has \(token ?? -1) after", latest))
    }
    for command in commands where command.succeeded {
      if command.kind == .read {
        check(command.receivedToken, "read \(command.command.token) at \(command.sent)")
      } else if mustSurvive(command) {
        latest = command
      }
    }
    check(stored, "Redis")
    return findings
  }

  private func checkQueue(_ commands: [AppExchange], stored: [Int]) -> [Finding] {
    let (pushes, pops) = (commands.filter { !$0.kind.isPop }, commands.filter { $0.kind.isPop })
    let found = pops.compactMap(\.receivedToken) + stored
    var findings = unexpected(found, among: pushes) + checkDeliveries(pops, stored: stored)
    let present = Set(found)
    // Each pop whose reply was lost may have taken one job with it.
    let lostReplies = pops.count { $0.effect == .unknown }
    let lost = pushes.filter { !present.contains($0.command.token) && mustSurvive($0) }
    if lost.count > lostReplies {
      findings.append(Finding(.lostJob, "\(lost.count - lostReplies), such as", lost.last))
    }
    return findings
  }

  /// Durability does not cover pops, so a failover can undo those that had not been replicated.
  /// Apart from those, it can undo only the one that the queue's worker had in flight.
  private func checkDeliveries(_ pops: [AppExchange], stored: [Int]) -> [Finding] {
    var seenLater = Set(stored)
    guard seenLater.count == stored.count else {
      return [Finding(.wrongResult, "a job is in the queue twice", pops.first)]
    }
    var undone = pops.reversed().filter { pop in
      guard let job = pop.receivedToken, !seenLater.insert(job).inserted else { return false }
      return scenario.isRoutine || !mayBeLost(pop, with: .async)
    }
    for (index, round) in rounds.enumerated() {
      let period = round.start - Self.replicationLagMilliseconds...round.end
      let inFlight = undone.firstIndex { pop in
        period.contains(pop.answered ?? .max)
          && situation(of: pop.command.group, inRound: index).has {
            $0.losesMaster || $0 == .switchover
          }
      }
      if let inFlight { undone.remove(at: inFlight) }
    }
    return undone.prefix(1).map { Finding(.repeatedJob, "\(undone.count), such as that of", $0) }
  }

  /// Each value includes the increments that must survive, and at most those that may have run.
  private func checkCounter(_ increments: [AppExchange], stored: Int) -> [Finding] {
    var findings: [Finding] = []
    var (lowest, highest) = (0, 0)
    func check(_ value: Int, _ source: AppExchange?) {
      guard value < lowest || value > highest else { return }
      let text = "the counter was \(value) instead of \(lowest) to \(highest)"
      findings.append(Finding(value < lowest ? .lostWrite : .wrongResult, text, source))
      (lowest, highest) = (min(lowest, value), max(highest, value))
    }
    for increment in increments where increment.effect != .notExecuted {
      if let value = increment.receivedNumber { check(value - 1, increment) }
      highest += 1
      if mustSurvive(increment) { lowest += 1 }
    }
    check(stored, increments.last)
    return findings
  }

  /// Finds tokens that no write to this key may have stored.
  func unexpected(_ tokens: [Int], among writes: [AppExchange]) -> [Finding] {
    let possible = Set(writes.filter { $0.effect != .notExecuted }.map(\.command.token))
    return Set(tokens).subtracting(possible).filter { $0 >= 0 }.sorted().prefix(3).map { token in
      Finding(
        .wrongResult, "token \(token) was executed",
        exchanges.indices.contains(token) ? exchanges[token] : nil)
    }
  }

  /// An event may lose nothing, whatever the settings are, so that a control shows its loss.
  func mustSurvive(_ write: AppExchange) -> Bool {
    write.succeeded && (scenario.event != nil || !mayBeLost(write, with: durability(of: write)))
  }

  /// Whether a write that may have run could have been undone by a failover.
  func mayBeUndone(_ write: AppExchange) -> Bool {
    write.effect != .notExecuted && scenario.event == nil
      && mayBeLost(write, with: durability(of: write))
  }

  /// With a fixed set of replicas, a login's reply is delivered unconfirmed after the timeout
  /// ("Replies that carry data" in guides/durability.md).
  private func durability(of write: AppExchange) -> Scenario.Settings.Durability {
    let settings = scenario.settings
    let isUnconfirmed =
      [.login, .beginVisit, .signIn].contains(write.kind)
      && write.waited >= settings.durabilityTimeoutMilliseconds
      && [.allReplicas, .oneReplica].contains(settings.durability)
      && situation(of: write).has(\.impairsReplica)
    return isUnconfirmed ? .async : settings.durability
  }

  private func mayBeLost(_ write: AppExchange, with durability: Scenario.Settings.Durability)
    -> Bool
  {
    guard let answered = write.answered else { return true }
    // A session command's reply can wait for other shards after its write.
    let period = (write.kind.isSessionCommand ? write.sent : answered)...answered
    return rounds.indices.contains {
      lossWindow(of: write.command, inRound: $0, durability)?.overlaps(period) == true
    }
  }

  /// When the writes that a round may lose were acknowledged.
  private func lossWindow(
    of command: AppCommand, inRound index: Int, _ durability: Scenario.Settings.Durability
  ) -> ClosedRange<Int64>? {
    let (round, lag, group) = (rounds[index], Self.replicationLagMilliseconds, command.group)
    let situation = situation(of: group, inRound: index)
    // The master at a fixed address restarts with its append-only file.
    guard scenario.mode != .address else { return nil }
    // "Durability does not cover keys that are migrated one by one", however old they are.
    // A queue that runs empty is created again on the importing node.
    if group != nil, situation.has(.openSlot), situation.mayLoseMaster,
      command.kind == .enqueue || command.kind.isPop || !unmovedKeys.contains(command.key)
    {
      return Int64.min...round.settled
    }
    switch durability {
    case .allReplicas: return nil
    case .oneReplica where scenario.settings.replicas == 1: return nil
    case .inSync(let minReplicas):
      // A write is at risk only if every replica that has it fails, or none had to have it.
      let impaired = situation.faults.count(where: \.kind.impairsReplica)
      let shards = group.map { [$0] } ?? Array(0..<scenario.shardCount)
      let fewest = shards.map { scenario.liveNodes(of: $0, after: index) }.min() ?? 0
      let before = 1 + scenario.settings.replicas - fewest
      let isAnyLeft = impaired + before < scenario.settings.replicas
      if isAnyLeft || minReplicas > 0 && impaired < 2 { return nil }
    case .oneReplica, .async: break
    }
    let kinds = Set(situation.faults.map(\.kind))
    // Fast failover must not prefer a lagging replica to one that has the writes.
    let hadChoice =
      round.hadFastFailover && kinds == [.killMaster, .lagReplica] && !situation.hasDeadNode
      && scenario.settings.replicas > 1
    if let killed = round.masterKilled, kinds == [.killMaster] || hadChoice {
      return killed - lag...killed + lag
    }
    // A Sentinel switchover is lossless only with current replicas and a surviving leader.
    let isSwitchoverUnsafe =
      scenario.mode == .sentinel && kinds.contains(.switchover)
      && situation.has { $0.impairsReplica || $0 == .killSentinel }
    return situation.mayLoseMaster || isSwitchoverUnsafe ? round.start - lag...round.settled : nil
  }
}
