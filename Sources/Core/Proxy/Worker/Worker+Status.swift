// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover

// What the I/O layer, operators and tests can ask about a worker.
extension Worker {
  /// Whether the daemon is stopping.
  package var isDraining: Bool { context.drain.isActive }

  /// Whether no client is left.
  package var isDrained: Bool { inspector.connectedCount == 0 && sessions.backlog.absent.isEmpty }

  /// The redacted error with which Redis rejects the changed password, if it does.
  package var passwordRejection: String? { router.upstreams.compactMap(\.rotation.rejection).first }

  /// Whether something is waiting that ends soon, so that ``tick(nowMilliseconds:)`` must be called
  /// often.
  package var isRestless: Bool {
    !context.waiting.isEmpty || !sessions.backlog.waiters.isEmpty || !locks.exits.isEmpty
      || !authenticator.passwordQueue.isEmpty || context.budget.hasUnfinished
      || context.budget.hasBackpressure || context.drain.isActive
      || !context.closingSubscribers.isEmpty
      || cluster?.delayedClients.isEmpty == false || cluster?.handovers.pendingView != nil
      || router.upstreams.contains(where: \.needsFrequentTicks)
  }

  /// How many of a link's connections have failed since its last reply.
  package func failureCount(of id: LinkID) -> Int { links[id]?.failureCount ?? 0 }

  /// Whether something waits for a master, or for the end of a fence. The control plane ends such a
  /// wait, and its deadline is seconds away.
  package var awaitsMaster: Bool {
    router.upstreams.contains { $0.ownsKeys && !$0.view.isServing || $0.waiters.count(.master) > 0 }
  }

  /// Whether background work is pending, such as a revocation that no replica has confirmed.
  package var hasOwnWork: Bool { sessions.backlog.hasOwnWork }

  /// Whether Redis has yet to answer something.
  package var isOwedReplies: Bool {
    context.budget.commands > 0 || links.all.contains { !$0.queue.isEmpty }
  }

  /// The connection of the first shared link, in use or not.
  package var sharedLink: LinkID? { links.all.first { $0.isShared }?.id }

  /// The generation of the master that a connection leads to; nil for one that is abandoned.
  package func generation(of id: LinkID) -> UInt64? { links[id]?.generation }

  /// Describes what is still held for clients. It is empty once all are answered.
  package var leftovers: [String] {
    var found: [String] = []
    if context.budget.commands != 0 || context.budget.inFlightCount != 0 {
      found.append("\(context.budget.commands) commands in flight")
    }
    if context.budget.commandBytes != 0 {
      found.append("\(context.budget.commandBytes) bytes in flight")
    }
    for link in links.all {
      for entry in link.queue.entries where entry.kind.hasPosition {
        found.append("\(entry.kind) on a \(link.purpose) link that is \(link.state)")
      }
      if !link.deferred.isEmpty {
        found.append("\(link.deferred.count) put off at a \(link.purpose) link")
      }
    }
    let heldCount = router.upstreams.reduce(0) { $0 + $1.held.items.count }
    if heldCount > 0 { found.append("\(heldCount) replies held") }
    let input = clients.all.reduce(0) { $0 + $1.bufferedInputBytes }
    if context.budget.inputBytes != input {
      found.append("\(context.budget.inputBytes) bytes of input, \(input) are there")
    }
    for client in clients.all {
      if client.deferred.count != 0 { found.append("\(client.deferred.count) commands put off") }
      if client.usage.inFlightBytes != 0 {
        found.append("\(client.usage.inFlightBytes) bytes of one client")
      }
      if !client.order.isSettled {
        let wait = client.block.map { "\($0)" } ?? "nothing"
        found.append("a client is owed \(client.order.outstanding) and waits for \(wait)")
      } else if let wait = client.block, wait != .closing {
        found.append("a client is owed nothing and waits for \(wait)")
      }
    }
    return found
  }

  /// Describes the differences between the accounting and the actual state. Any entry is a bug.
  package var miscounts: [String] {
    let items = router.upstreams.flatMap(\.held.items)
    var (commands, bytes) = (
      items.reduce(0) { $0 + Int($1.count) }, items.reduce(0) { $0 + $1.command.count }
    )
    for link in links.all {
      for entry in link.queue.entries where entry.kind.hasPosition {
        commands += Int(entry.count - entry.answered)
        bytes += entry.byteCount
      }
      for command in link.deferred.commands where command.due.kind.hasPosition {
        commands += 1
        bytes += command.bytes.count
      }
    }
    for client in clients.all {
      bytes += client.sessionRuns.all.reduce(client.cluster?.keptBytes ?? 0) { $0 + $1.keptBytes }
    }
    var found: [String] = []
    if commands != context.budget.commands {
      found.append("\(context.budget.commands) in flight, \(commands) found")
    }
    let routed = clients.all.reduce(0) { $0 + ($1.cluster?.requestCount ?? 0) }
    if routed != context.budget.routedRequests {
      found.append("\(context.budget.routedRequests) routed, \(routed) found")
    }
    if bytes != context.budget.commandBytes {
      found.append("\(context.budget.commandBytes) bytes in flight, \(bytes) found")
    }
    let unread = clients.all.reduce(0) { $0 + $1.unreadBytes }
    if unread != context.budget.outputBytes {
      found.append("\(context.budget.outputBytes) bytes unread, \(unread) found")
    }
    let upstream = links.all.reduce(0) { $0 + $1.input.count }
    if upstream != context.budget.upstreamBytes {
      found.append("\(context.budget.upstreamBytes) bytes of unfinished replies, \(upstream) found")
    }
    let replicated = clients.all.count { $0.durability.isReplicated }
    let counted = router.upstreams.reduce(0) { $0 + $1.held.replicatedClients }
    if replicated != counted { found.append("\(counted) replicated, \(replicated) found") }
    return found
  }

  /// Counters since the start, and current gauges.
  package var statistics: WorkerStatistics { inspector.snapshot }

  /// One `CLIENT LIST` line for each connection that matches the filter.
  package func clientLines(_ filter: ClientFilter) -> String { inspector.clientList(filter) }

  /// Every client connection, for operators.
  package var connections: [ConnectionView] { inspector.clientViews }

  /// Every connection to Redis, for operators.
  package var upstreams: [UpstreamView] { inspector.linkViews }

  package var connectionProblem: ConnectionProblem? { router.connectionProblem }
}
