// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Opening connections to the master, choosing one for a client, and queuing commands on it.
extension Upstream {
  /// Makes the links that are missing, and connects those without a connection.
  func makeLinks() {
    guard view.isServing else { return }
    for key in [home, sessionGroup]
    where pool.group(key) == nil && (key == home || pool.databases.refusal(of: key) != nil) {
      // The settings name this database, so its links come back without a client's request.
      if pool.databases.mayAsk(key, now: now) {
        pool.addGroup(key, count: configuration.linksPerGroup, for: self)
      }
    }
    makeSpares()
    // Open only the necessary spares while the master may be dead.
    let count = pool.all.contains(where: \.isReady) ? pool.spareCount : neededSpareCount
    for link in pool.all.lazy.filter({ $0.purpose == .spare }).prefix(count) { connect(link) }
    for link in pool.all where link.purpose != .spare { connect(link) }
  }

  /// Database and protocol version of a client that has chosen neither.
  private var home: LinkGroupKey { LinkGroupKey(database: configuration.database, version: .two) }

  /// Where sessions live, whatever database a client has selected.
  var sessionGroup: LinkGroupKey {
    LinkGroupKey(database: Int(configuration.sessions.database), version: .two)
  }

  func addGroup(_ key: LinkGroupKey) {
    pool.addGroup(key, count: configuration.linksPerGroup, for: self)
    makeLinks()
  }

  func connect(_ link: Link) {
    guard link.state == .idle, view.isServing, link.connectMilliseconds <= now,
      let address = view.address, pool.mayConnect(link)
    else { return }
    links.number(link)
    link.phase = .connecting
    link.generation = view.generation
    link.progressMilliseconds = now
    if case .shared(let key) = link.purpose {
      link.prepared = key
    } else {
      // If Redis refuses the configured database, clients of other databases are still served.
      link.prepared =
        pool.databases.refusal(of: home) == nil ? home : LinkGroupKey(database: 0, version: .two)
    }
    context.outbox.append(.connect(link.id, address))
  }

  /// Opens spare connections: one per waiting client, at least one, and enough to reach `sparesMax`
  /// together with the dedicated ones. On a new master, the unneeded ones are opened gradually.
  func makeSpares() {
    guard view.isServing else { return }
    lacksDescriptors =
      pool.dedicated[.blocking] >= configuration.dedicatedMax && context.host.lacksDescriptors()
    let needed = neededSpareCount
    let size = context.drain.isActive ? 0 : pool.poolSize(of: sparesMax, at: now)
    while pool.spareCount < needed || pool.spareCount + pool.dedicated.total < size, mayAddSpare {
      connect(pool.make(.spare, for: self))
    }
  }

  /// At most one budget's worth of spares connects at a time, which the reserved descriptors cover.
  private var mayAddSpare: Bool {
    pool.spareCount < configuration.dedicatedMax
      && pool.spareCount + pool.dedicated.total < configuration.dedicatedMax
        + configuration.blockingMax
  }

  private var neededSpareCount: Int {
    let waiting = waiters.dedicatedLinks.count(where: admits)
    // A transaction that has begun cannot be handed over, so it connects even during a shutdown.
    if context.drain.isActive { return waiting }
    return max(waiting + waiters.count(.moving), min(1, sparesMax))
  }

  func admits(_ claim: DedicatedClaim) -> Bool {
    pool.dedicated.admits(claim, configuration) && !(lacksDescriptors && claim.budget == .blocking)
  }

  /// Every host connects to every shard of a cluster, so spares are opened only once they are used.
  private var sparesMax: Int {
    configuration.cluster == nil || pool.hasDedicated ? configuration.sparesMax : 0
  }

  /// Whether the link serves a configured database, so that the daemon is not ready without it.
  func isRequired(_ link: Link) -> Bool {
    link.purpose == .shared(home) || link.purpose == .shared(sessionGroup)
  }

  func noteFailedAttempt(_ link: Link, _ event: LinkEvent) {
    guard isRequired(link) else { return }
    let since = pool.problem?.sinceMilliseconds ?? now
    pool.problem = ConnectionProblem(event, sinceMilliseconds: since)
  }

  /// Why this worker cannot serve requests although there is a verified master.
  var currentProblem: ConnectionProblem? {
    guard view.isServing else { return nil }
    if let error = pool.databases.refusal(of: home) {
      return ConnectionProblem(database: home.database, error: error)
    }
    guard let problem = pool.problem else { return nil }
    return pool.all.contains { isRequired($0) && !$0.isReady } ? problem : nil
  }

  func report(_ link: Link, _ event: LinkEvent) {
    report(LinkReport(generation: link.generation, event: event))
  }

  /// Notes that Redis refuses a database, and its error. The host is notified if the settings name
  /// the database.
  func refuseDatabase(_ key: LinkGroupKey, _ text: String) {
    let isNews = pool.databases.recordRefusal(key, text, now: now)
    guard isNews, [home.database, sessionGroup.database].contains(key.database) else { return }
    context.outbox.append(.database(key.database, refusal: text))
  }

