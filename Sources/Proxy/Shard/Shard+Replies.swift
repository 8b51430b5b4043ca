// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// A reply's way up: whose it is, what it says of its connection, and whether its client may have it
// yet.
extension Shard {
  /// Takes whole replies; returns where an unfinished one begins.
  func read(_ link: Link, _ bytes: UnsafeRawBufferPointer, from start: Int) -> Int {
    let id = link.id
    var offset = start
    while link.id == id {
      do throws(ProtocolError) {
        guard let frame = try link.scanner.next(in: bytes, from: offset) else { return offset }
        let reply = UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + frame.byteCount])
        offset += frame.byteCount
        receive(link, frame, reply)
      } catch {
        closeLink(link, event: .closed, isReplyBad: true)
      }
    }
    return bytes.count
  }

  /// Adds bytes to the link's unfinished reply, and delivers the reply once it is whole. Returns
  /// where the next reply begins.
  func continueReply(_ link: Link, _ bytes: UnsafeRawBufferPointer) -> Int {
    let (id, formerCount) = (link.id, link.input.count)
    // The input is moved out, so that nothing changes it while it is read.
    var reply: [UInt8] = []
    swap(&reply, &link.input)
    budget.upstreamChanged(link)
    reply.makeRoom(for: bytes.count)
    reply.append(contentsOf: bytes)
    do {
      guard let frame = try reply.withUnsafeBytes({ try link.scanner.next(in: $0, from: 0) }) else {
        swap(&reply, &link.input)
        return bytes.count
      }
      reply.removeLast(reply.count - frame.byteCount)
      outbox.offer(collected: reply)
      reply.withUnsafeBytes { receive(link, frame, $0) }
      outbox.offer(collected: [])
    } catch {
      closeLink(link, event: .closed, isReplyBad: true)
    }
    return link.id == id ? reply.count - formerCount : bytes.count
  }

  @inline(__always)
  private func receive(_ link: Link, _ frame: Frame, _ reply: UnsafeRawBufferPointer) {
    switch link.state {
    case .ready: if link.isDiscarding { deliverTooLarge(link) } else { deliver(link, frame, reply) }
    // A message that Redis still sent to the connection's last client answers nothing.
    case .handshake: if !frame.isPush { shakeHands(link, reply) }
    case .idle, .connecting: break
    }
  }

  /// - Parameter isExecuted: The command was executed, though its answer is an error of the
  ///   daemon's.
  func deliver(
    _ link: Link, _ frame: Frame, _ reply: UnsafeRawBufferPointer, isExecuted: Bool = false
  ) {
    let isRefused = frame.isError && !isExecuted
    if case .leased(let id) = link.purpose {
      guard let client = clients[id] else { return }
      if client.pinned.stream != .none, receiveStreamed(client, link, frame, reply) { return }
      if frame.isPush { return passPush(client, reply) }
    } else if frame.isPush {
      return
    }
    guard let kind = link.queue.firstKind else { return closeLink(link, event: .closed) }
    let write = held.isInspecting ? writeOfFirst(link, isError: isRefused) : nil
    if isRefused, !isAuthReplyDue(link), interceptError(link, reply) || endRefusedRetry(link, reply)
    {
      return
    }
    if !link.deferred.isEmpty {
      if mustReadAgain(link) { return }
      if kind == .own { receiveProbeReply(link, reply) }
      // A script may have written before it failed.
      if !isRefused || isAppScriptFirst(link) { endSuperseded(link) }
    }
    var driver: [UInt8]?
    switch kind {
    case .own: if isAuthReplyDue(link) { receiveAuthReply(link, reply) }
    case .client, .native, .lead, .kill, .keysScan, .setup, .transactionBegin,
      .transactionEnd, .unwatch, .interrupt, .marker, .move, .unblock, .keyspaceEvents, .question,
      .barrierMark, .barrier:
      break
    case .scriptLoad: rememberScript(link, reply)
    case .configSet: rememberKeyspaceEvents(link, reply)
    case .tracking: noteTracking(link, reply)
    case .driverLock:
      if mustWaitForDriverLock(link, reply) { return }
      driver = reader.first(of: link)
    case .driverRelease: driver = reader.first(of: link)
    }
    guard let due = link.queue.takeReply() else { return closeLink(link, event: .closed) }
    meter.answered(due, isError: frame.isError)
    if due.tries > 0, due.kind != .driverLock, let client = clients[due.client],
      client.deadlineMilliseconds > 0
    {
      noteWait(client)
    }
    settle(link, due, reply, write: write)
    if let driver { reportDriverLock(due, driver, reply) }
  }

  /// Answers `UNCERTAIN` instead of Redis' refusal of a retry, if the first attempt may have run.
  private func endRefusedRetry(_ link: Link, _ reply: UnsafeRawBufferPointer) -> Bool {
    guard let entry = link.queue.entries.first, let client = clients[entry.client],
      entry.position + UInt64(entry.answered) < client.mayHaveRunBefore,
      entry.kind == .transactionEnd
        || entry.kind == .client && (isNotNow(reply) || ServerReply.isOutOfMemory(reply)),
      let due = link.queue.takeReply()
    else { return false }
    meter.answered(due, isError: true)
    meter.uncertain()
    var error: [UInt8] = []
    error.writeError(ErrorReply.uncertain)
    error.withUnsafeBytes { settle(link, due, $0, write: nil) }
    return true
  }

  /// Gives a reply to the client or the part of the daemon that waits for it. `write`: the command,
  /// where its reply may have to be held.
  func settle(
    _ link: Link, _ due: DueReply, _ reply: UnsafeRawBufferPointer, write: [UInt8]?
  ) {
    link.failureCount = 0
    let client = clients[due.client]
    if due.kind.hasPosition { budget.refund(client, due.releasedBytes) }
    guard let client else { return settleOwn(due, reply) }
    switch due.kind {
    case .own, .marker, .move, .keyspaceEvents, .question, .barrierMark, .barrier: break
    case .lead:
      guard let run = client.natives[due.position], let count = run.leadReplies else { break }
      run.leadReplies = count + 1
      run.operation?.receivedLead(reply)
    case .unblock: return receiveUnblockReply(due, reply)
    case .setup: return receiveSetupReply(client, link, reply)
    case .kill:
      if reply.first == UInt8(ascii: "-") { abandonRetry(of: client) }
      acknowledge(client, due, reply, write: write)
    case .client, .native, .driverLock, .driverRelease, .scriptLoad, .configSet, .tracking,
      .interrupt:
      acknowledge(client, due, reply, write: write)
    case .keysScan: continueKeys(client, link, reply)
    case .transactionBegin:
      if reply.first == UInt8(ascii: "-") { client.pinned.notBegun() }
      answer(client, due, reply)
    case .transactionEnd:
      client.pinned.ended()
      acknowledge(client, due, reply, write: write)
    case .unwatch:
      if reply.first == UInt8(ascii: "+") { client.pinned.unwatched(at: due.position) }
      answer(client, due, reply)
    }
    if client.lease == link.id {
      client.pinned.answered()
      if client.order.isSettled { client.pinned.unblocked() }
      releaseLeaseIfOver(client, link)
    }
  }

  /// Takes a reply for no client: it answers the daemon's own question, or its client is gone.
  private func settleOwn(_ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    switch due.kind {
    case .barrierMark, .barrier: receiveBarrierReply(due.kind, reply)
    case .keyspaceEvents: learnKeyspaceEvents(reply)
    case .question: receiveAnswer(due.position, reply)
    case .client, .own, .lead, .native, .driverLock, .driverRelease, .kill, .keysScan, .scriptLoad,
      .configSet, .setup, .transactionBegin, .transactionEnd, .unwatch, .tracking, .interrupt,
      .marker, .move, .unblock:
      break
    }
  }

  /// Notes whether tracking is on, if Redis has accepted the command.
  private func noteTracking(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard reply.first == UInt8(ascii: "+"), let command = reader.first(of: link),
      case .leased(let id) = link.purpose, let client = clients[id]
    else { return }
    client.pinned.isTracking = reader.withArguments(command) { $0.matches(2, "ON") }
  }

  /// Remembers the script that the command which is being answered has loaded.
  private func rememberScript(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard
      let value = try? RESPValue.parse(reply, from: 0, limits: configuration.replyLimits)?.value,
      let digest = value.text, digest.utf8.count == 40,
      let command = link.queue.firstEntryBytes({ Array($0) })
    else { return }
    memory.loaded(digest, by: command)
  }

  /// Remembers the keyspace events that a client has set, if Redis has accepted them.
  private func rememberKeyspaceEvents(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard reply.first == UInt8(ascii: "+"), let command = reader.first(of: link) else { return }
    memory.setEvents(reader.withArguments(command) { $0.argument(3).map { Array($0) } })
    // Their questions were forgotten.
    wakeAskers()
  }

  /// Remembers the keyspace events that are set at the master.
  private func learnKeyspaceEvents(_ reply: UnsafeRawBufferPointer) {
    let value = try? RESPValue.parse(reply, from: 0, limits: configuration.replyLimits)?.value
    if case .bulk(let flags)? = value?.elements?.last { memory.learnedEvents(flags) }
  }

  /// Takes a frame of a subscribed connection. False: it is the reply to a command.
  private func receiveStreamed(
    _ client: Client, _ link: Link, _ frame: Frame, _ reply: UnsafeRawBufferPointer
  ) -> Bool {
    if link.reauthentication?.isResubscribing == true {
      receiveResubscribing(client, link, frame, reply, isLast: isMarkerReply(reply))
      return true
    }
    let due = link.queue.entries.first?.kind
    let isMarkerDue = due == .marker || due == .move
    if isMarkerDue, isMarkerReply(reply) {
      _ = link.queue.takeReply()
      if due == .move { endMove(client) }
      let isLast = !link.queue.entries.contains { $0.kind == .marker || $0.kind == .move }
      if isLast, client.pinned.subscriptions.isEmpty { client.pinned.unsubscribedAll() }
      if client.block == .marker { waiting.end(client) }
      releaseLeaseIfOver(client, link)
      return true
    }
    if isMarkerDue, frame.isError, isNotNow(reply) {
      // A busy Redis refuses the marker too: that error would answer the client's next command.
      if due == .marker {
        passPush(client, reply)
        _ = link.queue.takeReply()
      }
      closeLink(link, event: nil)
      return true
    }
    // Replies to the client's commands, and to those that prepared the connection, come in order.
    // In RESP2 a message looks like a reply, but there Redis answers a subscriber's command only
    // with an error.
    if !frame.isPush, due != nil, !isMarkerDue {
      guard client.version == .two, due == .client, !frame.isError else { return false }
    }
    if client.pinned.stream == .monitor,
      reply.suffix(Self.markerLine.count).elementsEqual(Self.markerLine)
    {
      return true
    }
    let confirmation = Subscriptions.Confirmation(reply, limits: configuration.replyLimits)
    if let confirmation { client.pinned.subscriptions.note(confirmation) }
    if due == .move {
      // Redis refuses a subscription that the client had: an ACL has changed, and the app should
      // notice.
      if frame.isError { close(client) }
      // The client got this confirmation when it subscribed.
      if frame.isError || confirmation != nil { return true }
    }
    passPush(client, reply)
    return true
  }

  /// Whether a reply tells that all before the marker has arrived. While Redis loads its data, it
  /// refuses `PING`, but no subscription.
  private func isMarkerReply(_ reply: UnsafeRawBufferPointer) -> Bool {
    reply.elementsEqual(Self.markerReply) || reply.elementsEqual(Self.markerPong)
      || reply.starts(with: "-LOADING ".utf8)
  }

  /// Takes the master's answer to `INFO` or `CONFIG GET`.
  private func receiveAnswer(_ number: UInt64, _ reply: UnsafeRawBufferPointer) {
    guard let command = memory.answers.command(of: number) else { return }
    memory.answers.take(
      read(reply, isInfo: command.elementsEqual("INFO".utf8)), isPassing: isNotNow(reply),
      for: number, nowMilliseconds: now)
    wakeAskers()
  }

  func read(_ reply: UnsafeRawBufferPointer, isInfo: Bool) -> MasterAnswers.Answer {
    if reply.first == UInt8(ascii: "-") { return .error(Array(reply)) }
    guard reply.count <= MasterAnswers.bytesMax,
      let value = try? RESPValue.parse(reply, from: 0, limits: configuration.replyLimits)?.value
    else { return .unusable }
    switch value {
    case .bulk(let text), .verbatim(_, let text): return isInfo ? .info(InfoText(text)) : .unusable
    case .error(let text):
      var frame: [UInt8] = []
      frame.writeError(text)
      return .error(frame)
    case .array, .map:
      let elements = value.elements ?? []
      guard !isInfo, elements.count.isMultiple(of: 2) else { return .unusable }
      return .settings(SettingNames.pairs(elements))
    case .simple, .integer, .null, .set, .double, .boolean, .bigNumber, .push: return .unusable
    }
  }

  func isNotNow(_ frame: UnsafeRawBufferPointer) -> Bool {
    switch ServerReply.read(frame, isScript: false) {
    case .tryLater, .notMaster, .demoted: true
    case .passThrough, .noScript, .unblocked: false
    }
  }

  /// Lets clients go on that wait for the master's answer: it has come, or never will.
  func wakeAskers() {
    for id in memory.answers.takeAskers() {
      guard let client = clients[id], client.block == .answer else { continue }
      waiting.end(client)
    }
  }

  // MARK: Replies that are too large

  /// Gives up a reply that is too large for its client, before all of it has come.
  func limitReply(_ link: Link) {
    let size = max(link.input.count, link.scanner.bytesNeeded)
    noteLargeRead(link, (link.discardedBytes ?? 0) + size)
    var isTooLarge = size > configuration.outputBytesPerClientMax
    if !isTooLarge, !link.isDiscarding, budget.isOutputOver(configuration) {
      isTooLarge = !cutLargestOutput(atLeast: size)
    }
    if isTooLarge, !link.isDiscarding {
      link.discardedBytes = 0
      refuseByLimit(link, size)
    }
    guard let discardedBytes = link.discardedBytes else { return }
    let count = link.scanner.discard(of: link.input.count)
    link.discardedBytes = discardedBytes + count
    link.input.releaseFirst(count)
    if link.input.isEmpty { link.input = [] }
  }

  /// Notes the read whose reply is arriving, if the reply is very large; again as the reply grows.
  private func noteLargeRead(_ link: Link, _ size: Int) {
    guard size >= LargeReads.replyBytesMin, case .shared(let group) = link.purpose,
      let entry = link.queue.entries.first, entry.kind == .client,
      // A long command would be copied for each piece of its reply.
      entry.byteCount <= Int(entry.count) * LargeReads.commandBytesMax,
      let command = reader.first(of: link), !reader.isWrite(command)
    else { return }
    budget.largeReads.note(
      command, database: group.database, replyBytes: size,
      bytesPerSecond: configuration.largeReadBytesPerSecond, at: now)
  }

  private func refuseByLimit(_ link: Link, _ size: Int) {
    var id = link.queue.entries.first?.client
    if case .leased(let owner) = link.purpose { id = owner }
    guard let client = id.flatMap({ clients[$0] }) else { return }
    noteClientRefused(client, "limits.outputBytesPerClient")
    // An error can take the place of a reply, but not of a message.
    if client.pinned.stream != .none { abort(client) }
  }

  /// The end of a reply that was given up has come: its command is answered with an error.
  private func deliverTooLarge(_ link: Link) {
    link.discardedBytes = nil
    var error: [UInt8] = []
    error.writeError(ErrorReply.replyTooLarge(bytesMax: configuration.outputBytesPerClientMax))
    var scanner = ReplyScanner(limits: configuration.replyLimits)
    error.withUnsafeBytes { bytes in
      if let frame = try? scanner.next(in: bytes, from: 0) {
        deliver(link, frame, bytes, isExecuted: true)
      }
    }
  }
}
