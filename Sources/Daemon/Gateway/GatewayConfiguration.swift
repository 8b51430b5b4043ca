// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOSSL
import Proxy
import RESP
import Resolver
import Sessions

/// TLS settings for connections to Redis.
package struct UpstreamTLS: Sendable {
  /// Returns the TLS context, with the trusted CAs and the client certificate. Called for each
  /// connection, so renewed files take effect immediately.
  package let context: @Sendable () -> NIOSSLContext
  /// The name that the server's certificate must match, or nil to use the host being connected to.
  package let serverName: String?

  /// Creates TLS settings from a context provider and an optional server name.
  package init(context: @escaping @Sendable () -> NIOSSLContext, serverName: String?) {
    self.context = context
    self.serverName = serverName
  }
}

/// A TCP listener on the loopback interface.
package struct TCPListener: Sendable {
  /// A loopback host name or address.
  package let host: String
  /// The port to listen on.
  package let port: Int
  /// Returns the TLS context, or is nil for plain TCP. Called for each client, so a renewed
  /// certificate takes effect immediately.
  package var tls: (@Sendable () -> NIOSSLContext)?

  /// Creates a listener configuration for a host and port.
  package init(host: String, port: Int, tls: (@Sendable () -> NIOSSLContext)?) {
    self.host = host
    self.port = port
    self.tls = tls
  }
}

/// The data plane's configuration.
package struct GatewayConfiguration: Sendable {
  /// Each worker's configuration. Host-wide limits are already divided among the workers.
  package var proxy: ProxyConfiguration
  /// The number of workers, each of which serves a share of the clients.
  package var workerCount = 1
  /// The listener for clients that cannot use a Unix-domain socket, or nil to disable TCP.
  package var tcp: TCPListener?
  /// The maximum number of TLS handshakes in progress. Beyond it, the oldest is closed.
  package var handshakesMax = 1024
  /// The TLS handshake timeout.
  package var handshakeMilliseconds: Int64 = 10_000
  /// How long a closing connection stays open while the client reads none of its remaining replies.
  package var lingerMilliseconds: Int64 = 5_000
  /// How long an idle client can still write without an error after it has been sent EOF.
  package var leaveMilliseconds: Int64 = 50
  /// The maximum number of clients handed over to the new process in a graceful restart.
  package var handOversMax = 0
  /// Hands a client's connection over to the new process. Takes ownership of the descriptor.
  package var handOver: @Sendable (CInt, ConnectionState) -> Void = { descriptor, _ in
    close(descriptor)
  }
  /// The timeout for connecting to Redis.
  package var connectTimeoutMilliseconds: Int64 = 1_000
  /// TLS settings for connections to Redis, or nil for plain TCP.
  package var tls: UpstreamTLS?
  /// Resolves host names.
  package var names = NameResolver()
  /// Limits for the host's lock queues.
  package var locks = LockConfiguration()
  /// The maximum number of processes watched for exit. Locks held by unwatched processes expire by
  /// their TTL.
  package var processesMax = 10_000
  /// Whether clients are refused before they use up the process's file descriptors.
  package var reservesDescriptors = false
  /// The directory that preserves unconfirmed revocations across a restart, or nil to keep them
  /// only in memory.
  package var stateDirectory: String?
  /// Handles administrative commands.
  package var console: @Sendable (ConsoleAsk) async -> ConsoleAnswer = { _ in
    ConsoleAnswer(.error("ERR administrative commands are not available on this daemon"))
  }
  /// Called with each log event. Must not block.
  package var note: @Sendable (GatewayNote) -> Void = { _ in }
  /// In a cluster, called with everything that the workers report, on their threads.
  package var clusterReport: @Sendable (ClusterReport) -> Void = { _ in }
  /// Returns the credentials for Redis, or nil to skip authentication. Called for each connection,
  /// so a rotated secret takes effect immediately.
  package var credentials: @Sendable () -> Credentials?

  /// Creates a configuration with default values. By default, it does not authenticate to Redis.
  package init(
    proxy: ProxyConfiguration = ProxyConfiguration(),
    credentials: @escaping @Sendable () -> Credentials? = { nil }
  ) {
    self.proxy = proxy
    self.credentials = credentials
  }
}

/// A log event from the data plane.
package enum GatewayNote: Sendable, Equatable {
  /// An event from a session command. `leftOut` similar events were suppressed before it.
  case session(SessionNote, leftOut: Int)
  /// An event from a worker.
  case worker(WorkerNote)
  /// An event about the master, as observed by the data connections.
  case links(TrackerNote)
  /// Redis refuses to select a configured database, for the given reason.
  case databaseRefused(Int, reason: String)
  /// A previously refused database can be selected again.
  case databaseBack(Int)
  /// The number of clients that have failed to complete a TLS handshake since startup.
  case handshakesUnfinished(Int)
  /// Pending revocations could not be saved to disk, for the given reason.
  case revocationsNotSaved(String)
  /// Saving pending revocations works again.
  case revocationsSaved
}
