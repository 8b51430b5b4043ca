// SPDX-License-Identifier: Apache-2.0

/// The relevant entries of the `flags` field in `SENTINEL` replies.
package struct InstanceFlags: OptionSet, Hashable, Sendable {
  /// One bit per flag.
  package var rawValue: UInt8
  /// Creates a set from its bits.
  package init(rawValue: UInt8) { self.rawValue = rawValue }

  /// This sentinel has marked the node as down (`s_down`).
  package static let subjectivelyDown = InstanceFlags(rawValue: 1)
  /// A quorum has marked the node as down (`o_down`).
  package static let objectivelyDown = InstanceFlags(rawValue: 2)
  /// The sentinel has no connection to the node.
  package static let disconnected = InstanceFlags(rawValue: 4)
  /// The sentinel leads (or tries to lead) a failover of this master.
  package static let failoverInProgress = InstanceFlags(rawValue: 8)
  /// The replica that the leader chose.
  package static let promoted = InstanceFlags(rawValue: 16)
  /// The failover was started by `SENTINEL FAILOVER`.
  package static let forcedFailover = InstanceFlags(rawValue: 32)
  /// Valkey 9's `SENTINEL FAILOVER COORDINATED`, in which the master hands over with `FAILOVER`.
  package static let coordinatedFailover = InstanceFlags(rawValue: 64)

  /// Parses a comma-separated list, ignoring unknown flags.
  package static func parse(_ text: String) -> InstanceFlags {
    var flags: InstanceFlags = []
    for word in text.split(separator: ",") {
      switch word {
      case "s_down": flags.insert(.subjectivelyDown)
      case "o_down": flags.insert(.objectivelyDown)
      case "disconnected": flags.insert(.disconnected)
      case "failover_in_progress": flags.insert(.failoverInProgress)
      case "promoted": flags.insert(.promoted)
      case "force_failover": flags.insert(.forcedFailover)
      case "coordinated_failover": flags.insert(.coordinatedFailover)
      default: break
      }
    }
    return flags
  }

  var isForced: Bool { !isDisjoint(with: [.forcedFailover, .coordinatedFailover]) }

  /// Whether the sentinel considers the node down or is disconnected from it.
  package var isDown: Bool {
    !isDisjoint(with: [.subjectivelyDown, .objectivelyDown, .disconnected])
  }
}

/// One answer to `SENTINEL MASTER`.
package struct MasterRecord: Hashable, Sendable {
  /// The epoch of the configuration this sentinel holds.
  package var configEpoch: UInt64
  /// The master's flags.
  package var flags: InstanceFlags
  /// `failover-state`, present while this sentinel leads a failover.
  package var failoverState: String?
  /// Sentinels that must agree on `o_down`.
  package var quorum: Int
  /// Other sentinels known to this one, dead ones included.
  package var otherSentinels: Int
  /// This sentinel's `down-after-milliseconds`.
  package var downAfterMilliseconds: Int64
  /// Milliseconds since the master last answered this sentinel (`last-ok-ping-reply`).
  package var silentMilliseconds: Int64
  /// `failover-timeout`. A sentinel retries a failover after twice this time (`sentinel.c`,
  /// `sentinelStartFailoverIfNeeded`).
  package var failoverTimeoutMilliseconds: Int64
  /// The master's `run_id`; nil until the sentinel has read it. A failover's leader reports the old
  /// master's id with the new master's address (`sentinel.c`, `sentinelGetCurrentMasterAddress`).
  package var runID: String?
  /// How long ago the sentinel read the master's `INFO`, in milliseconds.
  package var infoAgeMilliseconds: Int64?

  /// See ``VoteOnlySentinel``. ``quorum`` is always the configured value.
  package var restriction = QuorumRestriction.lifted

  /// The upper limit for counts of sentinels.
  package static let countMax = 10_000
  /// The upper limit for durations: one day.
  package static let millisecondsMax: Int64 = 86_400_000
  /// Sentinel's default `failover-timeout`.
  package static let usualFailoverTimeoutMilliseconds: Int64 = 180_000

  /// Creates a record, clamping counts to ``countMax`` and durations to ``millisecondsMax``.
  package init(
    configEpoch: UInt64, flags: InstanceFlags = [], failoverState: String? = nil, quorum: Int = 2,
    otherSentinels: Int = 2, downAfterMilliseconds: Int64 = 0, silentMilliseconds: Int64 = 0,
    failoverTimeoutMilliseconds: Int64 = usualFailoverTimeoutMilliseconds, runID: String? = nil
  ) {
    self.configEpoch = configEpoch
    self.runID = runID
    self.flags = flags
    self.failoverState = failoverState
    self.quorum = min(max(quorum, 0), Self.countMax)
    self.otherSentinels = min(max(otherSentinels, 0), Self.countMax)
    self.downAfterMilliseconds = min(max(downAfterMilliseconds, 0), Self.millisecondsMax)
    self.silentMilliseconds = min(max(silentMilliseconds, 0), Self.millisecondsMax)
    self.failoverTimeoutMilliseconds = min(
      max(failoverTimeoutMilliseconds, 0), Self.millisecondsMax)
  }
}

