// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

// Carrying out each `ReplyVerdict`.
extension Upstream {
  /// How long a reply waits for the master's verification, even if `failover.waitMilliseconds` is
  /// shorter. One slow command makes a probe fail, although the master is healthy.
  private static let verificationMillisecondsMin: Int64 = 1000

  /// The facts of a reply that arrives now, without its content.
  @inline(__always) func replyFacts(_ effect: Effect, _ policy: Durability) -> ReplyFacts {
    let wait = configuration.waitMilliseconds
    var facts = ReplyFacts(
      effect: effect, generation: held.conditions.generation, arrived: Instant(now),
      timeout: Milliseconds(max(wait, isFenced ? 0 : Self.verificationMillisecondsMin)),
      failoverWait: Milliseconds(wait),
      needsWriteLease: effect != .touch && !held.conditions.writeLease.covers(Instant(now)))
    switch policy {
    case .async: break
    case .replicated(.connected, _): facts.awaitsConnected = true
    case .replicated(let replicas, let timeout):
      (facts.replicas, facts.timeout) = (replicas, Milliseconds(timeout))
    }
    return facts
  }

  /// Whether the replies to such writes need not be held or recorded now.
  @inline(__always) func releasesWrites(under policy: Durability) -> Bool {
    held.conditions.master != .provisional
      && held.conditions.replyVerdict(replyFacts(.write, policy), at: Instant(now))
        == .release
  }

  @inline(__always) var mayHoldWrites: Bool {
    held.replicatedClients > 0 || !releasesWrites(under: .async)
  }

  /// Returns the command that is being answered, if its reply may have to be held or recorded.
  func writeOfFirst(_ link: Link) -> [UInt8]? {
    guard let entry = link.queue.entries.first, entry.traffic != .read,
      let client = clients[entry.client], !releasesWrites(under: client.durability)
    else { return nil }
    let mayAcknowledge =
      switch entry.kind {
      // Inside a transaction the command was queued, not executed.
      case .client, .driverLock, .driverRelease:
        link.isShared || !client.pinned.isQueued(at: entry.position + UInt64(entry.answered))
      case .sessionCall: client.sessionRuns[entry.position]?.call?.acknowledgesWrite == true
      case .transactionEnd: client.pinned.isWriting
      case .own, .lead, .kill, .keysScan, .scriptLoad, .configSet, .keyspaceEvents, .question,
        .setup,
        .transactionBegin, .unwatch, .tracking, .interrupt, .marker, .move, .unblock, .barrierMark,
        .barrier, .stamp:
        false
      }
    return mayAcknowledge ? reader.first(of: link) : nil
  }

  /// Answers a command, or holds its reply. `write` is the result of ``writeOfFirst(_:)``.
  func acknowledge(
    _ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer, write: [UInt8]?,
    transaction: QueuedCommands? = nil, on link: Link
  ) {
    guard let write else { return complete(client, due, reply) }
    guard let (effect, content) = classify(write, due, of: client),
      reply.first != UInt8(ascii: "-") || !followsHeldWrite(client, on: link)
    else {
      recordLatency(due, replyType: reply.first)
      return completeInOrder(client, due, reply, to: write, on: link)
    }
    if held.conditions.master == .provisional {
      held.acknowledgedProvisionally(reader.summary(of: write))
    }
    var facts = replyFacts(effect, client.durability)
    facts.content = content.narrowed(to: reply)
    guard held.conditions.replyVerdict(facts, at: Instant(now)) != .release,
      !hasWrittenNothing(due, reply, write)
    else {
      recordLatency(due, replyType: reply.first)
      return completeInOrder(client, due, reply, to: write, on: link)
    }
    let pop = effect == .blockingPop ? link.wire?.pop : nil
    pop?.answered = facts.arrived
    facts.isMeasuredPop = pop != nil
    limitHeld(for: client)
    let item = heldWrite(due, facts, write, Array(reply), on: link)
    (item.transaction, item.pop) = (transaction, pop)
    if due.kind == .sessionCall, let ticket = client.sessionRuns[due.position]?.call?.earlyTicket {
      reportEarly(item, ticket: ticket)
    }
    hold(client, item)
  }

