// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Connections that clients lease: given to clients that wait, taken back, refused.
extension Shard {
  /// A spare connection is ready: the first client that waits for one gets it.
  func offer(_ link: Link) {
    let greediest = links.greediestProcess(of: configuration.leasesMax)
    while let id = waiting.takeFirstForLease(but: greediest) {
      guard let client = clients[id], client.block == .lease else { continue }
      noteWait(client)
      if lease(link, to: client) { waiting.end(client) } else { waiting.begin(client, .setup) }
      return
    }
    guard links.spares.count < max(configuration.sparesMax, waiting.count(.moving)) else {
      return closeLink(link, event: nil)
    }
    links.addSpare(link)
  }

  /// Gives a leased connection back once its client has nothing left on it.
  func releaseLeaseIfOver(_ client: Client, _ link: Link) {
    guard client.pinned.isOver, client.order.isSettled, link.queue.isEmpty else { return }
    client.pinned.unleased()
    giveBack(link)
    // Its next command would lease again.
    if waiting.isDrainLate(at: now), leaveToNextDaemon(client) { return }
    if client.block == .marker { waiting.end(client) }
  }

  private func giveBack(_ link: Link) {
    links.takeBack(link)
    // The connection carried one command that leaves no state behind. A busy Redis would refuse to
    // prepare the connection anew.
    if link.isInterrupting {
      link.isInterrupting = false
      return offer(link)
    }
    guard links.spares.count < configuration.sparesMax || waiting.count(.lease) > 0 else {
      return closeLink(link, event: nil)
    }
    // The password that this connection began with may have expired during the lease.
    link.credentials = links.rotation.accepted ?? link.credentials
    greet(link, credentials: link.credentials, isReset: true)
  }

  /// A client is gone: what it had begun on its connection ends with it.
  func abandonLease(of client: Client) {
    guard let lease = client.lease, let link = links[lease] else { return }
    client.pinned.unleased()
    links.takeBack(link)
    // A message on its way would be taken for the answer to `RESET`.
    if link.queue.isEmpty && client.pinned.stream == .none && !client.pinned.isTracking {
      giveBack(link)
    } else {
      _ = leasedVerdicts(link.queue)
      closeLink(link, event: nil)
    }
    makeSpares()
  }

  /// Takes a command again a little later, because the node takes no writes or cannot execute it
  /// now. The command must be alone on its connection, or the first one of a transaction, which
  /// begins anew then.
  func deferLeased(_ link: Link, retryMilliseconds: Int64) -> Bool {
    guard case .leased(let id) = link.purpose, let client = clients[id],
      let entry = link.queue.entries.first
    else { return false }
    let position = entry.position + UInt64(entry.answered)
    let isQueued = entry.kind == .client && client.pinned.transaction != .none
    switch entry.kind {
    case .client where isQueued:
      guard client.pinned.mayPostpone(at: position), configuration.repairs == nil else {
        return false
      }
    case .client, .transactionBegin: guard link.queue.replyCount == 1 else { return false }
    case .own, .lead, .native, .driverLock, .driverRelease, .kill, .keysScan, .scriptLoad,
      .configSet, .keyspaceEvents, .question, .setup, .transactionEnd, .unwatch, .tracking,
      .interrupt, .marker, .move, .unblock, .barrierMark, .barrier:
      return false
    }
    // No other command of the client was taken since.
    guard position + UInt64(link.queue.replyCount) == client.order.issued,
      now < deadline(of: client, client.order.issued - 1)
    else { return false }
    if isQueued { client.pinned.postponed() }
    if entry.kind == .transactionBegin { client.pinned.notBegun() }
    if let blocking = client.pinned.blocking {
      client.pinned.blocksAgain(at: position, untilMilliseconds: blocking.untilMilliseconds)
    }
    let commands = withdrawCommands(of: client, from: link)
    retry(client, atMilliseconds: retryMilliseconds)
    unreadLast(client, commands)
    return true
  }

  /// Takes the commands without a reply back from a client's own connection. That is closed,
  /// whatever Redis may still send there, unless it has other state: then it had one such command.
  private func withdrawCommands(
    of client: Client, from link: Link
  ) -> [(due: DueReply, bytes: [UInt8])] {
    let commands = leasedVerdicts(link.queue).map { (due: $0.0, bytes: $0.1) }
    if client.pinned.hasState {
      _ = link.queue.takeReply()
      client.pinned.unblocked()
    } else {
      client.pinned.unleased()
      links.takeBack(link)
      closeLink(link, event: nil)
      makeSpares()
    }
    return commands
  }

  /// Takes the reply to a command that prepares a leased connection.
  func receiveSetupReply(_ client: Client, _ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard reply.first == UInt8(ascii: "-") else {
      if !link.queue.entries.contains(where: { $0.kind == .setup }) {
        link.prepared = client.group
        client.pinned.setupRefusal = nil
        if client.block == .setup { waiting.end(client) }
      }
      return
    }
    let text = String(decoding: reply.dropFirst().dropLast(2), as: UTF8.self)
    let isFinal = LinkHandshake.isFinalRefusal(text)
    if isFinal { refuseDatabase(client.group, text) } else { client.pinned.setupRefusal = text }
    loseLease(of: client, link)
    // Refused for now: the client's command is taken again a little later, on another connection.
    if !isFinal, client.block == nil { retry(client, atMilliseconds: now + 100) }
  }

  /// Answers `OVERLOADED`: all clients together have as much under way as they may.
  func refuseOverload(_ client: Client) -> Taken {
    meter.overloaded()
    return reject(client, .overloaded, ErrorReply.overloaded)
  }

