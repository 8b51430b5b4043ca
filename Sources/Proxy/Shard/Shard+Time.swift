// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// All that time does: waits end, silent links are given up, idle ones are checked, backoffs end.
extension Shard {
  /// Time has passed. Called every 100 ms, every 20 ms while ``isRestless``, every 2 s where
  /// nothing happens.
  public func tick(nowMilliseconds: Int64) {
    now = nowMilliseconds
    repeatDoubt()
    endWaits()
    endRetries()
    endPacedWaits()
    endGuessWaits()
    endUnfinished()
    for client in budget.stuck(clients, configuration, at: now) {
      client.isStuck = true
      resume(client)
    }
    reportFigures()
    expireHeld()
    askReplicas()
    if !driverLocks.isEmpty { orderDriverWaiters() }
    reviewAskers()
    for link in links.all { checkTimeouts(link) }
    makeLinks()
    reauthenticateLinks()
    moveSubscribers()
    resumeNatives()
    settleExits()
    closeLockedClients()
    if configuration.idleClientMilliseconds > 0 { closeIdleClients() }
    if waiting.isDraining { endWhatCannotFinish() } else if isFenced { endBlockingWrites() }
    endBlockingForNobody()
    if now - links.groupsCheckedMilliseconds >= 60_000 { closeIdleGroups() }
    runResumeQueue()
  }

  /// The daemon stops: each client is handed over or closed once no reply to it is due.
  ///
  /// - Parameter handOversMax: How many clients the next daemon takes over.
  public func drain(handOversMax: Int = 0, nowMilliseconds: Int64) {
    now = nowMilliseconds
    waiting.beginDrain(at: now, handOversMax: handOversMax)
    endWhatCannotFinish()
    runResumeQueue()
  }

  /// The time to drain is over. Clients that still wait for a master get an error, not silence.
  public func endDrain(nowMilliseconds: Int64) {
    now = nowMilliseconds
    for client in clients.all { hurry(client) }
    for link in links.all { expire(link, all: true) }
    tick(nowMilliseconds: now)
  }

  /// What a client waits for must be there now.
  private func hurry(_ client: Client) {
    client.deadlineMilliseconds = min(client.deadlineMilliseconds, now)
    for run in client.natives.all { run.deadlineMilliseconds = now }
  }

  /// Ends what might not finish in time: waits for data, for replicas and for locks, and scans.
  /// Everything else that clients have begun is finished.
  private func endWhatCannotFinish() {
    // No client waits for the daemon's own questions.
    for client in clients.all where client.entrance == .inside && !client.isInternal {
      hurry(client)
    }
    endAllBlocking()
    answerWaits()
    endScans()
    for link in links.all { refuseDriverLocks(link) }
    endInputs()
  }

  /// Whether the daemon is stopping.
  public var isDraining: Bool { waiting.isDraining }

  /// Whether no client is left.
  public var isDrained: Bool { connectedCount == 0 && natives.absent.isEmpty }

  /// Hands clients over to the next daemon, if there is one that takes them, and lets others end.
  ///
  /// A client that does not read is cut off: clients of the next daemon would have to wait for it.
  private func endInputs() {
    for client in clients.all where !client.isInternal {
      if !client.isWritable, now - client.unwritableMilliseconds >= Self.unreadAtEndMilliseconds {
        abort(client)
      } else if client.block == .nextDaemon || mayHandOver(client) {
        handOver(client)
      } else if client.hasInputEnded {
        closeIfSettled(client)
      } else if !client.isInputEnding {
        sayGoodbye(client)
      }
    }
  }

  /// A client sees a pause alone. For a moment it is handed over between two requests only:
  /// perhaps there is no next daemon, and then all that it has written should be answered. Later it
  /// gets the replies that are due, and the rest is for the next daemon.
  private func handOver(_ client: Client) {
    if waiting.isDrainLate(at: now), leaveToNextDaemon(client) { leaveDeferred(client) }
    if client.order.isSettled { outbox.append(.handOver(client.id)) }
  }

  /// Leaves the next daemon the commands that a client alone waits for, where they are to be sent
  /// again and Redis has certainly not executed them, or they only read.
  private func leaveDeferred(_ client: Client) {
    let count = client.deferred.count
    guard count > 0, client.order.outstanding == count else { return }
    func isIts(_ command: DeferredCommand) -> Bool { command.due.client == client.id }
    let mayLeave = links.all.allSatisfy { link in
      link.deferred.commands.allSatisfy { command in
        !isIts(command)
          || command.due.kind == .client && command.unconfirmed == nil
            && !(command.isUnknown && isWrite(command, of: client))
      }
    }
    guard mayLeave else { return }
    let commands = links.all.flatMap { $0.deferred.take(where: isIts) }
      .sorted { $0.due.position < $1.due.position }
    for command in commands {
      refund(command)
      client.deferred.removeOne()
    }
    unreadLast(client, commands.map { ($0.due, $0.bytes) })
  }

