// SPDX-License-Identifier: Apache-2.0
import Failover
import Sessions

// A write link carries replicated writes, and a round of the `Barrier` behind them in the same
// flush. That saves an exchange with the master, and wakes each replica once instead of twice.
// `WAIT` blocks its connection, so reads use other links, as do all writes while a replica is slow.
extension Upstream {
  /// Returns the write link if it can be used now. It is opened on first use.
  func writeLink(for group: LinkGroupKey) -> Link? {
    let key = group.forWrites
    if pool.writeLink?.prepared != key, held.barrier.isPrompt {
      if pool.group(key) == nil, view.isServing, pool.databases.mayAsk(key, now: now) {
        pool.addGroup(key, count: 1, for: self)
        makeLinks()
      }
      pool.writeLink = pool.group(key)?.first
    }
    return pool.writeLink.flatMap { mayCarryRound($0) ? $0 : nil }
  }

  /// Returns the write link for a session call whose reply will be held, if it can be used now.
  ///
  /// A client's concurrent session calls have no order among themselves, so each chooses its link.
  /// No call may overtake a plain command.
  func writeLink(for call: RedisCall, of client: Client) -> Link? {
    guard call.acknowledgesWrite, call.earlyTicket == nil,
      let replicas = client.durability.replicas,
      client.link !== client.sessionLink || client.order.outstanding == client.sessionRuns.count,
      let link = writeLink(for: sessionGroup)
    else { return nil }
    (link.upcomingReplicas, client.hasUsedSessionWriteLink) = (replicas, true)
    return link
  }

  /// Whether a stale connection of the write link may still execute this client's session calls.
  @inline(__always) func mayStillExecuteSessionWrites(of client: Client) -> Bool {
    client.hasUsedSessionWriteLink
      && pool.group(sessionGroup.forWrites)?.first?.staleConnections.isEmpty == false
  }

  func mayCarryRound(_ link: Link) -> Bool {
    held.barrier.isPrompt && link.isReady && link.isWritable && !link.carriesLargeData
  }

  /// Adds a round to a write link's unsent commands. Returns false if they must stay unsent: during
  /// a ``GroupCommit`` delay, or until the current round ends, because its `WAIT` blocks the
  /// connection.
  @inline(never) func prepareFlush(of link: Link) -> Bool {
    if held.barrier.link == link.id || groupCommit.isDelaying && link.isReady {
      return !link.wasFlushed
    }
    let upcoming = link.upcomingReplicas.take().map {
      replyFacts(.write, .replicated($0, timeoutMilliseconds: 0))
    }
    if mayCarryRound(link), let count = held.wantedReplicas(view, upcoming: upcoming, at: now) {
      startRound(for: count, upcoming: upcoming, on: link)
    }
    return true
  }

  /// Called when a client's held replies are released.
  func expectNextWrite(of client: Client, after count: UInt32) {
    guard client.link?.isForWrites == true else { return }
    groupCommit.answered(
      &client.commitMember, count: Int(count), atMicroseconds: context.meter.nowMicroseconds)
    if groupCommit.isDelaying { context.isDelayingWrites = true }
  }

  func endCommitDelayIfDue() {
    guard groupCommit.endDelayIfDue(atMicroseconds: context.meter.nowMicroseconds) else { return }
    for link in pool.all where link.isForWrites && link.isReady { sendWaitingWrites(on: link) }
    askReplicas()
  }

  func writeLinkReceived(_ byteCount: Int, on link: Link) {
    held.received(byteCount, on: link.id)
    sendWaitingWrites(on: link)
  }

  /// Sends the writes that have waited for a round or a delay to end.
  private func sendWaitingWrites(on link: Link) {
    guard link.queue.unsentBytes > 0, held.barrier.link != link.id else { return }
    // A demoted master fails the round and closes the link, possibly before the view shows that.
    let isPaused =
      held.barrier.failedLink == link.id || !view.isServing
      || held.conditions.sendVerdict(.write, .async) != .send
    guard isPaused, link.queue.sentOffset == link.queue.firstOffset else {
      return context.outbox.queue(link)
    }
    // A failover has begun meanwhile. Closing the link defers them like any unsent command.
    closeLink(link, event: nil)
  }

  /// A cluster's client has several lanes. With write links they no longer share one link, so all
  /// links must wait until a stale connection has been killed.
  func noteStaleLinks() {
    awaitsKill =
      configuration.cluster != nil && pool.all.contains(where: \.isForWrites)
      && pool.all.contains { $0.isShared && !$0.staleConnections.isEmpty }
  }

  /// Whether a client's new command may be queued on this shared link.
  @inline(__always) func isOpen(_ link: Link) -> Bool {
    link.isReady && !awaitsKill && view.isServing
  }
}
