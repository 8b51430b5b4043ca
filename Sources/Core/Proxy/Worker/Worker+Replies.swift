// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

// Reply delivery: from a link's bytes to the client or component that waits for each reply.
// The link's upstream is passed along, because each read of `link.upstream` costs a retain.
extension Worker {
  /// Handles the complete replies, and returns the offset of an incomplete one.
  func read(_ link: Link, _ upstream: Upstream, _ bytes: UnsafeRawBufferPointer, from start: Int)
    -> Int
  {
    let id = link.id
    var offset = start
    var wire = link.wire
    while link.id == id {
      if wire?.hasEnvelopes != true { wire = nil }
      if let wire, !link.isDiscarding {
        offset = upstream.envelopes.readLines(link, wire, bytes, from: offset)
        guard link.id == id else { break }
      }
      do throws(ProtocolError) {
        guard let frame = try link.scanner.next(in: bytes, from: offset) else { return offset }
        if usesFastPaths, wire == nil,
          let byteCount = deliverBatch(link, upstream, frame, bytes, from: offset)
        {
          offset += byteCount
          continue
        }
        if usesFastPaths, let byteCount = holdBatch(link, upstream, bytes, from: offset) {
          offset += byteCount
          continue
        }
        let reply = UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + frame.byteCount])
        offset += frame.byteCount
        receive(link, upstream, frame, reply)
      } catch {
        upstream.closeLink(link, event: .closed, isReplyBad: true)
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
    context.budget.upstreamChanged(link)
    reply.makeRoom(for: bytes.count)
    reply.append(contentsOf: bytes)
    do {
      guard let frame = try reply.withUnsafeBytes({ try link.scanner.next(in: $0, from: 0) }) else {
        swap(&reply, &link.input)
        return bytes.count
      }
      reply.removeLast(reply.count - frame.byteCount)
      context.outbox.offer(collected: reply)
      reply.withUnsafeBytes { receive(link, link.upstream, frame, $0) }
      context.outbox.offer(collected: [])
    } catch { link.upstream.closeLink(link, event: .closed, isReplyBad: true) }
    return link.id == id ? reply.count - formerCount : bytes.count
  }

  @inline(__always) private func receive(
    _ link: Link, _ upstream: Upstream, _ frame: Frame, _ reply: UnsafeRawBufferPointer
  ) {
    if link.wire?.pop != nil, !frame.isPush, upstream.heldPops.receive(reply, on: link) { return }
    switch link.phase {
    case .ready:
      if let wire = link.wire, wire.hasEnvelopes, !frame.isPush {
        return unwrap(link, wire, frame, reply)
      }
      if link.isDiscarding { deliverTooLarge(link) } else { deliver(link, upstream, frame, reply) }
    // A late message for the connection's previous client is not a reply.
    case .handshake(let handshake):
      if !frame.isPush { upstream.receiveHandshakeReply(link, handshake, reply) }
    case .idle, .connecting: break
    }
  }

  @inline(never) private func unwrap(
    _ link: Link, _ wire: Envelopes.Wire, _ frame: Frame, _ reply: UnsafeRawBufferPointer
  ) {
    link.upstream.envelopes.receive(reply, link, wire) { unwrapped in
      guard !link.isDiscarding else { return deliverTooLarge(link) }
      guard unwrapped.first == UInt8(ascii: "-") else {
        return deliver(link, link.upstream, frame, unwrapped)
      }
      // `frame` describes `EXEC`'s array, so an error inside it needs its own frame.
      var scanner = ReplyScanner(limits: configuration.replyLimits)
      let error = try? scanner.next(in: unwrapped, from: 0)
      deliver(link, link.upstream, error ?? frame, unwrapped)
    }
  }

