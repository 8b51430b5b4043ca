// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import NIOSSL
import Operations
import Proxy
import RESP
import Monitor
import Resolver
import Sessions
import Settings
import Systemd

/// A setting that cannot be used.
struct WiringError: Error, CustomStringConvertible {
  let description: String
}

/// Translates the settings into each component's configuration, and looks up the files, users and
/// groups that they name.
struct Wiring {
  let gateway: GatewayConfiguration
  let monitor: MonitorConfiguration
  let minimumPriority: Priority
  let secrets: SecretFiles

  /// - Parameter secrets: The secrets in use, or nil to read them from their files.
  init(settings: Settings, secrets: SecretFiles? = nil) throws {
    let secrets = try secrets ?? SecretFiles(settings)
    self.secrets = secrets

    let redisCredentials = Self.credentials(settings.redis.username, secrets.redisPassword)
    var gateway = settings.gateway
    gateway.proxy = try Self.proxy(settings, secrets)
    gateway.credentials = redisCredentials
    gateway.tcp = settings.tcp.address.map { address in
      var listener = TCPListener(host: address.host, port: address.port, tls: nil)
      if let certificate = secrets.tcpTLS { listener.tls = { certificate.value } }
      return listener
    }
    gateway.tls = secrets.redisTLS.map { redis in
      UpstreamTLS(context: { redis.value }, serverName: settings.redis.tls.serverName)
    }
    self.gateway = gateway

    var timings = settings.timings
    timings.waitMilliseconds = gateway.proxy.waitMilliseconds
    monitor = MonitorConfiguration(
      mode: Self.mode(settings),
      sentinelCredentials: Self.credentials(
        settings.sentinel.username, secrets.sentinelPassword),
      redisCredentials: redisCredentials,
      sentinelTLS: secrets.sentinelTLS.map { sentinel in
        .init(context: { sentinel.value }, serverName: settings.sentinel.tls.serverName)
      },
      redisTLS: secrets.redisTLS.map { redis in
        .init(context: { redis.value }, serverName: settings.redis.tls.serverName)
      },
      timings: timings, policy: settings.failover)
    minimumPriority = settings.minimumPriority
  }

  private static func credentials(
    _ username: String?, _ password: ReloadingFiles<String>?
  ) -> @Sendable () -> Credentials? {
    { password.map { Credentials(username: username, password: $0.value) } }
  }

  private static func mode(_ settings: Settings) -> MonitorConfiguration.Mode {
    if let address = settings.redis.address { return .fixed(address) }
    return .sentinels(
      addresses: settings.sentinel.addresses, masterName: settings.sentinel.master)
  }

  /// The configuration of one worker, with its share of the host's limits.
  private static func proxy(
    _ settings: Settings, _ secrets: SecretFiles
  ) throws -> ProxyConfiguration {
    var proxy = settings.gateway.proxy
    proxy.port = settings.tcp.address?.port ?? 0
    proxy.durability = Durability(settings.durability)
    proxy.isExactlyOnce = settings.durability.exactlyOnce
    proxy.minReplicas = settings.durability.minReplicas
    proxy.knowsReplicas = settings.redis.address == nil
    proxy.hostLoss = settings.failover.hostLoss
    if settings.cluster.isEnabled {
      proxy.cluster = ClusterOptions(
        foldsDatabases: settings.cluster.databases == .fold,
        splitsTransactions: settings.cluster.splitsTransactions,
        renamesAcrossSlots: settings.cluster.renamesAcrossSlots)
    }
    if !settings.locks.prefixes.isEmpty { proxy.driverLocks = settings.locks }
    if !settings.rewrites.ttlPrefixes.isEmpty || !settings.rewrites.tombstonePrefixes.isEmpty {
      proxy.rewrites = settings.rewrites
    }
    if !settings.rewrites.tombstonePrefixes.isEmpty {
      proxy.sessions.erasedMilliseconds = settings.rewrites.tombstoneSeconds * 1000
    }
    requirePasswords(of: &proxy, settings, secrets)
    proxy.opened = allowed(settings.commands)
    proxy.access = try AccessWiring.policy(settings.access)
    return proxy.part(ofWorkers: settings.gateway.workerCount)
  }

  /// Sets the password that each listener requires.
  private static func requirePasswords(
    of proxy: inout ProxyConfiguration, _ settings: Settings, _ secrets: SecretFiles
  ) {
    let (socket, tcp) = (secrets.socketPassword, secrets.tcpPassword)
    if settings.listen.passwordFile != nil { proxy.guarded.insert(.socket) }
    // Connections are reserved for each protected listener, so a disabled one must not count.
    if settings.tcp.address != nil { proxy.guarded.insert(.tcp) }
    proxy.password = { listenerKind in
      switch listenerKind {
      case .socket: socket?.value ?? ""
      case .tcp: tcp?.value ?? ""
      case .inside: ""
      }
    }
  }

  private static func allowed(_ commands: Settings.Commands) -> Set<String> {
    switch commands.profile {
    case .safe: Set(commands.open)
    case .permissive: Set(CommandTable.standard.specs.map(\.name))
    }
  }
}

extension NameResolver {
  /// Applies `redis.addressMap`.
  func map(_ entries: [Settings.AddressMapping]) {
    for entry in entries {
      map(
        .init(host: entry.announced.host, port: entry.announced.port),
        to: .init(host: entry.reachable.host, port: entry.reachable.port))
    }
  }
}
