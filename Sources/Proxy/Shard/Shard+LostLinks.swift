// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// A connection to the master is lost, and with it replies: what is safe is sent again, the rest is
// uncertain.
extension Shard {
  /// Gives a connection up; what it had unanswered is sent again where that is safe.
  ///
  /// - Parameter isReplyBad: Whether Redis has sent something that is no reply.
  func closeLink(_ link: Link, event: LinkEvent?, isReplyBad: Bool = false) {
    guard link.state != .idle else { return }
    let isReplyBegun = isReplyBad || !link.input.isEmpty || link.isDiscarding
    if let event {
      report(link, event)
      meter.lost(event)
    }
    endUnconfirmed(link)
    let wasUsed = link.state == .ready
    if let event, !wasUsed { noteFailedAttempt(link, event) }
    if wasUsed || link.state == .handshake { rememberPredecessor(link) }
    outbox.append(.closeLink(link.id))
    link.disconnect()
    budget.upstreamChanged(link)
    if event != nil { backOff(link, wasUsed: wasUsed) }
    switch link.purpose {
    case .shared:
      resolveUnanswered(link, suspicion: event == .closed ? (isReplyBegun ? 2 : 1) : 0)
      if links.has(link) { connect(link) }
    case .barrier:
      link.queue.removeAll()
      held.barrierLost()
      connect(link)
    case .spare:
      links.removeSpare(link)
      link.queue.removeAll()
      // A spare that failed keeps its place, and with it its backoff.
      if event == nil { links.remove(link) }
    case .leased(let id):
      links.remove(link)
      if let client = clients[id] { loseLease(of: client, link) }
    }
  }

  private func backOff(_ link: Link, wasUsed: Bool) {
    link.connectMilliseconds =
      now + (wasUsed ? link.backoffMilliseconds : max(20, link.backoffMilliseconds))
    link.failureCount += 1
  }

  /// A Redis that hangs still runs what a closed connection has sent, as soon as it continues.
  /// Before anything is sent again to the same process, that connection must be ended.
  private func rememberPredecessor(_ link: Link) {
    guard link.queue.sentOffset > link.queue.firstOffset else { return }
    link.predecessors.add(link.facts.clientID, runID: link.facts.runID)
  }

  /// Goes through the queue of a lost link in order: what is safe waits to be sent again, the rest
  /// is `UNCERTAIN`.
  ///
  /// - Parameter suspicion: How much the break says against the command whose reply was due
  ///   (``breaksAgain(_:_:_:)``).
  private func resolveUnanswered(_ link: Link, suspicion: Int) {
    guard !link.queue.isEmpty else { return }
    let isBegun = link.queue.sentOffset > link.queue.firstOffset
    let lost = unanswered(link.queue)
    link.queue.removeAll()
    let verdicts = judgeLost(lost, on: link)
    let isSuspect = suspicion > 0 && isBegun
    if isSuspect { link.isolatedGeneration = link.generation }
    let breaker = isSuspect ? breaker(among: lost, link, suspicion) : nil
    for (command, verdict) in zip(lost, verdicts) {
      refund(command.due)
      if command.due.kind == .kill { keepPredecessor(command.bytes, of: link) }
      if command.due.kind == .unblock { giveUpBlocking(command.due) }
      guard let client = clients[command.due.client] else { continue }
      if command.due.kind == .kill {
        answerError(client, command.due, "")
        continue
      }
      if client.id == breaker, command.due.kind.hasPosition,
        command.facts.wasSent || command.due.position == lost[0].due.position
      {
        noteClientRefused(client, "a reply that broke the connection to Redis")
        answerUncertain(client, command.due, ErrorReply.breaksConnection)
        continue
      }
      switch verdict {
      case .resend:
        // Whether a read was executed matters to nobody.
        let isUnknown = command.facts.wasSent && command.facts.replay != .read
        deferCommand(
          command.due, command.bytes, command.facts, of: client, on: link, isUnknown: isUnknown,
          isReplyLost: command.facts.wasSent,
          retryMilliseconds: now)
      case .uncertain: answerUncertain(client, command.due)
      }
    }
  }

  /// The client whose commands keep breaking a connection that carries no other client's.
  private func breaker(among lost: [LostCommand], _ link: Link, _ suspicion: Int) -> ClientID? {
    guard let first = lost.first, breaksAgain(first, link, suspicion),
      let client = clients[first.due.client],
      lost.allSatisfy({ $0.due.client == client.id || $0.due.kind == .kill })
    else { return nil }
    if lost.count == 1, first.due.kind == .client, !first.facts.isWrite {
      budget.largeReads.noteBreaking(first.bytes, database: client.database, at: now)
    }
    return client.id
  }

