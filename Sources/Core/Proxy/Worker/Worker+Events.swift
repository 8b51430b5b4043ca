// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// The entry points through which the I/O layer reports events.
extension Worker {
  /// A client has connected. If there are too many, one client gets an error and is closed.
  package func clientConnected(peer: Peer?, entrance: Entrance = .socket, nowMilliseconds: Int64)
    -> ClientID
  {
    context.now = nowMilliseconds
    let client = context.clients.insert {
      Client(
        id: $0, number: context.host.nextClientNumber(), peer: peer, entrance: entrance,
        origin: .connection, upstream: router.upstream(for: peer), configuration: configuration,
        nowMilliseconds: nowMilliseconds)
    }
    if entrance != .inside { context.meter.connected() }
    route(client).setDurability(client, WritePolicy(configuration))
    admission.admitWithinLimits(client)
    if client.isClosed {
      context.meter.refusedConnection()
    } else if let refusal = admission.admit(client) {
      context.meter.refusedConnection()
      context.reply(client) { $0.writeError(refusal) }
      context.close(client)
    }
    return client.id
  }

  /// A client has sent bytes.
  package func clientReceived(
    _ id: ClientID, _ bytes: UnsafeRawBufferPointer, nowMilliseconds: Int64
  ) {
    guard let client = clients[id], client.block != .closing else { return }
    context.now = nowMilliseconds
    client.activeMilliseconds = nowMilliseconds
    receive(bytes, from: client)
    runResumeQueue()
  }

  @inline(__always) func receive(_ bytes: UnsafeRawBufferPointer, from client: Client) {
    if client.inputCount == 0 {
      client.hasAwaitedWrites = false
      let taken = process(client, bytes)
      if taken < bytes.count {
        bufferInput(client, UnsafeRawBufferPointer(rebasing: bytes[taken...]))
      }
    } else {
      bufferInput(client, bytes)
      resume(client)
    }
  }

  /// A client's socket has become writable or unwritable.
  package func clientWritable(_ id: ClientID, _ isWritable: Bool, nowMilliseconds: Int64) {
    guard let client = clients[id], client.isWritable != isWritable else { return }
    context.now = nowMilliseconds
    client.isWritable = isWritable
    client.unwritableMilliseconds = now
    client.isStuck = false
    guard isWritable else { return }
    if !client.output.isEmpty { context.outbox.queue(client) }
    resume(client)
    runResumeQueue()
  }

  /// A client's connection still holds `unsentBytes` that the kernel has not taken.
  package func clientTook(_ id: ClientID, unsentBytes: Int, nowMilliseconds: Int64) {
    guard let client = clients[id] else { return }
    context.now = nowMilliseconds
    if unsentBytes < client.unsentBytes { client.unwritableMilliseconds = now }
    client.unsentBytes = unsentBytes
    context.budget.outputChanged(client)
  }

  /// A client's input has ended. It is closed once all its commands are answered.
  package func clientInputEnded(_ id: ClientID, nowMilliseconds: Int64) {
    guard let client = clients[id] else { return }
    context.now = nowMilliseconds
    client.hasInputEnded = true
    // The client no longer wants the data that it blocks for, but that may already be in transit.
    if client.pinned.blocking != nil, let link = client.dedicatedLink.flatMap({ links[$0] }) {
      route(client).dedicatedLinks.endBlocking(client, link)
    } else {
      context.closeIfSettled(client)
    }
    runResumeQueue()
  }

  /// A client's connection is gone.
  ///
  /// - Parameter hasUnread: Whether the client has left replies unread.
  package func clientClosed(_ id: ClientID, hasUnread: Bool = false, nowMilliseconds: Int64) {
    guard let client = clients[id], !client.isInternal else { return }
    context.now = nowMilliseconds
    remove(client)
    locks.noteConnectionEnd(client, hasUnread: hasUnread)
    locks.settleExits()
  }

  private func remove(_ client: Client) {
    context.meter.removed(client)
    route(client).held.setDurability(client, .async)
    if !sessions.keepUntilFinished(client) {
      cluster?.removeLanes(of: client)
      context.budget.gone(client)
      context.clients.remove(client.id)
    }
    sessions.discardCompressed(of: client)
    admission.removeClient(client)
    route(client).dedicatedLinks.abandon(of: client)
    locks.removeWaits(of: client)
  }

  /// Removes a client for the new process and returns its state. The client keeps its locks.
  /// Returns nil if replies are pending or it must be served here a little longer.
  ///
  /// - Parameter hasUnreadInput: Whether the client has sent bytes that were not read yet.
  package func handOver(_ id: ClientID, hasUnreadInput: Bool) -> ConnectionState? {
    guard let client = clients[id], client.order.isSettled, client.output.isEmpty else {
      return nil
    }
    let isIdle = client.block == nil && !client.wait.isResumeQueued && !hasUnreadInput
    guard client.block == .handOver || isIdle && context.beginHandOver(client) else { return nil }
    remove(client)
    return ConnectionState(client, configuration)
  }