  /// Gives the lock table the master's reply immediately, without waiting for replicas. The reply
  /// is still held and reported again later, but no client waits for that.
  private func reportEarly(_ item: HeldReply, ticket: UInt64) {
    guard let value = item.reply.withUnsafeBytes({ RESPValue(reply: $0) }) else { return }
    context.outbox.append(.callAnswered(ticket: ticket, value))
    recordLatency(item.due, replyType: item.reply.first)
    item.deferRound()
  }

  /// Describes a reply that was just removed from the link's queue.
  func heldWrite(
    _ due: DueReply, _ facts: ReplyFacts, _ command: [UInt8], _ reply: [UInt8], on link: Link
  ) -> HeldReply {
    let item = HeldReply(
      due: due, facts: facts, command: command, reply: reply,
      firstRound: held.barrier.firstRound(coveringReplyOn: link.id))
    // The meter has already counted a command that was in flight when the master was lost.
    item.isWait =
      isFenced
      || stall.isCertain ?? !(held.conditions.master == .unverified || facts.needsWriteLease)
    (item.isTimed, item.stamp) = (true, link.wire?.stamp(of: link.queue.answeredCount - 1))
    return item
  }

  /// Holds the reply to `WAIT`, or a session command's confirmation, until these replicas have all
  /// writes so far.
  func awaitReplicas(
    _ replicas: ReplicaChoice, for purpose: ReplyFacts.Purpose, _ client: Client,
    _ due: DueReply,
    timeout: Milliseconds
  ) {
    let facts = ReplyFacts(
      purpose: purpose, generation: view.generation, arrived: Instant(now), replicas: replicas,
      timeout: timeout)
    hold(
      client,
      HeldReply(due: due, facts: facts, firstRound: held.barrier.firstRound(coveringReplyOn: nil)))
    askReplicas()
  }

  func hold(_ client: Client, _ item: HeldReply) {
    context.budget.charge(client, for: item)
    held.memory.add(item.reply.count, count: Int(item.count))
    held.append(item)
  }

  func releaseBudget(of item: HeldReply) {
    context.budget.refund(clients[item.due.client], for: item)
    held.memory.remove(item.reply.count)
  }

  /// Backpressure cannot stop replies that are already on their way. Before they reach an output
  /// limit, which would close a connection and lose their data, the held replies of the client with
  /// the most bytes expire early.
  func limitHeld(for client: Client) {
    guard let largest = clientOverHeldLimit(client, adding: 0) else { return }
    largest.upstream.endHeld { $0.due.client == largest.id }
  }

  /// The client whose held replies would have to expire if this one's grew by `byteCount`.
  func clientOverHeldLimit(_ client: Client, adding byteCount: Int) -> Client? {
    if context.budget.heldBytes + byteCount > configuration.outputBytesMax / 4 * 3 {
      return clients.all.max { $0.usage.heldBytes < $1.usage.heldBytes }
    }
    return client.usage.heldBytes + byteCount > configuration.outputBytesPerClientMax / 2
      ? client : nil
  }

  /// Returns nil if the command's reply acknowledges no write.
  private func classify(_ command: [UInt8], _ due: DueReply, of client: Client) -> (
    Effect, ReplyContent
  )? {
    if due.kind == .transactionEnd { return (.write, client.pinned.transactionContent.content) }
    guard due.kind == .client else {
      return (.write, operation(of: due).map(ReplyContent.init) ?? .acknowledgement)
    }
    let isBlocking = client.pinned.blocking != nil && due.position + 1 == client.order.issued
    return reader.withArguments(command) { arguments in
      let index = table.find(arguments)
      let effect = reader.effect(of: index, arguments)
      guard effect != .read, effect != .background else { return nil }
      return (isBlocking ? .blockingPop : effect, ReplyContent(of: index, arguments, in: table))
    }
  }