  /// Whether a command seems to break its connections: its reply was due each time that a
  /// connection to the same master broke, and other clients lost theirs. Two times are enough if
  /// the reply had begun. Otherwise the network may be to blame, and it takes four.
  private func breaksAgain(_ lost: LostCommand, _ link: Link, _ suspicion: Int) -> Bool {
    guard lost.due.kind.hasPosition, link.generation == view.generation,
      view.isServing, !isFenced, let client = clients[lost.due.client]
    else { return false }
    var suspect = client.suspect ?? (0, 0, 0)
    if (suspect.position, suspect.generation) != (lost.due.position, link.generation) {
      suspect = (lost.due.position, link.generation, 0)
    }
    suspect.suspicion += suspicion
    client.suspect = suspect
    return suspect.suspicion >= 4
  }

  /// Keeps the connection that a lost `CLIENT KILL` was to end. The next connection ends it in its
  /// handshake, if it reaches the same process.
  private func keepPredecessor(_ kill: [UInt8], of link: Link) {
    link.predecessors.add(reader.withArguments(kill) { $0.integer(3) }, runID: link.facts.runID)
  }

  /// Gives up a connection that waits for data: nobody will say whether anything was taken.
  func giveUpBlocking(_ due: DueReply) {
    guard let lease = clients[due.client]?.lease, UInt64(lease.connection) == due.position,
      let link = links[lease]
    else { return }
    closeLink(link, event: nil)
  }

  // MARK: A connection of a client's own

  /// A leased connection is lost. Commands that were not executed, or can be repeated, are taken
  /// again, and so is a transaction of such commands.
  func loseLease(of client: Client, _ link: Link) {
    let blocking = client.pinned.blocking
    client.pinned.unleased()
    let entries = link.queue
    if link.state != .idle {
      links.takeBack(link)
      closeLink(link, event: nil)
    }
    if client.pinned.stream != .none, maySubscribeAgain(client, entries) {
      answerLeased(client, entries, blocking, of: link)
      return awaitMove(client)
    }
    if client.pinned.stream != .none || client.pinned.isTracking {
      _ = leasedVerdicts(entries)
      if client.pinned.isTracking && client.version == .three {
        Self.invalidateAll.withUnsafeBytes { passPush(client, $0) }
      }
      return close(client)
    }
    if beginAgain(client, entries, isVoidable: link.predecessors.areNamed) {
      endPredecessor(link, of: client)
      return reconsider(client)
    }
    answerLeased(client, entries, blocking, of: link)
    if client.block == .setup { waiting.end(client) } else { reconsider(client) }
  }

  /// Takes a transaction again as if it had just come, if its `EXEC` was certainly not executed, or
  /// all its commands can be repeated. The transaction must be complete and have no reply yet. With
  /// watched keys that is impossible: nobody can tell whether they have changed.
  private func beginAgain(_ client: Client, _ entries: InFlightQueue, isVoidable: Bool) -> Bool {
    guard client.pinned.isEnding, !client.pinned.isWatching, !client.pinned.isPoisoned,
      isVoidable, client.pinned.tries < Self.triesMax
    else { return false }
    let lost = unanswered(entries).filter { $0.due.kind.hasPosition }
    guard let begin = lost.first, let end = lost.last, begin.due.kind == .transactionBegin,
      end.due.kind == .transactionEnd,
      begin.due.position + UInt64(lost.count) == client.order.issued,
      lost.allSatisfy({ $0.due.isSeen && !isRepaired($0.bytes) }),
      !end.facts.wasSent || doAllRepeat(lost.dropFirst().dropLast().map(\.facts)),
      now < deadline(of: client, begin.due.position)
    else { return false }
    client.pinned.takenAgain()
    if end.facts.wasSent, lost.dropFirst().dropLast().contains(where: \.facts.isWrite) {
      client.mayHaveRunBefore = max(client.mayHaveRunBefore, client.order.issued)
    }
    for command in lost { refund(command.due) }
    unreadLast(client, lost.map { ($0.due, $0.bytes) })
    guard end.facts.wasSent else { return true }
    meter.resent(lost.count)
    return true
  }

  /// What is taken again may itself be what breaks its connections.
  private static let triesMax = 3

