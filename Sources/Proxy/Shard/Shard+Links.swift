// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Connections to the master: asked for, chosen for a client, and given commands.
extension Shard {
  /// Makes the links that are missing, and connects those without a connection.
  func makeLinks() {
    guard view.isServing else { return }
    for key in [home, nativeGroup]
    where links.group(key) == nil && (key == home || links.databases.refusal(of: key) != nil) {
      // The settings name this database, so its links come back without a client's request.
      if links.databases.mayAsk(key, now: now) {
        links.addGroup(key, count: configuration.linksPerGroup, configuration.replyLimits)
      }
    }
    makeSpares()
    // A master that may be dead is tried by no more spares than are needed.
    let count = links.all.contains(where: \.isReady) ? links.spareCount : neededSpareCount
    for link in links.all.lazy.filter({ $0.purpose == .spare }).prefix(count) { connect(link) }
    for link in links.all where link.purpose != .spare { connect(link) }
  }

  /// Database and protocol version of a client that has chosen neither.
  var home: LinkGroupKey { LinkGroupKey(database: configuration.database, version: .two) }

  /// Where sessions live, whatever database a client has selected.
  var nativeGroup: LinkGroupKey {
    LinkGroupKey(database: Int(configuration.sessions.database), version: .two)
  }

  func addGroup(_ key: LinkGroupKey) {
    links.addGroup(key, count: configuration.linksPerGroup, configuration.replyLimits)
    makeLinks()
  }

  func connect(_ link: Link) {
    guard link.state == .idle, view.isServing, link.connectMilliseconds <= now,
      let address = view.address, links.mayConnect(link)
    else { return }
    links.name(link)
    link.state = .connecting
    link.generation = view.generation
    link.progressMilliseconds = now
    if case .shared(let key) = link.purpose {
      link.prepared = key
    } else {
      // If Redis refuses the configured database, clients of other databases are still served.
      link.prepared =
        links.databases.refusal(of: home) == nil ? home : LinkGroupKey(database: 0, version: .two)
    }
    outbox.append(.connect(link.id, address))
  }

  func greet(_ link: Link, credentials: Credentials?, isReset: Bool) {
    link.handshake = LinkHandshake(
      name: configuration.connectionName, version: link.prepared.version,
      database: link.prepared.database, credentials: credentials,
      expectedRunID: view.runID,
      predecessors: link.predecessors.toEnd(runID: view.runID), isReset: isReset,
      request: &link.greeting)
    link.handshake?.acceptsBusyNode = ["SCRIPT|KILL", "FUNCTION|KILL"].contains(
      where: configuration.opened.contains)
    link.state = .handshake
    link.progressMilliseconds = now
    outbox.queue(link)
  }

  /// Makes the connection that asks about replicas, when it is first needed.
  private func makeBarrierLink() {
    guard links.barrier == nil, held.needsBarrier else { return }
    _ = links.make(.barrier, configuration.replyLimits)
  }

  /// Makes spare connections: one for each client that waits, at least one, and `sparesMax`
  /// together with the leased ones. A new master gets those that nobody waits for one by one.
  func makeSpares() {
    guard view.isServing else { return }
    let needed = neededSpareCount
    let pool = links.poolSize(of: configuration.sparesMax, at: now)
    while !waiting.isDraining,
      links.spareCount < needed || links.spareCount + links.leasedCount < pool,
      links.spareCount + links.leasedCount < configuration.leasesMax
    {
      connect(links.make(.spare, configuration.replyLimits))
    }
  }

  private var neededSpareCount: Int {
    let greediest = links.greediestProcess(of: configuration.leasesMax)
    return max(
      waiting.count(.lease, but: greediest) + waiting.count(.moving),
      min(1, configuration.sparesMax))
  }

  /// Whether the link serves a configured database, so that the daemon is not ready without it.
  func isRequired(_ link: Link) -> Bool {
    link.purpose == .shared(home) || link.purpose == .shared(nativeGroup)
  }

  /// Records that a connection ended before its handshake was complete.
  func noteFailedAttempt(_ link: Link, _ event: LinkEvent) {
    guard isRequired(link) else { return }
    let since = links.problem?.sinceMilliseconds ?? now
    links.problem = ConnectionProblem(event, sinceMilliseconds: since)
  }

  /// Why this shard cannot serve requests although there is a verified master.
  package var connectionProblem: ConnectionProblem? {
    guard view.isServing else { return nil }
    if let error = links.databases.refusal(of: home) {
      return ConnectionProblem(database: home.database, error: error)
    }
    guard let problem = links.problem else { return nil }
    return links.all.contains { isRequired($0) && !$0.isReady } ? problem : nil
  }

  func report(_ link: Link, _ event: LinkEvent) {
    outbox.append(.report(LinkReport(generation: link.generation, event: event)))
  }

  /// Notes that Redis refuses a database, and its error. The host is told if the settings name the
  /// database.
  func refuseDatabase(_ key: LinkGroupKey, _ text: String) {
    let isNews = links.databases.recordRefusal(key, text, now: now)
    guard isNews, [home.database, nativeGroup.database].contains(key.database) else { return }
    outbox.append(.database(key.database, refusal: text))
  }

  // MARK: Where a client's commands go

