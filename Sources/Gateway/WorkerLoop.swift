// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Failover
import Glibc
import NIOCore
import Proxy
import RESP
import Sessions

/// One worker on its thread: moves bytes between sockets and `Worker`, and carries its actions out.
///
/// The output of a turn is gathered and leaves at its end, in one write for each socket.
final class WorkerLoop: ReactorWork {
  let loop: Reactor
  let worker: Worker
  private(set) var configuration: GatewayConfiguration
  private let poller: Poller
  private let index: Int
  private let shared: SharedParts
  private let report: @Sendable (LinkReport) -> Void

  private var clients: [ClientConnection?] = []
  private var links: [LinkID: LinkConnection] = [:]
  private var acceptors: [Acceptor] = []
  /// Clients that are closed once they have read their last replies.
  private var closing: [ClientConnection] = []
  /// How long a client may read nothing while its connection is being closed. When the daemon
  /// stops, clients of the next one wait for that.
  var lingerMilliseconds: Int64 {
    worker.isDraining
      ? min(1_000, configuration.lingerMilliseconds) : configuration.lingerMilliseconds
  }
  /// The daemon's own questions.
  private var inner = InnerClients()
  /// Work that must wait until the worker's current work is done.
  private var later: [() -> Void] = []
  /// Compresses sessions' large data, one after another.
  let packing = DispatchQueue(label: "packing")
  private var ticks = TickPace()
  private var health = LinkHealth()
  /// When this thread meant to take its next turn, at the latest.
  private var dueMilliseconds = Int64.max
  private var pace = RequestPace()
  /// When this turn began.
  private var turnMicroseconds: Int64 = 0
  private(set) var nowMilliseconds: Int64 = 0
  /// The buffer that all sockets of this thread read into.
  private let buffer = UnsafeMutableRawBufferPointer.allocate(
    byteCount: StreamSocket.readBytesMax, alignment: 16)

  init(
    loop: Reactor, poller: Poller, index: Int, configuration: GatewayConfiguration,
    shared: SharedParts, report: @escaping @Sendable (LinkReport) -> Void
  ) {
    self.loop = loop
    self.poller = poller
    self.index = index
    self.shared = shared
    self.configuration = configuration
    self.report = report
    worker = Worker(configuration: configuration.proxy)
    let figures = shared.figures
    worker.host.acknowledgesDenials = true
    worker.host.processFacts = { .now }
    worker.host.nextClientNumber = { figures.nextClient() }
    worker.host.statistics = { figures.sum($0, of: index) }
    worker.host.holdsLock = { [locks = shared.locks] in !locks.held(by: $0, from: index).isEmpty }
    worker.host.withGuessLimit = { figures.withGuessLimit($0) }
    worker.host.groupsOf = { [unowned self] in connection($0)?.peerGroups() ?? [] }
    woken(eventCount: 0)
  }

  deinit { buffer.deallocate() }

  // MARK: The thread's turns

  func woken(eventCount: Int) {
    readClock()
    turnMicroseconds = worker.nowMicroseconds
    if eventCount > 0 { ticks.disturbed(nowMilliseconds: nowMilliseconds) }
  }

  /// Also notices a gap since the last reading: a thread may be held up in the middle of a turn.
  private func readClock() {
    let (now, lastMilliseconds) = (NIODeadline.now().uptimeNanoseconds, nowMilliseconds)
    worker.nowMicroseconds = Int64(now / 1000)
    nowMilliseconds = Int64(now / 1_000_000)
    if nowMilliseconds - dueMilliseconds > LinkEvent.standstillMilliseconds {
      worker.stoodStill(nowMilliseconds: nowMilliseconds)
    } else if nowMilliseconds - lastMilliseconds > LinkEvent.quietMilliseconds {
      worker.wasQuiet(nowMilliseconds: nowMilliseconds)
    }
    dueMilliseconds = nowMilliseconds
  }