  /// Says goodbye to a client between two requests, and after a while lets it send nothing more.
  /// What it has sent is answered.
  ///
  /// A client that connected a moment ago is served first: its request is on the way. A client that
  /// waits for a reply is left alone for a moment: it may send its next command right behind that
  /// reply, without a look at its connection. Later ticks find it between two requests. A client
  /// that watches keys, or is in a transaction, has a little longer, as has one that the next
  /// daemon can take once its connection to Redis is given back.
  private func sayGoodbye(_ client: Client) {
    let isLate = waiting.isDrainLate(at: now)
    let age = now - client.connectedMilliseconds
    let isNew = age < (client.order.issued == 0 ? 500 : Self.pageMilliseconds)
    let isBusy = !client.order.isSettled && client.pinned.blocking == nil
    let mayStay =
      waiting.handOversLeft > 0 && client.pinned.isInUse && client.pinned.stream == .none
      && !client.pinned.isTracking
    guard !isNew, !isBusy || isLate,
      !(client.pinned.isMidway || mayStay)
        || waiting.drainedMilliseconds(at: now) >= Self.midwayPatienceMilliseconds
    else { return }
    if client.order.isSettled, !isLate {
      outbox.append(.takeLeave(client.id))
    } else {
      client.isInputEnding = true
      outbox.append(.endInput(client.id))
    }
  }

  /// A connection this young may be one page's, and ends by itself. The session handler of
  /// phpredis 5 connects again without its database, finds no session, and writes an empty one.
  private static let pageMilliseconds: Int64 = 100

  /// Between `WATCH` and `EXEC` an app computes: most drivers give up where they lose their
  /// connection there.
  private static let midwayPatienceMilliseconds: Int64 = 1_000

  private static let unreadAtEndMilliseconds: Int64 = 1_000

  private func closeIdleClients() {
    let since = now - configuration.idleClientMilliseconds
    for client in clients.all
    where client.activeMilliseconds <= since && client.order.isSettled && client.block == nil
      && client.pinned.stream == .none
      && !client.isInternal && !(client.hasLocks && host.holdsLock(client.id))
    {
      close(client)
    }
  }

  /// Reports what requests went through in the failover; the host adds up all shards.
  private func reportFigures() {
    meter.rotate(nowMilliseconds: now)
    if meter.endTrouble(atMilliseconds: now) { outbox.append(.note(.masterAccepts)) }
    noteCalm()
    guard view.failoverNumber > 0, let news = meter.news() else { return }
    outbox.append(.figures(view.failoverNumber, news))
  }

  private func endWaits() {
    if meter.notes.isPoolExhausted || waiting.count(.lease) > 0 { notePool() }
    for client in takeWaiters(where: { $0.deadlineMilliseconds <= now }) {
      noteWait(client)
      failFast(client)
    }
    // A client that was passed over may have its turn, though no connection was given back.
    if waiting.count(.lease) > 0, view.isServing, let spare = links.takeSpare() { offer(spare) }
  }

  /// Answers at once all that a client has sent while it waited: these commands share one deadline.
  private func failFast(_ client: Client) {
    waiting.endAtOnce(client)
    client.isFailingFast = true
    resume(client)
    client.isFailingFast = false
  }

  private func endRetries() {
    for id in waiting.take(.retry) {
      guard let client = clients[id], client.block == .retry else { continue }
      if client.deadlineMilliseconds <= now {
        failFast(client)
      } else if client.retryMilliseconds <= now {
        waiting.end(client)
      } else {
        waiting.keep(client, .retry)
      }
    }
  }

  /// Lets large reads ask for their turn again. The last wait that ends is looked at first.
  private func endPacedWaits() {
    for id in waiting.take(.pace).reversed() {
      if let client = clients[id], client.block == .pace { waiting.end(client) }
    }
  }

  func checkTimeouts(_ link: Link) {
    expire(link)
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
      }
      retrySuspects(link)
      resendDue(link)
    }
  }

  /// A leased connection may be silent as long as its client's command may block. A subscriber that
  /// asked for nothing has nothing in its queue.
  private func mayBeSilent(_ link: Link) -> Bool {
    guard case .leased(let id) = link.purpose, let blocking = clients[id]?.pinned.blocking else {
      return false
    }
    // The time of the blocking command, and what any command may take.
    let until = blocking.untilMilliseconds
    return now < until.addingClamped(configuration.commandTimeoutMilliseconds)
  }

  private func endUnfinished() {
    for client in budget.overdue(clients, at: now) {
      noteClientRefused(
        client, "the timeout for an incomplete request (\(Budget.unfinishedMilliseconds) ms)")
      refuseInput(client, ErrorReply.unfinished(milliseconds: Budget.unfinishedMilliseconds))
    }
  }

  /// After so many wrong passwords a connection is closed.
  private static let wrongMax = 8

  /// Goes on with clients whose wait for a password's answer is over, in the order they came.
  private func endGuessWaits() {
    for wait in waiting.guesses.takeDue(at: now) {
      guard let client = clients[wait.id], client.block == .guess else { continue }
      waiting.endAtOnce(client)
      if wait.isWrong {
        reply(client) { $0.writeError(ErrorReply.wrongPassword) }
        if client.wrongCount >= Self.wrongMax {
          noteClientRefused(client, "wrong passwords (\(Self.wrongMax))")
          finish(client)
        }
      }
      resume(client)
    }
  }

  /// Ends waits for the master's answer where the connection is gone or the deadline has passed.
  private func reviewAskers() {
    guard !memory.answers.askers.isEmpty else { return }
    if memory.answers.dropLost(isCurrent: { links[$0] != nil }) || !view.isServing {
      return wakeAskers()
    }
    for id in memory.answers.takeAskers() {
      guard let client = clients[id], client.block == .answer else { continue }
      if client.deadlineMilliseconds <= now { failFast(client) } else { memory.answers.wait(id) }
    }
  }
}