  /// The link that a client's session commands travel on.
  func sessionLink(of client: Client) -> Link? {
    let key = sessionGroup
    if let link = client.sessionLink, link.purpose == .shared(key), pool.has(link) { return link }
    var group = pool.group(key)
    if group == nil, view.isServing, pool.databases.mayAsk(key, now: now) {
      addGroup(key)
      group = pool.group(key)
    }
    guard let group, !group.isEmpty else { return nil }
    return group[client.linkChoice % group.count]
  }

  /// Whether a stale connection may still execute this client's commands. The link that it belonged
  /// to must kill it first.
  func mayStillExecute(_ client: Client) -> Bool {
    if client.link?.staleConnections.isEmpty == false { return true }
    if client.sessionLink?.staleConnections.isEmpty == false { return true }
    if mayStillExecuteSessionWrites(of: client) { return true }
    return client.cluster?.lanes.contains {
      $0.client.upstream === self && mayStillExecute($0.client)
    } ?? false
  }

  /// Calls `body` with the command as it is sent to Redis (``CommandRewrites``).
  func withRewrites<Result>(
    _ index: CommandIndex?, _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer,
    _ body: (UnsafeRawBufferPointer) -> Result
  ) -> Result {
    if stampState.hasRegistered, let index, reader.hiddenStamps.applies(to: index),
      context.hasFittingArity(index, arguments),
      let rewritten = HiddenStamps.rewritten(table[index].name, arguments, hiding: stampState.keys)
    {
      return rewritten.withUnsafeBytes(body)
    }
    guard let rewrites = configuration.rewrites, let index,
      let rewritten = rewrites.rewritten(table[index].name, arguments)
    else { return body(frame) }
    return rewritten.withUnsafeBytes(body)
  }

  /// Queues a command that takes a position in its client's order.
  func send(
    _ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind, on link: Link,
    isPlainWrite: Bool = false
  ) {
    let position = client.order.issue()
    let isSilent = context.consumeReplyMode(client)
    context.budget.charge(client, frame.count)
    noteSender(client.id, on: link)
    // `ASKING` before `MULTI` covers the whole transaction.
    if client.isAsking, kind == .transactionBegin || client.pinned.transaction == .none {
      sendAsking(for: client, on: link)
    }
    enqueue(
      frame, client.id, position, kind, on: link, isSilent: isSilent,
      traffic: client.dedicatedLink == nil ? context.meter.currentClass : .pinned,
      arePlainWrites: isPlainWrite)
    context.meter.sent()
  }

  /// Lets the next command use a slot that the node is still importing.
  func sendAsking(for client: Client, on link: Link) {
    [UInt8].command(["ASKING"]).withUnsafeBytes {
      enqueue($0, link.isShared ? .nobody : client.id, 0, .own, on: link)
    }
  }

  /// - Parameter count: How many commands `frame` contains. A large command is always alone.
  func enqueue(
    _ frame: UnsafeRawBufferPointer, _ client: ClientID, _ position: UInt64, _ kind: EntryKind,
    on link: Link, isSilent: Bool = false, isSingle: Bool = false, traffic: TrafficClass? = nil,
    count: UInt32 = 1, arePlainWrites: Bool = false
  ) {
    if link.queue.isEmpty { link.progressMilliseconds = now }
    if frame.count > [UInt8].keptBytesMax, let command = context.outbox.part(frame) {
      let entry = InFlightEntry(
        client: client, position: position, byteCount: command.count, count: 1, answered: 0,
        kind: kind, isSilent: isSilent, traffic: traffic,
        sentMicroseconds: context.meter.nowMicroseconds)
      link.queue.append(large: command, as: entry)
    } else {
      link.queue.append(
        frame, client: client, position: position, kind: kind, isSilent: isSilent,
        isSingle: isSingle, traffic: traffic,
        nowMicroseconds: context.meter.nowMicroseconds, count: count, arePlainWrites: arePlainWrites
      )
    }
    context.outbox.queue(link)
  }

  /// A link counts as shared when one client's command follows another's.
  @inline(__always) func noteSender(_ client: ClientID, on link: Link) {
    guard link.lastClient != client else { return }
    if link.lastClient != .nobody { link.sharedMilliseconds = now }
    link.lastClient = client
  }

  func sendPing(_ link: Link) {
    if case .dedicated = link.purpose { return }
    let ping = [UInt8].command(["PING"])
    ping.withUnsafeBytes { enqueue($0, .nobody, 0, .own, on: link) }
  }

  /// Whether links for another database may be opened, after closing unused groups if necessary.
  /// For new databases that cleanup is rate-limited, so that a client that tries every number
  /// cannot open many connections.
  func hasRoomForGroup(isKnown: Bool = false) -> Bool {
    if pool.groupCount >= configuration.groupsMax,
      isKnown || now - pool.groupsCheckedMilliseconds >= Databases.retryMilliseconds
    {
      closeIdleGroups()
    }
    return pool.groupCount < configuration.groupsMax
  }

  /// Closes the links of databases and protocol versions that no client still uses. Those of the
  /// configured databases stay.
  func closeIdleGroups() {
    var used: Set<LinkGroupKey> = [home, sessionGroup, sessionGroup.forWrites]
    for client in routedClients {
      used.formUnion([client.group, client.group.forWrites])
      if client.block == .master, let awaited = client.awaitedGroup { used.insert(awaited) }
    }
    for link in pool.takeIdleGroups(but: used, at: now) { closeLink(link, event: nil) }
  }
}