  /// A client that has just connected was handed over by the old process.
  package func clientTakenOver(_ id: ClientID, _ state: ConnectionState, nowMilliseconds: Int64) {
    guard let client = clients[id], !client.isClosed else { return }
    // Its driver authenticates only when it connects.
    guard !client.admission.isRestricted || client.admission.isReserved else {
      return context.close(client)
    }
    // The old process may have followed sentinels, and a cluster has no other database.
    guard cluster == nil || state.database ?? 0 == 0 else { return context.close(client) }
    state.restore(client)
    for lock in state.locks where lock.expiryMilliseconds > nowMilliseconds {
      client.hasLocks = true
      context.outbox.append(.handedOverLock(id, client.peer, lock))
    }
    state.input.withUnsafeBytes { clientReceived(id, $0, nowMilliseconds: nowMilliseconds) }
  }

  /// Whether clients wait only because they have used up their share of an iteration.
  package var hasNextTurn: Bool { context.waiting.count(.turn) > 0 }

  /// Resumes those clients, after others were served.
  package func takeNextTurn(nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    for id in context.waiting.take(.turn) {
      guard let client = clients[id], client.block == .turn else { continue }
      context.waiting.end(client)
    }
    runResumeQueue()
  }

  /// Whether a connection, or the attempt to make it, is still wanted.
  package func isCurrent(_ id: LinkID) -> Bool { links[id] != nil }

  /// A connection to Redis is established; it is not used before the node is verified.
  package func linkConnected(_ id: LinkID, credentials: Credentials?, nowMilliseconds: Int64) {
    guard let link = links[id], link.state == .connecting else { return }
    context.now = nowMilliseconds
    link.upstream.connected(link, credentials: credentials)
  }

  /// A connection has become writable or unwritable.
  package func linkWritable(_ id: LinkID, _ isWritable: Bool) {
    guard let link = links[id] else { return }
    link.isWritable = isWritable
    if isWritable { context.outbox.queue(link) }
  }

  /// Whether ``takeLinkOutput(_:)`` should be called again in a millisecond, even without an event.
  package var isDelayingWrites: Bool { context.isDelayingWrites }

  @inline(never) private func endCommitDelays() {
    for upstream in router.upstreams { upstream.endCommitDelayIfDue() }
    context.isDelayingWrites = router.upstreams.contains { $0.groupCommit.isDelaying }
    runResumeQueue()
  }

  /// Passes each writable link's pending commands to `write`, which returns how many bytes the
  /// kernel accepted. The rest is kept until ``linkWritable(_:_:)``.
  package func takeLinkOutput(_ write: (LinkID, UnsafeRawBufferPointer) -> Int) {
    if sessions.backlog.hasActivations { sessions.sendActivations() }
    if context.isDelayingWrites { endCommitDelays() }
    var taken = context.outbox.takeLinks()
    for slot in taken {
      guard let link = links[slot: slot] else { continue }
      let mayFlush = !link.isForWrites || link.upstream.prepareFlush(of: link)
      link.isOutputQueued = false
      guard link.isWritable, mayFlush else { continue }
      switch link.phase {
      case .handshake(let handshake):
        handshake.unsent.removeFirst(handshake.unsent.withUnsafeBytes { write(link.id, $0) })
        if !handshake.unsent.isEmpty { link.isWritable = false }
      case .ready where configuration.isExactlyOnce || link.wire != nil:
        link.isWritable = link.upstream.envelopes.flush(link) { write(link.id, $0) }
        link.wasFlushed = link.isWritable && link.queue.unsentBytes == 0
      case .ready:
        guard link.queue.unsentBytes > 0 else { continue }
        link.queue.takeUnsent { write(link.id, $0) }
        link.wasFlushed = link.queue.unsentBytes == 0
        if !link.wasFlushed { link.isWritable = false }
      case .idle, .connecting: continue
      }
    }
    context.outbox.reuse(&taken)
  }

  /// Redis has sent bytes.
  package func linkReceived(_ id: LinkID, _ bytes: UnsafeRawBufferPointer, nowMilliseconds: Int64) {
    guard let link = links[id] else { return }
    context.now = nowMilliseconds
    link.progressMilliseconds = nowMilliseconds
    let (upstream, isHandshake) = (link.upstream, link.state == .handshake)
    var taken = link.input.isEmpty ? 0 : continueReply(link, bytes)
    if taken < bytes.count { taken = read(link, upstream, bytes, from: taken) }
    if taken < bytes.count {
      if !link.isDiscarding { link.input.makeRoom(for: link.scanner.bytesNeeded) }
      link.input.append(contentsOf: bytes[taken...])
    }
    context.budget.upstreamChanged(link)
    if link.isDiscarding || link.input.count >= [UInt8].largeBytes {
      limitReply(link)
      context.budget.upstreamChanged(link)
    }
    upstream.batchDelivered(on: link, byteCount: bytes.count, isHandshake: isHandshake)
    if locks.exits.mustLook(at: now) { locks.settleExits() }
    runResumeQueue()
  }

  /// A connection to Redis was closed, or could not be made.
  package func linkClosed(_ id: LinkID, event: LinkEvent, nowMilliseconds: Int64) {
    guard let link = links[id] else { return }
    context.now = nowMilliseconds
    link.upstream.closeLink(link, event: event)
    runResumeQueue()
  }
}
