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
public struct Settings: Sendable {
  /// The socket that apps connect to.
  public var listen = Listen()
  /// The TCP listener, for clients that cannot use that socket.
  public var tcp = TCP()
  /// Redis Sentinel, which names the master.
  public var sentinel = Sentinel()
  /// A cluster, used instead of Sentinel.
  package var cluster = Cluster()
  /// Redis itself.
  public var redis = Redis()
  /// The data path. Limits apply to the whole host.
  public var gateway = GatewayConfiguration()
  /// How sentinels and nodes are watched.
  public var timings = MonitorConfiguration.Timings()
  /// Which promotions are followed before a sentinel announces them.
  public var earlyCutOver = EarlyCutOver.always
  /// `failover.fastFailover`: whether to trigger a failover when the master is provably dead.
  public var fastFailover = FastFailoverMode.never
  /// `failover.hostLossMilliseconds`: how long the master's host may be silent; 0 for no limit.
  package var hostLossMilliseconds: Int64 = 0
  /// `failover.repointReplicas`: whether to repoint the replicas before Sentinel does.
  package var repointsReplicas = false
  /// `failover.whenImpossible`: what happens to requests while no failover is possible.
  public var whenHopeless = WhenHopeless.fail
  /// When a write is acknowledged.
  public var durability = Durability()
  /// Files with the encryption keys for session data.
  public var encryptionKeyFiles: [String] = []
  /// Locks that frameworks' drivers take by themselves; without prefixes they are ignored.
  public var locks = DriverLocks()
  /// The `rewrites` section. Without prefixes, no command is rewritten.
  public var rewrites = CommandRewrites()
  /// Which commands are allowed.
  public var commands = Commands()
  /// Access control on the Unix socket.
  public var access = Access()
  /// The Prometheus endpoint.
  public var metrics = Metrics()
  /// How long requests in flight may take to finish when the daemon stops.
  public var drainMilliseconds: Int64 = 5000
  /// The least important level that is logged.
  public var leastPriority = Priority.info
  /// The log format outside the systemd journal.
  public var logFormat = LogFormat.text

  /// The source of each value that is not a default, by ``Key/id``.
  var sources: [String: Source] = [:]
  /// The last source that used each name, which distinguishes an alias from the released name.
  var sourcesByName: [String: Source] = [:]
  /// Warnings about input that was ignored.
  var readerWarnings: [String] = []

  /// All defaults; names no master yet.
  public init() {}
}

extension Settings: Equatable {
  /// Whether every key has the same value.
  public static func == (left: Settings, right: Settings) -> Bool {
    KeyTable.all.allSatisfy { $0.text(left) == $0.text(right) }
  }
}

extension Settings {
  /// The socket that apps connect to.
  public struct Listen: Sendable, Equatable {
    /// The socket's path; ignored under socket activation.
    public var path = "/run/holdfast/holdfast.sock"
    /// The socket's permission bits.
    public var mode: UInt32 = 0o660
    /// The group that owns the socket; `nil`: the process' own.
    public var group: String?
    /// Connections that may wait to be accepted.
    public var backlog = 4096
    /// The file that holds the password of its clients; `nil` if none is required.
    public var passwordFile: String?
  }

  /// A listener on the loopback, for clients that cannot use a Unix-domain socket.
  public struct TCP: Sendable, Equatable {
    /// Where it listens, on the loopback; `nil` disables the listener.
    public var address: NodeAddress?
    /// The file that holds the password of its clients. It is required, as every local user can
    /// reach the listener.
    public var passwordFile: String?
    /// Whether clients must use TLS.
    public var tls = false
    /// PEM file of the server certificate chain.
    public var certificateFile: String?
    /// PEM file of the certificate's key.
    public var keyFile: String?
  }

  /// Redis Sentinel, which names the master.
  public struct Sentinel: Sendable, Equatable {
    /// Sentinels to contact first; others are discovered. Empty in single-Redis mode.
    public var addresses: [NodeAddress] = []
    /// The master's name in `sentinel monitor`.
    public var master = ""
    /// ACL user at the sentinels; `nil`: the default user.
    public var username: String?
    /// The file that holds the sentinels' password.
    public var passwordFile: String?
    /// TLS to the sentinels.
    public var tls = TLS()
  }

