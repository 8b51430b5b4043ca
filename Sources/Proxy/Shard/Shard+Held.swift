// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Replies to writes that are held back until it is certain enough that the write survives: under a
// fence, until the replica that is to be promoted has it; under `replicated`, until enough replicas
// have it.
extension Shard {
  /// The command that is being answered, where its reply may have to be held or remembered.
  func writeOfFirst(_ link: Link, isError: Bool) -> [UInt8]? {
    guard !isError, let entry = link.queue.entries.first else { return nil }
    switch entry.kind {
    case .client, .driverLock, .driverRelease: break
    case .native:
      let call = clients[entry.client]?.natives[entry.position]?.call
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
      client.pinned.transaction == .none || link.isShared,
      let command = reader.first(of: link), reader.isWrite(command)
    else { return nil }
    return command
  }

  /// Answers a write, or holds its reply. `write` is nil for everything else.
  func acknowledge(
    _ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer, write: [UInt8]?
  ) {
    guard let write else { return answer(client, due, reply) }
    if view.isProvisional { held.acknowledgedProvisionally(reader.summary(of: write)) }
    guard isFenced || held.isDoubtful || client.durability.isReplicated,
      !hasWrittenNothing(due, reply, write)
    else { return answer(client, due, reply) }
    hold(client, due, reply, write)
  }

  /// Whether the reply itself says that nothing was written: there is nothing to hold it for.
  private func hasWrittenNothing(
    _ due: DueReply, _ reply: UnsafeRawBufferPointer, _ write: [UInt8]
  ) -> Bool {
    guard due.kind == .native else {
      return ServerReply.isNull(reply) && reader.writesNothingWhereNull(write)
    }
    guard operation(of: due) != nil,
      let value = try? RESPValue.parse(reply, from: 0, limits: configuration.replyLimits)?.value
    else { return false }
    return SessionOperation.isRefusal(value)
  }

  /// The `SESSION` command that waits for a reply.
  private func operation(of due: DueReply) -> SessionCommand? {
    clients[due.client]?.natives[due.position]?.operation?.command
  }

  func hold(
    _ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer, _ write: [UInt8]
  ) {
    budget.charge(client, write.count)
    var replicas: Durability.Replicas?
    var deadline = now + configuration.waitMilliseconds
    if case .replicated(let wanted, let timeout) = client.durability {
      replicas = wanted
      deadline = now + timeout
    }
    held.append(
      HeldReply(
        due: due, purpose: .write, command: write, reply: Array(reply),
        generation: view.generation, arrivedMilliseconds: now,
        replicas: replicas, deadlineMilliseconds: deadline,
        isWait: isFenced || waiting.doubt?.isStandstill ?? true))
  }

  /// Gives out every reply whose reason to be held has ended.
  func releaseHeld() {
    for item in held.takeCertain(view) { release(item) }
  }

  func release(_ item: HeldReply) {
    refund(item)
    guard let client = clients[item.due.client] else { return }
    if item.replicas == nil, item.isWait {
      meter.waited(milliseconds: now - item.arrivedMilliseconds, for: .fence)
    }
    switch item.purpose {
    case .write: item.reply.withUnsafeBytes { answer(client, item.due, $0) }
    case .wait: answerWait(client, item)
    case .confirmation: finishConfirmation(client, item.due.position, isConfirmed: true)
    }
    finishHeld(client)
  }

  private func refund(_ item: HeldReply) {
    budget.refund(clients[item.due.client], item.command.count)
  }

  private func finishHeld(_ client: Client) {
    if let lease = client.lease, let link = links[lease] { releaseLeaseIfOver(client, link) }
    reconsider(client)
  }

  /// Ends waits whose deadline has passed, even if Redis still waits for replicas. Replies that are
  /// held for clients that are gone are dropped.
  func expireHeld() {
    guard !held.isEmpty else { return }
    let (began, wait) = (held.replicatingMilliseconds, configuration.waitMilliseconds)
    endHeld {
      $0.endMilliseconds(replicatingSince: began, waitMilliseconds: wait) <= now
        || clients[$0.due.client] == nil
    }
  }

  /// Ends waits for replicas, and tells the clients what is known so far.
  private func endHeld(where isOver: (HeldReply) -> Bool) {
    for item in held.take(where: isOver) {
      refund(item)
      guard let client = clients[item.due.client] else { continue }
      switch item.purpose {
      case .wait: answerWait(client, item)
      case .confirmation: finishConfirmation(client, item.due.position, isConfirmed: false)
      case .write where item.replicas == nil:
        // The fence has stood too long: nobody knows whether the next master has the write.
        answerUncertain(
          client, item.due, ErrorReply.heldTooLong(configuration.waitMilliseconds))
      case .write:
        meter.unreplicated()
        if operation(of: item.due)?.answersUnconfirmed == true {
          item.reply.withUnsafeBytes { answer(client, item.due, $0) }
          break
        }
        let text = ErrorReply.unreplicated(max(0, item.replicasReached))
        answerError(client, item.due, text + ReplicaRoster.Missing.suffix(item.missing))
      }
      finishHeld(client)
    }
  }

  private func answerWait(_ client: Client, _ item: HeldReply) {
    var bytes: [UInt8] = []
    bytes.writeInteger(Int64(max(0, item.replicasReached)))
    bytes.withUnsafeBytes { answer(client, item.due, $0) }
  }

  /// The daemon stops: every `WAIT` is told how things stand.
  func answerWaits() {
    guard held.items.contains(where: { $0.purpose == .wait }) else { return }
    endHeld { $0.purpose == .wait }
  }

  /// Redis says how many replicas have everything up to the question.
  func receiveBarrierReply(_ kind: EntryKind, _ reply: UnsafeRawBufferPointer) {
    if kind == .barrierMark { return held.marked(reply) }
    guard held.answered(reply, view, at: now) else { return }
    releaseHeld()
    askReplicas()
  }

  // MARK: Another master

  /// Writes that were sent behind held ones and are not answered: their links are about to be given
  /// up.
  func writesBehindHeld() -> [ClientID: WritesBehind] {
    guard !held.isEmpty else { return [:] }
    var behind = lostWritesBehindHeld()
    for link in links.all {
      _ = Replay.verdicts(
        unanswered(link.queue).map(\.facts), policy: configuration.replay, behind: &behind)
    }
    return behind
  }

  /// Ends held replies of earlier masters. No client has seen these acknowledgements: a write is
  /// sent again where that is safe, and is `UNCERTAIN` otherwise.
  func endHeldOfOldGenerations(_ writesBehind: [ClientID: WritesBehind]) {
    var behind = writesBehind
    let lost = held.take { $0.generation != view.generation }
    let unanswered = lost.map {
      facts($0.command, of: $0.due.client, $0.due.position, $0.due.kind)
    }
    let verdicts = Replay.verdicts(unanswered, policy: configuration.replay, behind: &behind)
    for (item, verdict) in zip(lost, verdicts) {
      refund(item)
      guard let client = clients[item.due.client] else { continue }
      let isNative = item.due.kind == .native
      let isAgain =
        verdict == .resend && item.purpose == .write && (item.due.kind == .client || isNative)
      if item.purpose == .wait {
        answerWait(client, item)
      } else if item.purpose == .confirmation {
        finishConfirmation(client, item.due.position, isConfirmed: false)
      } else if isAgain, let link = isNative ? nativeLink(of: client) : sharedLink(of: client) {
        deferCommand(
          item.due, item.command, of: client, on: link, isUnknown: true, isReplyLost: true,
          retryMilliseconds: now)
      } else {
        answerUncertain(client, item.due)
      }
      finishHeld(client)
    }
  }
}
