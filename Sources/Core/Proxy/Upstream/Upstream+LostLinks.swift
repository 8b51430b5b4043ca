// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// When a connection is lost, commands that are safe to repeat are retried. The rest are
// `UNCERTAIN`.
extension Upstream {
  /// A master that leaves a write unanswered for this long may be shutting down or paused.
  private static let unresponsiveMilliseconds: Int64 = 500

  func checkTimeouts(_ link: Link) {
    retries.expire(link)
    let silence = now - link.progressMilliseconds
    switch link.state {
    case .idle: break
    case .connecting, .handshake:
      if silence > configuration.commandTimeoutMilliseconds { closeLink(link, event: .timedOut) }
    case .ready:
      if link.queue.isEmpty {
        if silence > configuration.checkIdleMilliseconds { sendPing(link) }
      } else if silence > configuration.commandTimeoutMilliseconds, !mayBeSilent(link) {
        closeLink(link, event: .timedOut)
      } else if silence > Self.unresponsiveMilliseconds, shouldPauseWrites(link) {
        held.noteUnresponsiveMaster()
      }
      retries.retrySuspects(link)
      retries.resendDue(link)
    }
  }

  private func shouldPauseWrites(_ link: Link) -> Bool {
    // With a shorter wait, a pause would fail writes that a slow master still answers.
    guard configuration.waitMilliseconds >= configuration.commandTimeoutMilliseconds,
      let entry = link.queue.firstIfSent
    else { return false }
    return entry.traffic == .write || entry.kind == .transactionEnd
  }

  /// A dedicated connection may be silent while its command blocks. An idle subscriber has an empty
  /// queue.
  private func mayBeSilent(_ link: Link) -> Bool {
    guard case .dedicated(let id) = link.purpose, let blocking = clients[id]?.pinned.blocking else {
      return false
    }
    // The blocking command's timeout plus the usual command timeout.
    let until = blocking.untilMilliseconds
    return now < until.addingClamped(configuration.commandTimeoutMilliseconds)
  }

  /// Abandons a connection, and retries its unanswered commands if that is safe.
  ///
  /// - Parameter isReplyBad: Whether Redis has sent a malformed reply.
  func closeLink(_ link: Link, event: LinkEvent?, isReplyBad: Bool = false) {
    guard link.state != .idle else { return }
    let isReplyBegun = isReplyBad || !link.input.isEmpty || link.isDiscarding
    if let event {
      report(link, event)
      meter.lost(event)
    }
    retries.endUnconfirmed(link)
    scriptLoads.connectionLost(link.id)
    held.connectionLost(link.id)
    let wire = envelopes.disconnect(link)
    let wasUsed = link.state == .ready
    if let event, !wasUsed { noteFailedAttempt(link, event) }
    if wasUsed || link.state == .handshake { rememberStaleConnection(link) }
    context.outbox.append(.closeLink(link.id))
    link.disconnect()
    context.budget.upstreamChanged(link)
    if event != nil { backOff(link, wasUsed: wasUsed) }
    switch link.purpose {
    case .shared:
      resolveUnanswered(link, wire, suspicion: event == .closed ? (isReplyBegun ? 2 : 1) : 0)
      if pool.has(link) { connect(link) }
    case .barrier:
      link.queue.removeAll()
      connect(link)
    case .spare:
      pool.removeSpare(link)
      link.queue.removeAll()
      // A failed spare stays in the pool, so that it keeps its backoff.
      if event == nil { pool.remove(link) }
    case .dedicated(let id):
      pool.remove(link)
      if let event, event != .timedOut { closeSpares() }
      if let client = clients[id] {
        dedicatedLinks.lose(of: client, link, stamp: wire?.envelope?.stamp)
      }
    }
  }

  /// Whatever broke one connection has probably broken the spares, on which a request would use up
  /// its retries. They are kept after a timeout, because `SCRIPT KILL` needs one.
  private func closeSpares() {
    for link in pool.all where link.purpose == .spare && link.state != .connecting {
      closeLink(link, event: nil)
    }
  }

  private func backOff(_ link: Link, wasUsed: Bool) {
    link.connectMilliseconds =
      now + (wasUsed ? link.backoffMilliseconds : max(20, link.backoffMilliseconds))
    link.failureCount += 1
  }

