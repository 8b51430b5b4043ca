// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// `SESSION.*` under way: each command is an operation whose steps are carried out here, on the
// database of sessions.
extension Shard {
  func beginNative(
    _ client: Client, _ operation: consuming SessionOperation?, _ step: SessionStep,
    _ purpose: NativeRun.Purpose, _ scope: SessionScope? = nil, keeping keptBytes: Int = 0,
    on link: Link? = nil
  ) {
    let position = client.order.issue()
    if !client.isAside { meter.sent() }
    let run = NativeRun(operation: operation, purpose: purpose, scope: scope)
    run.keptBytes = keptBytes
    budget.keep(client, keptBytes)
    client.natives.append(run, at: position)
    carryOut(step, client, position, run, on: link)
  }

  func carryOut(
    _ step: SessionStep, _ client: Client, _ position: UInt64, _ run: NativeRun,
    on link: Link? = nil
  ) {
    switch step {
    case .reply(let answer): return finishNative(client, position, run, answer)
    case .call(let call):
      run.call = call
      run.wait = .master
      run.loadedGeneration = nil
      sendNative(client, position, run, call, on: link)
    case .confirm(let timeout):
      run.call = nil
      run.wait = .confirmation
      run.appliedGeneration = view.generation
      confirmNative(client, position, timeoutMilliseconds: timeout)
    case .pause where waiting.isDraining && run.isWalk: endScan(client, position, run)
    case .pause(let milliseconds):
      run.call = nil
      run.wait = .time(now + milliseconds)
      natives.wait(client, position)
    }
  }

  /// Sends a call, or keeps it until it can be sent. `link`: where it is to go, if that was looked
  /// up before.
  private func sendNative(
    _ client: Client, _ position: UInt64, _ run: NativeRun, _ call: RedisCall, on link: Link? = nil
  ) {
    // A handle is a hash, and is only computed where sessions are denied.
    if natives.hasDenials, let operation = run.operation, let handle = operation.sessionHandle,
      natives.isDenied(handle, at: now), let denial = run.operation?.deny()
    {
      return finishNative(client, position, run, denial)
    }
    guard let link = link ?? nativeLink(of: client), link.isReady, view.isServing,
      !(isFenced && call.isWrite), client.deferred.count == 0
    else {
      _ = deadline(of: client, position)
      natives.wait(client, position)
      return
    }
    run.wait = .reply
    client.nativeLink = link
    if call.isWrite { noteWrite(client) }
    budget.charge(client, call.byteCount)
    if !client.isAside { noteSender(client.id, on: link) }
    run.leadReplies = 0
    call.forEachRequest { request, isLead in
      enqueue(
        request, client.id, position, isLead ? .lead : .native, on: link,
        traffic: isLead || client.isAside ? nil : .session)
    }
    run.call?.forgetFrame()
  }

  /// Redis has answered the call of a native command, or it was given up with an error of the
  /// daemon's.
  func continueNative(_ client: Client, _ position: UInt64, _ reply: UnsafeRawBufferPointer) {
    let value = try? RESPValue.parse(reply, from: 0, limits: configuration.replyLimits)?.value
    continueNative(
      client, position, value ?? .error("ERR Redis sent a reply that could not be parsed"))
  }

  func continueNative(_ client: Client, _ position: UInt64, _ value: RESPValue) {
    guard let run = client.natives[position] else { return }
    let leadCount = run.call?.leadCount ?? 0
    let isWhole = leadCount == 0 || run.leadReplies == leadCount
    guard let step = run.operation?.received(value, isWhole: isWhole, nowMilliseconds: now) else {
      return endCall(client, position, run, value)
    }
    carryOut(step, client, position, run)
  }

  /// Asks whether a replica has all that was written so far.
  private func confirmNative(
    _ client: Client, _ position: UInt64, timeoutMilliseconds: Int64
  ) {
    guard view.replicaCount > 0 || view.roster != nil else {
      return finishConfirmation(client, position, isConfirmed: true)
    }
    let due = DueReply(
      client: client.id, position: position, kind: .native, isSilent: false, releasedBytes: 0)
    budget.charge(client, 0)
    held.append(
      HeldReply(
        due: due, purpose: .confirmation, command: [], reply: [], generation: view.generation,
        arrivedMilliseconds: now, replicas: .count(1),
        deadlineMilliseconds: now + timeoutMilliseconds, isWait: true))
    askReplicas()
  }

  /// Tells a command whether a replica has its writes; if not `isConfirmed`, nobody knows.
  func finishConfirmation(_ client: Client, _ position: UInt64, isConfirmed: Bool) {
    guard let run = client.natives[position],
      let step = run.operation?.confirmed(isConfirmed, nowMilliseconds: now)
    else { return }
    carryOut(step, client, position, run)
  }

