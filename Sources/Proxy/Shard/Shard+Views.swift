// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

// How things stand: for operators, metrics and tests.
extension Shard {
  /// Counts, and how things stand.
  public var statistics: ShardStatistics {
    var result = figures(of: meter.counts)
    result.inFlight = budget.commands
    result.inFlightBytes = budget.commandBytes + budget.inputBytes
    result.unreadBytes = budget.outputBytes
    result.linksReady = links.all.reduce(0) { $0 + ($1.isReady ? 1 : 0) }
    let waits = waitDeadlines
    result.waiting = waits.count
    // 0: it is not set.
    result.firstDeadlineMilliseconds = waits.values.filter { $0 > 0 }.min()
    result.oldestSentMilliseconds =
      links.all.filter(\.isShared)
      .compactMap { $0.queue.entries.first { $0.kind.hasPosition }?.sentMicroseconds }
      .min().map { $0 / 1000 }
    return result
  }

  /// Who waits for a master, and until when: with a command that was not taken, or was sent and is
  /// to be sent again. Whoever waits for a lock does not wait for the master.
  private var waitDeadlines: [ClientID: Int64] {
    var deadlines: [ClientID: Int64] = [:]
    for client in clients.all where isWaiting(client) {
      deadlines[client.id] = client.deadlineMilliseconds
    }
    for link in links.all {
      for command in link.deferred.commands where isCounted(command) {
        deadlines[command.due.client] = min(
          deadlines[command.due.client] ?? .max, command.deadlineMilliseconds)
      }
    }
    return deadlines
  }

  /// Counts of all the host's shards, for `INFO`.
  var hostFigures: ShardStatistics { host.statistics(figures(of: meter.counts)) }

  /// Whether there is a verified master and the data connections of all shards work.
  func isUsable(_ figures: ShardStatistics) -> Bool {
    view.isServing && links.hasConnected && figures.connectionProblem == nil
  }

  private func figures(of counters: ShardStatistics) -> ShardStatistics {
    var result = counters
    result.connectionProblem = connectionProblem
    result.clients = connectedCount
    result.blocked = clients.all.count { $0.pinned.blocking != nil }
    return result
  }

  /// Whether something is waiting that ends soon, so that ``tick(nowMilliseconds:)`` must be called
  /// often.
  public var isRestless: Bool {
    waiting.hasOthersThanForMaster || !held.isEmpty || !natives.waiters.isEmpty
      || !memory.answers.askers.isEmpty
      || !exits.isEmpty || !waiting.guesses.isEmpty || budget.hasUnfinished || budget.hasHeldBack
      || waiting.isDraining
      || view.isServing && links.all.contains { $0.state != .ready || !$0.deferred.isEmpty }
  }

  /// Whether something waits for a master, or for the end of a fence. The control plane ends such a
  /// wait, and its deadline is seconds away.
  public var awaitsMaster: Bool { !view.isServing || waiting.count(.master) > 0 }

  /// Whether a replica has yet to confirm the end of sessions.
  public var hasOwnWork: Bool { natives.hasOwnWork }

  /// Whether Redis has yet to answer something.
  public var isOwedReplies: Bool {
    budget.commands > 0 || links.all.contains { !$0.queue.isEmpty }
  }

  /// Clients, without those in whose names the daemon runs its own commands.
  var connectedCount: Int { clients.count - natives.ownClients.count - natives.absent.count }

  /// A line for each connection as `CLIENT LIST` has it.
  public func clientLines(_ filter: ClientFilter) -> String {
    clients.all.filter { client in
      !client.isInternal
        && filter.fits(
          uid: client.peer?.uid ?? .max, number: client.number,
          isSubscribed: !client.pinned.subscriptions.isEmpty)
    }.map { clientLine($0) }.joined()
  }

  /// Every connection, for operators.
  public var connections: [ConnectionView] {
    let waits = waitDeadlines
    return clients.all.filter { !$0.isInternal }.map { client in
      ConnectionView(
        peer: client.peer, name: String(decoding: client.name, as: UTF8.self),
        library: String(decoding: client.libraryName, as: UTF8.self), database: client.database,
        version: client.version, connectedMilliseconds: now - client.connectedMilliseconds,
        idleMilliseconds: now - client.activeMilliseconds, commands: client.commandCount,
        outstanding: client.order.outstanding,
        isWaiting: waits[client.id] != nil)
    }
  }

