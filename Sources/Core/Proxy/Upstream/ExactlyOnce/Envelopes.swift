// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

/// Wraps a link's writes in envelopes as they are sent, and unwraps their replies. The link's queue
/// holds only the original commands.
///
/// Only the ``Barrier``'s commands and time marks, which can be repeated, are sent behind an
/// unanswered ``Envelope``. An aborted envelope is therefore retried in order.
struct Envelopes: UpstreamComponent {
  /// One connection's state.
  final class Wire {
    var envelope: Envelope?
    var singleEnvelopes = SingleEnvelopes()
    /// The blocking pop whose offset has not arrived yet.
    var pop: PopOffset?
    var plan = EnvelopePlan()
    /// How many of the replies behind an aborted envelope were dropped.
    var droppedCount = 0
    /// Commands that aborted an envelope. They are not batched again, so they get Redis' own error.
    var refused: Set<UInt64> = []
    /// Whether one of the ``SingleEnvelopes`` was aborted since all envelopes were last answered.
    var hasAbortedWrite = false
    /// Bytes that were taken from the queue, and how many of them the connection has accepted.
    var output: [UInt8] = []
    fileprivate var acceptedCount = 0
    /// How many of the queue's next bytes are sent unchanged, and what is added after them.
    var bareByteCount = 0
    var trailer: [UInt8] = []
    /// How many stamps were issued since all envelopes were last answered.
    var stampCount = 0
    /// The start of an incomplete line of the envelope's replies.
    var line: [UInt8] = []

    var hasEnvelopes: Bool { envelope != nil || !singleEnvelopes.isEmpty }

    /// Whether these commands were all executed in the current envelope, or no envelope is open.
    func sharesEnvelope(_ first: UInt64, count: UInt32) -> Bool {
      guard let envelope else { return singleEnvelopes.isEmpty }
      return !envelope.isAborted && envelope.commands.contains(first)
        && first + UInt64(count) <= envelope.commands.upperBound
    }

    func stamp(of command: UInt64) -> Stamp? {
      envelope?.commands.contains(command) == true
        ? envelope?.stamp : singleEnvelopes.stamp(of: command)
    }
  }

  let upstream: Upstream

  /// Sends what may be sent now. Returns false if the connection has not accepted all of it.
  @inline(never) func flush(_ link: Link, _ write: (UnsafeRawBufferPointer) -> Int) -> Bool {
    let wire = link.wire ?? Wire()
    link.wire = wire
    while true {
      if !wire.output.isEmpty {
        let rest = wire.output[wire.acceptedCount...]
        wire.acceptedCount += rest.withUnsafeBytes(write)
        guard wire.acceptedCount == wire.output.count else { return false }
        (wire.output, wire.acceptedCount) = ([], 0)
      }
      wire.bareByteCount -= link.queue.takeUnsent(wire.bareByteCount, write)
      guard wire.bareByteCount == 0 else { return false }
      guard wire.trailer.isEmpty else {
        (wire.output, wire.trailer) = (wire.trailer, [])
        continue
      }
      guard link.queue.unsentBytes > 0, !mustAwaitReplies(link, wire) else { return true }
      wire.bareByteCount = link.queue.unsentBytes
      guard configuration.stampsWrites else { continue }
      if link.isShared {
        wrapWrites(link, wire)
      } else {
        stampTransaction(link, wire)
        upstream.heldPops.measure(on: link, wire)
      }
    }
  }

  /// Whether sending must wait for the envelopes in flight. For ``SingleEnvelopes``, it waits only
  /// while no stamp can be issued: a later write would go without one, and could overtake an
  /// earlier write that is aborted because of its stamp.
  private func mustAwaitReplies(_ link: Link, _ wire: Wire) -> Bool {
    wire.envelope != nil
      || wire.hasEnvelopes
        && upstream.stampState.registries[link.prepared.database]?.hasWriter != true
  }

