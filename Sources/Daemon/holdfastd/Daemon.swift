// SPDX-License-Identifier: Apache-2.0
import BuildInfo
import CLinux
import Failover
import Gateway
import Glibc
import Logging
import NIOCore
import NIOPosix
import Operations
import Proxy
import Resolver
import Monitor
import ServiceLifecycle
import Settings
import Systemd
import UnixSignals
import Wording

/// Assembles and runs the daemon's components. The monitor publishes the current master to the
/// gateway, the gateway reports its link events to the monitor, and both log to the journal.
struct Daemon {
  private static let closingTimeMax = Duration.milliseconds(250)

  let live: LiveSettings

  /// Serves until SIGTERM or SIGINT, then drains.
  func run() async throws {
    let activated = try SocketActivation.sockets()
    let settings = live.current
    prepareProcess()
    let wiring = try Wiring(settings: settings)
    let events = EventLog(
      Journal(minimumPriority: wiring.minimumPriority, format: settings.logFormat))
    Self.logWarnings(of: settings, events)
    let troubles = Troubles()
    let names = NameResolver(note: { events.tell($0, troubles) })
    names.map(settings.redis.addressMap)
    for one in wiring.secrets.all {
      one.telling { [key = one.key] in events.tell($0, of: key, troubles) }
    }
    let controlLoops = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    // TLS runs on a dedicated thread, so that neither a burst of handshakes nor heavy traffic
    // delays the control plane. HTTP has its own thread too, because other hosts can reach it.
    let relayLoops = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let webLoops =
      settings.metrics.listen == nil ? nil : MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let console = ConsoleHolder()
    let store = DescriptorStore()

    let reports = AsyncStream.makeStream(
      of: LinkReport.self, bufferingPolicy: .bufferingNewest(1024))
    let clusterReports = AsyncStream.makeStream(
      of: ClusterReport.self, bufferingPolicy: .bufferingNewest(1024))
    let completed: @Sendable (GatewayConfiguration) -> GatewayConfiguration = {
      var configuration = complete($0, events, console, names, store)
      configuration.clusterReport = { clusterReports.continuation.yield($0) }
      return configuration
    }
    let replay = ReplayWatch(completed(wiring.gateway), user: settings.redis.username)
    let gateway = try await Gateway(configuration: replay.configuration, group: relayLoops) {
      reports.continuation.yield($0)
    }
    events.pushing { gateway.push($0) }
    wiring.secrets.redisPassword?.onChange { gateway.credentialsChanged() }
    var watched = wiring.monitor
    watched.names = names
    watched.savedMasters = gateway.history.savedMasters
    watched.onSlowNode = { events.post(JournalEvent(node: $0, isSlow: $1)) }
    watched.onVoteOnly = { events.post(JournalEvent(sentinel: $0, isVoteOnly: $1)) }
    watched.commandCount = { gateway.recentCommandCount }
    watched.areWritesReplicated = { [live] in live.current.durability.mode == .replicated }
    watched.onRepointed = { events.post(JournalEvent($0)) }
    watched.onMasterMove = { events.post(JournalEvent($0, failure: $1)) }
    watched.connectionName = HostEnvironment.connectionName
    if settings.cluster.isEnabled {
      var cluster = ClusterWatch(
        seeds: settings.cluster.addresses, onView: { gateway.publish($0) },
        onNote: { events.post(JournalEvent($0)) })
      cluster.remember(in: gateway.clusterIdentityFile, events, troubles)
      watched.mode = .cluster(cluster)
    }
    let monitor = TopologyMonitor(
      configuration: watched, group: controlLoops,
      onView: { gateway.publish($0) },
      onNote: { events.post(JournalEvent($0)) },
      onTimeline: { [live] in
        var timeline = $0
        timeline.wereWritesReplicated = live.current.durability.survivesFailover(
          of: gateway.view(ofShard: timeline.shard))
        gateway.record(timeline, nowMilliseconds: TopologyMonitor.nowMilliseconds)
      })
    let listeners = Listeners(gateway, settings, events)
    let secrets = wiring.secrets
    let reloader = Reloader(live: live, events: events, troubles: troubles, files: secrets.all) {
      settings in
      let wiring = try Wiring(settings: settings, secrets: secrets)
      Task { await listeners.renew() }
      replay.reconfigure(gateway, with: completed(wiring.gateway))
      monitor.reconfigure(waitMilliseconds: wiring.gateway.proxy.waitMilliseconds)
      events.journal.setMinimumPriority(wiring.minimumPriority)
      Self.logWarnings(of: settings, events)
    }
    let daemon = RunningDaemon(
      gateway: gateway, monitor: monitor, events: events, live: live, troubles: troubles,
      version: productVersion, commit: productCommit)
    console.fill(Console(daemon: daemon, reloader: reloader))
    let stopSignals = await StopSignalService()
    try await listeners.open(activated.listeners, tcp: wiring.gateway.tcp)

    let services = ServiceGroup(
      configuration: ServiceGroupConfiguration(
        services: metricsServices(settings, daemon, secrets, webLoops) + [
          .init(
            service: MonitorService(
              monitor: monitor, reports: reports.stream, clusterReports: clusterReports.stream)),
          .init(service: StatusService(daemon: daemon, files: secrets.all)),
          .init(service: ReplayService(replay, daemon: daemon)),
          .init(service: WatchdogService(gateway: gateway, monitor: monitor)),
          .init(service: HangupService(reloader: reloader)),
          .init(service: ListenerService(listeners: listeners)),
          .init(
            service: GatewayService(
              gateway: gateway, events: events, live: live, kept: activated.connections)),
          .init(service: stopSignals, successTerminationBehavior: .gracefullyShutdownGroup),
        ],
        logger: Logger(label: "holdfastd") { _ in SwiftLogNoOpLogHandler() }))

    announceStart(
      events, settings, await listeners.names, clientCount: activated.connections.count)
    try await services.run()
    let kept = store.send()
    await gateway.history.save(monitor.status.seenMasters, isFinal: true)
    events.post(
      JournalEvent(
        .stopped,
        kept > 0 ? "stopped; client connections kept for the new process: \(kept)" : "stopped"))
    _ = events.journal.flush(timeoutMilliseconds: 1000)
    gateway.end()
    // Limit the time for closing: requests are waiting for the new process, and an idle TLS client
    // never confirms a close.
    Task {
      try await Task.sleep(for: Self.closingTimeMax)
      _exit(0)
    }
    try await webLoops?.shutdownGracefully()
    try await relayLoops.shutdownGracefully()
    try await controlLoops.shutdownGracefully()
  }