  /// Whether the reply shows that nothing was written, so that it need not be held.
  private func hasWrittenNothing(_ due: DueReply, _ reply: UnsafeRawBufferPointer, _ write: [UInt8])
    -> Bool
  {
    guard due.kind == .sessionCall else {
      return ServerReply.isNull(reply) && reader.writesNothingWhereNull(write)
    }
    guard operation(of: due) != nil,
      let value = RESPValue(reply: reply, limits: configuration.replyLimits)
    else { return false }
    return SessionOperation.isRefusal(value)
  }

  func operation(of due: DueReply) -> SessionCommand? {
    clients[due.client]?.sessionRuns[due.position]?.origin.operation?.command
  }

  /// Delivers the replies whose writes are confirmed.
  func releaseHeld() {
    let (conditions, now) = (held.conditions, Instant(now))
    for item in held.take(where: { conditions.replyVerdict($0.facts, at: now) == .release }) {
      finish(item, .release)
    }
  }

  /// Ends waits whose deadline has passed, even if Redis still waits for replicas. Replies that are
  /// held for clients that are gone are dropped.
  func expireHeld() {
    guard !held.isEmpty else { return }
    let now = Instant(now)
    held.closeGateIfOverdue(at: now)
    held.endConnectedWaitIfOverdue(at: now)
    endHeld { [conditions = held.conditions] item in
      guard case .hold = conditions.replyVerdict(item.facts, at: now) else { return true }
      return clients[item.due.client] == nil
    }
  }

  /// Ends waits, and tells the clients what is known so far.
  func endHeld(where isOver: (HeldReply) -> Bool) {
    let ended = held.take(where: isOver)
    // A cluster does not announce that a replica was removed.
    if configuration.cluster != nil, ended.contains(where: { $0.facts.purpose != .wait }) {
      requestReplicaView()
    }
    for item in ended {
      finish(item, held.conditions.replyVerdict(item.facts, at: item.facts.latestEnd))
    }
  }

  /// Answers every `WAIT` with the current count, for a shutdown.
  func answerWaits() { endHeld { $0.facts.purpose == .wait } }

  /// Returns the unanswered writes that follow held ones, before their links are closed.
  func writesBehindHeld() -> [ClientID: WritesBehind] {
    guard !held.isEmpty else { return [:] }
    var behind = retries.lostWritesBehindHeld()
    for link in pool.all {
      _ = Replay.verdicts(
        lostCommands(link.queue).map(\.facts), policy: configuration.replay, behind: &behind)
    }
    return behind
  }

  /// Resolves the held replies of earlier masters. No client has seen them, so each write is
  /// retried if that is safe. Otherwise it is `UNCERTAIN`, unless its reply carries data.
  func endHeldOfOldGenerations(_ writesBehind: [ClientID: WritesBehind]) {
    var behind = writesBehind
    let lost = held.take { $0.facts.generation != view.generation && !$0.facts.isMeasuredPop }
      .flatMap { $0.split() }
    let unanswered = lost.map {
      retryFacts($0.command, of: $0.due.client, $0.due.position, $0.due.kind)
    }
    let verdicts = Replay.verdicts(unanswered, policy: configuration.replay, behind: &behind)
    let stamped = Set(lost.filter { $0.stamp != nil && $0.due.kind.isAppCommand }.map(\.due.client))
    for (item, replay) in zip(lost, verdicts) {
      let isInDoubt = stamped.contains(item.due.client) || attempts[item.due.client] != nil
      if isInDoubt, deferInDoubt(item) {
        if item.isTimed { recordLatency(item.due, replyType: item.reply.first) }
        continue
      }
      finish(
        item, held.conditions.replyVerdict(item.facts, at: Instant(now)),
        isRepeatable: replay == .resend)
    }
  }