  /// The link for a client's commands. It never changes while replies to the client are due.
  func sharedLink(of client: Client) -> Link? {
    if let link = client.link {
      guard client.order.isSettled, link.isBusy, client.nativeLink == nil,
        let other = links.lessBusy(than: link, in: client.group)
      else { return link }
      client.link = other
      return other
    }
    let key = client.group
    if links.group(key) == nil, view.isServing, links.databases.mayAsk(key, now: now) {
      addGroup(key)
    }
    guard let group = links.group(key), !group.isEmpty else { return nil }
    client.link = group[client.linkChoice % group.count]
    return client.link
  }

  /// The link that a client's native commands travel on.
  func nativeLink(of client: Client) -> Link? {
    let key = nativeGroup
    if let link = client.nativeLink, link.purpose == .shared(key), links.has(link) { return link }
    var group = links.group(key)
    if group == nil, view.isServing, links.databases.mayAsk(key, now: now) {
      addGroup(key)
      group = links.group(key)
    }
    guard let group, !group.isEmpty else { return nil }
    return group[client.linkChoice % group.count]
  }

  /// Whether a given-up connection may still execute commands of this client. The client's shared
  /// link must end that connection first.
  func mayStillExecute(_ client: Client) -> Bool {
    client.link.map { !$0.predecessors.isEmpty } ?? false
  }

  /// Leases a connection to a client. False: the connection must be prepared first.
  func lease(_ link: Link, to client: Client) -> Bool {
    links.lease(link, to: client)
    defer { makeSpares() }
    return prepare(link, for: client)
  }

  /// Brings a leased connection to its client's database and protocol. False: the client waits for
  /// Redis' answer, as a command sent before it might run in another database.
  func prepare(_ link: Link, for client: Client) -> Bool {
    if link.prepared.version != client.version {
      setUp(link, client, ["HELLO", "\(client.version.rawValue)"])
    }
    if link.prepared.database != client.database {
      setUp(link, client, ["SELECT", "\(client.database)"])
    }
    return link.prepared == client.group
  }

  /// Sends a command of the daemon's own that a client's next command needs.
  func setUp(_ link: Link, _ client: Client, _ command: [String]) {
    var bytes: [UInt8] = []
    bytes.writeCommand(command)
    bytes.withUnsafeBytes { enqueue($0, client.id, 0, .setup, on: link) }
  }

  // MARK: Sending

  /// Calls `body` with the command as it is sent to Redis (``Repairs``).
  func withRepairs<Result>(
    _ index: CommandIndex, _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer,
    _ body: (UnsafeRawBufferPointer) -> Result
  ) -> Result {
    guard let repairs = configuration.repairs,
      let repaired = repairs.repaired(table[index].name, arguments)
    else { return body(frame) }
    return repaired.withUnsafeBytes(body)
  }

  /// Queues a command that takes a position in its client's order.
  func send(
    _ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind, on link: Link
  ) {
    let position = client.order.issue()
    let isSilent = consumeReplyMode(client)
    budget.charge(client, frame.count)
    noteSender(client.id, on: link)
    enqueue(
      frame, client.id, position, kind, on: link, isSilent: isSilent,
      traffic: client.lease == nil ? meter.takenClass : .pinned)
    meter.sent()
  }

  /// Queues a command on a link, for a client or for the daemon itself.
  func enqueue(
    _ frame: UnsafeRawBufferPointer, _ client: ClientID, _ position: UInt64, _ kind: EntryKind,
    on link: Link, isSilent: Bool = false, isSingle: Bool = false, traffic: TrafficClass? = nil
  ) {
    if link.queue.isEmpty { link.progressMilliseconds = now }
    if frame.count > [UInt8].keptBytesMax, let command = outbox.part(frame) {
      let entry = InFlightEntry(
        client: client, position: position, byteCount: command.count, count: 1, answered: 0,
        kind: kind, isSilent: isSilent, traffic: traffic, sentMicroseconds: meter.nowMicroseconds)
      link.queue.append(large: command, as: entry)
    } else {
      link.queue.append(
        frame, client: client, position: position, kind: kind, isSilent: isSilent,
        isSingle: isSingle || held.isInspecting, traffic: traffic,
        nowMicroseconds: meter.nowMicroseconds)
    }
    outbox.queue(link)
  }

  /// Notes whose command goes onto a link. Behind another client's command the link counts as
  /// shared.
  @inline(__always)
  func noteSender(_ client: ClientID, on link: Link) {
    guard link.lastClient != client else { return }
    if link.lastClient != .nobody { link.sharedMilliseconds = now }
    link.lastClient = client
  }

  func sendPing(_ link: Link) {
    if case .leased = link.purpose { return }
    var ping: [UInt8] = []
    ping.writeCommand(["PING"])
    ping.withUnsafeBytes { enqueue($0, .nobody, 0, .own, on: link) }
  }

  /// Asks how far replication is, if there is anything to ask for and no question is under way.
  func askReplicas() {
    guard let count = held.wantedReplicas(view, at: now) else { return }
    guard let link = links.barrier else {
      makeBarrierLink()
      return makeLinks()
    }
    guard link.isReady, view.isServing else { return }
    let commands = held.ask(for: count, view, at: now)
    for (index, command) in commands.enumerated() {
      let kind: EntryKind = index == commands.count - 1 ? .barrier : .barrierMark
      command.withUnsafeBytes { enqueue($0, .nobody, 0, kind, on: link) }
    }
  }

  func setDurability(_ client: Client, _ durability: Durability) {
    held.setDurability(client, durability)
    if durability.isReplicated {
      makeBarrierLink()
      makeLinks()
    }
  }
}
