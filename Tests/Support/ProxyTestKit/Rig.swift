// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP
import Sessions
import Testing

/// An in-memory I/O layer for one worker, with a clock that advances only when the test moves it.
package final class Rig {
  package let worker: Worker
  package var now: Int64 = 10_000 { didSet { worker.nowMicroseconds = now * 1000 } }
  package var masters: [Int: FakeMaster] = [:]
  package var connections: [LinkID: FakeConnection] = [:] { didSet { sortedCache = nil } }
  /// Every iteration visits the connections in order, and sorting is slow in a debug build.
  private var sortedCache: [(LinkID, FakeConnection)]?
  package var clients: [ClientID: FakeClient] = [:]
  package var reports: [LinkEvent] = []
  /// The revocations that would be broadcast to other workers.
  package var denied: [PendingRevocation] = []
  package var notes: [SessionNote] = []
  package var notesLeftOut = 0
  /// The requests that would go to the host's lock queue or to the console.
  package var asks: [HostAsk] = []
  package var workerNotes: [WorkerNote] = []
  /// Reports that Redis refuses a database, or accepts it again if `refusal` is nil.
  package var databaseReports: [(number: Int, refusal: String?)] = []
  package var callAnswers: [(UInt64, String)] = []
  package var endings: [Action] = []
  /// The clients that were handed over to the new process.
  package var handedOver: [(id: ClientID, state: ConnectionState)] = []
  /// The positions of the last replies that clients holding locks left unread.
  package var unread: [UInt64] = []
  /// Called with each action before it is carried out.
  package var onAction: ((Action) -> Void)?
  /// Called with each link report.
  package var onReport: ((LinkReport) -> Void)?
  package var onClusterReport: ((ClusterReport) -> Void)?
  /// Whether a node accepts connections, by its port.
  package var isReachable: (Int) -> Bool = { _ in true }
  /// The number of writes to connections of an outdated master generation.
  package var staleSends = 0
  package var failovers = FailoverReports()
  /// Whether compression jobs are held until ``pack()`` is called.
  package var isCompressionHeld = false
  package var heldCompressions: [(ClientID, UInt64, [UInt8])] = []
  /// Problems that the rig itself detected, such as a reused link id.
  package private(set) var complaints: [String] = []
  package var failoverNumber: UInt64 = 0
  package var credentials: Credentials?
  /// Whether all connection attempts are refused.
  package var isRefusing = false
  /// Whether connection attempts are left pending in `heldConnects`.
  package var isConnectHeld = false
  package var heldConnects: [(LinkID, NodeAddress)] = []
  package var connectCount = 0
  /// Every id that has been assigned to a connection.
  package var usedLinkIDs: Set<LinkID> = []
  private var generation: UInt64 = 0
  private var servedStore: FakeStore?
  /// The master generations for which a link became ready.
  private(set) var readyGenerations: Set<UInt64> = []
  /// The worker's output and actions in order, for tests that compare two runs. Not recorded if
  /// nil.
  package var transcript: [String]?
  /// All bytes sent to each client, in the order in which they connected. Not recorded if nil.
  package var replyLog: [[UInt8]]?
  private var digest = TranscriptDigest()

  /// Seeds the worker's randomness and ties its wall clock to `now`, so that its behavior depends
  /// only on its input.
  package func makeDeterministic(seed: UInt64) {
    worker.host.random = RandomSource(SimulationRandom(state: seed))
    worker.host.wallClockMicroseconds = { [unowned self] in now * 1000 }
  }

  /// The worker has the daemon's defaults, except for its number of idle connections.
  package init(
    routing: Routing = Routing(), _ change: (inout ProxyConfiguration) -> Void = { _ in }
  ) {
    var configuration = ProxyConfiguration()
    configuration.linksPerGroup = 1
    configuration.sparesMax = 1
    change(&configuration)
    worker = Worker(configuration: configuration, routing: routing)
    if configuration.isExactlyOnce { worker.share(VersionReads()) }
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

  /// Announces `master` as the verified master of a new generation.
  ///
  /// A successor with an empty store stands for a replica that lacks the test's writes. It has the
  /// writers' registrations, which are older, so the absence of their stamps proves that.
  package func serve(_ master: FakeMaster, isPumping: Bool = true) {
    if master.store.values.isEmpty, let previous = servedStore {
      master.store.values[FakeConnection.stamps] = previous.values[FakeConnection.stamps]?
        .filter { !$0.key.contains(":") }
    }
    servedStore = master.store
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
    var view = MasterView(
      generation: generation, address: address ?? worker.view.address,
      runID: master?.runID ?? worker.view.runID, state: state, fence: fence,
      areReplicasAwaited: areReplicasAwaited, failoverNumber: failoverNumber,
      heardMilliseconds: heardMilliseconds ?? now)
    view.setHealthyReplicas(FakeMaster.replicas(count: replicaCount), isCluster: false)
    worker.masterChanged(view, nowMilliseconds: now)
  }

  /// Fences writes, as when a failover may be replacing the master.
  package func fence(coveredMilliseconds: Int64 = .min) {
    announce(
      .serving(isProvisional: false),
      fence: Fence(
        number: 1, reason: "a failover", sinceMilliseconds: now,
        coveredMilliseconds: coveredMilliseconds))
    pump()
  }

  /// Lifts the fence, as when the failover is aborted.
  package func liftFence() {
    announce(.serving(isProvisional: false))
    pump()
  }

  // MARK: Clients

  package func connect(_ peer: Peer? = nil, _ listenerKind: ListenerKind = .socket) -> FakeClient {
    let client = FakeClient(
      id: worker.clientConnected(peer: peer, listenerKind: listenerKind, nowMilliseconds: now))
    clients[client.id] = client
    client.logIndex = replyLog?.count ?? 0
    replyLog?.append([])
    return client
  }

  /// Sends one command per line, with arguments separated by spaces. Then runs until idle and
  /// returns the new replies.
  @discardableResult package func send(_ client: FakeClient, _ lines: String...) -> [String] {
    push(client, Rig.bytes(lines))
    pump()
    return client.replies()
  }

  /// Passes commands to the worker without running the event loop.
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

  /// Closes one link, as the server or the network would.
  package func drop(_ connection: FakeConnection, event: LinkEvent = .closed) {
    guard let id = connections.first(where: { $0.value === connection })?.key else { return }
    connections[id] = nil
    worker.linkClosed(id, event: event, nowMilliseconds: now)
  }

  /// Resets all connections to a master. Data in flight is lost.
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

  // MARK: Event loop

  /// Finishes one event-loop iteration: collects the worker's output and carries out its actions.
  package func endIteration() {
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
    case .endInput(let id), .finishDraining(let id):
      worker.clientInputEnded(id, nowMilliseconds: now)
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
      if isCompressionHeld {
        heldCompressions.append((id, command, data))
      } else {
        worker.packed(id, command: command, StoredData(packing: data), nowMilliseconds: now)
      }
    case .lock(let ask), .console(let ask): asks.append(ask)
    case .note(let note): workerNotes.append(note)
    case .database(let number, let refusal): databaseReports.append((number, refusal))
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

  /// Completes the held compression jobs.
  package func pack() {
    let held = heldCompressions
    heldCompressions = []
    for (id, command, data) in held {
      worker.packed(id, command: command, StoredData(packing: data), nowMilliseconds: now)
    }
  }

  /// Delivers up to `limit` bytes of a connection's pending output to the worker.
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

  /// Runs the worker and the fake servers until they are idle, without advancing the clock.
  package func pump() {
    for _ in 0..<10_000 {
      endIteration()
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
    complain("the worker never becomes idle: \(last.joined(separator: "; "))")
  }

  private func complain(_ text: String) {
    complaints.append(text)
    Issue.record("\(text)")
  }

  /// Advances the clock in steps, ticking the worker and running until idle after each step.
  package func advance(_ milliseconds: Int64, step: Int64 = 20) {
    let end = now + milliseconds
    while now < end {
      now = min(end, now + step)
      worker.tick(nowMilliseconds: now)
      pump()
    }
  }

  /// Expects that the worker has no leftover state for any client or request.
  package func expectNothingHeld(
    _ comment: Comment = "", sourceLocation: SourceLocation = #_sourceLocation
  ) {
    #expect(worker.leftovers == [], comment, sourceLocation: sourceLocation)
  }
}
