// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// What happens to clients and connections, as the I/O layer tells it.
extension Shard {
  // MARK: Clients

  /// A client has connected. Where there are too many clients, one of them is told so and closed.
  public func clientConnected(
    peer: Peer?, entrance: Entrance = .socket, nowMilliseconds: Int64
  ) -> ClientID {
    now = nowMilliseconds
    let client = clients.insert {
      Client(
        id: $0, number: host.nextClientNumber(), peer: peer, entrance: entrance,
        configuration: configuration,
        nowMilliseconds: nowMilliseconds)
    }
    if entrance != .inside { meter.connected() }
    setDurability(client, configuration.durability)
    admitToPlace(client)
    if client.isClosed {
      meter.refusedConnection()
    } else if let refusal = admit(client) {
      meter.refusedConnection()
      reply(client) { $0.writeError(refusal) }
      close(client)
    }
    return client.id
  }

  /// A client has sent bytes.
  public func clientReceived(
    _ id: ClientID, _ bytes: UnsafeRawBufferPointer, nowMilliseconds: Int64
  ) {
    guard let client = clients[id], client.block != .closing else { return }
    now = nowMilliseconds
    client.activeMilliseconds = nowMilliseconds
    if client.inputCount == 0 {
      let taken = process(client, bytes)
      if taken < bytes.count {
        bufferInput(client, UnsafeRawBufferPointer(rebasing: bytes[taken...]))
      }
    } else {
      bufferInput(client, bytes)
      resume(client)
    }
    runResumeQueue()
  }

  /// A client's socket takes more replies, or does not for now.
  public func clientWritable(_ id: ClientID, _ isWritable: Bool, nowMilliseconds: Int64) {
    guard let client = clients[id], client.isWritable != isWritable else { return }
    now = nowMilliseconds
    client.isWritable = isWritable
    client.unwritableMilliseconds = now
    client.isStuck = false
    guard isWritable else { return }
    if !client.output.isEmpty { outbox.queue(client) }
    resume(client)
    runResumeQueue()
  }

  /// A client's connection still holds `unsentBytes` that the kernel has not taken.
  public func clientTook(_ id: ClientID, unsentBytes: Int, nowMilliseconds: Int64) {
    guard let client = clients[id] else { return }
    now = nowMilliseconds
    if unsentBytes < client.unsentBytes { client.unwritableMilliseconds = now }
    client.unsentBytes = unsentBytes
    budget.outputChanged(client)
  }

  /// Nothing more comes from a client: it is closed once all that it sent is answered.
  public func clientInputEnded(_ id: ClientID, nowMilliseconds: Int64) {
    guard let client = clients[id] else { return }
    now = nowMilliseconds
    client.hasInputEnded = true
    // Nobody is left to take the data that the client waits for; but they may be on their way.
    if client.pinned.blocking != nil, let link = client.lease.flatMap({ links[$0] }) {
      endBlocking(client, link)
    } else {
      closeIfSettled(client)
    }
    runResumeQueue()
  }

  /// A client's connection is gone.
  ///
  /// - Parameter hasUnread: Whether the client has left replies unread.
  public func clientClosed(_ id: ClientID, hasUnread: Bool = false, nowMilliseconds: Int64) {
    guard let client = clients[id], !client.isInternal else { return }
    now = nowMilliseconds
    remove(client)
    noteConnectionEnd(client, hasUnread: hasUnread)
    settleExits()
  }

  private func remove(_ client: Client) {
    held.setDurability(client, .async)
    if !finishForAbsent(client) {
      budget.gone(client)
      clients.remove(client.id)
    }
    natives.forgetPacked(of: client.id)
    budget.places.gone(client)
    abandonLease(of: client)
    driverLocks.remove(of: client.id)
  }

  /// The next daemon gets a client's connection, and what is returned here. The client keeps its
  /// locks. Nil where replies are due, or the client is to be served here for another moment.
  ///
  /// - Parameter hasUnreadInput: Whether the client has sent something that was not read yet.
  public func handOver(_ id: ClientID, hasUnreadInput: Bool) -> ConnectionState? {
    guard let client = clients[id], client.order.isSettled, client.output.isEmpty else {
      return nil
    }
    let isIdle = client.block == nil && !client.isResumeQueued && !hasUnreadInput
    guard client.block == .nextDaemon || isIdle && leaveToNextDaemon(client) else { return nil }
    remove(client)
    return ConnectionState(client, configuration)
  }

  /// A client that has just connected was handed over by the daemon before.
  public func clientTakenOver(
    _ id: ClientID, _ state: ConnectionState, nowMilliseconds: Int64
  ) {
    guard let client = clients[id], !client.isClosed else { return }
    // Its driver gives a password where it connects, and nowhere else.
    guard !client.isLocked || client.isSurplus else { return close(client) }
    state.restore(client)
    for lock in state.locks where lock.expiryMilliseconds > nowMilliseconds {
      client.hasLocks = true
      outbox.append(.handedOverLock(id, client.peer, lock))
    }
    state.input.withUnsafeBytes { clientReceived(id, $0, nowMilliseconds: nowMilliseconds) }
  }

