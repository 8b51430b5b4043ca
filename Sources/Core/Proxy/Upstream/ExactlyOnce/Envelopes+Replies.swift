// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

// Consuming the replies that an envelope adds.
extension Envelopes {
  private static let lineBytesMax = 256

  /// Consumes the envelope's own lines, and returns the offset after them.
  func readLines(_ link: Link, _ wire: Wire, _ bytes: UnsafeRawBufferPointer, from start: Int)
    -> Int
  {
    var offset = start
    while offset < bytes.count, link.wire === wire {
      let (first, due) = (wire.line.first ?? bytes[offset], link.queue.answeredCount)
      guard wire.envelope?.claimsLine(startingWith: first, due: due) == true else { break }
      let end = bytes[offset...].firstIndex(of: UInt8(ascii: "\n")).map { $0 + 1 }
      let part = bytes[offset..<(end ?? bytes.count)]
      let kept = UnsafeRawBufferPointer(rebasing: part.prefix(Self.lineBytesMax - wire.line.count))
      offset = part.endIndex
      let event: Envelope.Event?
      if end != nil, wire.line.isEmpty {
        event = wire.envelope?.receive(kept)
      } else {
        wire.line += kept
        guard end != nil else { break }
        event = wire.line.withUnsafeBytes { wire.envelope?.receive($0) }
        wire.line.removeAll(keepingCapacity: true)
      }
      if let event, let envelope = wire.envelope { handle(event, of: envelope, link, wire) }
    }
    return offset
  }

  /// Passes a reply to `deliver` as it would have been without the envelope.
  func receive(
    _ reply: UnsafeRawBufferPointer, _ link: Link, _ wire: Wire,
    deliver: (UnsafeRawBufferPointer) -> Void
  ) {
    if let stamp = wire.singleEnvelopes.stamp(of: link.queue.answeredCount) {
      return receive(reply, with: stamp, link, wire, deliver: deliver)
    }
    guard let envelope = wire.envelope, envelope.commands.contains(link.queue.answeredCount) else {
      return deliver(reply)
    }
    guard !envelope.isAborted else {
      wire.droppedCount += 1
      return handle(.aborted, of: envelope, link, wire)
    }
    envelope.stamp.sender = nil
    if envelope.isAppTransaction, link.isDiscarding {
      // The stamp's result is discarded with the reply.
      envelope.stamp.isTrusted = false
      deliver(reply)
    } else if envelope.isAppTransaction, let stripped = Envelope.withoutStamp(reply) {
      if !stripped.isStamped { handle(.stampFailed, of: envelope, link, wire) }
      stripped.reply.withUnsafeBytes(deliver)
    } else {
      deliver(reply)
    }
    if link.queue.answeredCount >= envelope.commands.upperBound { end(link, wire) }
  }

  /// Reads the replies to the link's next writes for the fast path, and changes nothing.
  func peekBatch(count: UInt32, on link: Link, _ bytes: UnsafeRawBufferPointer, from start: Int)
    -> ReplyBatch?
  {
    let first = link.queue.answeredCount
    guard let wire = link.wire, !wire.sharesEnvelope(first, count: count) else {
      return ReplyBatch.peek(count: count, in: bytes, from: start, &link.scanner)
    }
    return wire.singleEnvelopes.peekBatch(
      first..<first + UInt64(count), in: bytes, from: start, &link.scanner)
  }

  /// The fast path has removed a batch's writes from the link's queue.
  func answered(_ batch: ReplyBatch, on link: Link) {
    guard let wire = link.wire else { return }
    guard batch.stamps.isEmpty else {
      let first = link.queue.answeredCount - UInt64(batch.stamps.count)
      for (write, stamp) in zip(first..., batch.stamps) {
        stamp.sender = nil
        wire.singleEnvelopes.remove(write)
      }
      return resumeSending(link, wire)
    }
    guard let envelope = wire.envelope else { return }
    envelope.stamp.sender = nil
    if link.queue.answeredCount >= envelope.commands.upperBound { end(link, wire) }
  }

  private func handle(_ event: Envelope.Event, of envelope: Envelope, _ link: Link, _ wire: Wire) {
    let stamp = envelope.stamp
    if event != .aborted && event != .stampRefused(isTransient: true) || envelope.isDemoted {
      discardWriter(of: stamp)
    }
    switch event {
    case .stampFailed: stamp.isTrusted = false
    case .broken:
      stamp.isTrusted = false
      upstream.closeLink(link, event: .closed)
    case .stampRefused(let isTransient):
      if isTransient, envelope.isAppTransaction {
        upstream.report(link, .busy)
        if upstream.dedicatedLinks.deferFirst(link, retryMilliseconds: now + 100) { return }
      }
      // An app's transaction must not fail because of the stamp, so it restarts without one.
      guard envelope.isAppTransaction, let exec = link.queue.entries.first,
        clients[exec.client]?.pinned.mayPostpone(at: exec.position) == true
      else { return }
      link.queue.rewind(exec.byteCount)
      upstream.closeLink(link, event: nil)
    case .aborted:
      guard envelope.isDemoted || wire.droppedCount == wire.plan.behind.count else { return }
      link.queue.rewind(wire.plan.inside.byteCount + wire.plan.behind.byteCount)
      // A demoted master is about to close the connection, which would lose the replies.
      guard !envelope.isDemoted else { return upstream.closeLink(link, event: .readOnly) }
      wire.refused = envelope.refused
      link.wasFlushed = false
      end(link, wire)
    }
  }

  private func end(_ link: Link, _ wire: Wire) {
    wire.envelope = nil
    resumeSending(link, wire)
  }

  /// Continues with the unsent commands if all envelopes are answered.
  func resumeSending(_ link: Link, _ wire: Wire) {
    guard !wire.hasEnvelopes, link.wire === wire else { return }
    defer { wire.hasAbortedWrite = false }
    guard link.queue.unsentBytes > 0 else { return }
    let wouldOvertake =
      wire.hasAbortedWrite
      && link.queue.entries[link.queue.firstUnsent.index...].contains {
        link.deferred.firstPosition(of: $0.client) != nil
      }
    // Closing the link defers the unsent commands, so that they follow the aborted writes.
    if wouldOvertake { upstream.closeLink(link, event: nil) } else { context.outbox.queue(link) }
  }
}
