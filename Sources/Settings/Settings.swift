// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import SentinelMonitor
import Sessions
import Systemd

/// What a `holdfastd` is told to do: typed, validated, complete. Made by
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
  /// Redis itself.
  public var redis = Redis()
  /// The data path. Limits are those of the whole host.
  public var gateway = GatewayConfiguration()
  /// How sentinels and nodes are watched.
  public var timings = MonitorConfiguration.Timings()
  /// Which promotions are followed before a sentinel announces them.
  public var earlyCutOver = EarlyCutOver.always
  /// Whether Sentinel is told to replace a master that is certainly dead.
  public var haste = Haste.never
  /// What becomes of requests while no failover can come.
  public var whenHopeless = WhenHopeless.fail
  /// When a write is acknowledged.
  public var durability = Durability()
  /// Files with the keys of sessions' data; what is in them goes into the sessions' configuration.
  public var encryptionKeyFiles: [String] = []
  /// Locks that frameworks' drivers take by themselves; without prefixes they are ignored.
  public var locks = DriverLocks()
  /// Mistakes of drivers that are repaired; without prefixes none are.
  public var repairs = Repairs()
  /// Which commands are open.
  public var commands = Commands()
  /// Who may do what on the socket.
  public var access = Access()
  /// Figures for Prometheus.
  public var metrics = Metrics()
  /// How long requests in flight may take to finish when the daemon stops.
  public var drainMilliseconds: Int64 = 5000
  /// The least important level that is logged.
  public var leastPriority = Priority.info
  /// How the log is written where there is no journal.
  public var logFormat = LogFormat.text

  /// Where values come from, by key; the others are defaults.
  var sources: [String: Source] = [:]
  /// Warnings about input that was ignored.
  var readerWarnings: [String] = []

  /// All defaults; names no master yet.
  public init() {}
}

extension Settings: Equatable {
  /// Whether each key says the same in both.
  public static func == (left: Settings, right: Settings) -> Bool {
    KeyTable.all.allSatisfy { $0.text(left) == $0.text(right) }
  }
}

extension Settings {
  /// The socket that apps connect to.
  public struct Listen: Sendable, Equatable {
    /// Where the socket is; ignored where systemd hands over a socket.
    public var path = "/run/holdfast/holdfast.sock"
    /// The socket's permission bits.
    public var mode: UInt32 = 0o660
    /// The group that owns the socket; `nil`: the process' own.
    public var group: String?
    /// Connections that may wait to be accepted.
    public var backlog = 4096
    /// The file that holds the password of its clients; `nil`: none is asked for.
    public var passwordFile: String?

    /// All defaults.
    public init() {}
  }

  /// A listener on the loopback, for clients that cannot use a Unix-domain socket.
  public struct TCP: Sendable, Equatable {
    /// Where it listens, on the loopback; `nil`: nowhere.
    public var address: NodeAddress?
    /// The file that holds the password of its clients. It is required, as every local user can
    /// reach the listener.
    public var passwordFile: String?
    /// Whether its clients speak TLS.
    public var tls = false
    /// PEM file of the certificate chain that they are shown.
    public var certificateFile: String?
    /// PEM file of the certificate's key.
    public var keyFile: String?

    /// All defaults.
    public init() {}
  }

  /// Redis Sentinel, which names the master.
  public struct Sentinel: Sendable, Equatable {
    /// Sentinels to begin with; others are discovered. Empty in single-Redis mode.
    public var addresses: [NodeAddress] = []
    /// The master's name in `sentinel monitor`.
    public var master = ""
    /// ACL user at the sentinels; `nil`: the default user.
    public var username: String?
    /// The file that holds the sentinels' password.
    public var passwordFile: String?
    /// TLS to the sentinels.
    public var tls = TLS()

    /// All defaults.
    public init() {}
  }

  /// Redis itself.
  public struct Redis: Sendable, Equatable {
    /// A single fixed Redis, followed without Sentinel; `nil`: Sentinel names the master.
    public var address: NodeAddress?
    /// ACL user at Redis; `nil`: the default user.
    public var username: String?
    /// The file that holds Redis' password.
    public var passwordFile: String?
    /// TLS to Redis.
    public var tls = TLS()

    /// All defaults.
    public init() {}
  }

  /// TLS of one kind of connection.
  public struct TLS: Sendable, Equatable {
    /// Whether TLS is used.
    public var enabled = false
    /// PEM file of the authorities to trust; `nil`: the system's.
    public var caFile: String?
    /// PEM file of the client certificate chain; `nil`: none is shown.
    public var certificateFile: String?
    /// PEM file of the client certificate's key.
    public var keyFile: String?
    /// The name that certificates must carry; `nil`: the host connected to.
    public var serverName: String?
    /// What of the server's certificate is checked.
    public var verify = Verification.full

    /// All defaults: no TLS.
    public init() {}

    /// What of a server's certificate is checked.
    public enum Verification: String, Sendable, CaseIterable {
      /// The chain and the name.
      case full
      /// The chain alone.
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
    /// Replicas that must have a write; nil: all that can be promoted.
    public var replicas: Int?
    /// How long replicas may take. After that the write is answered `UNREPLICATED`.
    public var timeoutMilliseconds: Int64 = 1000

    /// All defaults.
    public init() {}
  }

  /// Which commands are open.
  public struct Commands: Sendable, Equatable {
    /// How much is let through.
    public enum Profile: String, Sendable, CaseIterable {
      /// No dangerous commands, except those that ``Commands/open`` names.
      case safe
      /// All commands that a plain Redis allows and a shared connection can carry.
      case permissive
    }

    /// How much is let through.
    public var profile = Profile.safe
    /// Commands, refused by default, that are let through: upper case, subcommands as `CONFIG|SET`.
    public var open: [String] = []

    /// All defaults.
    public init() {}
  }

  /// Figures for Prometheus.
  public struct Metrics: Sendable, Equatable {
    /// `host:port`, or the path of a socket; `nil`: nowhere.
    public var listen: String?
    /// The file that holds the password of those who ask; `nil`: none is asked for.
    public var passwordFile: String?
    /// PEM file of the certificate chain that they are shown; `nil`: they speak plain HTTP.
    public var certificateFile: String?
    /// PEM file of the certificate's key.
    public var keyFile: String?
    /// Whether `holdfast_links` and `holdfast_locks_total` use the label values of release 1d1f191.
    public var hasLegacyLabels = false

    /// The defaults.
    public init() {}
  }
}

extension Settings {
  /// The databases that clients and sessions begin in.
  public var databases: [Int] {
    [gateway.proxy.database, Int(gateway.proxy.sessions.database)]
  }
}