  /// Whether clients wait only because they have had their share of a turn.
  public var hasNextTurn: Bool { waiting.count(.turn) > 0 }

  /// Goes on with clients that have had their share of a turn; others were served in between.
  public func takeNextTurn(nowMilliseconds: Int64) {
    now = nowMilliseconds
    for id in waiting.take(.turn) {
      guard let client = clients[id], client.block == .turn else { continue }
      waiting.end(client)
    }
    runResumeQueue()
  }

  // MARK: Connections to Redis

  /// Whether a connection, or the attempt to make it, is still wanted.
  public func isCurrent(_ id: LinkID) -> Bool { links[id] != nil }

  /// A connection to Redis is established; it is not used before the node is verified.
  public func linkConnected(
    _ id: LinkID, credentials: Credentials?, nowMilliseconds: Int64
  ) {
    guard let link = links[id], link.state == .connecting else { return }
    now = nowMilliseconds
    link.credentials = credentials
    links.rotation.update(credentials)
    greet(link, credentials: credentials, isReset: false)
  }

  /// A connection takes more bytes, or does not for now.
  public func linkWritable(_ id: LinkID, _ isWritable: Bool) {
    guard let link = links[id] else { return }
    link.isWritable = isWritable
    if isWritable { outbox.queue(link) }
  }

  /// Hands over commands, for each link that has any and can take them. `write` answers how many
  /// bytes the kernel has taken; the rest stays here until ``linkWritable(_:_:)``.
  public func takeLinkOutput(_ write: (LinkID, UnsafeRawBufferPointer) -> Int) {
    if natives.hasActivations { sendActivations() }
    var taken = outbox.takeLinks()
    for slot in taken {
      guard let link = links[slot: slot] else { continue }
      link.isOutputQueued = false
      guard link.isWritable else { continue }
      switch link.state {
      case .handshake:
        link.greeting.removeFirst(link.greeting.withUnsafeBytes { write(link.id, $0) })
        if link.greeting.isEmpty { link.greeting = [] } else { link.isWritable = false }
      case .ready:
        guard link.queue.unsentBytes > 0 else { continue }
        link.queue.takeUnsent { write(link.id, $0) }
        if link.queue.unsentBytes > 0 { link.isWritable = false }
      case .idle, .connecting: continue
      }
    }
    outbox.reuse(&taken)
  }

  /// Redis has sent bytes.
  public func linkReceived(
    _ id: LinkID, _ bytes: UnsafeRawBufferPointer, nowMilliseconds: Int64
  ) {
    guard let link = links[id] else { return }
    now = nowMilliseconds
    link.progressMilliseconds = nowMilliseconds
    var taken = link.input.isEmpty ? 0 : continueReply(link, bytes)
    if taken < bytes.count { taken = read(link, bytes, from: taken) }
    if taken < bytes.count {
      if !link.isDiscarding { link.input.makeRoom(for: link.scanner.bytesNeeded) }
      link.input.append(contentsOf: bytes[taken...])
    }
    budget.upstreamChanged(link)
    if link.isDiscarding || link.input.count >= [UInt8].largeBytes {
      limitReply(link)
      budget.upstreamChanged(link)
    }
    // Once for all replies that came together.
    if !link.isReady { retrySuspects(link) }
    if !held.isEmpty { askReplicas() }
    if exits.mustLook(at: now) { settleExits() }
    runResumeQueue()
  }

  /// A connection to Redis was closed, or could not be made.
  public func linkClosed(_ id: LinkID, event: LinkEvent, nowMilliseconds: Int64) {
    guard let link = links[id] else { return }
    now = nowMilliseconds
    closeLink(link, event: event)
    runResumeQueue()
  }

  // MARK: The host

  /// The host answers a client.
  public func answerAsk(
    _ id: ClientID, _ position: UInt64, _ answer: SessionReply, nowMilliseconds: Int64
  ) {
    now = nowMilliseconds
    guard let client = clients[id], let run = client.natives[position] else { return }
    finishNative(client, position, run, answer)
    runResumeQueue()
  }

  /// The daemon stops before a client's wait for the host is over: the next one takes the command,
  /// or the connection closes, as for a command that waits for data. A client to which other
  /// replies are due gets the answer.
  ///
  /// - Parameter leftMilliseconds: How much longer the client would have waited.
  public func leaveAsk(
    _ id: ClientID, _ position: UInt64, _ answer: SessionReply, leftMilliseconds: Int64,
    nowMilliseconds: Int64
  ) {
    guard let client = clients[id], client.natives[position] != nil,
      client.order.outstanding == 1, !client.isInternal
    else { return answerAsk(id, position, answer, nowMilliseconds: nowMilliseconds) }
    now = nowMilliseconds
    if !leaveAskToNextDaemon(client, position, leftMilliseconds) { close(client) }
    runResumeQueue()
  }

