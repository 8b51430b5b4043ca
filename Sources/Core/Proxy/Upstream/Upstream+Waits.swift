// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Clients that wait for the master, for the end of a fence or for a dedicated connection.
extension Upstream {
  /// How long a request may take to reach a healthy master, however short
  /// `failover.waitMilliseconds` is. Opening a connection, loading a script and following a
  /// redirect are not waits for a master.
  private static let reachMillisecondsMin: Int64 = 1_000

  /// Extends a deadline that is based on `failover.waitMilliseconds`, while the master is healthy.
  func addingGrace(to deadline: Int64) -> Int64 {
    guard view.isServing, !isFenced, !context.drain.isLate(at: now) else { return deadline }
    return deadline + max(0, Self.reachMillisecondsMin - configuration.waitMilliseconds)
  }

  /// Whether such a deadline is extended beyond the current time.
  func hasGrace(after deadline: Int64) -> Bool { max(now, deadline) < addingGrace(to: deadline) }

  /// Whether a client's wait for the master, a fence or a dedicated connection has timed out.
  func isWaitOver(_ client: Client) -> Bool {
    guard client.deadline.milliseconds <= now else { return false }
    let isConnecting =
      client.block == .master || client.block == .dedicatedLink && admits(DedicatedClaim(client))
    return !isConnecting || !hasGrace(after: client.deadline.milliseconds)
  }

  /// Makes a client wait for the master, or rejects its command if none will come. `group` names
  /// the links that it needs, if not its own.
  func awaitMaster(_ client: Client, for group: LinkGroupKey? = nil) -> Disposition {
    if let text = pool.databases.refusal(of: group ?? client.group) {
      return context.reject(client, .database, text)
    }
    switch view.state {
    case .failoverImpossible(let reason): return context.rejectNoMaster(client, reason)
    case .serving, .waiting:
      guard !context.hasTimedOut(client) else { return context.rejectNoMaster(client, waitReason) }
      client.awaitedGroup = group
      return .wait(.master)
    }
  }

  @inline(__always) func sendVerdict(_ effect: Effect, of client: Client) -> SendVerdict {
    held.conditions.sendVerdict(effect, client.durability)
  }

  /// Whether a command may be sent. Its effect is determined only while writes wait.
  @inline(__always) func maySend(_ effect: @autoclosure () -> Effect, of client: Client) -> Bool {
    sendVerdict(.write, of: client) == .send || sendVerdict(effect(), of: client) == .send
  }