  /// A hung Redis still runs a closed connection's commands when it resumes, so that connection
  /// must be killed before anything is retried on the same process.
  private func rememberStaleConnection(_ link: Link) {
    guard link.queue.sentOffset > link.queue.firstOffset else { return }
    link.staleConnections.add(link.facts.clientID, runID: link.facts.runID)
  }

  /// Defers the commands of a lost link that are safe to retry, and answers the rest with
  /// `UNCERTAIN`.
  ///
  /// - Parameter suspicion: How strongly the loss points at the command whose reply was due.
  private func resolveUnanswered(_ link: Link, _ wire: Envelopes.Wire?, suspicion: Int) {
    guard !link.queue.isEmpty else { return }
    let isBegun = link.queue.sentOffset > link.queue.firstOffset
    var lost = lostCommands(link.queue)
    let slowReads = SlowReads(context: context, link: link)
    let inDoubt = recordAttempts(lost, link, wire)
    for index in lost.indices {
      lost[index].facts.evidence = RecoveryEvidence(
        finding: inDoubt.contains(lost[index].due.client) ? nil : .unknown,
        isSuspectedOfHang: slowReads.suspects(read: lost[index], oldest: lost[0]))
    }
    link.queue.removeAll()
    let verdicts = retries.judgeLost(lost, on: link)
    let isSuspect = suspicion > 0 && isBegun
    if isSuspect { link.isolatedGeneration = link.generation }
    let breaker = isSuspect ? breaker(among: lost, link, suspicion) : nil
    for (command, verdict) in zip(lost, verdicts) {
      context.refund(command.due)
      if command.due.kind == .kill { keepStaleConnection(command.bytes, of: link) }
      if command.due.kind == .unblock { dedicatedLinks.giveUpBlocking(command.due) }
      guard let client = clients[command.due.client] else { continue }
      if command.due.kind == .kill {
        answerError(client, command.due, "")
        continue
      }
      if client.id == breaker, command.due.kind.hasPosition,
        command.facts.wasSent || command.due.position == lost[0].due.position
      {
        context.noteClientRefused(client, "a reply that broke the connection to Redis")
        answerUncertain(client, command.due, ErrorReply.breaksConnection)
        continue
      }
      switch verdict {
      case .resend, .awaitLookup, .keep:
        // It does not matter whether a read was executed.
        let isUnknown = command.facts.wasSent && command.facts.replay != .read
        retries.deferCommand(
          command.due, command.bytes, command.facts, of: client, on: link, isUnknown: isUnknown,
          isReplyLost: command.facts.wasSent, retryMilliseconds: now)
      case .uncertain(.suspectedOfHang): answerUncertain(client, command.due, ErrorReply.slowRead)
      case .uncertain: answerUncertain(client, command.due)
      }
    }
  }

  /// Returns the clients whose verdicts must wait for a stamp.
  private func recordAttempts(_ lost: [LostCommand], _ link: Link, _ wire: Envelopes.Wire?)
    -> Set<ClientID>
  {
    let slowReads = SlowReads(context: context, link: link)
    let stamps: [Stamp?] = zip(lost, link.queue.answeredCount...).map { command, number in
      let isSuspect = slowReads.suspects(script: command, oldest: lost[0])
      let isProtected = command.due.kind.isAppCommand && command.facts.wasSent && !isSuspect
      return isProtected ? wire?.stamp(of: number) : nil
    }
    let stamped = zip(lost, stamps).filter { $1 != nil && $0.facts.isWrite }.map(\.0.due.client)
    let inDoubt = Set(stamped).union(attempts.keys)
    for (command, stamp) in zip(lost, stamps) where inDoubt.contains(command.due.client) {
      retries.record(command.facts.wasSent ? WriteAttempt(stamp: stamp) : nil, of: command.due)
    }
    return inDoubt
  }

  /// The client whose commands keep breaking a connection that carries no other client's.
  private func breaker(among lost: [LostCommand], _ link: Link, _ suspicion: Int) -> ClientID? {
    guard let first = lost.first, breaksAgain(first, link, suspicion),
      let client = clients[first.due.client],
      lost.allSatisfy({ $0.due.client == client.id || $0.due.kind == .kill })
    else { return nil }
    if lost.count == 1, first.due.kind == .client, !first.facts.isWrite {
      context.budget.largeReads.noteBreaking(first.bytes, database: client.database, at: now)
    }
    return client.id
  }

