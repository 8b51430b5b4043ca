// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP
import Resolver
import TLSClient

/// Opens authenticated connections to one address, and backs off if the credentials are rejected.
struct Dialer {
  /// The connection's purpose, which is part of its client name.
  enum Use: String {
    /// Polls and probes.
    case monitor
    /// The subscription to a sentinel's events.
    case events
    /// The pings that detect a lost host.
    case heartbeat
    /// The samples that detect a slow node.
    case latency
    /// Requests from operators.
    case operators
  }

  let address: NodeAddress
  /// The IP address to connect to; nil for any that the host name has.
  var endpoint: SocketAddress?
  private let tls: TLS?
  private let names: NameResolver
  private let credentials: @Sendable () -> Credentials?
  private let timings: MonitorConfiguration.Timings
  private let group: any EventLoopGroup
  private let name: String

  /// The credentials of the last connection.
  private var used: Credentials?
  /// When ``reauthenticate(_:)`` next looks at the password file.
  private var nextCheck = ContinuousClock.now + .seconds(1)
  private var refusal:
    (credentials: Credentials?, error: ConnectionError, until: ContinuousClock.Instant)?

  /// How many TLS connections the server has accepted since ``endBackoff()``.
  private var handshakeCount: Int
  /// Until this time, another connection would only add to the load of a slow server.
  private(set) var backoffEnd: ContinuousClock.Instant?

  /// For a sentinel.
  init(
    sentinel address: NodeAddress, _ use: Use, _ configuration: MonitorConfiguration,
    _ group: any EventLoopGroup
  ) {
    self.init(
      address, use, configuration, group, tls: configuration.sentinelTLS,
      credentials: configuration.sentinelCredentials)
  }

  /// For a Redis node.
  ///
  /// - Parameter isAnonymous: Whether to omit the password, to test unauthenticated access.
  init(
    node address: NodeAddress, _ use: Use, _ configuration: MonitorConfiguration,
    _ group: any EventLoopGroup, isAnonymous: Bool = false
  ) {
    let credentials = configuration.redisCredentials
    self.init(
      address, use, configuration, group, tls: configuration.redisTLS,
      credentials: { isAnonymous ? nil : credentials() })
  }

  private init(
    _ address: NodeAddress, _ use: Use, _ configuration: MonitorConfiguration,
    _ group: any EventLoopGroup, tls: TLS?, credentials: @escaping @Sendable () -> Credentials?
  ) {
    self.address = address
    self.tls = tls
    self.credentials = credentials
    self.group = group
    names = configuration.names
    timings = configuration.timings
    // Start with the longest timeout if no request waits for the connection.
    handshakeCount = use == .heartbeat || use == .latency ? HandshakeBackoff.failureCountMax : 0
    name = "\(configuration.connectionName):\(use.rawValue)"
  }

  mutating func open(
    onPush: (@Sendable (RESPValue) -> Bool)? = nil,
    onClose: @escaping @Sendable () -> Void = {}
  ) async throws(ConnectionError) -> RESPConnection {
    if let refusal, refusal.until > .now, await currentCredentials() == refusal.credentials {
      var error = refusal.error
      error.isCached = true
      throw error
    }
    let connection = try await RESPConnection.connect(
      to: address, tls: tls, names: names,
      timeoutMilliseconds: timings.connectTimeoutMilliseconds, group: group, endpoint: endpoint,
      onPush: onPush, onClose: onClose)
    used = await currentCredentials()
    do {
      try await authenticate(on: connection, used, timeoutMilliseconds: beginHandshake())
      return connection
    } catch {
      connection.close()
      recordRejection(error)
      throw error
    }
  }

  /// Returns the timeout for the handshake of a connection that the server has accepted.
  private mutating func beginHandshake() -> Int64 {
    guard tls != nil else { return timings.queryTimeoutMilliseconds }
    let timeout = HandshakeBackoff.timeout(
      timings.queryTimeoutMilliseconds, failureCount: handshakeCount)
    handshakeCount += 1
    backoffEnd = .now + .milliseconds(Backoff.jittered(timeout))
    return timeout
  }

  /// Call this when the server has answered a query in time.
  mutating func endBackoff() { (handshakeCount, backoffEnd) = (0, nil) }

  /// Authenticates an open connection again if the password has changed, and returns whether the
  /// server accepted a new one. After a rejection the connection keeps its earlier login.
  mutating func reauthenticate(_ connection: RESPConnection) async throws(ConnectionError) -> Bool {
    guard used != nil, nextCheck <= .now else { return false }
    nextCheck = .now + .seconds(1)
    guard let latest = await currentCredentials(), latest != used else { return false }
    let replies = try await connection.ask(
      [["AUTH", latest.username ?? "default", latest.password]],
      timeoutMilliseconds: timings.queryTimeoutMilliseconds)
    if case .error? = replies.first {
      nextCheck = .now + .milliseconds(timings.refusedBackoffMilliseconds)
      return false
    }
    used = latest
    return true
  }

  /// Reads the password file on another thread, so that a slow disk cannot block the event loop.
  private func currentCredentials() async -> Credentials? {
    await withTaskExecutorPreference(globalConcurrentExecutor) { [credentials] in credentials() }
  }

  /// Records rejected credentials, which are not retried for a while unless they change. A cached
  /// error does not count, or the backoff would never end.
  mutating func recordRejection(_ error: ConnectionError) {
    guard case .authentication = error.failure, !error.isCached else { return }
    let pause = Duration.milliseconds(timings.refusedBackoffMilliseconds)
    refusal = (used, error, .now + pause)
  }

  /// Authenticates and sets the name that `CLIENT LIST` shows.
  private func authenticate(
    on connection: RESPConnection, _ credentials: Credentials?, timeoutMilliseconds: Int64
  ) async throws(ConnectionError) {
    // With a user name, a `default` user without a password accepts any password. A first password
    // can then be rolled out here before it is set in Redis (`acl.c`, `ACLCheckUserCredentials`).
    let login = credentials.map { ["AUTH", $0.username ?? "default", $0.password] }
    // Every user may run `HELLO`, but not necessarily `CLIENT SETNAME`.
    let replies = try await connection.ask(
      [login, ["HELLO", "2", "SETNAME", name]].compactMap { $0 },
      timeoutMilliseconds: timeoutMilliseconds)
    guard case .error(let message) = replies.first else { return }
    let error = ConnectionError.classify(message)
    guard login != nil else {
      // A rejected name is harmless, but a server that accepts no clients also reports that here.
      if case .busy = error.failure { throw error }
      if message.hasPrefix("DENIED") { throw error }
      return
    }
    // Any other `AUTH` error, such as "no password is set", is also about our credentials.
    if case .malformed = error.failure { throw ConnectionError(failure: .authentication(message)) }
    throw error
  }
}

extension NameResolver {
  /// Applies `redis.addressMap`.
  func reachable(_ address: NodeAddress) -> NodeAddress {
    let target = reachable(host: address.host, port: address.port)
    return NodeAddress(host: target.host, port: target.port)
  }
}
