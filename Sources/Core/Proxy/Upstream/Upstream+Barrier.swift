// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover

// Running the rounds that confirm writes and renew the write lease.
extension Upstream {
  /// Handles a reply to a round's command, whose position is the round's number.
  func receiveBarrierReply(_ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    guard held.barrier.link != nil, due.position == held.barrier.round else { return }
    if due.kind == .barrierMark { return held.marked(reply) }
    let (wasGateClosed, wasUnresponsive) = (held.gate.isClosed, held.conditions.isUnresponsive)
    defer { if wasUnresponsive { resumeRequests() } }
    guard held.answered(reply, view, at: now) else {
      // A best-effort wait ends with a rejected round.
      releaseHeld()
      return askVoters()
    }
    if held.isReportDue { requestReplicaView() }
    groupCommit.roundEnded(
      isPrompt: held.barrier.isPrompt, atMicroseconds: context.meter.nowMicroseconds)
    releaseHeld()
    resumeIfSessionLeaseIsRenewed()
    if wasGateClosed, !held.gate.isClosed { resumeRequests() }
    askReplicas()
  }

  /// Asks the control plane whether a replica that writes wait for has left the in-sync set.
  func requestReplicaView() {
    report(LinkReport(generation: view.generation, event: .replicasWanted))
  }

  /// Starts a renewal in parallel with the write, whose reply then waits for one round at most.
  @inline(never) func renewWriteLease(for client: Client) {
    // The round that confirms a replicated write renews the write lease too.
    guard !client.durability.isReplicated else { return }
    held.wantWriteLease(at: Instant(now))
    askReplicas()
  }

  /// Asks the control plane to confirm the master, if a replica lags or none renews the lease.
  private func askVoters() {
    guard held.shouldAskVoters(view, at: Instant(now)), view.isServing, !isFenced else { return }
    guard configuration.cluster != nil else {
      return report(LinkReport(generation: view.generation, event: .confirmationWanted))
    }
    context.outbox.append(ClusterReport.confirmationWanted(shard: id.index))
  }

  /// Starts a barrier round if a held reply or the write lease needs one and none is in progress.
  func askReplicas() {
    askVoters()
    guard let count = held.wantedReplicas(view, at: now) else { return }
    // The round starts when the link is flushed, and then covers the new writes too.
    if let link = pool.writeLink, mayCarryRound(link) { return context.outbox.queue(link) }
    guard let link = pool.barrier else {
      makeBarrierLink()
      return makeLinks()
    }
    startRound(for: count, upcoming: nil, on: link)
  }

  func startRound(for count: Int, upcoming: ReplyFacts?, on link: Link) {
    guard link.isReady, view.isServing else { return }
    // The repeated rounds on a master that is cut off must not make its disk look newer.
    if held.barrier.isPrompt, upcoming != nil || !held.items.isEmpty { stamps.markTime(on: link) }
    groupCommit.roundStarted(atMicroseconds: context.meter.nowMicroseconds)
    let commands = held.ask(for: count, upcoming: upcoming, on: link.id, view, at: now)
    for (index, command) in commands.enumerated() {
      let kind: EntryKind = index == commands.count - 1 ? .barrier : .barrierMark
      command.withUnsafeBytes { enqueue($0, .nobody, held.barrier.round, kind, on: link) }
    }
  }

  func setDurability(_ client: Client, _ durability: Durability) {
    held.setDurability(client, durability)
    if durability.isReplicated {
      makeBarrierLink()
      makeLinks()
    }
  }

  private func makeBarrierLink() {
    guard pool.barrier == nil, held.needsBarrier else { return }
    _ = pool.make(.barrier, for: self)
  }
}
