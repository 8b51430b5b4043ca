// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

// The fast path. A batch is a client's consecutive reads, or its consecutive writes, that are
// forwarded unchanged on a shared link. The client's and the link's state is checked once for a
// batch, and its commands and replies are each copied in one piece.
//
// These functions decide nothing. They decline whatever needs a decision, and `dispatch` or
// `deliver` handles it. A new rule there needs a matching guard here.
extension Worker {
  /// Forwards the batch that begins with `first`, the request that the client's scanner has just
  /// found at `start`. Returns the batch's length in bytes, or nil if `first` must be dispatched.
  func forwardBatch(
    _ client: Client, _ first: Request, _ bytes: UnsafeRawBufferPointer, from start: Int
  ) -> Int? {
    if let cluster { return forwardDirect(client, first, bytes, from: start, cluster) }
    guard client.isPlain,
      let command = plainCommand(client, first, bytes, from: start),
      hasRoom(client, forCommandOf: first.byteCount),
      let link = openLink(of: client, isWrite: command.isWrite)
    else { return nil }
    let upstream = link.upstream
    // This may lower the client's limits, which apply to its next command.
    upstream.noteSender(client.id, on: link)
    let position = client.order.issued
    var (index, length) = (command.index, first.byteCount)
    var (end, count) = (start, UInt32(0))
    var arePlainWrites = command.isPlainWrite
    while true {
      _ = client.order.issue()
      client.commandCount += 1
      context.budget.charge(client, length)
      context.meter.sent()
      context.meter.took(index)
      end += length
      count += 1
      guard end < bytes.count, count < InFlightEntry.countMax,
        let request = client.scanner.peek(in: bytes, from: end),
        end - start + request.byteCount <= [UInt8].largeBytes,
        let next = plainCommand(client, request, bytes, from: end),
        next.isWrite == command.isWrite, hasRoom(client, forCommandOf: request.byteCount)
      else { break }
      (index, length) = (next.index, request.byteCount)
      arePlainWrites = arePlainWrites && next.isPlainWrite
    }
    if command.isWrite { client.writesEnd = client.order.issued }
    context.meter.currentClass = command.isWrite ? .write : .read
    upstream.enqueue(
      UnsafeRawBufferPointer(rebasing: bytes[start..<end]), client.id, position, .client, on: link,
      traffic: context.meter.currentClass, count: count, arePlainWrites: arePlainWrites)
    sessions.discardCompressed(of: client)
    return end - start
  }

  /// Looks up the request that was scanned last. Returns nil unless its name alone decides that it
  /// is forwarded and that its reply needs no special handling.
  @inline(__always) func plainCommand(
    _ client: Client, _ request: Request, _ bytes: UnsafeRawBufferPointer, from start: Int
  ) -> (index: CommandIndex, isWrite: Bool, isPlainWrite: Bool)? {
    guard !request.isInline, !request.isEmpty, request.byteCount <= [UInt8].largeBytes else {
      return nil
    }
    let range = client.scanner.arguments[0]
    let name = UnsafeRawBufferPointer(rebasing: bytes[start + range.start..<start + range.end])
    guard let index = table.find(name: name, subcommand: nil) else { return nil }
    let facts = table.facts(index)
    guard case .pass = facts.route, !facts.isRoutedByArguments, !facts.isContainer else {
      return nil
    }
    if case .none = facts.keys, reader.hiddenStamps.applies(to: index) { return nil }
    return (index, facts.isWrite, facts.isPlainWrite)
  }

  @inline(__always) func hasRoom(_ client: Client, forCommandOf byteCount: Int) -> Bool {
    context.hasRoom(client, byteCount) && context.budget.admits(byteCount, configuration)
  }

  /// Returns the client's shared link if plain commands can be queued on it now.
  @inline(__always) func openLink(of client: Client, isWrite: Bool) -> Link? {
    let upstream = route(client)
    if isWrite {
      guard upstream.maySend(.write, of: client),
        !(client.durability.isReplicated && upstream.held.memory.expectsLargeReplies),
        configuration.driverLocks == nil,
        configuration.rewrites == nil
      else { return nil }
      upstream.noteWrite(client)
    } else if !context.budget.largeReads.isEmpty {
      return nil
    }
    guard let link = upstream.sharedLink(of: client, isWrite: isWrite), upstream.isOpen(link)
    else { return nil }
    return link
  }