  // MARK: Subscribers get another connection

  /// Gives the connections that are ready to subscribers that wait for one.
  func moveSubscribers() {
    let movers = waiting.take(.moving)
    guard !movers.isEmpty else { return noteMoves() }
    for id in movers {
      guard let client = clients[id], client.block == .moving else { continue }
      let isOver = (client.pinned.moveDeadlineMilliseconds ?? now) <= now || waiting.isDraining
      guard !isOver, links.databases.refusal(of: client.group) == nil else {
        close(client)
        continue
      }
      // The lost connection must have nothing left to execute, as before any lease.
      guard view.isServing, client.order.isSettled, !mayStillExecute(client),
        let spare = links.takeSpare(for: client.group)
      else {
        waiting.keep(client, .moving)
        continue
      }
      // The commands that prepare the connection come before the subscriptions.
      _ = lease(spare, to: client)
      let bytes = client.pinned.subscriptions.commands + Self.markerPing
      bytes.withUnsafeBytes { enqueue($0, client.id, 0, .move, on: spare) }
    }
    if waiting.count(.moving) > 0 { makeLinks() }
  }

  /// A subscriber has all its subscriptions again.
  func endMove(_ client: Client) {
    client.pinned.moveDeadlineMilliseconds = nil
    meter.notes.subscriberMoved()
    if client.pinned.subscriptions.wantsGaps { pushGap(client) }
    if client.block == .moving { waiting.end(client) }
  }

  func pushGap(_ client: Client) {
    var message: [UInt8] = []
    message.writePushHeader(3, client.version)
    message.writeBulk("message")
    message.writeBulk(Subscriptions.gapChannel)
    message.writeBulk("generation \(view.generation)")
    message.withUnsafeBytes { passPush(client, $0) }
  }

  /// Writes a note to the log for all subscribers that have moved, at most once in ten seconds.
  private func noteMoves() {
    guard let count = meter.notes.takeMoves(at: now) else { return }
    outbox.append(.note(.subscribersMoved(count: count)))
  }

  static let marker = "holdfast:marker"

  static let markerPing = command(["PING", marker])

  /// Redis' reply to the marker. On a subscribed RESP2 connection it is `markerPong`.
  static let markerReply = Array("$\(marker.utf8.count)\r\n\(marker)\r\n".utf8)

  /// What `MONITOR` shows of the marker.
  static let markerLine = Array("\"PING\" \"\(marker)\"\r\n".utf8)

  static let markerPong = Array("*2\r\n$4\r\npong\r\n".utf8) + markerReply

  static func command(_ arguments: [String]) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.writeCommand(arguments)
    return bytes
  }

  // MARK: Commands that wait for data

  /// Ends blocking pops under a fence: they would take from the old master what the new one keeps.
  func endBlockingWrites() {
    for (client, link) in blockedClients where client.pinned.blocking?.isWrite == true {
      endBlocking(client, link)
    }
  }

  /// Ends waits of clients that have gone. Asked again at each tick: the first question may have
  /// come before the command.
  func endBlockingForNobody() {
    for (client, link) in blockedClients where client.hasInputEnded { endBlocking(client, link) }
  }

  /// Nobody waits for data any more: the daemon stops.
  func endAllBlocking() {
    for (client, link) in blockedClients { endBlocking(client, link) }
    for client in clients.all
    where client.blockedUntilMilliseconds != nil && client.block != .closing
      && !leaveToNextDaemon(client)
    {
      close(client)
    }
  }

  private var blockedClients: [(Client, Link)] {
    links.all.compactMap { link in
      guard case .leased(let id) = link.purpose, let client = clients[id],
        client.pinned.blocking != nil
      else { return nil }
      return (client, link)
    }
  }

  /// Asks Redis to end a client's wait for data; its own answer says whether anything was taken.
  func endBlocking(_ client: Client, _ link: Link) {
    guard client.pinned.blocking?.isUnblocking == false else { return }
    guard let id = link.facts.clientID, let asking = askingLink else {
      return closeLink(link, event: nil)
    }
    client.pinned.unblocks(true)
    var question: [UInt8] = []
    question.writeCommand(["CLIENT", "UNBLOCK", "\(id)", "ERROR"])
    question.withUnsafeBytes {
      enqueue($0, client.id, UInt64(link.connection), .unblock, on: asking)
    }
  }

  /// A connection to the same process on which nobody is blocked.
  private var askingLink: Link? {
    links.all.first {
      $0.isShared && $0.isReady && $0.generation == view.generation
    }
  }

  /// Redis' answer to `CLIENT UNBLOCK`. 1: the blocked connection gets its own reply. 0: it has
  /// one, or its command was not there yet.
  func receiveUnblockReply(_ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    guard reply.first != UInt8(ascii: ":") else {
      if reply.dropFirst().first == UInt8(ascii: "0"), let client = clients[due.client],
        let lease = client.lease, UInt64(lease.connection) == due.position
      {
        client.pinned.unblocks(false)
      }
      return
    }
    // Not allowed (an ACL without `+client|unblock`).
    giveUpBlocking(due)
  }

  /// Redis has ended a wait for data, and nothing was taken: the command waits again, for the time
  /// that is left.
  func receiveUnblocked(_ link: Link) -> Bool {
    guard case .leased(let id) = link.purpose, let client = clients[id],
      let blocking = client.pinned.blocking, link.queue.replyCount == 1
    else { return false }
    let commands = withdrawCommands(of: client, from: link)
    blockAgain(client, commands, until: blocking.untilMilliseconds)
    return true
  }
}
