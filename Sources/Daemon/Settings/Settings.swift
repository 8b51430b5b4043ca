// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Monitor
import Sessions
import Systemd

/// The complete, validated configuration of `holdfastd`. Created by
/// ``load(file:environment:flags:)``.
///
/// Most keys are properties in the configuration of the part that uses them, and the initial values
/// are the defaults. ``KeyTable`` lists the keys, what each allows and where its value goes. Names
/// of files, users and commands are kept as they were written; the daemon looks them up.
package struct Settings: Sendable {
  /// The socket that apps connect to.
  package var listen = Listen()
  /// The TCP listener, for clients that cannot use that socket.
  package var tcp = TCP()
  /// Redis Sentinel, which names the master.
  package var sentinel = Sentinel()
  /// A cluster, used instead of Sentinel.
  package var cluster = Cluster()
  /// Redis itself.
  package var redis = Redis()
  /// The data path. Limits apply to the whole host.
  package var gateway = GatewayConfiguration()
  /// How sentinels and nodes are watched.
  package var timings = MonitorConfiguration.Timings()
  /// What the daemon does about failovers.
  package var failover = FailoverPolicy()
  /// When a write is acknowledged.
  package var durability = DurabilityPolicy()
  /// Files with the encryption keys for session data.
  package var encryptionKeyFiles: [String] = []
  /// Locks that frameworks' drivers take by themselves; without prefixes they are ignored.
  package var locks = DriverLocks()
  /// The `rewrites` section. Without prefixes, no command is rewritten.
  package var rewrites = CommandRewrites()
  /// Which commands are allowed.
  package var commands = Commands()
  /// Access control on the Unix socket.
  package var access = Access()
  /// The Prometheus endpoint.
  package var metrics = Metrics()
  /// How long requests in flight may take to finish when the daemon stops.
  package var drainMilliseconds: Int64 = 5000
  /// The least important level that is logged.
  package var minimumPriority = Priority.info
  /// The log format outside the systemd journal.
  package var logFormat = LogFormat.text

  /// The source of each value that is not a default, by ``Key/path``.
  var sources: [String: Source] = [:]
  /// Warnings about input that was ignored.
  var readerWarnings: [String] = []

  /// All defaults for Sentinel or a cluster; names no master yet.
  package init() {}

  /// The defaults for `redis.address`, behind which the replicas and their elections are unknown.
  static var fixedAddressDefaults: Settings {
    var settings = Settings()
    settings.failover = settings.failover.watchingOnly
    settings.gateway.proxy.sessionLeaseMilliseconds = 0
    settings.durability.replicas = .connected
    settings.durability.timeoutMilliseconds = 1000
    // The address may be a proxy for several shards, which rejects a transaction with a stamp.
    settings.durability.exactlyOnce = false
    return settings
  }

  /// The defaults for the servers that these settings name.
  var defaults: Settings { redis.address == nil ? Settings() : .fixedAddressDefaults }
}

extension Settings: Equatable {
  /// Whether every key has the same value.
  package static func == (left: Settings, right: Settings) -> Bool {
    KeyTable.all.allSatisfy { $0.text(left) == $0.text(right) }
  }
}

extension Settings {
  /// The socket that apps connect to.
  package struct Listen: Sendable, Equatable {
    /// The socket's path; ignored under socket activation.
    package var path = "/run/holdfast/holdfast.sock"
    /// The socket's permission bits.
    package var mode: UInt32 = 0o660
    /// The group that owns the socket; `nil`: the process' own.
    package var group: String?
    /// Connections that may wait to be accepted.
    package var backlog = 4096
    /// The file that holds the password of its clients; `nil` if none is required.
    package var passwordFile: String?
  }

  /// A listener on the loopback, for clients that cannot use a Unix-domain socket.
  package struct TCP: Sendable, Equatable {
    /// Where it listens, on the loopback; `nil` disables the listener.
    package var address: NodeAddress?
    /// The file that holds the password of its clients. It is required, as every local user can
    /// reach the listener.
    package var passwordFile: String?
    /// Whether clients must use TLS.
    package var tls = false
    /// PEM file of the server certificate chain.
    package var certificateFile: String?
    /// PEM file of the certificate's key.
    package var keyFile: String?
  }

  /// Redis Sentinel, which names the master.
  package struct Sentinel: Sendable, Equatable {
    /// Sentinels to contact first; others are discovered. Empty in single-Redis mode.
    package var addresses: [NodeAddress] = []
    /// The master's name in `sentinel monitor`.
    package var master = ""
    /// ACL user at the sentinels; `nil`: the default user.
    package var username: String?
    /// The file that holds the sentinels' password.
    package var passwordFile: String?
    /// Whether the operator has told every sentinel about the nodes' renamed commands.
    package var knowsRenamedCommands = false
    /// TLS to the sentinels.
    package var tls = TLS()
  }

  /// Redis itself.
  package struct Redis: Sendable, Equatable {
    /// A single fixed Redis, followed without Sentinel; `nil`: Sentinel names the master.
    package var address: NodeAddress?
    /// ACL user at Redis; `nil`: the default user.
    package var username: String?
    /// The file that holds Redis' password.
    package var passwordFile: String?
    /// Where to connect for addresses that sentinels or cluster nodes announce.
    package var addressMap: [AddressMapping] = []
    /// TLS to Redis.
    package var tls = TLS()
  }

  /// TLS of one kind of connection.
  package struct TLS: Sendable, Equatable {
    /// Whether TLS is used.
    package var enabled = false
    /// PEM file of the authorities to trust; `nil`: the system's.
    package var caFile: String?
    /// PEM file of the client certificate chain; `nil` for none.
    package var certificateFile: String?
    /// PEM file of the client certificate's key.
    package var keyFile: String?
    /// The name that certificates must carry; `nil`: the host connected to.
    package var serverName: String?
    /// How the server's certificate is verified.
    package var verify = Verification.full

    /// How a server's certificate is verified.
    package enum Verification: String, Sendable, CaseIterable {
      /// The chain and the name.
      case full
      /// Only the chain.
      case ca
      /// Nothing: for tests only.
      case none
    }
  }

  /// Which commands are allowed.
  package struct Commands: Sendable, Equatable {
    /// The set of commands that is allowed by default.
    package enum Profile: String, Sendable, CaseIterable {
      /// No dangerous commands, except those that ``Commands/open`` names.
      case safe
      /// All commands that a plain Redis allows and a shared connection can carry.
      case permissive
    }

    /// The set of commands that is allowed by default.
    package var profile = Profile.safe
    /// `commands.allow`: commands to allow, in upper case, with subcommands as `CONFIG|SET`.
    package var open: [String] = []
  }

  /// The Prometheus endpoint.
  package struct Metrics: Sendable, Equatable {
    /// `host:port`, or the path of a socket; `nil` disables the listener.
    package var listen: String?
    /// The file that holds the endpoint's password; `nil` if none is required.
    package var passwordFile: String?
    /// PEM file of the server certificate chain; `nil` for plain HTTP.
    package var certificateFile: String?
    /// PEM file of the certificate's key.
    package var keyFile: String?
  }
}

extension Settings {
  /// The databases that clients and sessions begin in.
  package var databases: [Int] {
    [gateway.proxy.database, Int(gateway.proxy.sessions.database)]
  }
}
