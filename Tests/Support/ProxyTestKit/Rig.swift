// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP
import Sessions
import Testing

/// The I/O layer of a worker, in memory and with a clock that stands still unless it is moved.
package final class Rig {
  package let worker: Worker
  package var now: Int64 = 10_000 { didSet { worker.nowMicroseconds = now * 1000 } }
  package var masters: [Int: FakeMaster] = [:]
  package var connections: [LinkID: FakeConnection] = [:] { didSet { sortedCache = nil } }
  /// Every turn walks the connections, and sorting them is slow in a debug build.
  private var sortedCache: [(LinkID, FakeConnection)]?
  package var clients: [ClientID: FakeClient] = [:]
  package var reports: [LinkEvent] = []
  /// What other workers would be told to deny.
  package var denied: [PendingRevocation] = []
  package var notes: [SessionNote] = []
  package var notesLeftOut = 0
  /// What the queue of locks would be asked and told.
  package var asks: [HostAsk] = []
  package var workerNotes: [WorkerNote] = []
  /// Databases that Redis refuses, and no longer.
  package var databaseNews: [(number: Int, refusal: String?)] = []
  package var callAnswers: [(UInt64, String)] = []
  package var endings: [Action] = []
  /// Clients that the next daemon has.
  package var handedOver: [(id: ClientID, state: ConnectionState)] = []
  /// Positions of the last answers that clients with locks have not read.
  package var unread: [UInt64] = []
  /// Told of every action before it is carried out.
  package var onAction: ((Action) -> Void)?
  /// Told what links see.
  package var onReport: ((LinkReport) -> Void)?
  package var onClusterReport: ((ClusterReport) -> Void)?
  /// Whether a node accepts connections, by its port.
  package var isReachable: (Int) -> Bool = { _ in true }
  /// Commands handed to connections of another generation than the present one.
  package var staleSends = 0
  package var failovers = FailoverReports()
  /// Whether data wait to be compressed.
  package var isPackingHeld = false
  package var heldPacks: [(ClientID, UInt64, [UInt8])] = []
  /// What went wrong in the rig's own doings.
  package private(set) var complaints: [String] = []
  package var failoverNumber: UInt64 = 0
  package var credentials: Credentials?
  /// Connections are refused.
  package var isRefusing = false
  /// Connections are attempted, without an outcome.
  package var isConnectHeld = false
  package var heldConnects: [(LinkID, NodeAddress)] = []
  package var connectCount = 0
  /// Every id that was ever given to a connection.
  package var usedLinkIDs: Set<LinkID> = []
  private var generation: UInt64 = 0
  /// The generations to which a connection was ready.
  private(set) var readyGenerations: Set<UInt64> = []
  /// All that the worker has said and asked for, in order, for tests that compare two runs; nil: not
  /// kept.
  package var transcript: [String]?
  /// All bytes for each client, in the order of their connections. Not recorded if nil.
  package var replyLog: [[UInt8]]?
  private var digest = TranscriptDigest()

  /// Nothing but the events decides what such a worker does.
  package func makeDeterministic(seed: UInt64) {
    worker.host.random = RandomSource(SimulationRandom(state: seed))
    worker.host.wallClockMicroseconds = { [unowned self] in now * 1000 }
  }

  package init(
    routing: Routing = Routing(), _ change: (inout ProxyConfiguration) -> Void = { _ in }
  ) {
    var configuration = ProxyConfiguration()
    configuration.linksPerGroup = 1
    configuration.sparesMax = 1
    change(&configuration)
    worker = Worker(configuration: configuration, routing: routing)
    worker.host.random = RandomSource(SimulationRandom(state: 1))
    worker.nowMicroseconds = now * 1000
  }

  /// A rig whose worker has a verified master and ready links.
  package static func serving(
    _ master: FakeMaster = FakeMaster(), _ change: (inout ProxyConfiguration) -> Void = { _ in }
  ) -> Rig {
    let rig = Rig(change)
    rig.serve(master)
    return rig
  }

  // MARK: Control plane

  /// A master is verified: another generation.
  package func serve(_ master: FakeMaster, isPumping: Bool = true) {
    generation += 1
    masters[master.port] = master
    announce(.serving(isProvisional: false), master)
    if isPumping { pump() }
  }

  package func announce(
    _ state: MasterView.State, _ master: FakeMaster? = nil, fence: Fence? = nil,
    replicaCount: Int = 2, areReplicasAwaited: Bool = false, heardMilliseconds: Int64? = nil
  ) {
    let address = master.map { NodeAddress(host: "127.0.0.1", port: $0.port) }
    worker.masterChanged(
      MasterView(
        generation: generation, address: address ?? worker.view.address,
        runID: master?.runID ?? worker.view.runID, state: state, fence: fence,
        replicaCount: replicaCount, areReplicasAwaited: areReplicasAwaited,
        failoverNumber: failoverNumber, heardMilliseconds: heardMilliseconds ?? now),
      nowMilliseconds: now)
  }

  /// A failover may be replacing the master: writes wait.
  package func fence(coveredMilliseconds: Int64 = .min) {
    announce(
      .serving(isProvisional: false),
      fence: Fence(
        number: 1, reason: "a failover", sinceMilliseconds: now,
        coveredMilliseconds: coveredMilliseconds))
    pump()
  }

  /// It was given up.
  package func liftFence() {
    announce(.serving(isProvisional: false))
    pump()
  }

  // MARK: Clients

  package func connect(_ peer: Peer? = nil, _ entrance: Entrance = .socket) -> FakeClient {
    let client = FakeClient(
      id: worker.clientConnected(peer: peer, entrance: entrance, nowMilliseconds: now))
    clients[client.id] = client
    client.logIndex = replyLog?.count ?? 0
    replyLog?.append([])
    return client
  }

  /// Sends commands, one a line, words divided by spaces; then everything happens that can.
  @discardableResult package func send(_ client: FakeClient, _ lines: String...) -> [String] {
    push(client, Rig.bytes(lines))
    pump()
    return client.replies()
  }

  /// Sends commands and lets nothing else happen.
  package func push(_ client: FakeClient, _ lines: String...) { push(client, Rig.bytes(lines)) }

  package func push(_ client: FakeClient, _ bytes: [UInt8]) {
    bytes.withUnsafeBytes { worker.clientReceived(client.id, $0, nowMilliseconds: now) }
  }

  package static func bytes(_ lines: [String]) -> [UInt8] {
    var bytes: [UInt8] = []
    for line in lines {
      bytes.writeCommand(line.split(separator: " ").map { $0 == "''" ? "" : String($0) })
    }
    return bytes
  }

  package func leave(_ client: FakeClient, hasUnread: Bool = false) {
    guard clients.removeValue(forKey: client.id) != nil else { return }
    worker.clientClosed(client.id, hasUnread: hasUnread, nowMilliseconds: now)
  }

  // MARK: Links

  /// The process ends its connections, or the network does.
  package func drop(_ connection: FakeConnection, event: LinkEvent = .closed) {
    guard let id = connections.first(where: { $0.value === connection })?.key else { return }
    connections[id] = nil
    worker.linkClosed(id, event: event, nowMilliseconds: now)
  }

  /// All connections to a master are reset; what they had sent is lost with them.
  package func cut(_ master: FakeMaster) {
    for connection in master.readyConnections {
      connection.end()
      drop(connection)
    }
  }

  package func open(_ id: LinkID, _ address: NodeAddress) {
    connectCount += 1
    if !usedLinkIDs.insert(id).inserted { complain("a link id is used for two connections") }
    guard !isRefusing, isReachable(address.port), let master = masters[address.port] else {
      return worker.linkClosed(id, event: .connectFailed, nowMilliseconds: now)
    }
    connections[id] = master.accept()
    worker.linkConnected(id, credentials: credentials, nowMilliseconds: now)
  }

  /// The shared link's connection, in a rig that has one.
  package func shared(_ master: FakeMaster) -> FakeConnection? {
    worker.sharedLink.flatMap { connections[$0] }
  }

  // MARK: Turns

  /// One turn of the event loop.
  package func endTurn() {
    if worker.hasNextTurn { worker.takeNextTurn(nowMilliseconds: now) }
    worker.takeClientOutput { id, bytes in
      transcript?.append("client \(id.slot): \(String(decoding: bytes, as: UTF8.self))")
      digest?.add(bytes, to: Int(id.slot))
      guard let client = clients[id] else { return 0 }
      client.received.append(contentsOf: bytes)
      replyLog?[client.logIndex] += bytes
      if !client.isTaking { client.unsentBytes += bytes.count }
      return client.unsentBytes
    }
    worker.takeLinkOutput { id, bytes in
      transcript?.append("link \(id.slot): \(String(decoding: bytes, as: UTF8.self))")
      digest?.add(bytes, to: -1 - id.slot)
      if worker.generation(of: id) != worker.view.generation { staleSends += 1 }
      connections[id]?.inbox.append(contentsOf: bytes)
      return bytes.count
    }
    worker.takeActions { carryOut($0) }
    worker.takeClusterReports { report in
      if case .link(_, let link) = report { noteGeneration(of: link) }
      onClusterReport?(report)
    }
  }

  private func noteGeneration(of report: LinkReport) {
    if case .ready = report.event { readyGenerations.insert(report.generation) }
  }

  private func carryOut(_ action: Action) {
    transcript?.append("\(action)")
    digest?.add(action)
    onAction?(action)
    switch action {
    case .connect(let id, let address):
      if isConnectHeld { heldConnects.append((id, address)) } else { open(id, address) }
    case .closeLink(let id): connections.removeValue(forKey: id)?.isAbandoned = true
    case .closeClient(let id), .abortClient(let id):
      guard let client = clients[id] else { return }
      client.isClosed = true
      if case .abortClient = action { client.wasAborted = true }
      leave(client)
    case .endInput(let id), .takeLeave(let id): worker.clientInputEnded(id, nowMilliseconds: now)
    case .handOver(let id):
      if let client = clients[id], client.unsentBytes == 0,
        let state = worker.handOver(id, hasUnreadInput: client.hasUnreadInput)
      {
        handedOver.append((id, state))
      }
    case .setReading(let id, let isReading): clients[id]?.isReading = isReading
    case .deny(let revocation): denied.append(revocation)
    case .allow(let revocation): denied.removeAll { $0 == revocation }
    case .pack(let id, let command, let data):
      if isPackingHeld {
        heldPacks.append((id, command, data))
      } else {
        worker.packed(id, command: command, StoredData(packing: data), nowMilliseconds: now)
      }
    case .lock(let ask), .console(let ask): asks.append(ask)
    case .note(let note): workerNotes.append(note)
    case .database(let number, let refusal): databaseNews.append((number, refusal))
    case .driverLock, .handedOverLock, .driverFreed: endings.append(action)
    case .callAnswered(let ticket, let reply): callAnswers.append((ticket, FakeClient.text(reply)))
    case .answerUnread(_, let position): unread.append(position)
    case .connectionGone, .connectionSettled, .processSettled: endings.append(action)
    case .sessionNote(let note, let leftOut):
      notes.append(note)
      notesLeftOut += leftOut
    case .report(let report):
      reports.append(report.event)
      noteGeneration(of: report)
      onReport?(report)
    case .figures(let number, let figures):
      _ = failovers.record(figures, worker: 0, failover: number, nowMilliseconds: now)
    }
  }

  /// What was held so far is compressed.
  package func pack() {
    let held = heldPacks
    heldPacks = []
    for (id, command, data) in held {
      worker.packed(id, command: command, StoredData(packing: data), nowMilliseconds: now)
    }
  }

  /// What a connection has to say arrives, up to so many bytes.
  package func deliver(_ id: LinkID, _ connection: FakeConnection, limit: Int = .max) {
    let bytes = Array(connection.outbox.prefix(limit))
    connection.outbox.removeFirst(bytes.count)
    bytes.withUnsafeBytes { worker.linkReceived(id, $0, nowMilliseconds: now) }
  }

  package var sortedConnections: [(LinkID, FakeConnection)] {
    if let sortedCache { return sortedCache }
    let sorted = connections.keys
      .sorted { $0.slot == $1.slot ? $0.connection < $1.connection : $0.slot < $1.slot }
      .compactMap { id in connections[id].map { (id, $0) } }
    sortedCache = sorted
    return sorted
  }

  /// Lets everything happen that needs no time.
  package func pump() {
    for _ in 0..<10_000 {
      endTurn()
      var hasMoved = false
      for (id, connection) in sortedConnections where connections[id] === connection {
        if connection.run() > 0 { hasMoved = true }
      }
      for (_, master) in masters.sorted(by: { $0.key < $1.key }) {
        for zombie in master.readyConnections where zombie.isAbandoned { zombie.run() }
      }
      for (id, connection) in sortedConnections where connections[id] === connection {
        if !connection.outbox.isEmpty, !connection.master.isHoldingReplies {
          deliver(id, connection)
          hasMoved = true
        }
        if connection.isGone, connection.outbox.isEmpty || connection.master.isHoldingReplies {
          drop(connection)
          hasMoved = true
        }
      }
      if !hasMoved && !worker.hasWork && !worker.hasNextTurn { return }
    }
    let last = masters.values.flatMap { $0.log.suffix(12) }.map { $0.prefix(80) }
    complain("the shard never comes to rest: \(last.joined(separator: "; "))")
  }

  private func complain(_ text: String) {
    complaints.append(text)
    Issue.record("\(text)")
  }

  /// Time passes in steps of the worker's own clock.
  package func advance(_ milliseconds: Int64, step: Int64 = 20) {
    let end = now + milliseconds
    while now < end {
      now = min(end, now + step)
      worker.tick(nowMilliseconds: now)
      pump()
    }
  }

  /// Nothing is held for anyone.
  package func expectNothingHeld(
    _ comment: Comment = "", sourceLocation: SourceLocation = #_sourceLocation
  ) {
    #expect(worker.leftovers == [], comment, sourceLocation: sourceLocation)
  }
}
