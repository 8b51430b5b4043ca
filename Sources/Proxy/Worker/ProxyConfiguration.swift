// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// What a shard is allowed to hold, wait for and retry. Limits on totals are those of one shard,
/// see ``part(ofShards:)``.
public struct ProxyConfiguration: Sendable {
  /// Whether settling commands are sent again after a lost connection.
  public enum ReplayPolicy: String, Sendable, CaseIterable {
    /// Settling commands are sent again.
    case standard
    /// Settling commands answer `UNCERTAIN`.
    case strict
  }

  /// Database of a connection that selects none.
  public var database = 0
  /// The least that `CONFIG GET databases` answers where an ACL forbids the daemon to ask Redis.
  public var databasesMax = 16
  /// Pairs of database and protocol version that links are open for at one time.
  public var groupsMax = 32
  /// Multiplexed links for each pair of database and protocol version.
  public var linksPerGroup = 2
  /// Spare connections kept warm for pinned use.
  public var sparesMax = 4
  /// Connections leased to clients at one time.
  public var leasesMax = 64
  /// What Redis' `CLIENT LIST` calls the connections of this host: letters without spaces.
  public var connectionName = "holdfast"
  /// How long a request may wait for a master.
  public var waitMilliseconds: Int64 = 15_000
  /// How long a link may make no progress before it is given up.
  public var commandTimeoutMilliseconds: Int64 = 5_000
  /// How long a link may be idle before it is checked with a `PING`.
  public var checkIdleMilliseconds: Int64 = 5_000
  /// Whether a queue's worker is closed where one of its replies is lost; otherwise it gets
  /// `UNCERTAIN`. A worker is a client that has sent a blocking pop, such as `BLPOP`.
  public var areLostPopsClosed = true
  /// Which commands are sent again after a lost connection.
  public var replay = ReplayPolicy.standard
  /// When a write is acknowledged, unless its connection chooses otherwise.
  public var durability = Durability.async
  /// Clients at one time.
  public var clientsMax = 10_000
  /// Lengths of requests.
  public var requestLimits = ScanLimits(bulkBytesMax: 64 << 20, frameBytesMax: 64 << 20)
  /// Lengths of replies. Exceeding one closes a shared connection, so sizes are left to
  /// ``outputBytesPerClientMax``, which drops only the reply.
  public var replyLimits = ScanLimits(
    bulkBytesMax: .max, elementsMax: 1 << 30, frameBytesMax: .max, lineBytesMax: .max)
  /// Commands of one client without a reply; above this limit the client is not read.
  public var inFlightPerClientMax = 1024
  /// Bytes of one client's commands without a reply; above this limit the client is not read.
  public var inFlightBytesPerClientMax = 64 << 20
  /// Commands of all clients without a reply; above this limit commands answer `OVERLOADED`.
  public var inFlightMax = 100_000
  /// Bytes of all clients' commands without a reply, unfinished requests included.
  public var inFlightBytesMax = 128 << 20
  /// Clients at one time of all shards together, as `INFO` tells it.
  public var hostClientsMax = 10_000
  /// The TCP listener's port, as `INFO` tells it; 0: there is none.
  public var port = 0
  /// Bytes of replies that one client has not read; above this limit the client is cut off.
  public var outputBytesPerClientMax = 64 << 20
  /// Bytes of replies that all clients have not read, unfinished replies included; above this limit
  /// the client with the most unread bytes is cut off.
  public var outputBytesMax = 128 << 20
  /// Bytes a second that one read gets, where it is repeated and its replies are very large; 0: any
  /// amount.
  public var largeReadBytesPerSecond = 32 << 20
  /// How long a client may be idle before it is closed; 0: for ever.
  public var idleClientMilliseconds: Int64 = 0
  /// Commands that the settings open, in upper case; otherwise they are refused, or answered by the
  /// daemon.
  public var opened: Set<String> = []
  /// Keys that `KEYS` answers; with more it is refused.
  public var keysMax = 10_000
  /// Scripts remembered for a new master: so many that apps loaded, and so many that they ran.
  public var scriptsMax = 256
  /// Bytes of the remembered scripts, for each of these two kinds.
  public var scriptBytesMax = 4 << 20
  /// What the settings say about native sessions.
  public var sessions = SessionConfiguration()
  /// Locks that frameworks' drivers take by themselves; nil: not looked at.
  public var driverLocks: DriverLocks?
  /// Ended sessions that are denied until a replica has confirmed their end; above this limit the
  /// oldest are not denied any more.
  public var denialsMax = 10_000
  /// Where clients must give a password.
  public var guarded: Set<Entrance> = []
  /// The password of an entrance. It is read each time it is needed, so that a new one counts at
  /// once.
  public var password: @Sendable (Entrance) -> String = { _ in "" }
  /// Whether apps may set `notify-keyspace-events`, which each new master is then told.
  public var areKeyspaceEventsOpen = false
  /// Mistakes of drivers that the daemon corrects; nil: none.
  public var repairs: Repairs?
  /// Who may do what; nil: everyone may do everything.
  public var access: AccessPolicy?
  /// The daemon's version, for `INFO` and `HELLO`.
  public var version = "0.1.0"

  /// The defaults.
  public init() {}

  /// The longest request, in bytes.
  public var requestBytesMax: Int {
    get { requestLimits.frameBytesMax }
    set {
      requestLimits.frameBytesMax = newValue
      requestLimits.bulkBytesMax = newValue
    }
  }

  /// The configuration of one of so many shards, where this one has the limits of the whole host.
  public func part(ofShards shards: Int) -> ProxyConfiguration {
    func part(_ limit: Int) -> Int { max(1, (limit + shards - 1) / shards) }
    var configuration = self
    configuration.hostClientsMax = clientsMax
    configuration.clientsMax = part(clientsMax)
    configuration.inFlightMax = part(inFlightMax)
    // One request always has room, with the places of its arguments, and so has one reply.
    let request = requestBytesMax + 8 * requestLimits.elementsMax + 1 << 20
    configuration.inFlightBytesMax = max(part(inFlightBytesMax), request / 3 * 4)
    configuration.outputBytesMax = max(part(outputBytesMax), outputBytesPerClientMax)
    for index in access?.rules.indices ?? 0..<0 {
      configuration.access?.rules[index].connectionsMax = access?.rules[index].connectionsMax.map(
        part)
    }
    return configuration
  }
}