  func turn() -> Int64 {
    if nowMilliseconds >= ticks.nextMilliseconds { tick() }
    if worker.hasNextTurn { worker.takeNextTurn(nowMilliseconds: nowMilliseconds) }
    repeat {
      // Events of sockets come first: a request that is handed to a lost connection counts as sent.
      var due: [() -> Void] = []
      swap(&due, &later)
      for body in due { body() }
      handOut()
    } while worker.hasWork || !later.isEmpty
    let wait = worker.hasNextTurn ? 0 : max(0, ticks.nextMilliseconds - nowMilliseconds)
    dueMilliseconds = nowMilliseconds + wait
    return wait
  }

  /// Ticks move subscribers to a new master, and try its links again.
  func masterChanged(_ view: MasterView) {
    worker.masterChanged(view, nowMilliseconds: nowMilliseconds)
    if worker.isRestless { ticks.hurry(nowMilliseconds: nowMilliseconds) }
  }

  var isGathering: Bool { pace.isGathering(turnMicroseconds) }

  private func tick() {
    worker.tick(nowMilliseconds: nowMilliseconds)
    health.check(
      worker, index: index, shared, nowMilliseconds: nowMilliseconds, note: configuration.note)
    if configuration.shards > 1 { shared.figures.publish(worker.statistics, of: index) }
    for link in Array(links.values) { link.expire(nowMilliseconds: nowMilliseconds) }
    closing.removeAll { $0.closeAfterWriting(nowMilliseconds: nowMilliseconds) }
    for acceptor in acceptors where acceptor.isPaused { acceptor.resume() }
    let lockWait = index == 0 ? shared.locks.tick() : nil
    ticks.ticked(
      isRestless: lockWait.map { $0 < 200 } ?? false || worker.isRestless,
      mayRest: lockWait == nil && closing.isEmpty && !worker.isOwedReplies && !worker.hasOwnWork
        && !worker.awaitsMaster && !acceptors.contains { $0.isPaused },
      checkIdleMilliseconds: configuration.proxy.checkIdleMilliseconds,
      nowMilliseconds: nowMilliseconds)
  }

  private func handOut() {
    worker.takeClientOutput { id, bytes in
      switch self.inner.receive(id, bytes) {
      case .notOne: return self.connection(id)?.write(&bytes) ?? 0
      case .more: break
      case .answered(let reply, let promise):
        self.closeInner(id)
        promise.succeed(reply)
      }
      return 0
    }
    // Closed first: a pop whose client has gone must not take what is pushed now.
    worker.takeActions { self.carryOut($0) }
    worker.takeLinkOutput { id, bytes in self.links[id]?.write(bytes) ?? bytes.count }
  }

  // MARK: Events from sockets

  /// Takes connections from a listening socket.
  func listen(_ descriptor: CInt, _ entrance: Entrance) {
    acceptors.append(
      Acceptor(descriptor, poller: poller) { [unowned self] in accept($0, entrance) })
  }

  func stopListening() {
    for acceptor in acceptors { acceptor.stop() }
    acceptors = []
  }

  func stopListening(_ descriptor: CInt) {
    for acceptor in acceptors where acceptor.descriptor == descriptor {
      acceptor.finish(countMax: Int(SOMAXCONN))
    }
    acceptors.removeAll { $0.descriptor == descriptor }
  }

  private func accept(_ descriptor: CInt, _ entrance: Entrance) {
    let place = shared.placement.chooseWorker(acceptedBy: index)
    if place == index {
      serve(descriptor, entrance)
    } else {
      shared.placement.hand(descriptor, entrance, to: place)
    }
  }

  /// Serves a client on a connected descriptor. ``Placement`` has counted the client already.
  ///
  /// - Parameter state: What a client of the daemon before has set; nil: the client is new.
  func serve(_ descriptor: CInt, _ entrance: Entrance, _ state: ConnectionState? = nil) {
    let connection = ClientConnection(
      descriptor, entrance, worker: self, poller: poller, buffer: buffer)
    guard let id = connection.id else { return shared.placement.clientGone(index) }
    guard var state else { return }
    _ = connection.write(&state.output)
    worker.clientTakenOver(id, state, nowMilliseconds: nowMilliseconds)
  }

