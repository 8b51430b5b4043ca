// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOPosix
import RESP

/// Sessions of a Holdfast daemon on this host. All tasks share one connection for reads; a command
/// that the daemon answers step by step has a connection to itself meanwhile.
///
/// A task that is cancelled ends at once; what it has sent may be done all the same.
///
/// ```swift
/// let holdfast = HoldfastClient()
/// let scope = RequestScope(holdfast, id: cookie.flatMap { SessionID($0) })
/// var cart = try await scope.data() ?? []
/// ```
public final class HoldfastClient: SessionStore {
  /// Where the daemon is, and what may be under way at a time.
  public struct Configuration: Sendable {
    /// The daemon's socket.
    public var path = "/run/holdfast/holdfast.sock"
    /// The password, where the daemon asks for one (`listen.passwordFile`).
    public var password: String?
    /// How long a connection may take.
    public var connectTimeout = Duration.seconds(2)
    /// How long a reply may take: longer than the daemon waits for a master
    /// (`failover.waitMilliseconds`). A daemon that is silent for longer is taken for hung, and its
    /// connection closed.
    public var replyTimeout = Duration.seconds(25)
    /// Requests under way on the shared connection, and tasks that wait for one of their own.
    public var requestsMax = 10_000
    /// Connections for changes of sessions: each has one to itself.
    public var connectionsMax = 96
    /// Connections for tasks that wait for locks.
    public var lockWaitersMax = 64
    /// Largest value in a reply.
    public var replyBytesMax = 64 << 20
    /// Functions that are told how each command went. Without any nothing is measured.
    public var observers: [CommandObserver] = []

    /// The defaults.
    public init() {}

    var closedError: HoldfastError { .unreachable("\(path): the client is closed") }
  }

  let configuration: Configuration
  private let connector: Connector
  private let changes: ConnectionPool
  /// Apart, so that whoever holds a lock can free it however many wait.
  private let lockWaits: ConnectionPool

  /// A client that connects when it is first used.
  public init(
    _ configuration: Configuration = Configuration(),
    group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton
  ) {
    self.configuration = configuration
    connector = Connector(configuration, group)
    changes = ConnectionPool(configuration, group, countMax: configuration.connectionsMax)
    lockWaits = ConnectionPool(configuration, group, countMax: configuration.lockWaitersMax)
  }

  /// Sends any command that has one reply; throws ``HoldfastError`` for an error reply.
  ///
  /// Other tasks use the same connections: none that changes one (`SELECT`, `MULTI`, `SUBSCRIBE`,
  /// `CLIENT REPLY`), and none that waits (`BLPOP`).
  ///
  /// - Parameter isRepeatable: Whether it may be sent once more where the connection broke before
  ///   the reply.
  @discardableResult
  public func command(_ words: [[UInt8]], isRepeatable: Bool = false) async throws -> RESPValue {
    try await observed(words) { try await send(words, isRepeatable) }
  }

  /// A reply. `wait` is how much longer than usual the daemon may take.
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
    guard isAnsweredInSteps(words) else { return try await connector.connection().send(words) }
    return try await (wait > .zero ? lockWaits : changes).send(words, waiting: wait)
  }

  /// Whether the daemon answers what comes behind the command on its connection only after it: all
  /// other tasks would wait.
  private func isAnsweredInSteps(_ words: [[UInt8]]) -> Bool {
    guard let name = words.first else { return false }
    return name.starts(with: "SESSION.".utf8) && !name.elementsEqual("SESSION.GET".utf8)
  }

  static func value(_ reply: RESPValue) throws -> RESPValue {
    if case .error(let text) = reply { throw HoldfastError(reply: text) }
    return reply
  }

  /// Closes its connections, for good. What is under way fails.
  public func close() async {
    await connector.close()
    await changes.close()
    await lockWaits.close()
  }
}