/// A sentinel as another one reports it (`SENTINEL SENTINELS`).
package struct PeerSentinel: Hashable, Sendable {
  /// Where it was last seen.
  package var address: NodeAddress
  /// Its MYID.
  package var id: String
  /// The flags that the reporting sentinel has set for it.
  package var flags: InstanceFlags

  /// Creates a peer.
  package init(address: NodeAddress, id: String, flags: InstanceFlags = []) {
    self.address = address
    self.id = id
    self.flags = flags
  }
}

/// A replica as a sentinel reports it (`SENTINEL REPLICAS`).
package struct ReplicaRecord: Hashable, Sendable {
  /// Where it listens.
  package var address: NodeAddress
  /// The flags that the reporting sentinel has set for it.
  package var flags: InstanceFlags
  /// `replica-priority`; 0 means that it is never promoted.
  package var priority: Int
  /// Whether its link to the master is up.
  package var isLinkedToMaster: Bool
  /// Its replication offset in bytes, as the sentinel last read it.
  package var offset: UInt64
  /// Its `run_id`, and how long ago the sentinel read it, in milliseconds.
  package var runID: String?
  package var infoAgeMilliseconds: Int64?
  /// Other addresses under which the sentinel lists the same process.
  package var aliases: [NodeAddress] = []
  /// For how long its link to the master has been down, in milliseconds.
  package var linkDownMilliseconds: Int64 = 0
  /// Whether it was a master when the sentinel last read its role. If it is a master at the next
  /// reading too, the sentinel demotes it (`sentinel.c`, `sentinelRefreshInstanceInfo`), even if
  /// another sentinel has promoted it in between.
  package var isReportedAsMaster = false

  /// Creates a replica.
  package init(
    address: NodeAddress, flags: InstanceFlags = [], priority: Int = 100,
    isLinkedToMaster: Bool = true, offset: UInt64 = 0
  ) {
    self.address = address
    self.flags = flags
    self.priority = priority
    self.isLinkedToMaster = isLinkedToMaster
    self.offset = offset
  }

  /// Whether Sentinel might promote it.
  package var isPromotable: Bool { priority > 0 && !flags.isDown }

  /// Whether it has reported no data from a master.
  var isEmpty: Bool { !isLinkedToMaster && offset <= 1 }

  /// Whether it is replicating. For a node that is down, Sentinel keeps reporting its last link
  /// status.
  package var isFollowing: Bool { isLinkedToMaster && !flags.isDown }
}

extension [ReplicaRecord] {
  /// Every address of the other replicas.
  func addresses(besides replica: NodeAddress) -> [NodeAddress] {
    map { $0.aliases + [$0.address] }.filter { !$0.contains(replica) }.flatMap { $0 }
  }
}