  func clientConnected(
    _ connection: ClientConnection, _ entrance: Entrance, peer: Peer?
  ) -> ClientID {
    let needsGroups = configuration.proxy.access?.needsGroups ?? false
    let groups = needsGroups ? connection.peerGroups() : []
    let known = peer.map {
      Peer(
        pid: $0.pid, uid: $0.uid, gid: $0.gid, processKey: shared.processes.key(of: $0.pid),
        groups: groups)
    }
    let id = worker.clientConnected(
      peer: known, entrance: entrance, nowMilliseconds: nowMilliseconds)
    let slot = Int(id.slot)
    while clients.count <= slot { clients.append(nil) }
    clients[slot] = connection
    return id
  }

  func clientReceived(
    _ id: ClientID, _ bytes: UnsafeRawBufferPointer, seenIn: inout UInt32
  ) {
    pace.countRequest(turnMicroseconds, seenIn: &seenIn)
    worker.clientReceived(id, bytes, nowMilliseconds: nowMilliseconds)
  }

  func clientWritable(_ id: ClientID, _ isWritable: Bool) {
    later.append { [self] in
      worker.clientWritable(id, isWritable, nowMilliseconds: nowMilliseconds)
    }
  }

  func clientTook(_ id: ClientID, unsentBytes: Int) {
    worker.clientTook(id, unsentBytes: unsentBytes, nowMilliseconds: nowMilliseconds)
  }

  func clientInputEnded(_ id: ClientID) {
    worker.clientInputEnded(id, nowMilliseconds: nowMilliseconds)
  }

  /// A client's socket is closed. The worker is told after its current work.
  func clientClosed(_ id: ClientID, _ connection: ClientConnection, hasUnread: Bool) {
    shared.placement.clientGone(index)
    if clients[Int(id.slot)] === connection { clients[Int(id.slot)] = nil }
    later.append { [self] in
      worker.clientClosed(id, hasUnread: hasUnread, nowMilliseconds: nowMilliseconds)
    }
  }

  /// Returns false where the worker no longer wants this connection.
  func linkConnected(_ id: LinkID) -> Bool {
    guard worker.isCurrent(id) else { return false }
    worker.linkConnected(
      id, credentials: configuration.credentials(), nowMilliseconds: nowMilliseconds)
    return true
  }

  func linkReceived(_ id: LinkID, _ bytes: UnsafeRawBufferPointer) {
    // A write fence compares the time of a reply with that of a question by the control plane. With
    // an old time a reply could pass for one that came before the question.
    readClock()
    worker.linkReceived(id, bytes, nowMilliseconds: nowMilliseconds)
  }

  func linkWritable(_ id: LinkID, _ isWritable: Bool) {
    later.append { [self] in worker.linkWritable(id, isWritable) }
  }

  func linkClosed(_ id: LinkID, _ event: LinkEvent) {
    links[id] = nil
    later.append { [self] in
      guard worker.isCurrent(id) else { return }
      worker.linkClosed(id, event: event, nowMilliseconds: nowMilliseconds)
    }
  }

  // MARK: Questions of the daemon itself

  /// Sends a command as a client would, but without a connection.
  func askItself(_ words: [String]) -> EventLoopFuture<RESPValue> {
    let promise = loop.makePromise(of: RESPValue.self)
    let id = worker.clientConnected(
      peer: nil, entrance: .inside, nowMilliseconds: nowMilliseconds)
    let request = inner.begin(id, words, promise)
    request.withUnsafeBytes { worker.clientReceived(id, $0, nowMilliseconds: nowMilliseconds) }
    return promise.futureResult
  }

  private func endInner(_ id: ClientID) {
    guard let promise = inner.end(id) else { return }
    closeInner(id)
    promise.succeed(.error("ERR holdfastd is shutting down or has too many clients"))
  }

  private func closeInner(_ id: ClientID) {
    later.append { [self] in worker.clientClosed(id, nowMilliseconds: nowMilliseconds) }
  }

  func reconfigure(_ configuration: GatewayConfiguration) {
    self.configuration = configuration
    worker.reconfigure(configuration.proxy)
  }

  /// Closes everything at once.
  func stop() {
    stopListening()
    for id in inner.ids { endInner(id) }
    for case let connection? in clients { connection.close() }
    for link in links.values { link.abort() }
    links = [:]
  }