  /// - Parameter isExecuted: Whether the command was executed although the reply is the daemon's
  ///   error.
  private func deliver(
    _ link: Link, _ upstream: Upstream, _ frame: Frame, _ reply: UnsafeRawBufferPointer,
    isExecuted: Bool = false
  ) {
    let isRefused = frame.isError && !isExecuted
    if case .dedicated(let id) = link.purpose {
      guard let client = clients[id] else { return }
      if client.pinned.stream != .none,
        upstream.dedicatedLinks.receiveStreamed(client, link, frame, reply)
      {
        return
      }
      if frame.isPush { return context.passPush(client, reply) }
    } else if frame.isPush {
      return
    }
    guard let kind = link.queue.firstKind else { return upstream.closeLink(link, event: .closed) }
    var write =
      isRefused || kind == .lead || !upstream.mayHoldWrites ? nil : upstream.writeOfFirst(link)
    if write == nil, link.wire != nil, kind == .client { write = upstream.commandBehindHeld(link) }
    if isRefused, !upstream.reauthenticator.isAuthReplyDue(link),
      upstream.errorHandler.interceptError(link, reply) || endRefusedRetry(link, reply)
        || hideRedirect(link, reply)
    {
      return
    }
    if !link.deferred.isEmpty {
      if upstream.errorHandler.mustReadAgain(link) { return }
      if kind == .own { upstream.errorHandler.receiveProbeReply(link, reply) }
      if !isRefused || upstream.errorHandler.mayScriptHaveRun(link, reply) {
        upstream.retries.endSuperseded(link)
      }
    }
    var driver: [UInt8]?
    let tagged = kind == .client ? tagIfScan(reply, on: link) : nil
    switch kind {
    case .own:
      upstream.scriptLoads.answered(on: link.id, number: link.queue.answeredCount)
      upstream.rejoin.answered(on: link.id, number: link.queue.answeredCount, reply)
      if upstream.reauthenticator.isAuthReplyDue(link) {
        upstream.reauthenticator.receiveAuthReply(link, reply)
      }
    case .client, .sessionCall, .lead, .kill, .keysScan, .setup, .transactionBegin, .transactionEnd,
      .unwatch, .interrupt, .marker, .move, .unblock, .keyspaceEvents, .question, .barrierMark,
      .barrier, .stamp:
      break
    case .scriptLoad: upstream.scriptLoader.remember(link, reply)
    case .configSet: upstream.rememberKeyspaceEvents(link, reply)
    case .tracking: upstream.dedicatedLinks.noteTracking(link, reply)
    case .driverLock:
      if locks.mustWaitForDriverLock(link, reply) { return }
      driver = reader.first(of: link)
    case .driverRelease: driver = reader.first(of: link)
    }
    guard let due = link.queue.takeReply() else { return upstream.closeLink(link, event: .closed) }
    // A reply that may be held is measured by `Upstream.acknowledge`.
    if write == nil { context.meter.answered(due, isError: frame.isError) }
    upstream.meter.answered(due)
    if due.tries > 0, due.kind != .driverLock, let client = clients[due.client],
      client.deadline.milliseconds > 0
    {
      context.noteWait(client, position: due.position)
    }
    if let tagged {
      return tagged.withUnsafeBytes { settle(link, upstream, due, $0, write: write) }
    }
    settle(link, upstream, due, reply, write: write)
    if let driver { locks.reportDriverLock(due, driver, reply) }
  }

  /// Returns the reply with a ``ProcessCursor`` if it answers a scan.
  @inline(__always) private func tagIfScan(_ reply: UnsafeRawBufferPointer, on link: Link)
    -> [UInt8]?
  {
    guard reply.first == UInt8(ascii: "*"), let entry = link.queue.entries.first,
      entry.position < clients[entry.client]?.scansEnd ?? 0, let command = reader.first(of: link),
      reader.withArguments(command, ProcessCursor.index) != nil
    else { return nil }
    return ProcessCursor.tagged(reply, byProcess: link.facts.runID)
  }

  /// Answers `UNCERTAIN` instead of Redis' refusal of a retry, if the first attempt may have run.
  private func endRefusedRetry(_ link: Link, _ reply: UnsafeRawBufferPointer) -> Bool {
    guard let entry = link.queue.entries.first, let client = clients[entry.client],
      entry.position + UInt64(entry.answered) < client.deferred.mayHaveRunBefore,
      entry.kind == .transactionEnd
        || entry.kind == .client
          && (ServerReply.isTransient(reply) || ServerReply.isOutOfMemory(reply)),
      let due = link.queue.takeReply()
    else { return false }
    link.upstream.meter.uncertain()
    replaceReply(link, due, with: .error(ErrorReply.uncertain))
    return true
  }

  /// Returns whether a cluster's error on a client's dedicated connection was handled.
  private func hideRedirect(_ link: Link, _ reply: UnsafeRawBufferPointer) -> Bool {
    guard let outcome = cluster?.intercept(reply, on: link) else { return false }
    guard case .replaced(let replacement) = outcome else { return true }
    guard let due = link.queue.takeReply() else { return false }
    replaceReply(link, due, with: replacement)
    return true
  }

  private func replaceReply(_ link: Link, _ due: DueReply, with reply: [UInt8]) {
    context.meter.answered(due, isError: true)
    link.upstream.meter.answered(due)
    reply.withUnsafeBytes { settle(link, link.upstream, due, $0, write: nil) }
  }