  private func doAllRepeat(_ commands: [Unanswered]) -> Bool {
    Replay.verdicts(commands, policy: configuration.replay).allSatisfy { $0 == .resend }
  }

  private func isRepaired(_ command: [UInt8]) -> Bool {
    configuration.repairs != nil && reader.withArguments(command) { $0.matches(0, "EVAL") }
  }

  private static let invalidateAll = Array(">2\r\n$10\r\ninvalidate\r\n_\r\n".utf8)

  /// Answers the commands that were unanswered on a lost leased connection, or takes them again.
  /// Has that connection ended.
  private func answerLeased(
    _ client: Client, _ queue: InFlightQueue, _ blocking: Pinned.Blocking?, of link: Link
  ) {
    let lost = leasedVerdicts(queue)
    let isBreaking = client.pinned.tries >= Self.triesMax
    let mayRepeat = link.predecessors.areNamed && !isBreaking
    let outcomes = client.pinned.lost(
      lost.enumerated().map { index, command in
        let behind = UInt64(lost.count - index)
        return Pinned.Unanswered(
          name: reader.name(of: command.1), kind: command.0.kind, verdict: command.2,
          isFreeToRepeat: mayRepeat && command.0.position + behind == client.order.issued)
      })
    let sentWrites = Set(
      unanswered(queue).filter { $0.facts.wasSent && $0.facts.isWrite }.map(\.due.position))
    var again: [(due: DueReply, bytes: [UInt8])] = []
    for ((due, command, _), outcome) in zip(lost, outcomes) {
      switch outcome {
      case .queued: answerSimple(client, due, "QUEUED")
      case .ok: answerSimple(client, due, "OK")
      case .aborted where due.position < client.mayHaveRunBefore: answerUncertain(client, due)
      case .aborted: answerError(client, due, ErrorReply.transactionLost)
      case .again:
        if sentWrites.contains(due.position) {
          client.mayHaveRunBefore = max(client.mayHaveRunBefore, due.position + 1)
        }
        again.append((due, command))
      case .uncertain:
        answerUncertain(
          client, due, isBreaking ? ErrorReply.breaksConnection : ErrorReply.uncertain)
      }
    }
    if !again.isEmpty {
      if let blocking {
        blockAgain(client, again, until: blocking.untilMilliseconds)
      } else {
        unreadLast(client, again)
      }
    }
    let issued = client.order.issued
    endPredecessor(link, of: client)
    client.pinned.moved(by: client.order.issued - issued)
  }

  /// Has Redis end a lost connection before it executes anything else of that connection's client.
  private func endPredecessor(_ link: Link, of client: Client) {
    guard let predecessor = link.predecessors.last, let shared = sharedLink(of: client) else {
      return
    }
    if shared.state == .ready {
      guard let predecessor, shared.facts.runID == link.predecessors.runID else { return }
      var kill: [UInt8] = []
      kill.writeCommand(["CLIENT", "KILL", "ID", "\(predecessor)"])
      // The `CLIENT KILL` takes a position, so that nothing is executed elsewhere before its reply.
      let position = client.order.issue()
      if client.mayHaveRunBefore > position { client.mayHaveRunBefore += 1 }
      budget.charge(client, kill.count)
      kill.withUnsafeBytes { enqueue($0, client.id, position, .kill, on: shared) }
    } else if shared.predecessors.isEmpty || shared.predecessors.runID == link.predecessors.runID {
      shared.predecessors.add(predecessor, runID: link.predecessors.runID)
      // A handshake under way does not know of the connection that was just added.
      if shared.state == .handshake { closeLink(shared, event: nil) }
    }
  }

  /// Whether a subscriber may go on with another connection: it had no other state on the lost one.
  private func maySubscribeAgain(_ client: Client, _ entries: InFlightQueue) -> Bool {
    let isSettled = !entries.entries.contains { $0.kind == .marker }
    let hasOtherState =
      client.pinned.isTracking || client.pinned.stream == .monitor || client.pinned.isMidway
    return isSettled && !hasOtherState && !client.isClosed
      && client.block != .closing && client.pinned.subscriptions.isComplete && !waiting.isDraining
  }

  /// Lets a subscriber wait for another connection; what it sends meanwhile waits with it.
  private func awaitMove(_ client: Client) {
    if client.pinned.moveDeadlineMilliseconds == nil {
      client.pinned.moveDeadlineMilliseconds = now + configuration.waitMilliseconds
    }
    waiting.begin(client, .moving)
  }
}