  /// The data of a client's next command are compressed, and the command is taken again.
  public func packed(
    _ id: ClientID, command: UInt64, _ data: StoredData, nowMilliseconds: Int64
  ) {
    now = nowMilliseconds
    guard let client = clients[id], client.block == .packing, client.commandCount == command else {
      return
    }
    natives.keepPacked(data, of: client)
    waiting.end(client)
    runResumeQueue()
  }

  /// Sends Redis a call of the queue of locks; the reply comes as
  /// ``Action/callAnswered(ticket:_:)``.
  public func run(_ call: RedisCall, ticket: UInt64, nowMilliseconds: Int64) {
    now = nowMilliseconds
    let call = natives.hints.adapt(call, natives.context)
    beginNative(ownClient(for: .locks), nil, .call(call), .call(ticket: ticket))
  }

  /// Denies sessions that another shard was told of, or that were denied before the daemon's
  /// restart.
  ///
  /// - Parameter isOwner: Whether this shard sees to it that a replica confirms the sessions' end.
  public func deny(_ denial: PendingDenial, isOwner: Bool, nowMilliseconds: Int64) {
    now = nowMilliseconds
    natives.deny(denial, at: now)
    if isOwner { makeCertain(denial) }
  }

  /// The host has saved a revocation from ``Action/deny(_:)``, and every shard enforces it.
  package func denialSaved(_ denial: PendingDenial, nowMilliseconds: Int64) {
    now = nowMilliseconds
    releaseReplies(awaiting: denial)
    runResumeQueue()
  }

  /// Stops denying sessions: a replica has confirmed their end.
  public func allow(_ denial: PendingDenial) { natives.allow(denial) }

  /// A lock was freed: the first driver that waits for it asks again at once.
  public func driverFreed(_ name: LockName, nowMilliseconds: Int64) {
    now = nowMilliseconds
    guard driverLocks.hasWaiters(name) else { return }
    orderDriverWaiters(asking: name)
    for link in links.all where !link.deferred.isEmpty { resendDue(link) }
    runResumeQueue()
  }

  /// A process is gone. ``Action/processSettled(_:)`` follows once none of its commands can reach
  /// Redis any more.
  public func processGone(_ key: UInt64, nowMilliseconds: Int64) {
    now = nowMilliseconds
    exits.add(.process(key), deadlineMilliseconds: now + 1000)
    settleExits()
  }

  /// A connection that has taken locks is gone.
  private func noteConnectionEnd(_ client: Client, hasUnread: Bool) {
    guard client.hasLocks else { return }
    // What the daemon before has answered is not counted here.
    let isUnread = hasUnread || !client.order.isSettled || client.unreadBytes > 0
    if isUnread, client.order.issued > 0 {
      outbox.append(.answerUnread(client.id, position: client.order.issued - 1))
    }
    outbox.append(.connectionGone(client.id))
    // A daemon that stops ends connections whose holders go on: their locks end with their time.
    guard !waiting.isDraining else { return }
    exits.add(.connection(client.id), deadlineMilliseconds: now)
    settleExits()
  }

  /// Reports owners of locks that are gone, once none of their commands can reach Redis any more.
  func settleExits() {
    guard !exits.isEmpty else { return }
    for owner in exits.takeSettled(Array(links.all), clients.all, at: now) {
      switch owner {
      case .process(let key): outbox.append(.processSettled(key))
      case .connection(let id): outbox.append(.connectionSettled(id))
      }
    }
  }

  /// Starts or stops pushing events to a client (RESP3 only).
  public func setWatching(_ id: ClientID, _ isWatching: Bool) {
    guard let client = clients[id], client.version == .three else { return }
    client.isWatcher = isWatching
  }

  /// Pushes an event to all clients that watch. A client that does not read is cut off, as for any
  /// reply.
  public func pushEvent(_ event: RESPValue, nowMilliseconds: Int64) {
    now = nowMilliseconds
    var frame: [UInt8] = []
    frame.write(event, .three)
    for client in clients.all where client.isWatcher && client.version == .three && !client.isClosed
    {
      outbox.provideBuffer(to: client)
      client.output += frame
      budget.outputChanged(client)
      outbox.queue(client)
      limitOutput(client)
    }
  }

  /// Settings that may change while clients are connected take effect with their next commands.
  public func reconfigure(_ configuration: ProxyConfiguration) {
    let former = self.configuration.durability
    self.configuration = configuration
    natives.reconfigure(configuration.sessions)
    let needsGroups = configuration.access?.needsGroups ?? false
    for client in clients.all where !client.isInternal {
      applyRule(client, groups: needsGroups ? host.groupsOf(client.id) : [])
      if !client.isLocked { client.scanner.setLimits(configuration.requestLimits) }
    }
    guard configuration.durability != former else { return }
    for client in clients.all where !client.hasOwnDurability {
      setDurability(client, configuration.durability)
    }
  }
}