  /// Goes on with native commands that waited for a time, a master or the end of a fence.
  func resumeNatives() {
    for id in natives.takeAbsent(where: { clients[$0]?.natives.isEmpty ?? true }) { forget(id) }
    runOwnWork()
    for (id, position) in natives.takeWaiters() {
      guard let client = clients[id], let run = client.natives[position] else { continue }
      switch run.wait {
      case .reply, .confirmation, .host: continue
      case .time(let time):
        guard time <= now else {
          natives.wait(client, position)
          continue
        }
        if let unsaved = run.unsaved {
          finishNative(client, position, run, unsaved.answer)
          continue
        }
        guard let step = run.operation?.resumed(nowMilliseconds: now) else { continue }
        // A walk may take minutes, and meet several failovers. What waits behind it keeps its time.
        run.deadlineMilliseconds = nil
        if !isWaiting(client) { client.deadlineMilliseconds = 0 }
        carryOut(step, client, position, run)
      case .master:
        guard let call = run.call else { continue }
        guard now < deadline(of: client, position), !view.isHopeless else {
          if !client.isInternal {
            meter.noMaster()
          }
          continueNative(client, position, .error(ErrorReply.noMaster(waitReason)))
          continue
        }
        if run.isOutdated {
          continueNative(client, position, .null)
        } else {
          sendNative(client, position, run, call)
        }
      }
    }
  }

  /// Lets scans begin again: what they have seen so far means nothing at another master.
  func restartNatives() {
    for client in clients.all where !client.natives.isEmpty {
      for run in client.natives.all { run.operation?.masterChanged() }
    }
  }

  func finishNative(
    _ client: Client, _ position: UInt64, _ run: NativeRun, _ answer: SessionReply
  ) {
    // Taken out: each look at it there would copy it.
    if case .client = run.purpose, let operation = run.operation.take() {
      learn(from: operation, answer, isApplied: run.appliedGeneration == view.generation)
      if host.acknowledgesDenials, let denial = operation.pendingDenials.last {
        run.unsaved = (denial, answer)
        run.wait = .time(now + Self.saveTimeoutMilliseconds)
        return natives.wait(client, position)
      }
    }
    client.natives.remove(position)
    budget.keep(client, -run.keptBytes)
    var bytes = outbox.takeScratch()
    defer { outbox.reuseScratch(&bytes) }
    switch run.purpose {
    case .client(let isSilent):
      if !isSilent { answer.write(into: &bytes, client.version) }
    case .end(let attempt):
      let isConfirmed = SessionOperation.isConfirmed(answer)
      if isConfirmed == true {
        for denial in natives.pendingEnds.confirmed(attempt) { endDenial(denial) }
      } else {
        let oldest = natives.pendingEnds.failed(
          attempt, isWritten: isConfirmed != nil, countMax: configuration.denialsMax, at: now)
        if let oldest { endDenial(oldest) }
      }
    case .asked(let isSilent):
      if case .error(let text) = answer, ErrorWord(of: text) == .noMaster { meter.noMaster() }
      if !isSilent { answer.write(into: &bytes, client.version) }
    case .call, .tidying: break
    }
    if client.isInternal { bytes.removeAll(keepingCapacity: true) }
    bytes.withUnsafeBytes { self.answer(client, position, $0) }
  }

  /// What a client's command leaves behind besides its answer.
  private func learn(from operation: SessionOperation, _ answer: SessionReply, isApplied: Bool) {
    meter.answered(session: operation.command.kind, answer)
    if let hint = operation.learned { natives.learn(hint) }
    for note in operation.notes { self.note(note) }
    for denial in operation.pendingDenials {
      natives.deny(denial, at: now)
      makeCertain(denial, isApplied: isApplied)
      outbox.append(.deny(denial))
    }
    if let remainder = operation.remainder { natives.tidyLater(remainder) }
  }

  private func endCall(_ client: Client, _ position: UInt64, _ run: NativeRun, _ value: RESPValue) {
    if case .call(let ticket) = run.purpose {
      outbox.append(.callAnswered(ticket: ticket, value))
    }
    finishNative(client, position, run, .value(value))
  }

  /// A command that is answered outside of the shard; what comes after it must wait for that.
  func beginHostAsk(_ client: Client, _ arguments: RequestArguments) -> HostAsk {
    let position = client.order.issue()
    meter.sent()
    let run = NativeRun(operation: nil, purpose: .asked(isSilent: consumeReplyMode(client)))
    run.wait = .host
    run.arguments = (0..<arguments.count).map { Array(arguments[$0]) }
    client.natives.append(run, at: position)
    return HostAsk(
      client: client.id, position: position, peer: client.peer, version: client.version,
      arguments: run.arguments)
  }

  /// The next daemon takes a client's last command, which the host has not answered. False where it
  /// cannot.
  func leaveAskToNextDaemon(
    _ client: Client, _ position: UInt64, _ leftMilliseconds: Int64
  ) -> Bool {
    guard let run = client.natives[position], case .asked(isSilent: false) = run.purpose,
      leaveToNextDaemon(client)
    else { return false }
    var command: [UInt8] = []
    command.writeCommand(LockTable.waiting(run.arguments, milliseconds: leftMilliseconds))
    client.natives.remove(position)
    client.order.withdrawLast()
    meter.withdrew(reader.index(of: command))
    client.unread(command)
    budget.inputChanged(client)
    return true
  }