/// The result of one poll: `MASTER`, then `GET-MASTER-ADDR-BY-NAME`, in one pipeline.
///
/// After a promotion, the leader's `MASTER` shows the old address with the new epoch for a while,
/// but `GET-MASTER-ADDR-BY-NAME` is correct immediately. It is sent last, so a change in between
/// pairs the new address with the old epoch, which is never adopted without a majority.
package struct SentinelPoll: Hashable, Sendable {
  /// The polled address, before name resolution.
  package var address: NodeAddress
  /// `SENTINEL MYID`: the sentinel's identity.
  package var id: String
  /// MASTER; nil when the sentinel does not know the master's name.
  package var record: MasterRecord?
  /// GET-MASTER-ADDR-BY-NAME; nil when the sentinel does not know the master's name.
  package var master: NodeAddress?
  /// `SENTINEL SENTINELS`; nil when not asked this time.
  package var peers: [PeerSentinel]?
  /// `SENTINEL REPLICAS`; nil when not asked this time.
  package var replicas: [ReplicaRecord]?
  /// `sentinel_tilt` of `INFO sentinel`; nil when not asked this time.
  package var isTilted: Bool?
  /// How many replicas the list omits because they have `replica-announced no`.
  package var unannouncedCount = 0
  /// When it was sent, in milliseconds of the monotonic clock; nil if at the last request.
  package var sentMilliseconds: Int64?

  /// Creates a poll.
  package init(
    address: NodeAddress, id: String, record: MasterRecord?, master: NodeAddress?,
    peers: [PeerSentinel]? = nil, replicas: [ReplicaRecord]? = nil, isTilted: Bool? = nil
  ) {
    self.address = address
    self.id = id
    self.record = record
    self.master = master
    self.peers = peers
    self.replicas = replicas
    self.isTilted = isTilted
  }
}

/// Why a node or sentinel gave no answer.
package enum ProbeFailure: Hashable, Sendable {
  /// Its host refuses the connection (`ECONNREFUSED`): no process listens there.
  case refused
  /// Unreachable, closed, no such host.
  case unreachable(String)
  /// The TLS handshake failed, for this reason.
  case tls(String)
  /// No answer within the timeout.
  case timedOut
  /// Authentication failed or the command is not permitted, with the server's message.
  case authentication(String)
  /// The server is alive but cannot answer now (BUSY, client limit), with its message.
  case busy(String)
  /// The reply was not understood.
  case malformed(String)

  var isLoading: Bool {
    if case .busy(let text) = self { text.hasPrefix("LOADING") } else { false }
  }

  /// A description for operators.
  package var reason: String {
    switch self {
    case .refused: "connection refused"
    case .unreachable(let text): text
    case .tls(let text): "TLS: \(text)"
    case .timedOut: "timed out"
    // Redis's own explanation is about a thousand characters long.
    case .authentication(let text) where text.hasPrefix("DENIED Redis is running in protected"):
      "the server is in protected mode and accepts only local connections until a password is set"
    case .authentication(let text): "authentication failed: \(text)"
    case .busy(let text): "busy: \(text)"
    // Redis 6.2 quotes the name differently than later versions.
    case .malformed(let text)
    where ["'SENTINEL'", "`SENTINEL`"].contains { text.contains("unknown command \($0)") }:
      "this address is a Redis server, not a sentinel"
    case .malformed(let text): "unexpected reply: \(text)"
    }
  }
}

/// Whether Redis is in maintenance mode.
package enum Maintenance: Hashable, Sendable {
  /// The maintenance key is not set, or was not checked.
  case none
  /// The maintenance key is set.
  case marked
  /// The maintenance key could not be read, with the node's message.
  case unreadable(String)

  var isLoading: Bool {
    if case .unreadable(let text) = self { text.hasPrefix("LOADING") } else { false }
  }
}