  /// Delivers the replies to the link's first entry, beginning with `first` at `start`, up to an
  /// error or an incomplete reply. Returns their length in bytes, or nil if `first` must go through
  /// `deliver`.
  func deliverBatch(
    _ link: Link, _ upstream: Upstream, _ first: Frame, _ bytes: UnsafeRawBufferPointer,
    from start: Int
  ) -> Int? {
    guard !first.isError, !first.isPush, link.isReady, link.isShared, !link.isDiscarding,
      link.deferred.isEmpty, let entry = link.queue.firstIfSent,
      entry.kind == .client, entry.tries == 0, !entry.isSilent,
      let client = clients[entry.client], entry.position >= client.scansEnd,
      entry.traffic == .read || upstream.releasesWrites(under: client.durability),
      entry.position + UInt64(entry.answered) == client.order.answered
    else { return nil }
    let left = entry.count - entry.answered
    if client.origin == .commandLane,
      let length = deliverDirect(first, bytes, from: start, count: left, of: client, link, upstream)
    {
      return length
    }
    var (end, count) = (start + first.byteCount, UInt32(1))
    while count < left, let frame = link.scanner.peekPlain(in: bytes, from: end) {
      end += frame.byteCount
      count += 1
    }
    guard let due = link.queue.takeReply(count: count) else { return nil }
    link.failureCount = 0
    context.meter.answered(due, isError: false, count: count)
    upstream.meter.answered(due, count: count)
    context.budget.refund(client, due.releasedBytes, count: Int(count))
    context.answer(
      client, due.position, UnsafeRawBufferPointer(rebasing: bytes[start..<end]), count: count)
    return end - start
  }

  /// Holds the replies to the link's first entry as one ``HeldReply``, if it consists of plain
  /// writes that have all succeeded. Returns their length in bytes, or nil if the first must go
  /// through `deliver`.
  @inline(never) func holdBatch(
    _ link: Link, _ upstream: Upstream, _ bytes: UnsafeRawBufferPointer, from start: Int
  ) -> Int? {
    guard let entry = link.queue.firstIfSent, entry.arePlainWrites, entry.answered == 0,
      entry.tries == 0, link.isReady, !link.isDiscarding, link.deferred.isEmpty,
      let client = clients[entry.client], upstream.held.conditions.master != .provisional,
      !upstream.releasesWrites(under: client.durability),
      let batch = upstream.envelopes.peekBatch(count: entry.count, on: link, bytes, from: start),
      upstream.clientOverHeldLimit(client, adding: batch.replies.count) == nil,
      let commands = link.queue.firstEntryBytes({ Array($0) }),
      let due = link.queue.takeReply(count: entry.count)
    else { return nil }
    link.failureCount = 0
    upstream.meter.answered(due, count: entry.count)
    context.budget.refund(client, due.releasedBytes, count: Int(entry.count))
    let item = upstream.heldWrite(
      due, upstream.replyFacts(.write, client.durability), commands, batch.replies, on: link)
    (item.count, item.ownStamps) = (entry.count, batch.stamps)
    upstream.hold(client, item)
    upstream.envelopes.answered(batch, on: link)
    return batch.end - start
  }
}

extension Client {
  /// Whether nothing in the client's own state affects how its next command is forwarded.
  var isPlain: Bool {
    pinned.isPlain && !admission.isRestricted && !admission.hasRule && replyMode == .on
      && deferred.count == 0 && sessionLink == nil
  }
}

// A request or reply that ends a batch is scanned again by the general path, which also reports
// protocol errors.

extension RequestScanner {
  @inline(__always)
  fileprivate mutating func peek(in bytes: UnsafeRawBufferPointer, from start: Int) -> Request? {
    do { return try next(in: bytes, from: start) } catch {
      reset()
      return nil
    }
  }
}

extension ReplyScanner {
  /// Returns the next reply, unless it is incomplete, an error or a push.
  @inline(__always)
  mutating func peekPlain(in bytes: UnsafeRawBufferPointer, from start: Int) -> Frame? {
    do {
      guard let frame = try next(in: bytes, from: start) else { return nil }
      return frame.isError || frame.isPush ? nil : frame
    } catch {
      reset()
      return nil
    }
  }
}
