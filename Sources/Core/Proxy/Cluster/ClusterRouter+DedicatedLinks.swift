// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

// Redirects on a client's own dedicated connection, which carries a blocking command, a watch or
// subscriptions.
extension ClusterRouter {
  enum DedicatedError {
    /// The command is dispatched again.
    case requeued
    /// The client gets this reply instead.
    case replaced([UInt8])
  }

  /// A command that was in flight for longer was blocked, not waiting for a shard.
  private static let blockedMicroseconds: Int64 = 1_000_000
  private static let retryMilliseconds: Int64 = 50

  /// Returns nil if the client gets the error as it is.
  ///
  /// A watch cannot follow its keys to another node, so they count as changed: `EXEC` answers nil,
  /// and the app repeats its transaction. It must not follow `ASK` either, because the importing
  /// node would accept a write to another key of the slot that has not been migrated yet.
  func intercept(_ reply: UnsafeRawBufferPointer, on link: Link) -> DedicatedError? {
    guard case .dedicated(let id) = link.purpose, let client = clients[id], client.lane == nil,
      let entry = link.queue.entries.first
    else { return nil }
    let redirect = Redirect(reply)
    if entry.kind == .marker || entry.kind == .move, let redirect {
      learn(from: redirect, at: link.upstream.id.index)
      if entry.kind == .move {
        followShardChannels(of: client)
      } else {
        repeatSubscription(of: client, on: link, after: redirect)
      }
      return .requeued
    }
    guard entry.kind.hasPosition else { return nil }
    // Redis checks a command's slot before it rejects the command of a subscriber.
    if client.pinned.stream != .none, client.version == .two,
      redirect != nil || reply.starts(with: "-CROSSSLOT ".utf8),
      let name = reader.first(of: link).flatMap(reader.name(of:))
    {
      return .replaced(.error(ErrorReply.subscribed(name)))
    }
    // A demoted master ends blocked commands with the first error, and Redis 7.0 ends `XREADGROUP`
    // with the second when its stream is migrated. If the stream was deleted, the repeated command
    // gets `NOGROUP`.
    if client.pinned.blocking != nil,
      reply.starts(with: "-UNBLOCKED force".utf8)
        || reply.starts(with: "-UNBLOCKED the stream".utf8)
    {
      context.restartDeadline(of: client)
      if link.upstream.dedicatedLinks.deferFirst(link, retryMilliseconds: now, isRejected: false) {
        return .requeued
      }
      link.upstream.meter.noMaster()
      return .replaced(.error(ErrorReply.noMaster(link.upstream.waitReason)))
    }
    var destination: ClusterPart.Destination?
    if let redirect { destination = learn(from: redirect, at: link.upstream.id.index) }
    if entry.kind == .transactionEnd {
      guard redirect != nil || client.pinned.rejected.watch != nil else { return nil }
      var aborted: [UInt8] = []
      aborted.writeNullArray(client.version)
      return .replaced(aborted)
    }
    guard let redirect else { return nil }
    if client.pinned.blocking != nil {
      if context.meter.nowMicroseconds - entry.sentMicroseconds > Self.blockedMicroseconds {
        context.restartDeadline(of: client)
      }
      let state = client.joinCluster()
      state.askedBlocking = nil
      // A client that watches keys or is subscribed cannot leave its shard.
      if let destination, destination.isAsking, !client.pinned.hasState {
        state.askedBlocking = (position: entry.position, shard: destination.shard)
      }
      let pause: Int64 = state.askedBlocking == nil ? Self.retryMilliseconds : 0
      let isRejected = redirect == .clusterDown || redirect == .unassigned
      if link.upstream.dedicatedLinks.deferFirst(
        link, retryMilliseconds: now + pause, isRejected: isRejected)
      {
        return .requeued
      }
      link.upstream.meter.noMaster()
      return .replaced(.error(ErrorReply.noMaster(redirect.reason)))
    }
    let isQueued = client.pinned.transaction != .none
    guard isQueued || reader.first(of: link).flatMap(reader.name(of:)) == "WATCH" else {
      return nil
    }
    client.pinned.rejected.watch = RejectedState.Failure(cause: .noMaster, milliseconds: now)
    return .replaced(Array((isQueued ? "+QUEUED\r\n" : "+OK\r\n").utf8))
  }

  /// Dispatches a redirected `SSUBSCRIBE` or `SUNSUBSCRIBE` again after a pause. The client's later
  /// commands have waited for its marker, so they stay in order.
  private func repeatSubscription(of client: Client, on link: Link, after redirect: Redirect) {
    let state = client.joinCluster()
    var deadline = now + configuration.waitMilliseconds
    if let earlier = state.redirectedSubscription, earlier.number == client.commandCount {
      deadline = earlier.deadlineMilliseconds
    }
    state.redirectedSubscription = (number: client.commandCount, deadlineMilliseconds: deadline)
    guard now < link.upstream.addingGrace(to: deadline), let command = reader.first(of: link) else {
      link.upstream.meter.noMaster()
      let error = [UInt8].error(ErrorReply.noMaster(redirect.reason))
      error.withUnsafeBytes { context.passPush(client, $0) }
      // An app that only reads messages could overlook the error.
      return context.finish(client)
    }
    let index = reader.index(of: command)
    client.commandCount &-= 1
    context.meter.withdrew(index)
    client.unread(command)
    context.budget.inputChanged(client)
    context.retry(client, atMilliseconds: now + Self.retryMilliseconds)
  }

  /// Moves subscribers off the shards that have no master, because every master receives all
  /// published messages. Only shard channels and keyspace listeners need their own shard.
  func rerouteSubscribers() {
    guard let home = router.upstreams.first(where: \.isUsable) else { return }
    for upstream in router.upstreams where !upstream.view.isServing {
      // A silent master closes no connection, and no failover is going to replace this one.
      if upstream.view.isFailoverImpossible {
        for link in upstream.pool.all {
          guard case .dedicated(let id) = link.purpose, let client = clients[id],
            client.pinned.stream != .none
          else { continue }
          upstream.closeLink(link, event: nil)
        }
      }
      let movers = upstream.waiters.take(.moving) { id in
        guard let client = clients[id] else { return false }
        return client.block == .moving && client.lane == nil && client.dedicatedLink == nil
          && client.order.isSettled && client.pinned.subscriptions.shardChannels.isEmpty
      }
      for client in movers.compactMap({ clients[$0] }) {
        bind(client, to: home)
        home.dedicatedLinks.awaitMove(client)
      }
      if !movers.isEmpty { home.dedicatedLinks.moveSubscribers() }
    }
  }

  /// Restarts a subscriber's move to a new connection, at the shard that owns its channels now. If
  /// several shards own them, the client is closed, so that the app subscribes again.
  private func followShardChannels(of client: Client) {
    var shards: Set<Int> = []
    for channel in client.pinned.subscriptions.shardChannels {
      if let shard = map.shard(of: .slot(HashSlot(key: channel))) { shards.insert(shard) }
    }
    client.upstream.dedicatedLinks.abandon(of: client)
    guard shards.count <= 1, client.order.isSettled else { return context.close(client) }
    if let shard = shards.first, shard != client.upstream.id.index {
      bind(client, to: upstream(shard))
    }
    client.upstream.dedicatedLinks.awaitMove(client)
  }
}