  private static func logWarnings(of settings: Settings, _ events: EventLog) {
    for warning in settings.inputWarnings {
      events.post(
        JournalEvent(.configurationWarning, warning, fields: [("HOLDFAST_REASON", warning)]))
    }
  }

  /// The metrics server and its sampling service; empty if `metrics.listen` is unset.
  private func metricsServices(
    _ settings: Settings, _ daemon: RunningDaemon, _ secrets: SecretFiles,
    _ loops: (any EventLoopGroup)?
  ) -> [ServiceGroupConfiguration.ServiceConfiguration] {
    guard let address = settings.metrics.listen, let loops else { return [] }
    let server = MetricsServer(
      address: address, access: secrets.metricsAccess, daemon: daemon, group: loops)
    return [.init(service: SampleService(daemon: daemon)), .init(service: server)]
  }

  /// Adds the runtime dependencies and callbacks that do not come from the settings.
  private func complete(
    _ configuration: GatewayConfiguration, _ events: EventLog, _ console: ConsoleHolder,
    _ names: NameResolver, _ store: DescriptorStore
  ) -> GatewayConfiguration {
    var configuration = configuration
    configuration.names = names
    configuration.reservesDescriptors = true
    configuration.stateDirectory = HostEnvironment.stateDirectory
    configuration.proxy.connectionName = "\(HostEnvironment.connectionName):link"
    configuration.note = { events.post(JournalEvent($0)) }
    configuration.console = { await console.answer($0) }
    configuration.handOversMax = DescriptorStore.countMax
    configuration.handOver = { store.add($0, state: $1.value) }
    return configuration
  }