  /// Redis itself.
  public struct Redis: Sendable, Equatable {
    /// A single fixed Redis, followed without Sentinel; `nil`: Sentinel names the master.
    public var address: NodeAddress?
    /// ACL user at Redis; `nil`: the default user.
    public var username: String?
    /// The file that holds Redis' password.
    public var passwordFile: String?
    /// Where to connect for addresses that sentinels or cluster nodes announce.
    package var addressMap: [AddressMapping] = []
    /// TLS to Redis.
    public var tls = TLS()
  }

  /// TLS of one kind of connection.
  public struct TLS: Sendable, Equatable {
    /// Whether TLS is used.
    public var enabled = false
    /// PEM file of the authorities to trust; `nil`: the system's.
    public var caFile: String?
    /// PEM file of the client certificate chain; `nil` for none.
    public var certificateFile: String?
    /// PEM file of the client certificate's key.
    public var keyFile: String?
    /// The name that certificates must carry; `nil`: the host connected to.
    public var serverName: String?
    /// How the server's certificate is verified.
    public var verify = Verification.full

    /// How a server's certificate is verified.
    public enum Verification: String, Sendable, CaseIterable {
      /// The chain and the name.
      case full
      /// Only the chain.
      case ca
      /// Nothing: for tests only.
      case none
    }
  }

  /// When a write is acknowledged.
  public struct Durability: Sendable, Equatable {
    /// What an acknowledgement means.
    public enum Mode: String, Sendable, CaseIterable {
      /// The master has the write.
      case async
      /// Replicas have it too.
      case replicated
    }

    /// What an acknowledgement means.
    public var mode = Mode.async
    /// How many replicas must have a write; nil for all that can be promoted.
    public var replicas: Int?
    /// Whether a nil ``replicas`` means the in-sync set.
    package var usesInSyncSet = false
    /// The fewest replicas that the in-sync set must have.
    package var minReplicas = 1
    /// How long replicas may take. After that the write is answered `UNREPLICATED`.
    public var timeoutMilliseconds: Int64 = 1000

    /// Whether writes wait for the in-sync set, unless their connection chooses otherwise.
    package var isInSync: Bool { mode == .replicated && replicas == nil && usesInSyncSet }
    /// Whether every acknowledged write is on the replica that a failover would promote.
    package var survivesFailover: Bool {
      mode == .replicated && replicas == nil && (!usesInSyncSet || minReplicas > 0)
    }
  }

  /// Which commands are allowed.
  public struct Commands: Sendable, Equatable {
    /// The set of commands that is allowed by default.
    public enum Profile: String, Sendable, CaseIterable {
      /// No dangerous commands, except those that ``Commands/open`` names.
      case safe
      /// All commands that a plain Redis allows and a shared connection can carry.
      case permissive
    }

    /// The set of commands that is allowed by default.
    public var profile = Profile.safe
    /// `commands.allow`: commands to allow, in upper case, with subcommands as `CONFIG|SET`.
    public var open: [String] = []
  }

  /// The Prometheus endpoint.
  public struct Metrics: Sendable, Equatable {
    /// `host:port`, or the path of a socket; `nil` disables the listener.
    public var listen: String?
    /// The file that holds the endpoint's password; `nil` if none is required.
    public var passwordFile: String?
    /// PEM file of the server certificate chain; `nil` for plain HTTP.
    public var certificateFile: String?
    /// PEM file of the certificate's key.
    public var keyFile: String?
    /// Whether `holdfast_links` and `holdfast_locks_total` use the label values of release 1d1f191.
    public var hasLegacyLabels = false
  }
}

extension Settings {
  /// The databases that clients and sessions begin in.
  public var databases: [Int] {
    [gateway.proxy.database, Int(gateway.proxy.sessions.database)]
  }
}