  /// Makes a command wait if it may not be sent. Otherwise, records a write and returns nil.
  @inline(__always) func admit(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> Disposition? {
    guard maySend(reader.effect(of: index, arguments), of: client) else {
      return awaitWrites(client)
    }
    guard reader.isWrite(index, arguments) else { return nil }
    let isMessage = index.map { table.facts($0).rule == .publish } ?? false
    // Redis publishes even while it rejects writes, which then cannot be retried in order. Waiting
    // for their replies costs a round trip, so a pipeline waits only once.
    if isMessage, !client.hasAwaitedWrites,
      client.order.answered < min(client.writesEnd, client.order.issued)
    {
      client.hasAwaitedWrites = true
      return .wait(.settle)
    }
    noteWrite(client, isMessage: isMessage)
    return nil
  }

  func effect(ofNext call: RedisCall, in run: SessionRun) -> Effect {
    let effect = Effect(of: call, in: run)
    return run.origin.writtenMaster.map { $0 == (id, view.generation) } == true
      ? effect.continued : effect
  }

  /// Keeps the barrier checking for replicas while a write waits for them.
  func probeReplicas() {
    held.awaitGate(until: now + configuration.waitMilliseconds)
    askReplicas()
  }

  /// Makes sure that the end of a pause of this client's writes is noticed.
  func expectResumption(of client: Client) {
    switch sendVerdict(.comparison, of: client) {
    case .wait(.replicas): probeReplicas()
    case .wait(.memory): awaitsMemory = true
    case .wait(.fence), .wait(.confirmation), .wait(.unresponsiveMaster), .send: break
    }
  }

  func resumeIfMemoryIsFree() {
    guard awaitsMemory, !held.conditions.isMemoryFull else { return }
    awaitsMemory = false
    resumeRequests()
  }

  /// Makes a write, and all later commands of its client, wait until writes are no longer paused.
  func awaitWrites(_ client: Client) -> Disposition {
    guard view.isServing else { return awaitMaster(client) }
    guard !client.isFailingFast else {
      return context.rejectNoMaster(client, pauseReason(of: client) ?? waitReason)
    }
    expectResumption(of: client)
    return .wait(.fence)
  }

  /// Why a verified master gets no writes from this client; nil if it does.
  func pauseReason(of client: Client) -> String? {
    guard view.isServing, case .wait(let cause) = sendVerdict(.write, of: client) else {
      return nil
    }
    let reason =
      switch cause {
      case .fence, .confirmation: view.fence?.reason ?? waitReason
      case .unresponsiveMaster: "the master does not answer writes"
      case .memory: "too many replies wait for a replica (limits.outputBytesTotal)"
      case .replicas: ErrorReply.replicaShortage(held.gate.coverage, minReplicas: held.minReplicas)
      }
    return "writes have been paused for \(configuration.waitMilliseconds) ms: \(reason)"
  }

  func awaitDedicatedLink(_ client: Client) -> Disposition {
    if client.isFailingFast, !admits(DedicatedClaim(client)) {
      meter.overloaded()
      return context.reject(client, .overloaded, ErrorReply.noDedicatedLink(client.pinned.budget))
    }
    return context.hasTimedOut(client)
      ? context.rejectNoMaster(client, waitReason) : .wait(.dedicatedLink)
  }

  /// Delays a read whose last reply was very large. Returns nil if it may be sent.
  func throttleLargeRead(_ client: Client, _ frame: UnsafeRawBufferPointer) -> Disposition? {
    // Without a master the read waits like any other.
    guard view.isServing else { return nil }
    let turn = LargeReads.Turn(client: client.id, position: client.order.issued)
    let isAdmitted = context.budget.largeReads.admit(
      frame, database: client.database, as: turn, at: now
    ) { turn in clients[turn.client].map { $0.order.answered <= turn.position } ?? false }
    guard !isAdmitted else { return nil }
    let limit = "limits.largeReadBytesPerSecond"
    context.note(.clientSlowed(limit: limit, pid: client.peer?.pid ?? 0), about: limit)
    let since = client.throttledMilliseconds ?? now
    client.throttledMilliseconds = since
    let timeout = min(LargeReads.timeoutMilliseconds, configuration.waitMilliseconds)
    if now - since < timeout, !client.isFailingFast, !context.drain.isLate(at: now) {
      return .wait(.throttle)
    }
    meter.overloaded()
    return context.reject(client, .overloaded, ErrorReply.largeRead)
  }

  /// Logs when the pool becomes exhausted and when it recovers. This is rate-limited, because
  /// clients can cause it at will.
  func notePool() {
    let isExhausted =
      waiters.dedicatedLinks.count { pool.dedicated.room(in: $0.budget, configuration) == 0 } > 0
    guard context.meter.notes.poolChanged(isExhausted: isExhausted, at: now) else { return }
    context.outbox.append(
      .note(isExhausted ? .poolExhausted(leased: pool.dedicated.total) : .poolRecovered))
  }

  /// Whether the daemon has just started and expects its first master.
  var isFirstMasterAwaited: Bool { !hasServed && !view.isFailoverImpossible }

  var waitReason: String {
    switch view.state {
    case .waiting(let reason) where context.drain.isActive,
      .failoverImpossible(let reason) where context.drain.isActive:
      "holdfastd is shutting down and has no verified master: \(reason)"
    case .waiting(let reason), .failoverImpossible(let reason):
      "no verified master within \(configuration.waitMilliseconds) ms: \(reason)"
    case .serving:
      "no connection to the master within \(configuration.waitMilliseconds) ms"
        + (pool.refusal.map { ": \($0)" } ?? "")
    }
  }

  /// Removes and returns the clients whose wait for the master, a fence or a link is over.
  func takeWaiters(where isOver: (Client) -> Bool) -> [Client] {
    func isTaken(_ id: ClientID) -> Bool {
      clients[id].map { !$0.isWaitingForUpstream || isOver($0) } ?? true
    }
    let ids = waiters.take(.master, where: isTaken) + waiters.take(.dedicatedLink, where: isTaken)
    return ids.compactMap { clients[$0] }.filter(\.isWaitingForUpstream)
  }

  func wakeMasterWaiters() {
    for id in waiters.take(.master) {
      guard let client = clients[id], client.block == .master || client.block == .fence else {
        continue
      }
      let isReady = view.isServing && isLinkReady(awaitedBy: client)
      let mustWait = client.block == .fence && !maySend(.write, of: client)
      let group = client.awaitedGroup ?? client.group
      guard !mustWait, isReady || pool.databases.refusal(of: group) != nil else {
        if held.conditions.isMemoryFull { awaitsMemory = true }
        context.waiting.keep(client, .master)
        continue
      }
      context.noteWait(client)
      context.waiting.end(client)
    }
  }

  private func isLinkReady(awaitedBy client: Client) -> Bool {
    guard let key = client.awaitedGroup else { return sharedLink(of: client)?.isReady ?? true }
    if key == sessionGroup { return sessionLink(of: client)?.isReady ?? true }
    return pool.isSelectable(key) || pool.group(key) == nil
  }
}