  private func finish(_ item: HeldReply, _ verdict: ReplyVerdict, isRepeatable: Bool = false) {
    let (client, due) = (clients[item.due.client], item.due)
    if item.count > 1, verdict != .release || client?.order.answered != due.position || isLate(item)
    {
      for part in item.split() { finish(part, verdict, isRepeatable: isRepeatable) }
      return
    }
    releaseBudget(of: item)
    if item.isTimed { recordLatency(due, replyType: item.reply.first, count: item.count) }
    guard let client else { return }
    if case .release = verdict {
      ledger.released(item, at: now)
      expectNextWrite(of: client, after: item.count)
    }
    switch (item.facts.purpose, verdict) {
    case (_, .hold): assertionFailure("every hold has an end")
    case (.wait, _):
      var bytes: [UInt8] = []
      bytes.writeInteger(Int64(max(0, item.facts.progress.reachedCount)))
      bytes.withUnsafeBytes { complete(client, due, $0) }
    case (.confirmation, _):
      delegate?.replicationConfirmed(client, due.position, isConfirmed: verdict == .release)
    case (.write, .release) where item.count > 1:
      recordWait(item, of: client)
      item.reply.withUnsafeBytes { context.answer(client, due.position, $0, count: item.count) }
    case (.write, .release) where isExpiredGrant(item):
      recordWait(item, of: client)
      answerUncertain(client, due, ErrorReply.expiredGrant)
    case (.write, .release):
      recordWait(item, of: client)
      // A confirmation always needs a replica, which a write may do without.
      if due.kind == .sessionCall, item.facts.isInSyncWrite, item.coverage.holderCount > 0 {
        client.sessionRuns[due.position]?.replicatedGeneration = item.facts.generation
      }
      item.reply.withUnsafeBytes { complete(client, due, $0) }
    case (.write, .expire(let fallback)):
      if item.facts.replicas != nil { meter.unreplicated() }
      answer(client, item, with: fallback, uncertainText: ErrorReply.heldTooLong)
    case (.write, .retry(let fallback)):
      if isRepeatable, let link = retryLink(of: client, for: due.kind) {
        retries.deferCommand(
          due, item.command, of: client, on: link, isUnknown: true, isReplyLost: true,
          retryMilliseconds: now)
      } else if !dedicatedLinks.restartTransaction(of: client, held: item) {
        answer(client, item, with: fallback, uncertainText: ErrorReply.uncertain)
      }
    }
    if let id = client.dedicatedLink {
      if client.order.isSettled { client.pinned.unblocked() }
      if let link = links[id] { dedicatedLinks.releaseIfOver(client, link) }
    }
    context.reconsider(client)
  }

  private func retryLink(of client: Client, for kind: EntryKind) -> Link? {
    kind == .sessionCall ? sessionLink(of: client) : kind == .client ? sharedLink(of: client) : nil
  }

  private func answer(
    _ client: Client, _ item: HeldReply, with fallback: ReplyVerdict.Fallback, uncertainText: String
  ) {
    switch fallback {
    case .reply: item.reply.withUnsafeBytes { complete(client, item.due, $0) }
    case .uncertain: answerUncertain(client, item.due, uncertainText)
    case .unreplicated:
      let text = ErrorReply.unreplicated(max(0, item.facts.progress.reachedCount))
      answerError(client, item.due, text + ReplicaCoverage.Missing.suffix(item.coverage.missing))
    }
  }

  @inline(__always) private func recordLatency(
    _ due: DueReply, replyType type: UInt8?, count: UInt32 = 1
  ) {
    context.meter.answered(
      due, isError: type == UInt8(ascii: "-") || type == UInt8(ascii: "!"), count: count)
  }

  private func recordWait(_ item: HeldReply, of client: Client) {
    let waited = (Instant(now) - item.facts.arrived).count
    // A routine confirmation, or renewal of the write lease, takes at most one round.
    let isWait =
      waited > Barrier.sliceMilliseconds
      ? item.isWait || item.facts.needsWriteLease : item.isWait && item.facts.replicas == nil
    guard isWait, item.roundDue == nil else { return }
    // The write may have waited for this master first. A blocking command's earlier wait is
    // intended, and does not count.
    let total =
      item.due.traffic == .pinned ? nil : context.timeWaited(by: client, item.due.position)
    for position in item.due.position..<item.due.position + UInt64(item.count) {
      meter.waited(
        .init(client: client.id, position: position), milliseconds: waited, for: .fence,
        total: total)
    }
  }
}