  /// Tells the log of what happened in a native command, at most once in ten seconds about one
  /// session.
  func note(_ note: SessionNote) {
    switch note {
    case .bindingMismatch(let handle, _, _):
      meter.mismatchedBinding()
      guard let leftOut = meter.notes.admits(session: handle, at: now) else { return }
      outbox.append(.sessionNote(note, leftOut: leftOut))
    }
  }

  // MARK: A client leaves

  /// Keeps a client that has left, for as long as a command of its has steps to go: half a login or
  /// half a logout must not stay. False: it has no such command.
  func finishForAbsent(_ client: Client) -> Bool {
    guard client.natives.all.contains(where: { $0.operation?.isChange ?? false }) else {
      return false
    }
    client.isInternal = true
    silence(client)
    natives.noteAbsent(client.id)
    return true
  }

  private func forget(_ id: ClientID) {
    guard let client = clients[id] else { return }
    budget.gone(client)
    clients.remove(id)
  }

  // MARK: The daemon stops

  /// Ends scans over all keys: they would not finish in time.
  func endScans() {
    for (id, position) in natives.waiters {
      guard let client = clients[id], let run = client.natives[position] else { continue }
      if case .time = run.wait, run.isWalk { endScan(client, position, run) }
    }
  }

  private func endScan(_ client: Client, _ position: UInt64, _ run: NativeRun) {
    finishNative(
      client, position, run, .error("ERR holdfastd is shutting down; run the command again"))
  }

  // MARK: Ends of sessions that no replica has confirmed

  /// Sees to it that a replica gets the end of sessions. Where too many wait for that, the oldest
  /// is left to the master alone.
  func makeCertain(_ denial: PendingDenial, isApplied: Bool = false) {
    let oldest = natives.pendingEnds.add(
      denial, isApplied: isApplied, countMax: configuration.denialsMax, at: now)
    if let oldest { endDenial(oldest) }
  }

  /// A disk that hangs must not block logouts: after this time the reply is sent anyway.
  private static let saveTimeoutMilliseconds: Int64 = 5_000

  /// Sends the replies that waited for the host to save this revocation.
  func releaseReplies(awaiting denial: PendingDenial) {
    for (id, position) in natives.waiters {
      guard let client = clients[id], let run = client.natives[position],
        let unsaved = run.unsaved, unsaved.denial == denial
      else { continue }
      finishNative(client, position, run, unsaved.answer)
    }
  }

  private func endDenial(_ denial: PendingDenial) {
    natives.allow(denial)
    outbox.append(.allow(denial))
  }

  /// Tries again to get the end of sessions confirmed by a replica, and tidies up, a few at a time.
  private func runOwnWork() {
    guard natives.hasOwnWork, view.isServing, !isFenced else { return }
    let client = ownClient(for: .ends)
    while client.natives.count < 16 {
      var operation: SessionOperation
      let purpose: NativeRun.Purpose
      if let attempt = natives.pendingEnds.take(at: now) {
        operation = .retry(attempt.denial, natives.context)
        purpose = .end(attempt)
      } else if client.natives.count < 8, let remainder = natives.takeRemainder() {
        // Cleanup can take minutes, so half of the capacity is reserved for revocations.
        operation = remainder
        purpose = .tidying
      } else {
        return
      }
      let step = operation.start(nowMilliseconds: now, hints: natives.hints)
      beginNative(client, operation, step, purpose)
    }
  }

  /// Has the new sessions of this turn counted, in the write that makes them. A script costs Redis
  /// more than what it does for one session.
  func sendActivations() {
    for (linkChoice, entries) in natives.takeActivations() {
      var operation = SessionOperation.activating(entries, natives.context)
      let step = operation.start(nowMilliseconds: now, hints: natives.hints)
      beginNative(ownClient(for: .activations(linkChoice: linkChoice)), operation, step, .tidying)
    }
  }

  /// A client in whose name the daemon runs native commands of its own. It has no connection.
  func ownClient(for work: Natives.OwnWork) -> Client {
    if let client = natives.ownClients[work].flatMap({ clients[$0] }) { return client }
    let client = clients.insert {
      Client(
        id: $0, number: host.nextClientNumber(), peer: nil, entrance: .inside,
        configuration: configuration, nowMilliseconds: now)
    }
    client.isInternal = true
    // A lock that no replica has could be given twice. Ends of sessions ask for replicas anyway.
    if work == .locks { held.setDurability(client, configuration.durability) }
    client.hasOwnDurability = work != .locks
    if case .activations(let linkChoice) = work {
      client.linkChoice = linkChoice
      client.isAside = true
    }
    natives.ownClients[work] = client.id
    return client
  }
}
