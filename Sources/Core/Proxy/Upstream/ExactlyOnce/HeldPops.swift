// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

/// Keeps a queue worker in a blocking pop from getting a job whose pop a failover has discarded. A
/// durably pushed job is still queued or is pushed again, so it would arrive twice. If the pop's
/// fate is unknown, the worker gets the job.
struct HeldPops: UpstreamComponent {
  let upstream: Upstream

  /// Adds `INFO` to a dedicated link's output, if that ends with a blocking pop.
  func measure(on link: Link, _ wire: Envelopes.Wire) {
    // An asynchronous producer does not push again, so its job may exist only in the reply.
    guard configuration.durability != .async, wire.pop == nil, let entry = link.queue.entries.last,
      entry.kind == .client,
      entry.byteCount <= link.queue.unsentBytes,
      link.queue.unsentBytes <= PopOffset.commandBytesMax,
      let client = clients[entry.client], client.usesStamps, !client.pinned.hasState,
      client.order.outstanding == 1, let blocking = client.pinned.blocking, blocking.isWrite
    else { return }
    wire.pop = PopOffset(
      number: link.queue.countAtEnd - 1, untilMilliseconds: blocking.untilMilliseconds,
      lookups: Lookups(database: configuration.database))
    upstream.envelopes.take(
      link.queue.unsentBytes, from: link, adding: ReplicationProgress.command, to: wire)
  }

  /// Returns whether `reply` answers that `INFO`. The link may have been released since it was
  /// sent.
  func receive(_ reply: UnsafeRawBufferPointer, on link: Link) -> Bool {
    guard let pop = link.wire?.pop, link.queue.answeredCount > pop.number else { return false }
    // Ignore the reply after a stall, when replies are read together although they did not arrive
    // together.
    if upstream.stall.isCertain != true { pop.receive(reply, at: Instant(now)) }
    link.wire?.pop = nil
    return true
  }

  /// Delivers or repeats the pops of earlier masters, once the current one has been asked.
  func resolve() {
    var verdicts: [ClientID: RecoveryVerdict] = [:]
    for item in upstream.held.items where item.facts.generation != upstream.view.generation {
      let evidence = RecoveryEvidence(finding: finding(of: item))
      verdicts[item.due.client] = evidence.recoveryVerdict(isRepeatable: false)
    }
    guard !verdicts.isEmpty else { return }
    for item in upstream.held.take(where: { verdicts[$0.due.client] == .resend }) {
      upstream.releaseBudget(of: item)
      guard let client = clients[item.due.client], let pop = item.pop else { continue }
      upstream.dedicatedLinks.blockAgain(
        client, [(item.due, item.command)], until: pop.untilMilliseconds)
    }
    upstream.endHeld { verdicts[$0.due.client] == .uncertain(.mayHaveRun) }
  }

  private func finding(of item: HeldReply) -> Stamp.Finding? {
    guard let pop = item.pop, pop.bound != nil, !upstream.view.isFailoverImpossible,
      let client = clients[item.due.client], item.due.position + 1 == client.order.issued
    else { return .unknown }
    let found = upstream.stamps.reply(to: ReplicationProgress.command, pop.lookups).map(pop.finding)
    guard found == .absent else { return found }
    // A rollback would bring the pop back.
    guard !upstream.view.isProvisional else { return nil }
    guard configuration.cluster != nil else { return .absent }
    // The old master may have migrated the queue, without the job, to another shard.
    var exists: [UInt8] = []
    exists.writeCommand([Array("EXISTS".utf8)] + reader.keys(of: item.command))
    return upstream.stamps.reply(to: exists, pop.lookups).map {
      $0.integerValue == nil ? .unknown : .absent
    }
  }
}