/// What a node reported about itself.
package struct NodeIdentity: Hashable, Sendable {
  /// Its role: `master`, `slave` or `sentinel`.
  package var role: String
  /// `run_id` of `INFO server`.
  package var runID: String
  /// Replication offset in bytes.
  package var offset: UInt64
  /// `master_replid`, the history that the offset refers to; empty if unknown.
  package var replicationID: String
  /// `master_replid2`, the history before the promotion; empty if unknown.
  package var secondReplicationID: String
  /// `second_repl_offset`, the first byte after that history; -1 if there is none.
  package var secondOffset: Int64
  /// For a replica, its configured master.
  package var master: NodeAddress?
  /// For a replica, whether its link to the master is up and in sync.
  package var isLinkedToMaster: Bool
  /// For a master, the number of online replicas.
  package var replicaCount: Int
  /// For a master, its replicas, including those that are still synchronizing.
  package var replicas: [ConnectedReplica] = []
  /// For a master, whether it has a replica without a TCP port, which ``replicas`` omits.
  package var hasPortlessReplica = false
  /// For a master, the offset of the first byte that it can still send in a partial resync.
  package var backlogOffset: UInt64 = 0
  /// For a master, whether `min-replicas-to-write` is set.
  package var needsReplicas = false
  /// For a replica, `replica-priority` and `replica-announced`.
  package var priority = 100
  package var isAnnounced = true
  /// For a replica, whether its link has been down for ten seconds, or has never been up.
  package var isLinkLongDown = false
  /// Its uptime when the probe's connection was opened, in milliseconds.
  package var uptimeMilliseconds: Int64 = 0
  /// A lower bound on its start, in milliseconds of this host's monotonic clock.
  package private(set) var startedAfterMilliseconds = Int64.min
  /// For a master that replaced another process at the same address, the data it started with.
  package var startupData: StartupData?
  /// Whether it rejects writes with `MISCONF`. Checked only if fast failover is enabled.
  package var hasDiskError = false

  /// Why a master with ``hasDiskError`` is replaced.
  static let diskErrorReason = "it rejects writes because it cannot save to disk (MISCONF)"

  /// What a restarted master loaded.
  package enum StartupData: Sendable { case nothing, snapshot, appendOnlyFile }
  /// Whether it has ``MasterTracker/maintenanceKey``.
  package var maintenance: Maintenance
  /// Set if this node has replaced another one behind `redis.address`.
  package var move: AddressMove?
  /// Set if `redis.address` may lead to another master than this one.
  package var doubt: AddressDoubt?
  /// Set if no new connection could show where `redis.address` leads now.
  package var isAddressUnchecked = false

  /// Creates an identity.
  package init(
    role: String, runID: String, offset: UInt64 = 0, replicationID: String = "",
    secondReplicationID: String = "", secondOffset: Int64 = -1, master: NodeAddress? = nil,
    isLinkedToMaster: Bool = false, replicaCount: Int = 0, maintenance: Maintenance = .none
  ) {
    self.role = role
    self.runID = runID
    self.offset = offset
    self.replicationID = replicationID
    self.secondReplicationID = secondReplicationID
    self.secondOffset = secondOffset
    self.master = master
    self.isLinkedToMaster = isLinkedToMaster
    self.replicaCount = replicaCount
    self.maintenance = maintenance
  }

  /// Derives the earliest start from the uptime and the time at which the connection was dialed.
  /// Redis subtracts whole seconds, so the uptime can be up to a second too low.
  package mutating func dateStart(dialedAt: Int64) {
    startedAfterMilliseconds = dialedAt - uptimeMilliseconds - 1000
  }

  /// Whether the role is master.
  package var isMaster: Bool { role == "master" }

  /// Whether it is a replica that is loading, synchronizing or unable to reach its master.
  var isDetachedReplica: Bool { role == "slave" && !isLinkedToMaster }
}
