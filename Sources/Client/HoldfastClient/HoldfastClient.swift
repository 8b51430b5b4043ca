// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOPosix
import RESP

/// A client for the session commands of a Holdfast daemon.
///
/// Create one client and share it among all tasks. It connects on first use and reconnects as
/// needed. Reads share one connection; every other session command borrows one from a pool.
///
/// Every command throws ``HoldfastError`` if the daemon cannot be reached or replies with an error.
/// A cancelled task gets a `CancellationError` immediately, but a command that was already sent may
/// still run.
///
/// ```swift
/// let holdfast = HoldfastClient()
/// let scope = RequestScope(holdfast, id: cookie.flatMap { SessionID($0) })
/// var cart = try await scope.data() ?? []
/// ```
public final class HoldfastClient: SessionStore, RevocationSource {
  /// The daemon's address, and the client's timeouts and limits.
  public struct Configuration: Sendable {
    /// The path of the daemon's Unix socket. For TCP, call ``setURL(_:)``.
    public var path = "/run/holdfast/holdfast.sock"
    /// The password, if the daemon requires one (`listen.passwordFile` or `tcp.passwordFile`).
    public var password: String?
    /// The app's name, which keeps its sessions and users apart from those of other apps.
    ///
    /// ``WebSessionManager`` and the middlewares require it. The name `-` selects the unnamed
    /// namespace, which all clients without a name share.
    public var namespace: String?
    /// The time limit for opening a connection. The default is 2 seconds.
    public var connectTimeout = Duration.seconds(2)
    /// The time limit for a reply, after which the connection is closed. The default is 25 seconds.
    ///
    /// Keep it above the daemon's `failover.waitMilliseconds`, so that requests survive a failover.
    public var replyTimeout = Duration.seconds(25)
    /// The maximum number of requests in flight on the shared connection, and of tasks that wait
    /// for a pooled one. Further commands throw ``HoldfastError/overloaded(_:)``.
    public var requestsMax = 10_000
    /// The maximum number of pooled connections for session commands other than reads.
    public var connectionsMax = 96
    /// The maximum number of connections for tasks that wait for a lock.
    public var lockWaitersMax = 64
    /// The maximum size of a value in a reply, in bytes. The default is 64 MiB.
    public var replyBytesMax = 64 << 20
    /// The observers that receive a report of each command.
    public var observers: [CommandObserver] = []

    /// The protocol version to request. The default is RESP3.
    public var protocolVersion = ProtocolVersion.resp3
    /// Creates the TLS handler for each connection to a `rediss://` address, given the host.
    ///
    /// The client does not link a TLS library. With `swift-nio-ssl`, return an
    /// `NIOSSLClientHandler`.
    public var makeTLSHandler: (@Sendable (_ host: String) throws -> any ChannelHandler)?
    /// Takes precedence over ``path``.
    var tcp: TCPAddress?
    /// The database number in the URL, which has no effect.
    var ignoredDatabase: Int?

    /// Creates the default configuration.
    public init() {}

    var closedError: HoldfastError { .unreachable("\(location): the client is closed") }
  }

  /// A version of the Redis protocol.
  public enum ProtocolVersion: Int, Sendable {
    /// RESP2, in which a reply with several fields is an array.
    case resp2 = 2
    /// RESP3, in which a reply with several fields is a map.
    case resp3 = 3
  }

  let configuration: Configuration
  private let connector: Connector
  private let changes: ConnectionPool
  /// A separate pool, so that waiters cannot keep a lock's holder from releasing it.
  private let lockWaits: ConnectionPool
  private let subscription: RevocationSubscription

  /// Creates a client. It connects on first use.
  ///
  /// - Parameters:
  ///   - configuration: The daemon's address, and the timeouts and limits.
  ///   - group: The event loops that run the connections.
  public init(
    _ configuration: Configuration = Configuration(),
    group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton
  ) {
    self.configuration = configuration
    connector = Connector(configuration, group)
    changes = ConnectionPool(configuration, group, countMax: configuration.connectionsMax)
    lockWaits = ConnectionPool(configuration, group, countMax: configuration.lockWaitersMax)
    subscription = RevocationSubscription(configuration, group)
  }

  /// Returns the revocations of all hosts, starting with ``RevocationEvent/missed``.
  ///
  /// All streams share one connection, which is reopened as needed until the client is closed.
  public func revocations() -> AsyncStream<RevocationEvent> { revocations(affecting: nil) }

  func revocations(affecting session: SessionDetails?) -> AsyncStream<RevocationEvent> {
    subscription.stream(affecting: session)
  }

  /// Sends a command that has exactly one reply.
  ///
  /// Connections are shared with other tasks. Do not send commands that change a connection's state
  /// (`SELECT`, `MULTI`, `SUBSCRIBE`, `CLIENT REPLY`) or that block (`BLPOP`).
  ///
  /// - Parameters:
  ///   - words: The command's name and arguments.
  ///   - isRepeatable: Whether the command is idempotent, so that it can be retried once if the
  ///     connection is lost before the reply.
  /// - Returns: The reply, which is never an error reply.
  /// - Throws: ``HoldfastError`` for an error reply or a connection failure.
  @discardableResult
  public func command(_ words: [[UInt8]], isRepeatable: Bool = false) async throws -> RESPValue {
    try await observed(words) { try await send(words, isRepeatable) }
  }

  /// Sends a command and retries it once if that is safe. `wait` extends the reply timeout.
  func send(
    _ words: [[UInt8]], _ isRepeatable: Bool, waiting wait: Duration = .zero
  ) async throws -> RESPValue {
    let begin = ContinuousClock.now
    do {
      return try await ask(words, wait)
    } catch HoldfastError.connectionLost(let mayHaveRun)
      where (isRepeatable || !mayHaveRun) && begin.duration(to: .now) < configuration.replyTimeout
    {
      return try await ask(words, wait)
    }
  }

  private func ask(_ words: [[UInt8]], _ wait: Duration) async throws -> RESPValue {
    let sent = configuration.inNamespace(words)
    guard wait > .zero || needsOwnConnection(words) else {
      return try await connector.connection().send(sent)
    }
    return try await (wait > .zero ? lockWaits : changes).send(sent, waiting: wait)
  }

  /// Whether the command delays later commands on its connection, and with them other tasks.
  private func needsOwnConnection(_ words: [[UInt8]]) -> Bool {
    guard let name = words.first else { return false }
    return name.starts(with: "SESSION.".utf8) && !name.elementsEqual("SESSION.GET".utf8)
  }

  static func value(_ reply: RESPValue) throws -> RESPValue {
    if case .error(let text) = reply { throw HoldfastError(reply: text) }
    return reply
  }

  /// Closes all connections permanently. Commands in flight and later commands fail.
  public func close() async {
    subscription.close()
    await connector.close()
    await changes.close()
    await lockWaits.close()
  }
}
