// SPDX-License-Identifier: Apache-2.0
import Sessions

// The daemon's own session commands, which run on internal clients.
extension SessionRunner {
  private static let startupMillisecondsMax: Int64 = 500

  /// Whether background work waits for the other shards, which a starting daemon verifies moments
  /// apart. A saved revocation that ran in between would skip the shard with `sessions:active`,
  /// where the revoked sessions would then count until they expire.
  private func isAwaitingFirstMasters(_ upstreams: [Upstream]) -> Bool {
    let began = backlog.firstWorkMilliseconds ?? now
    backlog.firstWorkMilliseconds = began
    return now < began + Self.startupMillisecondsMax
      && upstreams.contains { $0.ownsKeys && !$0.isUsable && !$0.pool.hasConnected }
  }

  /// Starts a few revocation retries and cleanups at a time.
  func runOwnWork() {
    guard backlog.hasOwnWork else { return }
    let upstreams = clusterCalls?.cluster.router.upstreams ?? [backgroundUpstream]
    let mayWrite = upstreams.contains {
      $0.isUsable && $0.held.conditions.sendVerdict(.continuation, .async) == .send
    }
    guard mayWrite, !isAwaitingFirstMasters(upstreams) else { return }
    let client = ownClient(for: .ends)
    while client.sessionRuns.count < 16 {
      var operation: SessionOperation
      let purpose: SessionRun.Purpose
      if let attempt = backlog.revocationRetries.take(at: now) {
        operation = .retry(attempt.revocation, backlog.context)
        purpose = .end(attempt)
      } else if client.sessionRuns.count >= 8 {
        // Other work can wait for minutes, so half of the capacity is reserved for these retries.
        return
      } else if let command = backlog.postponedRevocations.takeDue(at: now) {
        repeatRevocation(command, on: client)
        continue
      } else if let remainder = backlog.takeCleanup() {
        operation = remainder
        purpose = .cleanup
      } else {
        return
      }
      let step = operation.start(nowMilliseconds: now, hints: backlog.hints)
      begin(client, operation, step, purpose)
    }
  }

  /// Records this iteration's new and extended sessions in `sessions:active`. They are batched
  /// because a script's overhead exceeds its work for one session.
  func sendActivations() {
    for (linkChoice, entries) in backlog.takeActivations() {
      var operation = SessionOperation.activating(entries, backlog.context)
      let step = operation.start(nowMilliseconds: now, hints: backlog.hints)
      begin(ownClient(for: .activations(linkChoice: linkChoice)), operation, step, .cleanup)
    }
  }

  /// Returns the internal client for a kind of background work.
  func ownClient(for work: SessionBacklog.OwnWork) -> Client {
    if let client = backlog.ownClients[work].flatMap({ clients[$0] }) { return client }
    let client = context.clients.insert {
      Client(
        id: $0, number: context.host.nextClientNumber(), peer: nil, listenerKind: .inside,
        origin: work.origin, upstream: backgroundUpstream, configuration: configuration,
        nowMilliseconds: now)
    }

    // An unreplicated lock could be granted twice. Revocations wait for a replica in any case.
    if work == .locks { route(client).held.setDurability(client, configuration.durability) }
    client.hasOwnDurability = work != .locks
    switch work {
    case .activations(let linkChoice), .readsAhead(let linkChoice): client.linkChoice = linkChoice
    case .locks, .turns, .ends, .keyFormat: break
    }
    backlog.ownClients[work] = client.id
    return client
  }

  /// Sends a call of the lock queue to Redis.
  func runLockCall(_ call: RedisCall, ticket: UInt64) {
    begin(ownClient(for: call.isForTurn ? .turns : .locks), nil, .call(call), .call(ticket: ticket))
  }
}
