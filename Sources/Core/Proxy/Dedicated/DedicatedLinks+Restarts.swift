// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Restarting a transaction on another connection.
extension DedicatedLinks {
  /// Requeues a complete, unanswered transaction if its `EXEC` was certainly not executed, or if
  /// all its commands are safe to repeat. This is impossible with watched keys, which may have
  /// changed.
  func requeueTransaction(of client: Client, lost queue: InFlightQueue) -> Bool {
    guard client.pinned.isEnding, !client.pinned.isWatching, !client.pinned.isPoisoned,
      client.pinned.tries < Self.triesMax
    else { return false }
    let lost = upstream.lostCommands(queue).filter { $0.due.kind.hasPosition }
    guard let begin = lost.first, let end = lost.last, begin.due.kind == .transactionBegin,
      end.due.kind == .transactionEnd,
      begin.due.position + UInt64(lost.count) == client.order.issued,
      lost.allSatisfy(\.due.isSeen),
      !end.facts.wasSent || doAllRepeat(lost.dropFirst().dropLast().map(\.facts)),
      now < context.deadline(of: client, begin.due.position)
    else { return false }
    client.pinned.requeued()
    if end.facts.wasSent, lost.dropFirst().dropLast().contains(where: \.facts.isWrite) {
      client.deferred.noteDedicatedAttempts(before: client.order.issued)
    }
    for command in lost { context.refund(command.due) }
    context.requeue(client, lost.map { ($0.due, $0.bytes) })
    if end.facts.wasSent { upstream.meter.resent(lost.count) }
    return true
  }

  /// Restarts a transaction from its ``QueuedCommands``, which also works if the client has some of
  /// its replies. Returns false if it cannot be restarted.
  func restartTransaction(
    of client: Client, lost queue: InFlightQueue, _ stamp: Stamp?, _ slowReads: SlowReads
  ) -> Bool {
    let lost = upstream.lostCommands(queue).filter(\.due.kind.hasPosition)
    let opening = lost.prefix {
      !client.pinned.isQueued(at: $0.due.position)
        && ["WATCH", "MULTI"].contains(reader.name(of: $0.bytes))
    }
    let rest = lost.dropFirst(opening.count)
    let position = rest.first?.due.position ?? client.order.issued
    let exec = rest.last.flatMap { reader.name(of: $0.bytes) == "EXEC" ? $0 : nil }
    let isWatched = client.pinned.isWatching || client.pinned.rejected.watch != nil
    // An open transaction with watched keys only has to answer null, which needs no connection.
    guard exec != nil || client.pinned.isOpen && !isWatched, client.block != .closing,
      client.pinned.tries < Self.triesMax, client.pinned.mayPostpone(at: position),
      position + UInt64(rest.count) == client.order.issued, lost.allSatisfy(\.due.isSeen),
      // A cluster's unwatched transaction is not queued on this connection.
      client.cluster?.transaction == nil, let commands = client.pinned.queuedCommands,
      exec == nil || now < context.deadline(of: client, position)
    else { return false }
    if exec?.facts.wasSent == true, slowReads.suspectsScript(among: commands.all) { return false }
    if let exec, exec.facts.wasSent, client.pinned.isWriting {
      guard commands.hasAll(before: exec.due.position),
        mayRecover(commands, of: client, stamp, isWatched: isWatched)
      else { return false }
      commands.attempt = WriteAttempt(stamp: stamp)
      client.deferred.noteDedicatedAttempts(before: client.order.issued)
    }
    client.pinned.restarted(from: position, at: now)
    for command in lost { context.refund(command.due) }
    for command in opening { context.answerSimple(client, command.due, "OK") }
    if !rest.isEmpty { context.requeue(client, rest.map { ($0.due, $0.bytes) }) }
    return true
  }

  /// Restarts a transaction whose reply was held when its master was replaced, if that is safe.
  func restartTransaction(of client: Client, held item: HeldReply) -> Bool {
    guard let commands = item.transaction, item.due.isSeen, client.order.outstanding == 1,
      item.due.position + 1 == client.order.issued,
      client.pinned.isUntouched, client.block == .settle || client.block == nil,
      mayRecover(commands, of: client, item.stamp, isWatched: commands.wasWatched)
    else { return false }
    commands.attempt = item.attempt
    client.deferred.noteDedicatedAttempts(before: client.order.issued)
    client.pinned.restore(commands, at: now)
    context.requeue(client, [(item.due, item.command)])
    return true
  }

  private func mayRecover(
    _ commands: QueuedCommands, of client: Client, _ stamp: Stamp?, isWatched: Bool
  ) -> Bool {
    let evidence = RecoveryEvidence(finding: stamp == nil ? .unknown : nil)
    return verdict(on: commands, of: client, evidence, isWatched: isWatched)
      != .uncertain(.mayHaveRun)
  }

  func verdict(
    on commands: QueuedCommands, of client: Client, _ evidence: RecoveryEvidence, isWatched: Bool
  ) -> RecoveryVerdict {
    let facts = commands.all.map { upstream.retryFacts($0, of: client.id, 0, .client) }
    return evidence.recoveryVerdict(isRepeatable: !isWatched && doAllRepeat(facts))
  }
}

extension DedicatedCommands {
  /// Handles `EXEC` in a restarted transaction that may have run. Returns nil if it may be sent,
  /// and for any other command.
  func judgeEarlierAttempt(
    _ client: Client, _ index: CommandIndex?, _ frame: UnsafeRawBufferPointer
  )
    -> Disposition?
  {
    guard let commands = client.pinned.queuedCommands, let attempt = commands.attempt, let index,
      table.facts(index).route == .pinnedOnly(.exec)
    else { return nil }
    guard client.order.isSettled else { return .wait(.settle) }
    let upstream = route(client)
    let isWatched = client.pinned.rejected.watch != nil
    // A null reply makes the app repeat the transaction, which a rollback could bring back.
    var evidence =
      isWatched && upstream.view.isProvisional
      ? RecoveryEvidence(finding: nil)
      : upstream.stamps.evidence(of: attempt, transaction: commands.all, client)
    if evidence.finding == nil, upstream.view.isFailoverImpossible || context.hasTimedOut(client) {
      evidence.finding = .unknown
    }
    // The app's own retry could be redirected to a shard that has imported the first attempt.
    if isWatched, evidence.finding == .absent, configuration.cluster != nil {
      evidence.finding = .unknown
    }
    switch upstream.dedicatedLinks.verdict(on: commands, of: client, evidence, isWatched: isWatched)
    {
    case .resend: return nil
    case .awaitLookup: return .wait(.master)
    case .uncertain:
      upstream.meter.judgedWrite(isResolved: false)
      endRestarted(client) { upstream.answerUnresolved(client, $0, after: attempt) }
      return .done
    case .keep(let reply):
      upstream.meter.judgedWrite(isResolved: true)
      commands.wasWatched = isWatched
      endRestarted(client) {
        upstream.holdAgain(
          reply, of: client, $0, Array(frame), attempt.stamp, transaction: commands)
      }
      return .doneBefore(.settle)
    }
  }

  private func endRestarted(_ client: Client, answer: (DueReply) -> Void) {
    let link = client.dedicatedLink.flatMap { links[$0] }
    if let link, client.pinned.isOpen { discard(client, link) } else { client.pinned.ended() }
    context.meter.answeredHere()
    answer(
      DueReply(
        client: client.id, position: client.order.issue(), kind: .transactionEnd, isSilent: false,
        releasedBytes: 0))
    if let link { link.upstream.dedicatedLinks.releaseIfOver(client, link) }
  }
}
