// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import NIOSSL
import Proxy
import RESP
import Sessions

/// The data plane: the listening sockets and the workers that serve their clients.
package final class Gateway: Sendable {
  private let workers: [NIOLoopBound<WorkerLoop>]
  private let reactors: [Reactor]
  private let shared: SharedParts
  /// Nil without a usable state directory.
  package let clusterIdentityFile: ClusterIdentityFile?
  package let history: HostHistory
  private let listeners = NIOLockedValueBox(Listeners())

  private struct Listeners {
    var descriptors: [(socket: CInt, isKept: Bool)] = []
    var channels: [any Channel] = []
  }

  /// Starts the workers, each on its own thread. `report` is called on those threads.
  ///
  /// - Parameter group: The event loops that handle TLS.
  package init(
    configuration: GatewayConfiguration, group: any EventLoopGroup,
    report: @escaping @Sendable (LinkReport) -> Void
  ) async throws {
    ProcessFacts.begin()
    let directory = try Self.stateDirectory(configuration)
    let shared = SharedParts(configuration, directory, group: group)
    self.shared = shared
    clusterIdentityFile = directory.map { ClusterIdentityFile($0) }
    var workers: [NIOLoopBound<WorkerLoop>] = []
    var reactors: [Reactor] = []
    for index in 0..<configuration.workerCount {
      var reactor: Reactor?
      workers.append(
        await withCheckedContinuation { made in
          reactor = Reactor.start(named: "worker \(index)") { reactor, poller in
            let worker = WorkerLoop(
              loop: reactor, poller: poller, index: index, configuration: configuration,
              shared: shared, report: report)
            made.resume(returning: NIOLoopBound(worker, eventLoop: reactor))
            return worker
          }
        })
      if let reactor { reactors.append(reactor) }
    }
    self.workers = workers
    self.reactors = reactors
    history = HostHistory(directory, workers: workers, reports: shared.reports)
    shared.placement.setWorkers(workers)
    shared.revocations.setWorkers(
      workers, hasPlainIDs: configuration.proxy.sessions.idStorage == .plain)
    shared.locks.setWorkers(workers)
  }

  /// Returns the state directory, or nil if it is unset or unusable. An unusable directory is
  /// logged, and the daemon runs without it.
  private static func stateDirectory(
    _ configuration: GatewayConfiguration
  ) throws(ListenError) -> StateDirectory? {
    guard let path = configuration.stateDirectory else { return nil }
    do throws(StateDirectory.Problem) {
      return try StateDirectory(path)
    } catch {
      switch error {
      case .unusable(let reason):
        configuration.note(.revocationsNotSaved(reason))
        return nil
      case .inUse(let pid):
        throw ListenError(
          description: "state directory \(path) is in use by another holdfastd"
            + "\(pid.map { " (pid \($0))" } ?? ""): stop it, or give each daemon its own "
            + "directory (StateDirectory= in the unit, or the STATE_DIRECTORY variable)")
      }
    }
  }

  /// Serves clients on a bound, listening socket and takes ownership of it.
  ///
  /// - Parameter isKept: Whether another process keeps the socket open after the daemon exits. If
  ///   not, clients still in the backlog at shutdown are accepted and served.
  package func serve(listening descriptor: CInt, isKept: Bool = false) {
    serve(descriptor, .socket, isKept: isKept)
  }

  private func serve(_ descriptor: CInt, _ listenerKind: ListenerKind, isKept: Bool) {
    Self.neverBlock(descriptor)
    listeners.withLockedValue { $0.descriptors.append((descriptor, isKept)) }
    for worker in workers {
      worker.eventLoop.execute { worker.value.listen(descriptor, listenerKind) }
    }
  }

  /// A descriptor opened by another process may be in blocking mode.
  private static func neverBlock(_ descriptor: CInt) {
    _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
  }

  /// Serves a client handed over by the old process and takes ownership of its descriptor.
  package func takeOver(_ descriptor: CInt, _ state: ConnectionState) {
    Self.neverBlock(descriptor)
    let placement = shared.placement
    placement.hand(descriptor, .socket, state, to: placement.chooseWorker(acceptedBy: 0))
  }

  /// Stops accepting clients on a socket passed to ``serve(listening:isKept:)``, and closes it.
  package func stopServing(listening descriptor: CInt) async throws {
    let isServed = listeners.withLockedValue { listeners in
      let index = listeners.descriptors.firstIndex { $0.socket == descriptor }
      return index.map { listeners.descriptors.remove(at: $0) } != nil
    }
    // A second call would close a descriptor number that may have been reused.
    guard isServed else { return }
    // Refuse new connections. On TCP, this would also drop the clients in the backlog.
    if ListeningAddress(of: descriptor).isUnix { shutdown(descriptor, CInt(SHUT_RD)) }
    for worker in workers {
      try await worker.eventLoop.submit { worker.value.stopListening(descriptor) }.get()
    }
    close(descriptor)
  }

  /// Serves clients on a TCP port and returns its address. Throws a ``ListenError`` if it cannot
  /// listen on the port.
  ///
  /// - Parameter handedOver: A socket that is already listening on that address, if any.
  package func serve(
    _ listener: TCPListener, handedOver: CInt?, backlog: Int32
  ) async throws -> ListeningAddress {
    let descriptor = try handedOver ?? LoopbackListener.open(listener, backlog: backlog)
    let address = ListeningAddress(of: descriptor)
    guard let tls = listener.tls else {
      serve(descriptor, .tcp, isKept: handedOver != nil)
      return address
    }
    let placement = shared.placement
    do {
      let channel = try await shared.relay.serve(descriptor, tls) { descriptor in
        placement.hand(descriptor, .tcp, to: placement.chooseWorker(acceptedBy: 0))
      }
      listeners.withLockedValue { $0.channels.append(channel) }
      return address
    } catch {
      throw ListenError(description: "cannot serve on tcp.address \(address): \(error)")
    }
  }

  /// Gives every worker the new view of the master. Never blocks.
  package func publish(_ view: MasterView) {
    // The lock queue goes first, or it could refuse a lock that a worker passes on with this view.
    shared.locks.masterChanged(view)
    for worker in workers { worker.eventLoop.execute { worker.value.masterChanged(view) } }
  }

  /// Gives every worker the new view of the cluster. Never blocks.
  package func publish(_ view: ClusterView) {
    shared.locks.clusterChanged(view)
    for worker in workers { worker.eventLoop.execute { worker.value.clusterChanged(view) } }
  }

  /// The last published view of the master, or of a cluster's shard.
  package func view(ofShard shard: Int?) -> MasterView { shared.locks.view(ofShard: shard) }

  /// Records a failover's timeline for `HOLDFAST.FAILOVERS`, and repeats logouts after a loss.
  ///
  /// - Parameter nowMilliseconds: The current time on the clock that the timeline uses.
  package func record(_ timeline: FailoverTimeline, nowMilliseconds: Int64) {
    guard shared.reports.record(timeline, nowMilliseconds: nowMilliseconds) else { return }
    history.mayHaveLostWrites(in: timeline)
    shared.revocations.repeatRecent()
  }

  /// Returns the reports of recent failovers and outages, and passes any changes to the workers.
  package func refreshReports() -> FailoverReports {
    let (reports, hasNews) = shared.reports.read()
    guard hasNews else { return reports }
    for worker in workers { worker.eventLoop.execute { worker.value.reportsChanged(reports) } }
    return reports
  }

  /// Pushes an event to every client that is watching events.
  package func push(_ event: RESPValue) {
    for worker in workers { worker.eventLoop.execute { worker.value.pushEvent(event) } }
  }

  /// Applies the settings that can change while clients are connected.
  package func reconfigure(_ configuration: GatewayConfiguration) {
    for worker in workers { worker.eventLoop.execute { worker.value.reconfigure(configuration) } }
    shared.locks.reconfigure(configuration.locks, sessions: configuration.proxy.sessions)
    shared.locks.requireReplicas(configuration.proxy.replicasNeededToWrite)
  }

  /// Reauthenticates open connections to Redis with the current password.
  package func credentialsChanged() {
    for worker in workers { worker.eventLoop.execute { worker.value.credentialsChanged() } }
  }

  /// Whether data connections have been failing for a while. Does not wake the workers.
  package var areLinksFailing: Bool { shared.linkFailures.isActive }

  /// Whether Redis rejects the current password while open connections still use an earlier one.
  package var isPasswordRejected: Bool { shared.passwordRejections.isActive }

  /// The configured databases that Redis refuses to select, each with the reason it gave.
  package var refusedDatabases: [(number: Int, reason: String)] { shared.databases.refused }

  /// Returns a snapshot of every client connection.
  package func connections() async throws -> [ConnectionView] {
    var all: [ConnectionView] = []
    for worker in workers {
      all += try await worker.eventLoop.submit { worker.value.worker.connections }.get()
    }
    return all
  }

  /// Returns the output of `CLIENT LIST`.
  package func clientLines(_ filter: ClientFilter) async throws -> String {
    var text = ""
    for worker in workers {
      text += try await worker.eventLoop.submit { worker.value.worker.clientLines(filter) }.get()
    }
    return text
  }

  /// Returns a snapshot of every connection to Redis.
  package func upstreams() async throws -> [UpstreamView] {
    var all: [UpstreamView] = []
    for worker in workers {
      all += try await worker.eventLoop.submit { worker.value.worker.upstreams }.get()
    }
    return all
  }

  /// Returns the combined traffic of all workers.
  package func traffic() async throws -> Traffic? {
    var sum: Traffic?
    for worker in workers {
      let one = try await worker.eventLoop.submit { worker.value.worker.traffic }.get()
      if sum == nil { sum = one } else { sum? += one }
    }
    return sum
  }

  /// Sends a command as a client would, but without a connection.
  package func ask(_ words: [String]) async throws -> RESPValue {
    let worker = workers[0]
    return try await worker.eventLoop.flatSubmit { worker.value.askItself(words) }.get()
  }

  /// Counts of locks granted and released since startup.
  package var lockStatistics: LockStatistics { shared.locks.statistics }

  /// Some of the locks for which a client of this host waits.
  package func contendedLocks(countMax: Int) -> [LockView] {
    shared.locks.contended(countMax: countMax)
  }

  /// Calls `answered` on each worker's event loop. A hung worker never calls it.
  package func checkLiveness(_ answered: @escaping @Sendable () -> Void) {
    for worker in workers { worker.eventLoop.execute { answered() } }
  }

  /// How many file descriptors the daemon needs for everything except clients.
  package var reservedDescriptorCount: Int { shared.descriptors.wantedCount }

  /// The number of clients that have failed to complete a TLS handshake since startup.
  package var unfinishedHandshakes: Int { shared.relay.handshakes.unfinishedCount }

  /// The commands accepted for Redis, as of each worker's last tick. This wakes no worker.
  package var recentCommandCount: UInt64 { shared.statistics.commandCount }

  /// The number of workers.
  package var workerCount: Int { workers.count }

  /// The most dedicated connections that one worker recently had to one master.
  package func dedicatedCount(in budget: DedicatedBudget) -> Int {
    shared.statistics.dedicatedCount(in: budget)
  }

  /// Returns the combined statistics of all workers.
  package func statistics() async throws -> WorkerStatistics {
    var sum = WorkerStatistics()
    for worker in workers {
      sum += try await worker.eventLoop.submit { worker.value.worker.statistics }.get()
    }
    return sum
  }

  /// Stops accepting clients, waits up to `drainMilliseconds` for in-flight requests to finish, and
  /// then closes everything.
  package func stop(drainMilliseconds: Int64) async throws {
    for (descriptor, isKept) in listeners.withLockedValue({ $0.descriptors }) where !isKept {
      try await stopServing(listening: descriptor)
    }
    // Clear the list, or a second call would close descriptor numbers that may have been reused.
    let listening = listeners.withLockedValue { listeners in
      defer { listeners = Listeners() }
      return listeners
    }
    for channel in listening.channels { try? await channel.close() }
    for worker in workers {
      try await worker.eventLoop.submit { worker.value.stopListening() }.get()
    }
    for (descriptor, _) in listening.descriptors { close(descriptor) }
    for worker in workers { worker.eventLoop.execute { worker.value.drain() } }
    shared.locks.stop()
    try await waitUntilDrained(milliseconds: drainMilliseconds)
    for worker in workers { worker.eventLoop.execute { worker.value.endDrain() } }
    // Clients that are still waiting get an error, which takes only a moment to send.
    try await waitUntilDrained(milliseconds: 200)
    for worker in workers {
      try await worker.eventLoop.submit { worker.value.stop() }.get()
    }
    shared.processes.stop()
    await shared.revocations.flush()
    await shared.reports.flush()
    await clusterIdentityFile?.flush()
  }

  /// Stops the worker threads. The gateway must not be used afterward.
  package func end() {
    for reactor in reactors { reactor.stop() }
  }

  private func waitUntilDrained(milliseconds: Int64) async throws {
    let deadline = NIODeadline.now() + .milliseconds(milliseconds)
    while NIODeadline.now() < deadline, try await !isDrained() {
      try await Task.sleep(for: .milliseconds(10))
    }
  }

  private func isDrained() async throws -> Bool {
    for worker in workers {
      let isDrained = try await worker.eventLoop.submit { worker.value.worker.isDrained }.get()
      if !isDrained { return false }
    }
    return true
  }
}