  private func wrapWrites(_ link: Link, _ wire: Wire) {
    guard link.queue.mayHaveUnsentWrite else { return }
    guard configuration.cluster == nil else { return wrapEachWrite(link, wire) }
    var (plan, first) = (EnvelopePlan(), UInt64?.none)
    reader.forEachUnsent(link.queue) { entry, number in
      first = first ?? number
      return entry.arePlainWrites && wire.refused.allSatisfy { $0 < number }
        && clients[entry.client]?.usesStamps == true && plan.add(writes: entry)
    } command: { entry, number, unsentBytes, arguments in
      first = first ?? number
      let role =
        unsentBytes < arguments.frame.count ? .staysOutside : role(of: arguments, in: entry)
      return plan.add(wire.refused.contains(number) ? role.unbatched : role, byteCount: unsentBytes)
    }
    guard !plan.isAbandoned else { return wrapEachWrite(link, wire) }
    guard plan.inside.count > 0, let first else { return }
    guard plan.before.byteCount <= EnvelopePlan.bytesMax else {
      return wire.bareByteCount = plan.before.byteCount
    }
    guard let stamp = issueStamp(on: link, wire) else { return }
    let start = first + UInt64(plan.before.count)
    wire.envelope = Envelope(stamp, around: start..<start + UInt64(plan.inside.count))
    (wire.plan, wire.droppedCount) = (plan, 0)
    let opening = stamp.key.silentWrite + Envelope.opening + stamp.write
    take(plan.before.byteCount, from: link, adding: opening, to: wire)
    take(plan.inside.byteCount, from: link, adding: Envelope.closing, to: wire)
    take(plan.behind.byteCount, from: link, adding: [], to: wire)
  }

  func role(of command: RequestArguments, in entry: InFlightEntry) -> EnvelopePlan.Role {
    if entry.kind == .barrier || entry.kind == .barrierMark { return .mayFollow }
    if entry.kind == .stamp, entry.position == Stamps.timeMarkPosition { return .mayFollow }
    // A module's command may block, or behave differently in a transaction.
    guard entry.kind != .stamp, let index = table.find(command),
      case .pass = table.facts(index).route
    else { return .staysOutside }
    // A cluster does not replicate messages, and redirects `SPUBLISH` differently in a transaction.
    if table.facts(index).rule == .publish, configuration.cluster != nil { return .staysOutside }
    let needsStamp =
      table.facts(index).isWrite && entry.kind.isAppCommand
      && clients[entry.client]?.usesStamps == true
      && table.replayClass(of: index, arguments: command) != .read
    let role: EnvelopePlan.Role = needsStamp ? .needsStamp : .mayJoin
    return table.facts(index).isBatchable ? role : role.unbatched
  }

  private func stampTransaction(_ link: Link, _ wire: Wire) {
    guard let exec = link.queue.entries.last, exec.kind == .transactionEnd,
      clients[exec.client]?.pinned.queuedCommands?.needsStamp == true,
      exec.byteCount <= link.queue.unsentBytes, link.queue.unsentBytes <= EnvelopePlan.bytesMax,
      let stamp = issueStamp(on: link, wire)
    else { return }
    let isWhole =
      link.queue.firstKind == .transactionBegin && link.queue.sentOffset == link.queue.firstOffset
    wire.envelope = Envelope(
      stamp, multi: isWhole ? link.queue.answeredCount : nil, exec: link.queue.countAtEnd - 1)
    if isWhole { wire.output += stamp.key.silentWrite }
    take(link.queue.unsentBytes - exec.byteCount, from: link, adding: stamp.write, to: wire)
    take(exec.byteCount, from: link, adding: [], to: wire)
  }

  func take(_ byteCount: Int, from link: Link, adding bytes: [UInt8], to wire: Wire) {
    _ = link.queue.takeUnsent(byteCount) {
      wire.output.append(contentsOf: $0)
      return $0.count
    }
    wire.output += bytes
    wire.bareByteCount = 0
  }

  /// Returns nil if no writer is registered, or if the connection could not be killed later.
  func issueStamp(on link: Link, _ wire: Wire) -> Stamp? {
    guard let runID = link.facts.runID, let clientID = link.facts.clientID else { return nil }
    if !wire.hasEnvelopes { wire.stampCount = 0 }
    let stamp = upstream.stampState.registries[link.prepared.database]?
      .issue(for: link.slot, isShared: link.isShared, after: wire.stampCount)
    wire.stampCount += 1
    stamp?.sender = (runID, clientID)
    stamp?.origin = upstream.ledger.origin(link: link.slot, at: now)
    return stamp
  }

  func discardWriter(of stamp: Stamp) {
    upstream.stampState.registries[stamp.database]?.discard(writer: stamp.writer)
  }

  /// Returns the state of a connection that is being closed.
  func disconnect(_ link: Link) -> Wire? {
    upstream.stampState.connectionLost(link.id)
    if link.wire?.hasEnvelopes == true, link.queue.replyCount > 0 {
      upstream.stampState.registries[link.prepared.database]?.retireCounter(of: link.slot)
    }
    return link.wire.take()
  }
}

extension Client {
  /// A new master does not continue importing a slot, so a write after `ASKING` cannot be retried.
  var usesStamps: Bool { durability.isReplicated && !isAsking }
}