  func end() { stop() }

  // MARK: Actions

  private func carryOut(_ action: Action) {
    switch action {
    case .connect(let id, let address): connect(id, address)
    case .closeLink(let id): links.removeValue(forKey: id)?.abort()
    case .closeClient(let id):
      endInner(id)
      if let connection = connection(id),
        !connection.closeAfterWriting(nowMilliseconds: nowMilliseconds)
      {
        closing.append(connection)
      }
    case .abortClient(let id):
      endInner(id)
      connection(id)?.close()
    case .endInput(let id): endInput(id)
    case .takeLeave(let id): takeLeave(id)
    case .handOver(let id): handOver(id)
    case .setReading(let id, let isReading): connection(id)?.setReading(isReading)
    case .report(let report): self.report(report)
    case .deny(let denial): save(denial, in: shared.denials, from: index)
    case .allow(let denial): shared.denials.remove(denial, from: index)
    case .pack(let id, let command, let data): pack(data, of: id, command)
    case .lock(let ask): shared.locks.ask(ask, isInherited: shared.hasEnded(ask.peer), from: index)
    case .console(let ask): askConsole(ask)
    case .driverLock(let id, let peer, let lock):
      shared.locks.driverTook(lock, id, peer, isInherited: shared.hasEnded(peer), from: index)
    case .handedOverLock(let id, let peer, let lock):
      shared.locks.takeOver(lock, id, peer, from: index)
    case .driverFreed(let name): shared.locks.driverFreed(name, from: index)
    case .callAnswered(let ticket, let reply): shared.locks.callAnswered(ticket, reply, from: index)
    case .answerUnread(let id, let position): shared.locks.answerUnread(id, position, from: index)
    case .connectionGone(let id): shared.locks.connectionGone(id, from: index)
    case .connectionSettled(let id): shared.locks.connectionSettled(id, from: index)
    case .processSettled(let key): shared.locks.processSettled(key, from: index)
    case .note(let note): configuration.note(.shard(note))
    case .sessionNote(let note, let leftOut): configuration.note(.session(note, leftOut: leftOut))
    case .database(let number, let refusal):
      shared.databases.note(number, refusal: refusal, from: index, configuration.note)
    case .figures(let number, let figures):
      shared.reports.record(
        figures, worker: index, failover: number, nowMilliseconds: nowMilliseconds)
    }
  }

  private func takeLeave(_ id: ClientID) {
    // It may have sent something in this very turn, after that was decided: its reply must arrive.
    guard worker.isBetweenRequests(id), let connection = connection(id),
      connection.takeLeave(nowMilliseconds: nowMilliseconds)
    else { return }
    closing.append(connection)
  }

  private func handOver(_ id: ClientID) {
    guard let connection = connection(id), connection.mayBeHandedOver,
      var state = worker.handOver(id, hasUnreadInput: connection.hasUnreadInput)
    else { return }
    state.locks = shared.locks.held(by: id, from: index)
    shared.placement.clientGone(index)
    clients[Int(id.slot)] = nil
    guard let released = connection.release() else { return }
    state.output = released.unsent
    configuration.handOver(released.descriptor, state)
  }

  private func endInput(_ id: ClientID) {
    later.append { [self] in
      // Most drivers check whether a connection is closed before they write, but not whether it
      // still takes requests. The rest is read at once: as a rule nothing is left, and the
      // connection closes before the next write.
      if let connection = connection(id), connection.endInput() {
        connection.readRest()
      } else {
        clientInputEnded(id)
      }
    }
  }

  private func connection(_ id: ClientID) -> ClientConnection? {
    let slot = Int(id.slot)
    guard slot < clients.count, let connection = clients[slot], connection.id == id else {
      return nil
    }
    return connection
  }

  private func connect(_ id: LinkID, _ address: NodeAddress) {
    let link = LinkConnection(id, worker: self, poller: poller, buffer: buffer)
    links[id] = link
    link.open(
      address, configuration.tls, shared.relay, configuration.names,
      nowMilliseconds: nowMilliseconds,
      timeoutMilliseconds: configuration.connectTimeoutMilliseconds)
  }
}