  /// Passes a reply to the client or component that waits for it. `write` is the command if the
  /// reply may have to be held.
  private func settle(
    _ link: Link, _ upstream: Upstream, _ due: DueReply, _ reply: UnsafeRawBufferPointer,
    write: [UInt8]?
  ) {
    link.failureCount = 0
    let client = clients[due.client]
    if due.kind.hasPosition { context.budget.refund(client, due.releasedBytes) }
    guard let client else { return settleOwn(link, due, reply) }
    switch due.kind {
    case .own, .marker, .move, .keyspaceEvents, .question, .barrierMark, .barrier, .stamp: break
    case .lead:
      guard let run = client.sessionRuns[due.position], let count = run.leadReplies else { break }
      run.leadReplies = count + 1
      run.operation?.receivedLead(reply)
    case .unblock: return upstream.dedicatedLinks.receiveUnblockReply(due, reply)
    case .setup: return upstream.dedicatedLinks.receiveSetupReply(client, link, reply)
    case .kill:
      if reply.first == UInt8(ascii: "-") { upstream.abandonRetry(of: client) }
      upstream.acknowledge(client, due, reply, write: write, on: link)
    case .client, .sessionCall, .driverLock, .driverRelease, .scriptLoad, .configSet, .tracking,
      .interrupt:
      upstream.acknowledge(client, due, reply, write: write, on: link)
    case .keysScan: upstream.keysScanner.continueKeys(client, link, reply)
    case .transactionBegin:
      if reply.first == UInt8(ascii: "-") { client.pinned.notBegun() }
      upstream.complete(client, due, reply)
    case .transactionEnd:
      let transaction = client.pinned.executed(at: due.position)
      upstream.acknowledge(client, due, reply, write: write, transaction: transaction, on: link)
    case .unwatch:
      if reply.first == UInt8(ascii: "+") { client.pinned.unwatched(at: due.position) }
      upstream.complete(client, due, reply)
    }
    if client.dedicatedLink == link.id {
      // Redis will abort a transaction with a rejected command, so `EXEC` has nothing to wait for.
      if client.pinned.isQueued(at: due.position), reply.first == UInt8(ascii: "-") {
        client.pinned.queuedCommands?.omit(at: due.position)
        if ServerReply.isTransient(reply) { client.pinned.refusedOne() }
      }
      client.pinned.answered()
      if client.order.isSettled { client.pinned.unblocked() }
      upstream.dedicatedLinks.releaseIfOver(client, link)
    }
  }

  /// Handles a reply to one of the daemon's own commands, or for a client that has disconnected.
  private func settleOwn(_ link: Link, _ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    switch due.kind {
    case .barrierMark, .barrier: link.upstream.receiveBarrierReply(due, reply)
    case .stamp: link.upstream.stamps.receive(due, reply)
    case .keyspaceEvents: link.upstream.learnKeyspaceEvents(reply)
    case .question: link.upstream.receiveAnswer(due.position, reply)
    case .client, .own, .lead, .sessionCall, .driverLock, .driverRelease, .kill, .keysScan,
      .scriptLoad, .configSet, .setup, .transactionBegin, .transactionEnd, .unwatch, .tracking,
      .interrupt, .marker, .move, .unblock:
      break
    }
  }

  /// Discards an oversized reply while it is still arriving.
  func limitReply(_ link: Link) {
    let size = max(link.input.count, link.scanner.bytesNeeded)
    noteLargeRead(link, (link.discardedBytes ?? 0) + size)
    var isTooLarge = size > configuration.outputBytesPerClientMax
    if !isTooLarge, !link.isDiscarding, context.budget.isOutputOver(configuration) {
      isTooLarge = !context.cutLargestOutput(atLeast: size)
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

  /// Records a read with a very large reply, again each time the reply grows.
  private func noteLargeRead(_ link: Link, _ size: Int) {
    guard size >= LargeReads.replyBytesMin, case .shared(let group) = link.purpose,
      let entry = link.queue.entries.first, entry.kind == .client,
      // A long command would be copied for each piece of its reply.
      entry.byteCount <= Int(entry.count) * LargeReads.commandBytesMax,
      let command = reader.first(of: link), !reader.isWrite(command)
    else { return }
    context.budget.largeReads.note(
      command, database: group.database, replyBytes: size,
      bytesPerSecond: configuration.largeReadBytesPerSecond, at: now)
  }

  private func refuseByLimit(_ link: Link, _ size: Int) {
    var id = link.queue.entries.first?.client
    if case .dedicated(let owner) = link.purpose { id = owner }
    guard let client = id.flatMap({ clients[$0] }) else { return }
    context.noteClientRefused(client, "limits.outputBytesPerClient")
    // An error can replace a reply, but not a message.
    if client.pinned.stream != .none { context.abort(client) }
  }

  /// Answers a command with an error once its discarded reply has ended.
  private func deliverTooLarge(_ link: Link) {
    link.discardedBytes = nil
    var error: [UInt8] = []
    error.writeError(ErrorReply.replyTooLarge(bytesMax: configuration.outputBytesPerClientMax))
    var scanner = ReplyScanner(limits: configuration.replyLimits)
    error.withUnsafeBytes { bytes in
      if let frame = try? scanner.next(in: bytes, from: 0) {
        deliver(link, link.upstream, frame, bytes, isExecuted: true)
      }
    }
  }
}