  /// Every connection to Redis, for operators.
  public var upstreams: [UpstreamView] {
    links.all.map { link in
      let (use, group): (String, LinkGroupKey?) =
        switch link.purpose {
        case .shared(let key): ("shared", key)
        case .spare: ("spare", nil)
        case .leased: ("leased", nil)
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
        generation: link.generation, inFlight: link.queue.replyCount,
        deferred: link.deferred.count)
    }
  }

  /// The connection of the first shared link, in use or not.
  package var sharedLink: LinkID? {
    links.all.first { $0.isShared }?.id
  }

  /// The generation of the master that a connection leads to; nil for one that is given up.
  package func generation(of id: LinkID) -> UInt64? { links[id]?.generation }

  /// What is still held for clients, in words; empty once all have been answered.
  package var leftovers: [String] {
    var found: [String] = []
    if budget.commands != 0 { found.append("\(budget.commands) commands in flight") }
    if budget.commandBytes != 0 { found.append("\(budget.commandBytes) bytes in flight") }
    for link in links.all {
      for entry in link.queue.entries where entry.kind.hasPosition {
        found.append("\(entry.kind) on a \(link.purpose) link that is \(link.state)")
      }
      if !link.deferred.isEmpty {
        found.append("\(link.deferred.count) put off at a \(link.purpose) link")
      }
    }
    if !held.isEmpty { found.append("\(held.items.count) replies held") }
    let input = clients.all.reduce(0) { $0 + $1.heldInputBytes }
    if budget.inputBytes != input {
      found.append("\(budget.inputBytes) bytes of input, \(input) are there")
    }
    for client in clients.all {
      if client.deferred.count != 0 { found.append("\(client.deferred.count) commands put off") }
      if client.inFlightBytes != 0 { found.append("\(client.inFlightBytes) bytes of one client") }
      if !client.order.isSettled {
        let wait = client.block.map { "\($0)" } ?? "nothing"
        found.append("a client is owed \(client.order.outstanding) and waits for \(wait)")
      } else if let wait = client.block, wait != .closing {
        found.append("a client is owed nothing and waits for \(wait)")
      }
    }
    return found
  }

  /// Where the counts of what is held differ from what is there, in words; always empty, unless
  /// there is a bug.
  package var miscounts: [String] {
    var (commands, bytes) = (held.items.count, held.items.reduce(0) { $0 + $1.command.count })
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
    for client in clients.all { bytes += client.natives.all.reduce(0) { $0 + $1.keptBytes } }
    var found: [String] = []
    if commands != budget.commands {
      found.append("\(budget.commands) in flight, \(commands) found")
    }
    if bytes != budget.commandBytes {
      found.append("\(budget.commandBytes) bytes in flight, \(bytes) found")
    }
    let unread = clients.all.reduce(0) { $0 + $1.unreadBytes }
    if unread != budget.outputBytes {
      found.append("\(budget.outputBytes) bytes unread, \(unread) found")
    }
    let upstream = links.all.reduce(0) { $0 + $1.input.count }
    if upstream != budget.upstreamBytes {
      found.append("\(budget.upstreamBytes) bytes of unfinished replies, \(upstream) found")
    }
    let replicated = clients.all.count { $0.durability.isReplicated }
    if replicated != held.replicatedClients {
      found.append("\(held.replicatedClients) replicated, \(replicated) found")
    }
    return found
  }

  /// As `CLIENT INFO` has it.
  func clientLine(_ client: Client) -> String {
    let (age, idle) = (now - client.connectedMilliseconds, now - client.activeMilliseconds)
    let subscriptions = client.pinned.subscriptions
    // The kernel tells the process behind a Unix-domain socket; of TCP the shard knows no address.
    let address = client.entrance == .tcp ? "?:0" : "unix:\(client.peer?.pid ?? 0)"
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
      + (client.pinned.blocking == nil ? "" : "b") + (client.entrance == .socket ? "U" : "")
    return letters.isEmpty ? "N" : letters
  }
}
