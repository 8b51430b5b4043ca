// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOSSL
import Proxy
import RESP
import Resolver
import Sessions

/// TLS towards Redis.
public struct UpstreamTLS: Sendable {
  /// Makes the context: trusted authorities and our certificate. Called for each connection, so
  /// that renewed files are used at once.
  public let context: @Sendable () -> NIOSSLContext
  /// The name that the certificate must have; nil: the host connected to.
  public let serverName: String?

  /// TLS with these contexts.
  public init(context: @escaping @Sendable () -> NIOSSLContext, serverName: String?) {
    self.context = context
    self.serverName = serverName
  }
}

/// A listener on the loopback.
public struct TCPListener: Sendable {
  /// A name or address of the loopback.
  public let host: String
  /// The port.
  public let port: Int
  /// Makes the TLS context of each client, so that a renewed certificate is used at once; nil:
  /// plain TCP.
  public var tls: (@Sendable () -> NIOSSLContext)?

  /// A listener on this host and port.
  public init(host: String, port: Int, tls: (@Sendable () -> NIOSSLContext)?) {
    self.host = host
    self.port = port
    self.tls = tls
  }
}

/// How the data plane is run.
public struct GatewayConfiguration: Sendable {
  /// What each worker is allowed. The host's limits are already divided among the workers.
  public var proxy: ProxyConfiguration
  /// Event loops that share the clients.
  public var shards = 1
  /// Where clients that cannot use a Unix-domain socket connect; nil: nowhere.
  public var tcp: TCPListener?
  /// The most clients with an unfinished TLS handshake. Where there are more, the oldest is closed.
  public var handshakesMax = 1024
  /// How long a TLS handshake may take.
  public var handshakeMilliseconds: Int64 = 10_000
  /// How long a client may read nothing of its last replies before it is closed.
  public var lingerMilliseconds: Int64 = 5_000
  /// How long a client that was told the end between two requests may still write without an error.
  public var leaveMilliseconds: Int64 = 50
  /// How many clients the next daemon takes over when this one stops.
  public var handOversMax = 0
  /// Takes a client's connection for the next daemon. Owns the descriptor from then on.
  public var handOver: @Sendable (CInt, ConnectionState) -> Void = { descriptor, _ in
    close(descriptor)
  }
  /// How long a connection to Redis may take.
  public var connectTimeoutMilliseconds: Int64 = 1_000
  /// TLS to Redis; nil: plain TCP.
  public var tls: UpstreamTLS?
  /// Finds the addresses of names.
  public var names = NameResolver()
  /// Bounds of the host's queue of locks.
  public var locks = LockConfiguration()
  /// The most processes whose end is watched for. Locks of other processes end with their time.
  public var processesMax = 10_000
  /// Where ended sessions that no replica has confirmed are kept across a restart; nil: in memory
  /// alone.
  public var stateDirectory: String?
  /// Answers operators' commands.
  public var console: @Sendable (ConsoleAsk) async -> ConsoleAnswer = { _ in
    ConsoleAnswer(.error("ERR administrative commands are not available on this daemon"))
  }
  /// Called with what belongs in the log. Must not block.
  public var note: @Sendable (GatewayNote) -> Void = { _ in }
  /// Credentials for Redis; nil: no authentication. Called for each connection, so that a changed
  /// secret is used at once.
  public var credentials: @Sendable () -> Credentials?

  /// The defaults, without authentication.
  public init(
    proxy: ProxyConfiguration = ProxyConfiguration(),
    credentials: @escaping @Sendable () -> Credentials? = { nil }
  ) {
    self.proxy = proxy
    self.credentials = credentials
  }
}

/// What the data plane has to say to the log.
public enum GatewayNote: Sendable, Equatable {
  /// A note about a native command. `leftOut` similar notes were left out before it.
  case session(SessionNote, leftOut: Int)
  /// Something about clients.
  case shard(WorkerNote)
  /// What the data connections observe of the master.
  case links(TrackerNote)
  /// Redis refuses a database that the settings name, for this reason.
  case databaseRefused(Int, reason: String)
  /// Redis lets this database be selected again.
  case databaseBack(Int)
  /// Clients at the TLS entrance that did not finish their handshake, since the start.
  case handshakesUnfinished(Int)
  /// Ended sessions could not be saved for a restart, for this reason.
  case denialsNotSaved(String)
  /// Ended sessions are saved again.
  case denialsSaved
}
