// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Sending and unwrapping ``SingleEnvelopes``.
extension Envelopes {
  func wrapEachWrite(_ link: Link, _ wire: Wire) {
    var writes: [(number: UInt64, bytes: Range<Int>)] = []
    var end = 0
    reader.forEachUnsent(link.queue) { _, _ in
      false
    } command: { entry, number, unsentBytes, arguments in
      if unsentBytes == arguments.frame.count,
        role(of: arguments, in: entry).unbatched == .needsOwnEnvelope
      {
        writes.append((number, end..<end + unsentBytes))
      }
      end += unsentBytes
      return end <= EnvelopePlan.bytesMax
    }
    var taken = 0
    for (number, bytes) in writes {
      guard let stamp = issueStamp(on: link, wire) else { break }
      wire.singleEnvelopes.add(number, stamp, followsSilentWrite: taken == 0)
      let opening = taken == 0 ? stamp.key.silentWrite + Envelope.opening : Envelope.opening
      take(bytes.lowerBound - taken, from: link, adding: opening, to: wire)
      guard bytes.count <= EnvelopePlan.bytesMax else {
        // The write is the last one, and too large to copy.
        (wire.bareByteCount, wire.trailer) = (bytes.count, stamp.write + Envelope.closing)
        return
      }
      take(bytes.count, from: link, adding: [], to: wire)
      stamp.key.add(stamp.counter, score: stamp.number, to: &wire.output)
      wire.output += Envelope.closing
      taken = bytes.upperBound
    }
    guard taken > 0, end <= EnvelopePlan.bytesMax else { return wire.bareByteCount = end - taken }
    // Copying the rest saves a system call.
    take(end - taken, from: link, adding: [], to: wire)
  }

  /// Handles a reply of the envelope around the write that is due.
  func receive(
    _ reply: UnsafeRawBufferPointer, with stamp: Stamp, _ link: Link, _ wire: Wire,
    deliver: (UnsafeRawBufferPointer) -> Void
  ) {
    let write = link.queue.answeredCount
    // The stamp's result is discarded with an oversized reply.
    let outcome =
      link.isDiscarding
      ? .executed(reply.indices, isStamped: false) : wire.singleEnvelopes.receive(reply, for: write)
    switch outcome {
    case nil: return
    case .executed(let range, let isStamped):
      stamp.sender = nil
      if !isStamped, stamp.isTrusted { distrust(wire.singleEnvelopes.stamps) }
      deliver(UnsafeRawBufferPointer(rebasing: reply[range]))
    case .refused(let error):
      stamp.sender = nil
      error.withUnsafeBytes(deliver)
    case .aborted(isDemoted: true):
      upstream.report(link, .readOnly)
      if !upstream.errorHandler.deferFirst(link, retryMilliseconds: now + 50) { deliver(reply) }
    case .aborted(isDemoted: false):
      // The retry then has no envelope, and gets Redis' own reply.
      upstream.stampState.registries[stamp.database]?.suspend(writer: stamp.writer)
      wire.hasAbortedWrite = true
      if !upstream.errorHandler.deferFirst(link, retryMilliseconds: now) { deliver(reply) }
    case .broken:
      distrust(wire.singleEnvelopes.stamps)
      upstream.closeLink(link, event: .closed)
    }
    wire.singleEnvelopes.remove(write)
    resumeSending(link, wire)
  }

  /// Whatever made one stamp fail can also affect those that were sent behind it.
  private func distrust(_ stamps: [Stamp]) {
    for stamp in stamps {
      stamp.isTrusted = false
      discardWriter(of: stamp)
    }
  }
}
