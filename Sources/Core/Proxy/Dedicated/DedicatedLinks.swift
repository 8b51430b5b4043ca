// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP

/// Lends an upstream's spare connections to clients, and takes them back.
struct DedicatedLinks: UpstreamComponent {
  let upstream: Upstream

  /// Assigns a connection to a client. Returns false if the connection must be prepared first.
  func assign(_ link: Link, to client: Client) -> Bool {
    upstream.pool.assign(link, to: client)
    defer { upstream.makeSpares() }
    return prepare(link, for: client)
  }

  /// Selects the client's database and protocol. Returns false if the client must wait for the
  /// replies, because a command sent earlier might run in the wrong database.
  func prepare(_ link: Link, for client: Client) -> Bool {
    if link.prepared.version != client.version {
      setUp(link, client, ["HELLO", "\(client.version.rawValue)"])
    }
    if link.prepared.database != client.database {
      setUp(link, client, ["SELECT", "\(client.database)"])
    }
    return link.prepared == client.group
  }

  func setUp(_ link: Link, _ client: Client, _ command: [String]) {
    let bytes = [UInt8].command(command)
    bytes.withUnsafeBytes { upstream.enqueue($0, client.id, 0, .setup, on: link) }
  }

  /// Gives a ready spare connection to the first waiting client, or adds it to the pool.
  func offer(_ link: Link) {
    while let id = upstream.waiters.dedicatedLinks.popFirst(where: upstream.admits) {
      guard let client = clients[id], client.block == .dedicatedLink else { continue }
      context.noteWait(client)
      if assign(link, to: client) {
        context.waiting.end(client)
      } else {
        context.waiting.begin(client, .setup)
      }
      return
    }
    guard upstream.pool.spares.count < max(configuration.sparesMax, upstream.waiters.count(.moving))
    else { return upstream.closeLink(link, event: nil) }
    upstream.pool.addSpare(link)
  }

  /// Returns a dedicated connection to the pool once its client has no state or commands on it.
  func releaseIfOver(_ client: Client, _ link: Link) {
    guard client.pinned.isOver, client.order.isSettled, link.queue.isEmpty else { return }
    client.pinned.detached()
    giveBack(link)
    // Its next command would take another.
    if context.drain.isLate(at: now), context.beginHandOver(client) { return }
    if client.block == .marker { context.waiting.end(client) }
  }

  private func giveBack(_ link: Link) {
    upstream.pool.takeBack(link)
    // The connection carried one command that leaves no state, and a busy Redis would reject a
    // reset.
    if link.isInterrupting {
      link.isInterrupting = false
      return offer(link)
    }
    guard
      upstream.pool.spares.count < configuration.sparesMax
        || upstream.waiters.count(.dedicatedLink) > 0
    else { return upstream.closeLink(link, event: nil) }
    // The password that this connection began with may have expired since.
    link.credentials = upstream.rotation.accepted ?? link.credentials
    upstream.startHandshake(link, credentials: link.credentials, isReset: true)
  }

  /// Ends a client's dedicated link and discards its state on that connection.
  func abandon(of client: Client) {
    guard let dedicatedLink = client.dedicatedLink, let link = links[dedicatedLink] else { return }
    client.pinned.detached()
    upstream.pool.takeBack(link)
    // A message in transit would be mistaken for the reply to `RESET`.
    if link.queue.isEmpty && client.pinned.stream == .none && !client.pinned.isTracking {
      giveBack(link)
    } else {
      _ = takeUnanswered(link.queue)
      upstream.closeLink(link, event: nil)
    }
    upstream.makeSpares()
  }

  /// Requeues a command that the node cannot execute right now. It must be the only command on its
  /// connection, or part of a transaction, which then restarts.
  ///
  /// - Parameter isRejected: False if the command was only redirected.
  func deferFirst(_ link: Link, retryMilliseconds: Int64, isRejected: Bool = true) -> Bool {
    guard case .dedicated(let id) = link.purpose, let client = clients[id],
      let entry = link.queue.entries.first
    else { return false }
    let position = entry.position + UInt64(entry.answered)
    let isQueued = entry.kind != .transactionBegin && client.pinned.transaction != .none
    switch entry.kind {
    case .client where isQueued, .transactionEnd:
      guard client.pinned.mayPostpone(at: position) else { return false }
    case .client, .transactionBegin: guard link.queue.replyCount == 1 else { return false }
    case .own, .lead, .sessionCall, .driverLock, .driverRelease, .kill, .keysScan, .scriptLoad,
      .configSet, .keyspaceEvents, .question, .setup, .unwatch, .tracking,
      .interrupt, .marker, .move, .unblock, .barrierMark, .barrier, .stamp:
      return false
    }
    // The client must have no later command.
    guard position + UInt64(link.queue.replyCount) == client.order.issued,
      context.mayRetry(client, client.order.issued - 1, isRejected: isRejected)
    else { return false }
    if isQueued { client.pinned.postponed(from: position, at: now) }
    if entry.kind == .transactionBegin { client.pinned.notBegun() }
    if let blocking = client.pinned.blocking {
      client.pinned.blocksAgain(at: position, untilMilliseconds: blocking.untilMilliseconds)
    }
    let commands = withdrawCommands(of: client, from: link)
    context.retry(client, atMilliseconds: retryMilliseconds)
    context.requeue(client, commands)
    return true
  }

  /// Withdraws the unanswered commands from a dedicated link. The connection is closed, unless
  /// it has other state, in which case it had only one such command.
  func withdrawCommands(of client: Client, from link: Link) -> [(due: DueReply, bytes: [UInt8])] {
    let commands = takeUnanswered(link.queue).map { (due: $0.0, bytes: $0.1) }
    if client.pinned.hasState {
      _ = link.queue.takeReply()
      client.pinned.unblocked()
    } else {
      client.pinned.detached()
      upstream.pool.takeBack(link)
      upstream.closeLink(link, event: nil)
      upstream.makeSpares()
    }
    return commands
  }

  func receiveSetupReply(_ client: Client, _ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard reply.first == UInt8(ascii: "-") else {
      if !link.queue.entries.contains(where: { $0.kind == .setup }) {
        link.prepared = client.group
        client.pinned.setupRefusal = nil
        if client.block == .setup { context.waiting.end(client) }
      }
      return
    }
    let text = String(decoding: reply.dropFirst().dropLast(2), as: UTF8.self)
    // An open transaction is being restarted, and the error is about one of its commands.
    if client.pinned.isOpen, ServerReply.isTransient(reply) {
      client.pinned.setupRefusal = text
      client.pinned.postponed(from: client.order.issued, at: now)
      _ = withdrawCommands(of: client, from: link)
      return context.retry(client, atMilliseconds: now + 100)
    }
    let isFinal = !client.pinned.isOpen && LinkHandshake.isFinalRefusal(text)
    if isFinal {
      upstream.refuseDatabase(client.group, text)
    } else {
      client.pinned.setupRefusal = text
    }
    lose(of: client, link)
    // The error is transient, so the command is retried on another connection after a pause.
    if !isFinal, client.block == nil { context.retry(client, atMilliseconds: now + 100) }
  }

  func noteTracking(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard reply.first == UInt8(ascii: "+"), let command = reader.first(of: link),
      case .dedicated(let id) = link.purpose, let client = clients[id]
    else { return }
    client.pinned.isTracking = reader.withArguments(command) { $0.matches(2, "ON") }
  }
}