  /// Whether a command seems to break its connections, because its reply was due each time a
  /// connection to the same master broke. Twice is enough if the reply had begun. Otherwise the
  /// network may be at fault, so it takes four times.
  private func breaksAgain(_ lost: LostCommand, _ link: Link, _ suspicion: Int) -> Bool {
    guard lost.due.kind.hasPosition, link.generation == view.generation, view.isServing, !isFenced,
      let client = clients[lost.due.client]
    else { return false }
    var suspect = client.suspect ?? (0, 0, 0)
    if (suspect.position, suspect.generation) != (lost.due.position, link.generation) {
      suspect = (lost.due.position, link.generation, 0)
    }
    suspect.suspicion += suspicion
    client.suspect = suspect
    return suspect.suspicion >= 4
  }

  /// Remembers the target of a lost `CLIENT KILL`, for the next handshake with the same process.
  private func keepStaleConnection(_ kill: [UInt8], of link: Link) {
    link.staleConnections.add(reader.withArguments(kill) { $0.integer(3) }, runID: link.facts.runID)
  }

  /// Delivers a command's reply to its client or session operation.
  func complete(_ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    if due.kind == .sessionCall {
      client.deferred.forgetAttempts(at: due.position)
      delegate?.sessionCallAnswered(client, due.position, reply)
      return
    }
    context.answer(
      client, due.position, due.isSeen ? reply : UnsafeRawBufferPointer(start: nil, count: 0))
  }

  func answerError(_ client: Client, _ due: DueReply, _ text: String) {
    var bytes: [UInt8] = []
    bytes.writeError(text)
    bytes.withUnsafeBytes { complete(client, due, $0) }
  }

  func answerUncertain(_ client: Client, _ due: DueReply, _ text: String = ErrorReply.uncertain) {
    guard due.kind.hasPosition else { return }
    delegate?.commandAbandoned(due)
    if client.isQueueConsumer, due.kind != .sessionCall, configuration.areLostPopsClosed {
      return closeQueueConsumer(client)
    }
    if client.origin != .statistics { meter.uncertain() }
    answerError(client, due, text)
  }

  /// Closes a client whose writes are about to be retried although their lost connection could not
  /// be killed. That connection could still execute them, after the client's later writes.
  func abandonRetry(of client: Client) {
    guard client.deferred.mayHaveRunBefore > client.order.issued, !client.isClosed else { return }
    meter.uncertain()
    context.close(client)
  }

  /// Queue consumers reconnect after a lost connection, but exit on an unknown error.
  private func closeQueueConsumer(_ client: Client) {
    guard !client.isClosed else { return }
    meter.closedBlocked()
    context.close(client)
  }

  /// Every command without a reply, with the facts that decide whether it is retried.
  func lostCommands(_ queue: InFlightQueue) -> [LostCommand] {
    var lost = reader.unanswered(queue, hasRewrites: configuration.rewrites != nil) {
      clients[$0]?.sessionRuns[$1]?.call
    }
    for index in lost.indices { settleReplayClass(of: &lost[index].facts) }
    return lost
  }

  func retryFacts(_ command: [UInt8], of client: ClientID, _ position: UInt64, _ kind: EntryKind)
    -> Unanswered
  {
    var facts = reader.facts(
      command, of: client, wasSent: true, hasRewrites: configuration.rewrites != nil,
      call: kind == .sessionCall ? clients[client]?.sessionRuns[position]?.call : nil)
    settleReplayClass(of: &facts)
    return facts
  }

  /// Applies the settings to the class of an idempotent write.
  ///
  /// With exactly-once writes it counts as non-idempotent, because another client may have written
  /// between its two runs. A write that only renews an expiry overwrites no data, so it is retried
  /// unless a ``SecondReply`` may answer it.
  private func settleReplayClass(of facts: inout Unanswered) {
    guard facts.replay == .absolute || facts.replay == .settling else { return }
    let hasExactRetry =
      facts.replay == .settling && configuration.replay == .strict
      && facts.retryReply.isExact(
        within: configuration.waitMilliseconds + configuration.commandTimeoutMilliseconds,
        unixMilliseconds: context.host.wallClockMicroseconds() / 1000)
    if configuration.stampsWrites, stampState.isSupported, facts.isWrite,
      clients[facts.client]?.durability.isReplicated == true,
      !(hasExactRetry && facts.retryReply.isOfExpiry)
    {
      facts.replay = .once
    } else if hasExactRetry {
      facts.replay = .absolute
    }
  }
}
