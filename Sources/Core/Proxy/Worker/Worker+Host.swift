// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// The entry points for the control plane and for the host's shared services.
extension Worker {
  /// Applies the control plane's new view of the master.
  package func masterChanged(_ news: MasterView, nowMilliseconds: Int64) {
    masterChanged(news, at: .primary, nowMilliseconds: nowMilliseconds)
  }

  package func masterChanged(_ news: MasterView, at id: UpstreamID, nowMilliseconds: Int64) {
    if router[id].follow(news, nowMilliseconds: nowMilliseconds) { runResumeQueue() }
  }

  /// This thread has not run for a while, so it may have been stalled and missed a failover.
  /// Replies to the write in flight, or else to the next one, wait for a fresh view.
  package func wasQuiet(nowMilliseconds: Int64) {
    let before = now
    context.now = nowMilliseconds
    for upstream in router.upstreams { upstream.suspectStall(since: before) }
  }

  /// This thread was certainly stalled. Requests and replies to writes wait until the control plane
  /// has verified the master again.
  package func stalled(nowMilliseconds: Int64) {
    suspendTimeouts(until: nowMilliseconds)
    for upstream in router.upstreams {
      upstream.confirmStall(at: nowMilliseconds)
      masterChanged(upstream.view, at: upstream.id, nowMilliseconds: nowMilliseconds)
      upstream.reportStall(isRepeated: false)
    }
  }

  /// The password file has new contents.
  package func credentialsChanged(_ credentials: Credentials?, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    for upstream in router.upstreams {
      upstream.rotation.update(credentials)
      upstream.reauthenticator.reauthenticateLinks()
    }
  }

  /// The host answers a client.
  package func answerAsk(
    _ id: ClientID, _ position: UInt64, _ answer: SessionReply, nowMilliseconds: Int64
  ) {
    context.now = nowMilliseconds
    guard let client = clients[id], let run = client.sessionRuns[position] else { return }
    sessions.hostAnswered(client, position, run, answer)
    runResumeQueue()
  }

  /// A shutdown interrupts a client's wait for the host. The new process takes over the command, or
  /// the connection closes as for a blocking command. A client with other pending replies gets
  /// `answer`.
  ///
  /// - Parameter leftMilliseconds: How much longer the client would have waited.
  package func leaveAsk(
    _ id: ClientID, _ position: UInt64, _ answer: SessionReply, leftMilliseconds: Int64,
    nowMilliseconds: Int64
  ) {
    guard let client = clients[id], client.sessionRuns[position] != nil,
      client.order.outstanding == 1, !client.isInternal
    else { return answerAsk(id, position, answer, nowMilliseconds: nowMilliseconds) }
    context.now = nowMilliseconds
    if !hostCommands.handOverPending(client, position, leftMilliseconds) { context.close(client) }
    runResumeQueue()
  }

  /// The data of a client's next command is compressed, so the command can be dispatched.
  package func packed(_ id: ClientID, command: UInt64, _ data: StoredData, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    guard let client = clients[id], client.block == .compressing, client.commandCount == command
    else { return }
    sessions.compressed(data, for: client)
    runResumeQueue()
  }

  /// Sends Redis a call of the lock queue; the reply comes as ``Action/callAnswered(ticket:_:)``.
  package func run(_ call: RedisCall, ticket: UInt64, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    sessions.runLockCall(call, ticket: ticket)
  }

  /// Enforces a revocation from another worker or from before a restart.
  ///
  /// - Parameter isOwner: Whether this worker retries it until a replica confirms it.
  package func enforce(_ revocation: PendingRevocation, isOwner: Bool, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    sessions.enforce(revocation, isOwner: isOwner)
  }

  /// The host has saved a revocation from ``Action/deny(_:)``, and every worker enforces it.
  package func revocationSaved(_ revocation: PendingRevocation, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    sessions.releaseReplies(awaiting: revocation)
    runResumeQueue()
  }

  /// Stops enforcing a revocation, because a replica has confirmed it.
  package func stopEnforcing(_ revocation: PendingRevocation) { sessions.stopEnforcing(revocation) }

  /// A lock was freed: the first driver that waits for it asks again immediately.
  package func driverFreed(_ name: LockName, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    guard locks.driverLocks.hasWaiters(name) else { return }
    locks.released(name)
    runResumeQueue()
  }

  /// A process is gone. ``Action/processSettled(_:)`` follows once none of its commands can still
  /// reach Redis.
  package func processGone(_ key: UInt64, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    locks.processExited(key)
  }

  /// Starts or stops pushing events to a client (RESP3 only).
  package func setWatching(_ id: ClientID, _ isWatching: Bool) {
    guard let client = clients[id], client.version == .three else { return }
    client.isWatcher = isWatching
  }

  /// Pushes an event to all clients that watch. A client that does not read is cut off, as for any
  /// reply.
  package func pushEvent(_ event: RESPValue, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    var frame: [UInt8] = []
    frame.write(event, .three)
    for client in clients.all where client.isWatcher && client.version == .three && !client.isClosed
    {
      context.outbox.provideBuffer(to: client)
      client.output += frame
      context.budget.outputChanged(client)
      context.outbox.queue(client)
      context.limitOutput(client)
    }
  }

  /// Settings that may change while clients are connected take effect with their next commands.
  package func reconfigure(_ configuration: ProxyConfiguration) {
    let former = self.configuration.durability
    context.configuration = configuration.effective
    batchesRequests = configuration.batchesRequests
    sessions.applyConfiguration()
    let needsGroups = configuration.access?.needsGroups ?? false
    for client in clients.all where !client.isInternal {
      if !configuration.countsCrossSlot { client.crossSlotAudit = nil }
      admission.applyRule(client, groups: needsGroups ? context.host.groupsOf(client.id) : [])
      if !client.admission.isRestricted { client.scanner.setLimits(configuration.requestLimits) }
    }
    for upstream in router.upstreams {
      upstream.held.requireReplicas(configuration.minReplicas, upstream.view)
      upstream.held.memory.bytesMax = HeldMemory(configuration).bytesMax
    }
    guard configuration.durability != former else { return }
    for client in clients.all where !client.hasOwnDurability {
      route(client).setDurability(client, configuration.durability)
    }
    for upstream in router.upstreams where upstream.view.isServing { upstream.resumeRequests() }
    runResumeQueue()
  }

  /// The daemon stops: each client is handed over or closed once no reply to it is due.
  ///
  /// - Parameter handOversMax: How many clients the new process takes over.
  package func drain(handOversMax: Int = 0, nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    context.drain.begin(at: now, handOversMax: handOversMax)
    drainer.endWhatCannotFinish()
    runResumeQueue()
  }

  /// The drain period is over. Clients that still wait for a master get an error.
  package func endDrain(nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    drainer.expireAll()
    cluster?.expireParked()
    tick(nowMilliseconds: now)
  }
}
