// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

/// Describes a worker's current state for operators and metrics. It changes nothing.
struct Inspector: WorkerComponent {
  let context: WorkerContext
  let router: Router
  let sessions: SessionRunner
  let cluster: ClusterRouter?

  var snapshot: WorkerStatistics {
    var result = totals
    result.inFlight = context.budget.inFlightCount
    result.inFlightBytes = context.budget.commandBytes + context.budget.inputBytes
    result.unreadBytes = context.budget.outputBytes
    result.linksReady = links.all.reduce(0) { $0 + ($1.isReady ? 1 : 0) }
    for budget in DedicatedBudget.allCases {
      result.dedicated[budget] = router.upstreams.map { $0.pool.dedicated[budget] }.max()
    }
    let waits = waitDeadlines
    result.waiting = waits.count
    result.firstDeadlineMilliseconds = waits.values.filter { $0 > 0 }.min()
    result.oldestSentMilliseconds = links.all.filter(\.isShared).compactMap {
      $0.queue.entries.first { $0.kind.hasPosition }?.sentMicroseconds
    }.min().map { $0 / 1000 }
    for client in clients.all where client.isApp { result.replies += client.order.answered }
    return result
  }

  /// The deadlines of the clients that wait for a master, with an unsent, deferred or redirected
  /// command, or for the in-sync set. Waits for a lock do not count.
  private var waitDeadlines: [ClientID: Int64] {
    var deadlines: [ClientID: Int64] = [:]
    func add(_ id: ClientID, _ deadline: Int64) {
      let owner = clients[id]?.lane?.owner ?? id
      deadlines[owner] = min(deadlines[owner] ?? .max, deadline)
    }
    for client in clients.all {
      if client.isWaitingForUpstream { add(client.id, client.deadline.milliseconds) }
      guard let state = client.cluster, state.redirectedCount > 0 else { continue }
      for part in state.parts where !part.isDone && part.request.awaitedTarget != nil {
        add(client.id, part.request.deadlineMilliseconds)
      }
    }
    // Every in-sync write is held briefly, but one can also wait for a lagging replica to leave.
    for upstream in router.upstreams {
      for item in upstream.held.items.prefix(while: { Instant(now) - $0.facts.arrived >= 1_000 })
      where item.facts.isInSyncWrite {
        add(item.due.client, item.facts.arrived.milliseconds + configuration.waitMilliseconds)
      }
    }
    for link in links.all {
      for command in link.deferred.commands where link.upstream.retries.isCounted(command) {
        add(command.due.client, command.deadlineMilliseconds)
      }
    }
    return deadlines
  }

  /// Counts of all the host's workers, for `INFO`.
  var hostStatistics: WorkerStatistics { context.host.statistics(totals) }

  /// Whether there is a verified master and the data connections of all workers work.
  func isUsable(_ figures: WorkerStatistics) -> Bool {
    router.upstreams.allSatisfy { !$0.ownsKeys || $0.view.isServing && $0.pool.hasConnected }
      && figures.connectionProblem == nil
  }

  /// The counters of this worker and its upstreams, with the gauges that are cheap to compute.
  private var totals: WorkerStatistics {
    var result = context.meter.counts
    result.recent = context.meter.recentRequests(at: now)
    for upstream in router.upstreams {
      var counts = upstream.meter.counts
      if let address = upstream.view.address {
        counts.trouble?.node = address.description
        for (cause, time) in upstream.meter.causeMilliseconds {
          result.recent.addNode(address.description, for: cause, seenMilliseconds: time)
        }
      }
      result += counts
    }
    result.connectionProblem = router.connectionProblem
    result.clients = connectedCount
    result.blocked = clients.all.count { $0.pinned.blocking != nil }
    return result
  }

  /// The number of clients, without internal ones.
  var connectedCount: Int {
    clients.count - sessions.backlog.ownClients.count - sessions.backlog.absent.count
      - (cluster?.laneCount ?? 0)
  }

  func clientList(_ filter: ClientFilter) -> String {
    clients.all.filter { client in
      !client.isInternal
        && filter.fits(
          uid: client.peer?.uid ?? .max, number: client.number,
          isSubscribed: !client.pinned.subscriptions.isEmpty)
    }.sorted { $0.number < $1.number }.map { clientLine($0) }.joined()
  }

  var clientViews: [ConnectionView] {
    let waits = waitDeadlines
    return clients.all.filter { !$0.isInternal }.map { client in
      ConnectionView(
        peer: client.peer, name: String(decoding: client.name, as: UTF8.self),
        library: String(decoding: client.libraryName, as: UTF8.self), database: client.database,
        version: client.version, connectedMilliseconds: now - client.connectedMilliseconds,
        idleMilliseconds: now - client.activeMilliseconds, commands: client.commandCount,
        outstanding: client.order.outstanding, isWaiting: waits[client.id] != nil)
    }
  }

  /// Every connection to Redis, for operators.
  var linkViews: [UpstreamView] {
    links.all.map { link in
      let (use, group): (String, LinkGroupKey?) =
        switch link.purpose {
        case .shared(let key): ("shared", key)
        case .spare: ("spare", nil)
        case .dedicated: ("leased", nil)
        case .barrier: ("barrier", nil)
        }
      let state =
        switch link.state {
        case .idle: "idle"
        case .connecting: "connecting"
        case .handshake: "handshake"
        case .ready: "ready"
        }
      return UpstreamView(
        use: use, database: group?.database, version: group?.version, state: state,
        generation: link.generation, inFlight: link.queue.replyCount, deferred: link.deferred.count)
    }
  }

  /// Formats a client as `CLIENT INFO` does.
  func clientLine(_ client: Client) -> String {
    let (age, idle) = (now - client.connectedMilliseconds, now - client.activeMilliseconds)
    let subscriptions = client.pinned.subscriptions
    // The kernel identifies the process behind a Unix socket. The worker does not know TCP
    // addresses.
    let address = client.listenerKind == .tcp ? "?:0" : "unix:\(client.peer?.pid ?? 0)"
    return "id=\(client.number) addr=\(address) name="
      + "\(String(decoding: client.name, as: UTF8.self)) age=\(age / 1000) idle=\(idle / 1000) "
      + "flags=\(flags(client)) db=\(client.database) sub=\(subscriptions.channelCount) "
      + "psub=\(subscriptions.patternCount) ssub=\(subscriptions.shardCount) "
      + "user=default resp=\(client.version.rawValue) "
      + "lib-name=\(String(decoding: client.libraryName, as: UTF8.self)) "
      + "lib-ver=\(String(decoding: client.libraryVersion, as: UTF8.self))\n"
  }

  /// The letters and their order are Redis' (`networking.c`, `catClientInfoString`).
  private func flags(_ client: Client) -> String {
    let letters =
      (client.pinned.subscriptions.isEmpty ? "" : "P") + (client.pinned.isOpen ? "x" : "")
      + (client.pinned.blocking == nil ? "" : "b") + (client.listenerKind == .socket ? "U" : "")
    return letters.isEmpty ? "N" : letters
  }
}
