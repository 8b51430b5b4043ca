// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Failover
import Glibc
import NIOCore
import Proxy
import RESP
import Sessions

/// Runs one worker on its thread: moves bytes between the sockets and `Worker`, and executes the
/// worker's actions.
///
/// Output is buffered during each event-loop iteration and flushed at the end, with one write per
/// socket.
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
  /// Clients that will be closed once they have read their remaining replies.
  private var closing: [ClientConnection] = []
  /// How long a closing connection stays open while the client reads nothing. It is capped during
  /// shutdown, because the new process's clients are waiting for this one to exit.
  var lingerMilliseconds: Int64 {
    worker.isDraining
      ? min(1_000, configuration.lingerMilliseconds) : configuration.lingerMilliseconds
  }
  /// The clients for commands that the daemon sends itself.
  private var inner = InnerClients()
  /// Work deferred until the worker finishes its current work.
  private var later: [() -> Void] = []
  /// A serial queue that compresses large session payloads.
  let packing = DispatchQueue(label: "packing")
  private var ticks = TickPace()
  private var health = LinkHealth()
  /// The latest time at which this thread expected to start its next iteration.
  private var dueMilliseconds = Int64.max
  private var pace = RequestPace()
  /// When the current iteration began.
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
    let statistics = shared.statistics
    if configuration.proxy.isExactlyOnce { worker.share(shared.versionReads) }
    worker.share(shared.routes)
    worker.requireKeyFormatChecks()
    worker.host.acknowledgesRevocations = true
    worker.host.rememberLogout = { [recent = shared.revocations.recent] in
      recent.add($0, isExplicit: $1)
    }
    worker.host.processFacts = { .now }
    worker.host.nextClientNumber = { statistics.nextClient() }
    worker.host.statistics = { statistics.sum($0, of: index) }
    worker.host.holdsLock = { [locks = shared.locks] in !locks.held(by: $0, from: index).isEmpty }
    worker.host.withGuessLimit = { statistics.withGuessLimit($0) }
    worker.host.lacksDescriptors = { [reserve = shared.descriptors] in reserve.isInUse }
    worker.host.groupsOf = { [unowned self] in connection($0)?.peerGroups() ?? [] }
    woken(eventCount: 0)
  }

  deinit { buffer.deallocate() }

  // MARK: Event-loop iterations

  func woken(eventCount: Int) {
    readClock()
    turnMicroseconds = worker.nowMicroseconds
    if eventCount > 0 { ticks.disturbed(nowMilliseconds: nowMilliseconds) }
  }

  /// Also detects a gap since the last reading, because a thread can stall in mid-iteration.
  private func readClock() {
    let (now, lastMilliseconds) = (NIODeadline.now().uptimeNanoseconds, nowMilliseconds)
    worker.nowMicroseconds = Int64(now / 1000)
    nowMilliseconds = Int64(now / 1_000_000)
    if nowMilliseconds - dueMilliseconds > LinkEvent.stallMilliseconds {
      worker.stalled(nowMilliseconds: nowMilliseconds)
    } else if nowMilliseconds - lastMilliseconds > LinkEvent.quietMilliseconds {
      worker.wasQuiet(nowMilliseconds: nowMilliseconds)
    }
    dueMilliseconds = nowMilliseconds
  }

  func turn() -> Int64 {
    if nowMilliseconds >= ticks.nextMilliseconds { tick() }
    if worker.hasNextTurn { worker.takeNextTurn(nowMilliseconds: nowMilliseconds) }
    repeat {
      // Handle socket events first, because a request written to a lost connection counts as sent.
      var due: [() -> Void] = []
      swap(&due, &later)
      for body in due { body() }
      handOut()
    } while worker.hasWork || !later.isEmpty
    let untilTick = max(0, ticks.nextMilliseconds - nowMilliseconds)
    let wait = worker.hasNextTurn ? 0 : worker.isDelayingWrites ? min(1, untilTick) : untilTick
    dueMilliseconds = nowMilliseconds + wait
    return wait
  }

  /// May tick sooner, because ticks move subscribers to the new master and retry its links.
  func masterChanged(_ view: MasterView) {
    worker.masterChanged(view, nowMilliseconds: nowMilliseconds)
    if worker.isRestless { ticks.expedite(nowMilliseconds: nowMilliseconds) }
  }

  func clusterChanged(_ view: ClusterView) {
    worker.clusterChanged(view, nowMilliseconds: nowMilliseconds)
    if worker.isRestless { ticks.expedite(nowMilliseconds: nowMilliseconds) }
  }

  var isGathering: Bool { pace.isGathering(turnMicroseconds) }

  private func tick() {
    worker.tick(nowMilliseconds: nowMilliseconds)
    health.check(
      worker, index: index, shared, nowMilliseconds: nowMilliseconds, note: configuration.note)
    shared.statistics.publish(worker.statistics, of: index)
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
    // Close links first, so a departed client's blocking pop cannot consume a value pushed now.
    worker.takeActions { self.carryOut($0) }
    worker.takeClusterReports { self.configuration.clusterReport($0) }
    worker.takeLinkOutput { id, bytes in self.links[id]?.write(bytes) ?? bytes.count }
  }

  // MARK: Events from sockets

  /// Starts accepting connections from a listening socket.
  func listen(_ descriptor: CInt, _ listenerKind: ListenerKind) {
    acceptors.append(
      Acceptor(descriptor, poller: poller) { [unowned self] in accept($0, listenerKind) })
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

  private func accept(_ descriptor: CInt, _ listenerKind: ListenerKind) {
    guard !shared.descriptors.isAmongLast(descriptor) else {
      _ = worker.refuseConnection().withUnsafeBytes {
        send(descriptor, $0.baseAddress, $0.count, CInt(MSG_NOSIGNAL))
      }
      close(descriptor)
      return
    }
    let place = shared.placement.chooseWorker(acceptedBy: index)
    if place == index {
      serve(descriptor, listenerKind)
    } else {
      shared.placement.hand(descriptor, listenerKind, to: place)
    }
  }

  /// Serves a client on a connected descriptor. ``Placement`` has already counted the client.
  ///
  /// - Parameter state: The connection state handed over by the old process, or nil for a new
  ///   client.
  func serve(_ descriptor: CInt, _ listenerKind: ListenerKind, _ state: ConnectionState? = nil) {
    let connection = ClientConnection(
      descriptor, listenerKind, worker: self, poller: poller, buffer: buffer)
    guard let id = connection.id else { return shared.placement.clientGone(index) }
    guard var state else {
      if shared.descriptors.contains(descriptor) { worker.clientUsesReservedDescriptor(id) }
      return
    }
    _ = connection.write(&state.output)
    worker.clientTakenOver(id, state, nowMilliseconds: nowMilliseconds)
  }

  func clientConnected(
    _ connection: ClientConnection, _ listenerKind: ListenerKind, peer: Peer?
  ) -> ClientID {
    let needsGroups = configuration.proxy.access?.needsGroups ?? false
    let groups = needsGroups ? connection.peerGroups() : []
    let known = peer.map {
      Peer(
        pid: $0.pid, uid: $0.uid, gid: $0.gid, processKey: shared.processes.key(of: $0.pid),
        groups: groups)
    }
    let id = worker.clientConnected(
      peer: known, listenerKind: listenerKind, nowMilliseconds: nowMilliseconds)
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

  /// Handles a closed client socket. The worker is notified after it finishes its current work.
  func clientClosed(_ id: ClientID, _ connection: ClientConnection, hasUnread: Bool) {
    shared.placement.clientGone(index)
    if clients[Int(id.slot)] === connection { clients[Int(id.slot)] = nil }
    later.append { [self] in
      worker.clientClosed(id, hasUnread: hasUnread, nowMilliseconds: nowMilliseconds)
    }
  }

  /// Returns false if the worker no longer needs this connection.
  func linkConnected(_ id: LinkID) -> Bool {
    guard worker.isCurrent(id) else { return false }
    worker.linkConnected(
      id, credentials: configuration.credentials(), nowMilliseconds: nowMilliseconds)
    return true
  }

  func linkReceived(_ id: LinkID, _ bytes: UnsafeRawBufferPointer) {
    // A write fence compares a reply's arrival time with the time of a control plane query. With a
    // stale clock, a reply could appear to have arrived before the query.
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

  // MARK: Internal commands

  /// Sends a command as a client would, but without a connection.
  func askItself(_ words: [String]) -> EventLoopFuture<RESPValue> {
    let promise = loop.makePromise(of: RESPValue.self)
    let id = worker.clientConnected(
      peer: nil, listenerKind: .inside, nowMilliseconds: nowMilliseconds)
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

  /// Closes everything immediately.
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
    case .finishDraining(let id): finishDraining(id)
    case .handOver(let id): handOver(id)
    case .setReading(let id, let isReading): connection(id)?.setReading(isReading)
    case .report(let report): self.report(report)
    case .deny(let revocation): save(revocation, in: shared.revocations, from: index)
    case .allow(let revocation): shared.revocations.remove(revocation, from: index)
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
    case .note(let note): configuration.note(.worker(note))
    case .sessionNote(let note, let leftOut): configuration.note(.session(note, leftOut: leftOut))
    case .database(let number, let refusal):
      shared.databases.note(number, refusal: refusal, from: index, configuration.note)
    case .figures(let number, let statistics):
      shared.reports.record(
        statistics, worker: index, failover: number, nowMilliseconds: nowMilliseconds)
    }
  }

  private func finishDraining(_ id: ClientID) {
    // The client may have sent a request since this action was queued, and must get its reply.
    guard worker.isBetweenRequests(id), let connection = connection(id),
      connection.finishDraining(nowMilliseconds: nowMilliseconds)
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
      // Before writing, most drivers check whether a connection is closed, but not whether it still
      // accepts requests. Read the remaining input immediately: usually there is none, so the
      // connection closes before the driver's next write.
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
      timeoutMilliseconds: configuration.connectTimeoutMilliseconds,
      failureCount: worker.failureCount(of: id))
  }
}
