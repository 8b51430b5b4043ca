// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

// Replies to writes are held until the write is likely to survive: under a fence, until the replica
// to be promoted has it; after a stall or an outage, until the master is verified; with
// `replicated` durability, until enough replicas have it; without a write lease, until its renewal.
extension Upstream {
  /// How long a reply waits for the master's verification, even if `failover.waitMilliseconds` is
  /// shorter. One slow command makes a probe fail, although the master is healthy.
  private static let verificationMillisecondsMin: Int64 = 1000

  /// Returns the command that is being answered, if its reply may have to be held or recorded.
  func writeOfFirst(_ link: Link, isError: Bool) -> [UInt8]? {
    guard !isError, let entry = link.queue.entries.first else { return nil }
    switch entry.kind {
    case .client, .driverLock, .driverRelease: break
    case .sessionCall:
      let call = clients[entry.client]?.sessionRuns[entry.position]?.call
      return call?.acknowledgesWrite == true ? reader.first(of: link) : nil
    case .transactionEnd:
      return clients[entry.client]?.pinned.isWriting == true ? reader.first(of: link) : nil
    case .own, .lead, .kill, .keysScan, .scriptLoad, .configSet, .keyspaceEvents, .question, .setup,
      .transactionBegin, .unwatch, .tracking, .interrupt, .marker, .move, .unblock, .barrierMark,
      .barrier:
      return nil
    }
    guard let client = clients[entry.client],
      // Inside a transaction the command was queued, not executed.
      link.isShared || !client.pinned.isQueued(at: entry.position + UInt64(entry.answered)),
      let command = reader.first(of: link),
      reader.isWrite(command)
    else { return nil }
    return command
  }