  private func prepareProcess() {
    // SIGHUP requests a reload, but would kill the process until its handler is installed.
    signal(SIGHUP, SIG_IGN)
    // Each connection needs a file descriptor, so raise the soft limit to the hard limit.
    var limit = rlimit()
    if getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 {
      limit.rlim_cur = limit.rlim_max
      setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    }
    // Most of the code runs only during startup, so release its pages to reduce resident memory.
    // Code that runs again is faulted back in from the page cache.
    Task {
      try? await Task.sleep(for: .seconds(10))
      _ = holdfast_forget_code()
    }
  }

  /// - Parameter clientCount: How many connections the old process handed over.
  private func announceStart(
    _ events: EventLog, _ settings: Settings, _ listeners: [String], clientCount: Int
  ) {
    let sentinels = counted(settings.sentinel.addresses.count, "sentinel")
    let source =
      settings.cluster.isEnabled
      ? "a cluster through \(counted(settings.cluster.addresses.count, "node"))"
      : settings.redis.address.map { "Redis \($0)" }
        ?? "master \(settings.sentinel.master) through \(sentinels)"
    events.post(
      JournalEvent(
        .started,
        "holdfastd \(versionAndCommit) serves "
          + "\(listeners.joined(separator: " and ")), following \(source)"
          + (clientCount > 0
            ? "; client connections resumed from the old process: \(clientCount)" : ""),
        fields: [("HOLDFAST_VERSION", productVersion)]))
    Notify.ready(status: "waiting for the first verified master")
  }
}

/// Runs the control plane. It stops after the data plane, which needs to know the master while it
/// drains.
private struct MonitorService: Service {
  let monitor: TopologyMonitor
  let reports: AsyncStream<LinkReport>
  let clusterReports: AsyncStream<ClusterReport>

  func run() async {
    await withTaskGroup(of: Void.self) { tasks in
      tasks.addTask { await monitor.run() }
      tasks.addTask { for await report in reports { monitor.report(report) } }
      tasks.addTask { for await report in clusterReports { monitor.report(report) } }
      try? await gracefulShutdown()
      tasks.cancelAll()
    }
  }
}

/// Reloads the settings on SIGHUP.
private struct HangupService: Service {
  let reloader: Reloader

  func run() async {
    let signals = await UnixSignalsSequence(trapping: .sighup)
    await cancelWhenGracefulShutdown {
      for await _ in signals { _ = await reloader.reload(askedBy: "SIGHUP") }
    }
  }
}

/// Runs the data plane. It stops before the control plane, so that in-flight requests finish while
/// the master is still known.
private struct GatewayService: Service {
  let gateway: Gateway
  let events: EventLog
  let live: LiveSettings
  /// Client connections that the old process handed over.
  let kept: [StoredConnection]

  func run() async throws {
    takeOver()
    try? await gracefulShutdown()
    let drainMilliseconds = live.current.drainMilliseconds
    Notify.stopping()
    events.post(
      JournalEvent(
        .draining,
        "shutting down; waiting up to \(drainMilliseconds) ms for in-flight requests"))
    try await gateway.stop(drainMilliseconds: drainMilliseconds)
  }

  /// Resumes the old process's client connections.
  private func takeOver() {
    DescriptorStore.forget()
    for connection in kept {
      if let state = ConnectionState(connection.state) {
        gateway.takeOver(connection.descriptor, state)
      } else {
        // The state was written by an incompatible version. The client has to reconnect.
        close(connection.descriptor)
      }
    }
  }
}

/// Information from the host and the service manager.
enum HostEnvironment {
  /// The prefix of the client names of connections to Redis and to sentinels. Each connection
  /// appends its purpose.
  static var connectionName: String { "holdfast:\(hostName)" }

  /// The host name, without the characters that Redis rejects in a client name.
  private static var hostName: String {
    var name = [CChar](repeating: 0, count: 65)
    guard gethostname(&name, 64) == 0 else { return "" }
    let bytes = name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
    return String(decoding: bytes.filter { $0 > 0x20 && $0 < 0x7f }, as: UTF8.self)
  }

  /// The unit's `StateDirectory=` (systemd.exec(5)), or the first one if it lists several.
  static var stateDirectory: String? {
    guard let value = getenv("STATE_DIRECTORY") else { return nil }
    return String(cString: value).split(separator: ":").first.map(String.init)
  }
}
