// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions
import Wording

/// A worker's limits, timeouts and retry policy. Totals apply to one worker; see
/// ``part(ofWorkers:)``.
package struct ProxyConfiguration: Sendable {
  /// Whether commands that are only idempotent in effect are retried after a lost connection.
  package enum ReplayPolicy: String, Sendable, CaseIterable {
    /// They are retried.
    case standard
    /// They are answered with `UNCERTAIN`, unless a retry gets the same reply.
    case strict
  }

  /// Database of a connection that selects none.
  package var database = 0
  /// The minimum value of `CONFIG GET databases` if an ACL forbids asking Redis.
  package var databasesMax = 16
  /// The maximum number of database and protocol version pairs with open links.
  package var groupsMax = 32
  /// Multiplexed links for each pair of database and protocol version.
  package var linksPerGroup = 2
  /// Spare connections kept warm for pinned use.
  package var sparesMax = 4
  /// The maximum number of dedicated connections.
  package var dedicatedMax = 64
  /// A separate maximum for blocking commands and subscriptions; 0 counts them with the others.
  package var blockingMax = 2048
  /// The name of this host's connections in Redis' `CLIENT LIST`, without spaces.
  package var connectionName = "holdfast"
  /// How long a request may wait for a master.
  package var waitMilliseconds = FailoverPolicy.defaultWaitMilliseconds
  /// How long a link may make no progress before it is abandoned.
  package var commandTimeoutMilliseconds: Int64 = 5_000
  /// How long a link may be idle before it is checked with a `PING`.
  package var checkIdleMilliseconds: Int64 = 5_000
  /// Whether a client that has sent a blocking pop, such as `BLPOP`, is closed if one of its
  /// replies is lost. Otherwise it gets `UNCERTAIN`.
  package var areLostPopsClosed = true
  /// Whether a subscriber that may have missed messages is closed, unless it wants gap notices.
  package var closesSubscribers = true
  /// Whether a read that may have caused the master to hang is retried.
  package var retriesSlowReads = true
  /// Which commands are retried after a lost connection.
  package var replay = ReplayPolicy.strict
  /// When a write is acknowledged, unless its connection chooses otherwise.
  package var durability = Durability(DurabilityPolicy())
  /// The fewest replicas that the in-sync set must have; nil derives that from each master's view.
  package var minReplicas = DurabilityPolicy().minReplicas
  /// Whether replicated writes carry a stamp, so that a failover does not leave them uncertain.
  package var isExactlyOnce = DurabilityPolicy().exactlyOnce
  /// Whether a node may skip transactions at a restart, so that a stamp would endanger its write.
  /// The other parts of ``isExactlyOnce`` continue: the guard's time marks and the version check.
  package var areStampsSuspended = false
  var stampsWrites: Bool { isExactlyOnce && !areStampsSuspended }
  /// With fewer replicas, writes with the configured durability are not sent.
  package var replicasNeededToWrite: Int? { durability.isInSync ? minReplicas : 0 }
  /// Why `SESSION.CREATE` and `SESSION.IMPORT` are refused; nil if they are not.
  package var newSessionRefusal: String?
  /// False for a fixed address, where nothing says which replica a failover would promote.
  package var knowsReplicas = true
  /// The times of the write lease; nil turns it off. It cannot change while a worker runs.
  package var hostLoss = FailoverPolicy().hostLoss
  /// How long sessions are read from a master after its last confirmation; 0 means forever. It
  /// cannot change while a worker runs.
  package var sessionLeaseMilliseconds: Int64 = 5000
  /// The maximum number of clients.
  package var clientsMax = 10_000
  /// The size limits for requests.
  package var requestLimits = ScanLimits(bulkBytesMax: 64 << 20, frameBytesMax: 64 << 20)
  /// Lengths of replies. Exceeding one closes a shared connection, so sizes are left to
  /// ``outputBytesPerClientMax``, which drops only the reply.
  package var replyLimits = ScanLimits(
    bulkBytesMax: .max, elementsMax: 1 << 30, frameBytesMax: .max, lineBytesMax: .max)
  /// Commands of one client without a reply; above this limit the client is not read.
  package var inFlightPerClientMax = 1024
  /// Bytes of one client's commands without a reply; above this limit the client is not read.
  package var inFlightBytesPerClientMax = 64 << 20
  /// Commands of all clients without a reply; above this limit commands answer `OVERLOADED`.
  package var inFlightMax = 100_000
  /// Bytes of all clients' commands without a reply, unfinished requests included.
  package var inFlightBytesMax = 128 << 20
  /// The client limit of all workers together, as reported by `INFO`.
  package var hostClientsMax = 10_000
  /// The TCP listener's port for `INFO`, or 0 if there is none.
  package var port = 0
  /// Bytes of replies that one client has not read; above this limit the client is cut off.
  package var outputBytesPerClientMax = 64 << 20
  /// Bytes of replies that all clients have not read, unfinished replies included; above this limit
  /// the client with the most unread bytes is cut off.
  package var outputBytesMax = 128 << 20
  /// The rate limit for a repeated read with very large replies; 0 means unlimited.
  package var largeReadBytesPerSecond = 32 << 20
  /// How long a client may be idle before it is closed; 0 means forever.
  package var idleClientMilliseconds: Int64 = 0
  /// Commands that the settings allow, in upper case, which are otherwise refused or answered
  /// locally.
  package var opened: Set<String> = []
  /// The maximum number of keys that `KEYS` returns. With more, it fails.
  package var keysMax = 10_000
  /// How many scripts are remembered for a new master, separately for loaded and evaluated scripts.
  package var scriptsMax = 256
  /// Bytes of the remembered scripts, for each of these two kinds.
  package var scriptBytesMax = 4 << 20
  /// The settings for session commands.
  package var sessions = SessionConfiguration()
  /// The locks that frameworks' drivers take themselves; nil disables tracking them.
  package var driverLocks: DriverLocks?
  /// How many unconfirmed revocations are enforced. Beyond this limit the oldest are dropped.
  package var pendingRevocationsMax = 10_000
  /// The listeners that require a password.
  package var guarded: Set<ListenerKind> = []
  /// Returns a listener's password. It is called for each check, so that a change applies
  /// immediately.
  package var password: @Sendable (ListenerKind) -> String = { _ in "" }
  /// Whether apps may set `notify-keyspace-events`, which each new master is then told.
  package var areKeyspaceEventsOpen = false
  /// The command rewrites, if any.
  package var rewrites: CommandRewrites?
  /// The access rules; nil allows everything.
  package var access: AccessPolicy?
  /// Nil unless the upstreams are the shards of a cluster. It cannot change while a worker runs.
  package var cluster: ClusterOptions?
  /// Tests turn this off to compare the fast paths with the general path. No setting changes it.
  package var usesFastPaths = true
  /// Whether commands with keys in several hash slots are counted.
  package var countsCrossSlot = false
  var batchesRequests: Bool { usesFastPaths && !countsCrossSlot }
  /// The daemon's version, for `INFO` and `HELLO`.
  package var version = productVersion

  /// The defaults for Sentinel or a cluster.
  package init() {}

  /// The longest request, in bytes.
  package var requestBytesMax: Int {
    get { requestLimits.frameBytesMax }
    set {
      requestLimits.frameBytesMax = newValue
      requestLimits.bulkBytesMax = newValue
    }
  }

  /// Returns one worker's share of these host-wide limits.
  package func part(ofWorkers workerCount: Int) -> ProxyConfiguration {
    func part(_ limit: Int) -> Int { max(1, (limit + workerCount - 1) / workerCount) }
    var configuration = self
    configuration.hostClientsMax = clientsMax
    configuration.clientsMax = part(clientsMax)
    configuration.inFlightMax = part(inFlightMax)
    // There is always room for one request with its argument offsets, and for one reply.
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