  /// Answers a write, or holds its reply. `write` is nil for everything else.
  func acknowledge(
    _ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer, write: [UInt8]?
  ) {
    guard let write else { return complete(client, due, reply) }
    if view.isProvisional { held.acknowledgedProvisionally(reader.summary(of: write)) }
    // A pop that a replaced master answers is delivered twice. A hold that expires would lose it.
    let isBlockingPop = client.pinned.blocking != nil && due.position + 1 == client.order.issued
    let needsVerification = held.isViewStale || held.isMasterUnverified && !isBlockingPop
    // A read such as `GETEX` passes a closed gate, and need not wait for replicas that are missing.
    let needsReplicas =
      client.durability.isReplicated
      && !(awaitsReplicas(client) && due.kind == .client && reader.isRead(write))
    let needsWriteLease = lacksWriteLease && !(due.kind == .client && reader.isRead(write))
    guard isFenced || needsVerification || needsReplicas || needsWriteLease,
      !hasWrittenNothing(due, reply, write)
    else { return complete(client, due, reply) }
    hold(client, due, reply, write, needsWriteLease: needsWriteLease)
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

  private func hold(
    _ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer, _ write: [UInt8],
    needsWriteLease: Bool
  ) {
    context.budget.charge(client, write.count)
    var replicas: WritePolicy.Replicas?
    var deadline =
      now + max(configuration.waitMilliseconds, isFenced ? 0 : Self.verificationMillisecondsMin)
    if case .replicated(let wanted, let timeout) = client.durability {
      replicas = wanted
      deadline = now + timeout
    }
    // The meter has already counted a command that was in flight when the master was lost.
    let isWait = isFenced || stall.isCertain ?? !(held.isMasterUnverified || needsWriteLease)
    var item = HeldReply(
      due: due, purpose: .write, command: write, reply: Array(reply), generation: view.generation,
      arrivedMilliseconds: now, replicas: replicas, deadlineMilliseconds: deadline, isWait: isWait)
    item.needsWriteLease = needsWriteLease
    item.transactionContent = client.pinned.transactionContent.content
    held.append(item)
  }

  private func content(of item: HeldReply) -> ReplyContent {
    if item.due.kind == .transactionEnd { return item.transactionContent.narrowed(to: item.reply) }
    guard item.due.kind == .client else { return .acknowledgement }
    return reader.replyContent(of: item.command).narrowed(to: item.reply)
  }

  /// Whether a reply is delivered although its write is not confirmed.
  private func mustDeliver(_ item: HeldReply) -> Bool {
    switch content(of: item) {
    case .acknowledgement: false
    case .data: true
    case .dataAndAcknowledgement:
      item.replicas != nil && item.generation == view.generation && view.allowsLocks
        && !held.isViewStale
    }
  }

  private func deliver(_ client: Client, _ item: HeldReply) {
    item.reply.withUnsafeBytes { complete(client, item.due, $0) }
  }

  func releaseHeld() { for item in held.takeCertain(view) { release(item) } }

  private func release(_ item: HeldReply) {
    refundHeld(item)
    guard let client = clients[item.due.client] else { return }
    let waited = now - item.arrivedMilliseconds
    // A routine confirmation, or renewal of the write lease, takes at most one round.
    let isLate = waited > Barrier.sliceMilliseconds
    let isWait =
      item.replicas == nil
      ? item.isWait || item.needsWriteLease && isLate
      : item.purpose == .write && isLate && (item.isWait || item.needsWriteLease)
    if isWait { meter.waited(milliseconds: waited, for: .fence) }
    switch item.purpose {
    case .write: deliver(client, item)
    case .wait: answerWait(client, item)
    case .confirmation: delegate?.replicationConfirmed(client, item.due.position, isConfirmed: true)
    }
    finishHeld(client)
  }

  private func refundHeld(_ item: HeldReply) {
    context.budget.refund(clients[item.due.client], item.command.count)
  }

  private func finishHeld(_ client: Client) {
    if client.dedicatedLink != nil, client.order.isSettled { client.pinned.unblocked() }
    if let dedicatedLink = client.dedicatedLink, let link = links[dedicatedLink] {
      dedicatedLinks.releaseIfOver(client, link)
    }
    context.reconsider(client)
  }

  /// Ends waits whose deadline has passed, even if Redis still waits for replicas. Replies that are
  /// held for clients that are gone are dropped.
  func expireHeld() {
    guard !held.isEmpty else { return }
    let wait = configuration.waitMilliseconds
    held.closeGateIfOverdue(waitMilliseconds: wait, at: now)
    endHeld { [held] item in
      guard clients[item.due.client] != nil else { return true }
      guard held.end(of: item, waitMilliseconds: wait) <= now else { return false }
      // Such a reply is delivered even if unconfirmed, so it waits as long as a write can.
      return !(item.isInSyncWrite || held.awaitsWriteLease(item)) || !acknowledgesUnconfirmed(item)
        || item.latestEnd(wait) <= now
    }
  }

  /// Whether the reply would acknowledge a write that the replicas lack. A revocation's reply
  /// reports that as `pending`.
  private func acknowledgesUnconfirmed(_ item: HeldReply) -> Bool {
    operation(of: item.due).map { $0.answersUnconfirmed && !$0.isRevocation }
      ?? (content(of: item) == .dataAndAcknowledgement)
  }

  /// Ends waits for replicas, and tells the clients what is known so far.
  func endHeld(where isOver: (HeldReply) -> Bool) {
    let ended = held.take(where: isOver)
    // A cluster does not announce that a replica was removed.
    if configuration.cluster != nil, ended.contains(where: { $0.purpose != .wait }) {
      requestReplicaView()
    }
    for item in ended {
      refundHeld(item)
      guard let client = clients[item.due.client] else { continue }
      switch item.purpose {
      case .wait: answerWait(client, item)
      case .confirmation:
        delegate?.replicationConfirmed(client, item.due.position, isConfirmed: false)
      case .write where item.replicas == nil && mustDeliver(item): deliver(client, item)
      case .write where item.replicas == nil:
        // The hold has lasted too long, and the next master may or may not have the write.
        answerUncertain(client, item.due, ErrorReply.heldTooLong)
      case .write:
        meter.unreplicated()
        // The other side of a partition has neither the write nor the removal of the reply's data.
        let mayBeCutOff = item.isInSyncWrite && view.mayBeCutOff || held.awaitsWriteLease(item)
        let isProbablyLost = mayBeCutOff && acknowledgesUnconfirmed(item)
        if !isProbablyLost, operation(of: item.due)?.answersUnconfirmed == true || mustDeliver(item)
        {
          deliver(client, item)
          break
        }
        let text = ErrorReply.unreplicated(max(0, item.progress.reachedCount))
        let missing = ReplicaCoverage.Missing.suffix(item.progress.coverage.missing)
        answerError(client, item.due, text + missing)
      }
      finishHeld(client)
    }
  }

  private func answerWait(_ client: Client, _ item: HeldReply) {
    var bytes: [UInt8] = []
    bytes.writeInteger(Int64(max(0, item.progress.reachedCount)))
    bytes.withUnsafeBytes { complete(client, item.due, $0) }
  }

  /// Answers every `WAIT` with the current count, for a shutdown.
  func answerWaits() {
    guard held.items.contains(where: { $0.purpose == .wait }) else { return }
    endHeld { $0.purpose == .wait }
  }

  /// Handles a reply on the barrier connection.
  func receiveBarrierReply(_ kind: EntryKind, _ reply: UnsafeRawBufferPointer) {
    if kind == .barrierMark { return held.marked(reply) }
    let wasGateClosed = held.gate.isClosed
    guard held.answered(reply, view, at: now) else { return askVoters() }
    if held.isReportDue { requestReplicaView() }
    releaseHeld()
    if wasGateClosed, !held.gate.isClosed { resumeRequests() }
    askReplicas()
  }

  /// Asks the control plane whether a replica that writes wait for has left the in-sync set.
  private func requestReplicaView() {
    guard configuration.cluster != nil else {
      return report(LinkReport(generation: view.generation, request: .replicas))
    }
    context.outbox.append(ClusterReport.staleView(shard: id.index))
  }

  /// Starts a renewal in parallel with the write, whose reply then waits for one round at most.
  @inline(never) func renewWriteLease(for client: Client) {
    // The round that confirms a replicated write renews the write lease too.
    guard !client.durability.isReplicated else { return }
    held.wantWriteLease(at: now)
    askReplicas()
  }

  /// Asks the control plane to renew the write lease, if the replicas do not.
  private func askVoters() {
    guard held.shouldAskVoters(at: now), view.isServing, !isFenced else { return }
    guard configuration.cluster != nil else {
      return report(LinkReport(generation: view.generation, request: .confirmation))
    }
    context.outbox.append(ClusterReport.confirmationWanted(shard: id.index))
  }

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
    let lost = held.take { $0.generation != view.generation }
    let unanswered = lost.map {
      retryFacts($0.command, of: $0.due.client, $0.due.position, $0.due.kind)
    }
    let verdicts = Replay.verdicts(unanswered, policy: configuration.replay, behind: &behind)
    for (item, verdict) in zip(lost, verdicts) {
      refundHeld(item)
      guard let client = clients[item.due.client] else { continue }
      let isSessionCall = item.due.kind == .sessionCall
      let isAgain =
        verdict == .resend && item.purpose == .write && (item.due.kind == .client || isSessionCall)
      if item.purpose == .wait {
        answerWait(client, item)
      } else if item.purpose == .confirmation {
        delegate?.replicationConfirmed(client, item.due.position, isConfirmed: false)
      } else if isAgain, let link = isSessionCall ? sessionLink(of: client) : sharedLink(of: client)
      {
        retries.deferCommand(
          item.due, item.command, of: client, on: link, isUnknown: true, isReplyLost: true,
          retryMilliseconds: now)
      } else if mustDeliver(item) {
        deliver(client, item)
      } else {
        answerUncertain(client, item.due)
      }
      finishHeld(client)
    }
  }

  /// Starts a barrier round if a held reply or the write lease needs one and none is in progress.
  func askReplicas() {
    if held.writeLease.isEnabled { askVoters() }
    guard let count = held.wantedReplicas(view, at: now) else { return }
    guard let link = pool.barrier else {
      makeBarrierLink()
      return makeLinks()
    }
    guard link.isReady, view.isServing else { return }
    let commands = held.ask(for: count, at: now)
    for (index, command) in commands.enumerated() {
      let kind: EntryKind = index == commands.count - 1 ? .barrier : .barrierMark
      command.withUnsafeBytes { enqueue($0, .nobody, 0, kind, on: link) }
    }
  }

  func setDurability(_ client: Client, _ durability: WritePolicy) {
    held.setDurability(client, durability)
    if durability.isReplicated {
      makeBarrierLink()
      makeLinks()
    }
  }

  private func makeBarrierLink() {
    guard pool.barrier == nil, held.needsBarrier else { return }
    _ = pool.make(.barrier, for: self)
  }
}
