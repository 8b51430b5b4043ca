// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP
import Resolver

/// Opens authenticated connections to one address. A server that refuses our credentials is not
/// asked again and again.
struct Dialer {
  /// What a connection is for, as its name at the server says.
  enum Use: String {
    /// Regular questions.
    case monitor
    /// What sentinels publish.
    case events
    /// What operators ask for.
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

  /// What the last connection was opened with.
  private var used: Credentials?
  /// When ``reauthenticate(_:)`` next looks at the password file.
  private var nextCheck = ContinuousClock.now + .seconds(1)
  private var refusal:
    (credentials: Credentials?, error: ConnectionError, until: ContinuousClock.Instant)?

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
  /// - Parameter isAnonymous: Whether no password is given: it shows what strangers may do.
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
    name = "\(configuration.connectionName):\(use.rawValue)"
  }

  mutating func open(
    onPush: (@Sendable (RESPValue) -> Bool)? = nil,
    onClose: @escaping @Sendable () -> Void = {}
  ) async throws(ConnectionError) -> RESPConnection {
    if let refusal, refusal.until > .now, await currentCredentials() == refusal.credentials {
      var error = refusal.error
      error.isRemembered = true
      throw error
    }
    let connection = try await RESPConnection.connect(
      to: address, tls: tls, names: names,
      timeoutMilliseconds: timings.connectTimeoutMilliseconds, group: group, endpoint: endpoint,
      onPush: onPush, onClose: onClose)
    used = await currentCredentials()
    do {
      try await introduce(to: connection, used)
      return connection
    } catch {
      connection.close()
      remember(error)
      throw error
    }
  }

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

  /// A password's file is looked at, and a slow disk must not hold up the connections' thread.
  private func currentCredentials() async -> Credentials? {
    await withTaskExecutorPreference(globalConcurrentExecutor) { [credentials] in credentials() }
  }

  /// Notes that credentials were refused: they are not tried again for a while, unless they change.
  /// An error that is itself remembered does not count, or the pause would never end.
  mutating func remember(_ error: ConnectionError) {
    guard case .authentication = error.failure, !error.isRemembered else { return }
    let pause = Duration.milliseconds(timings.refusedBackoffMilliseconds)
    refusal = (used, error, .now + pause)
  }

  /// Authenticates, and gives the connection a name for those who look at the server's clients.
  private func introduce(
    to connection: RESPConnection, _ credentials: Credentials?
  ) async throws(ConnectionError) {
    // With a user's name: a `default` user without a password takes any, so that a first password
    // can be rolled out here before it is set there (`acl.c`, `ACLCheckUserCredentials`).
    let login = credentials.map { ["AUTH", $0.username ?? "default", $0.password] }
    // `HELLO` is allowed to every user that sentinels need to have; `CLIENT SETNAME` is not.
    let replies = try await connection.ask(
      [login, ["HELLO", "2", "SETNAME", name]].compactMap { $0 },
      timeoutMilliseconds: timings.queryTimeoutMilliseconds)
    guard case .error(let message) = replies.first else { return }
    let error = ConnectionError.classify(message)
    guard login != nil else {
      // Where the name is refused, the connection has none. A server that lets nobody in says so
      // here.
      if case .busy = error.failure { throw error }
      if message.hasPrefix("DENIED") { throw error }
      return
    }
    // Any other complaint about AUTH, as that no password is set, is about our credentials too.
    if case .malformed = error.failure { throw ConnectionError(failure: .authentication(message)) }
    throw error
  }
}
