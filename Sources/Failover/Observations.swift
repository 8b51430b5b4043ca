// SPDX-License-Identifier: Apache-2.0

/// The words of `SENTINEL`'s `flags` field that matter here.
public struct InstanceFlags: OptionSet, Hashable, Sendable {
  /// One bit per flag.
  public var rawValue: UInt8
  /// Makes a set from bits.
  public init(rawValue: UInt8) { self.rawValue = rawValue }

  /// This sentinel alone thinks the node is down.
  public static let subjectivelyDown = InstanceFlags(rawValue: 1)
  /// A quorum of sentinels thinks so.
  public static let objectivelyDown = InstanceFlags(rawValue: 2)
  /// The sentinel has no connection to the node.
  public static let disconnected = InstanceFlags(rawValue: 4)
  /// The sentinel leads (or tries to lead) a failover of this master.
  public static let failoverInProgress = InstanceFlags(rawValue: 8)
  /// The replica that the leader chose.
  public static let promoted = InstanceFlags(rawValue: 16)
  /// The failover was commanded (`SENTINEL FAILOVER`).
  public static let forcedFailover = InstanceFlags(rawValue: 32)
  /// Valkey 9: the same with `COORDINATED`. The master hands over itself (`FAILOVER`).
  public static let coordinatedFailover = InstanceFlags(rawValue: 64)

  /// Reads the comma-separated words; unknown ones are ignored.
  public static func parse(_ text: String) -> InstanceFlags {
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

  /// Whether the failover under way was commanded.
  var isForced: Bool { !isDisjoint(with: [.forcedFailover, .coordinatedFailover]) }

  /// Whether the sentinel that set these flags takes the node for dead.
  public var isDown: Bool {
    !isDisjoint(with: [.subjectivelyDown, .objectivelyDown, .disconnected])
  }
}

/// One answer to `SENTINEL MASTER`.
public struct MasterRecord: Hashable, Sendable {
  /// The epoch of the configuration this sentinel holds.
  public var configEpoch: UInt64
  /// The master's flags.
  public var flags: InstanceFlags
  /// `failover-state`, present while this sentinel leads a failover.
  public var failoverState: String?
  /// Sentinels that must agree on `o_down`.
  public var quorum: Int
  /// Other sentinels known to this one, dead ones included.
  public var otherSentinels: Int
  /// After how long without an answer this sentinel takes the master for down, in milliseconds.
  public var downAfterMilliseconds: Int64
  /// For how long the master has not answered this sentinel (`last-ok-ping-reply`), in
  /// milliseconds.
  public var silentMilliseconds: Int64
  /// `failover-timeout`: whoever tried a failover tries the next one after twice as long
  /// (`sentinel.c`, `sentinelStartFailoverIfNeeded`).
  public var failoverTimeoutMilliseconds: Int64
  /// `run_id` of the master; nil where the sentinel has not asked the master for it yet. A sentinel
  /// that leads a failover tells the old master's, though it names the new one already
  /// (`sentinel.c`, `sentinelGetCurrentMasterAddress`).
  public var runID: String?
  /// How long ago the sentinel read the master's `INFO`, in milliseconds.
  package var infoAgeMilliseconds: Int64?

  /// More sentinels than anybody runs; a larger number is taken for this one.
  public static let countMax = 10_000
  /// A day; a longer time is taken for it.
  public static let millisecondsMax: Int64 = 86_400_000
  /// Of a sentinel whose settings do not say otherwise.
  public static let usualFailoverTimeoutMilliseconds: Int64 = 180_000

  /// Makes a record; counts are clamped to 0...``countMax``, the times to a day.
  public init(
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
public struct PeerSentinel: Hashable, Sendable {
  /// Where it was last seen.
  public var address: NodeAddress
  /// Its MYID.
  public var id: String
  /// The reporter's opinion of it.
  public var flags: InstanceFlags

  /// Makes a peer.
  public init(address: NodeAddress, id: String, flags: InstanceFlags = []) {
    self.address = address
    self.id = id
    self.flags = flags
  }
}

/// A replica as a sentinel reports it (`SENTINEL REPLICAS`).
public struct ReplicaRecord: Hashable, Sendable {
  /// Where it listens.
  public var address: NodeAddress
  /// The reporter's opinion of it.
  public var flags: InstanceFlags
  /// `replica-priority`; 0 means that it is never promoted.
  public var priority: Int
  /// Whether its link to the master is up.
  public var isLinkedToMaster: Bool
  /// Its replication offset in bytes, as last told to the sentinel.
  public var offset: UInt64
  /// Its `run_id`, and how long ago the sentinel read it, in milliseconds.
  package var runID: String?
  package var infoAgeMilliseconds: Int64?
  /// Other addresses under which the sentinel lists the same process.
  package var aliases: [NodeAddress] = []
  /// For how long its link to the master has been down, in milliseconds.
  package var linkDownMilliseconds: Int64 = 0

  /// Makes a replica.
  public init(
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
  public var isPromotable: Bool { priority > 0 && !flags.isDown }

  /// Whether it follows the master. Of a node that is down, Sentinel keeps telling the link that it
  /// had.
  public var isFollowing: Bool { isLinkedToMaster && !flags.isDown }
}

/// What one poll of one sentinel brought: MASTER, then GET-MASTER-ADDR-BY-NAME, in one pipeline.
///
/// After a promotion the leader's MASTER shows the old address with the new epoch for a while, and
/// GET-MASTER-ADDR is right at once. It is asked last: if the configuration changes between the
/// two, a new address comes with an old epoch, which nobody follows without a majority.
public struct SentinelPoll: Hashable, Sendable {
  /// The address asked (as watched, not as resolved).
  public var address: NodeAddress
  /// `SENTINEL MYID`: the sentinel's identity.
  public var id: String
  /// MASTER; nil when the sentinel does not know the master's name.
  public var record: MasterRecord?
  /// GET-MASTER-ADDR-BY-NAME; nil when the sentinel does not know the master's name.
  public var master: NodeAddress?
  /// `SENTINEL SENTINELS`; nil when not asked this time.
  public var peers: [PeerSentinel]?
  /// `SENTINEL REPLICAS`; nil when not asked this time.
  public var replicas: [ReplicaRecord]?
  /// `sentinel_tilt` of `INFO sentinel`; nil when not asked this time.
  public var isTilted: Bool?
  /// How many replicas the list omits because they have `replica-announced no`.
  package var unannouncedCount = 0

  /// Makes a poll.
  public init(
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
public enum ProbeFailure: Hashable, Sendable {
  /// Its host refuses the connection (`ECONNREFUSED`): no process listens there.
  case refused
  /// Unreachable, closed, no such host.
  case unreachable(String)
  /// The TLS handshake failed, for this reason.
  case tls(String)
  /// No answer within the timeout.
  case timedOut
  /// AUTH failed or is missing, or the user may not run the command; the peer's message.
  case authentication(String)
  /// The peer is there but cannot say now (BUSY, client limit); its message.
  case busy(String)
  /// An answer that makes no sense.
  case malformed(String)

  /// In plain words.
  public var reason: String {
    switch self {
    case .refused: "connection refused"
    case .unreachable(let text): text
    case .tls(let text): "TLS: \(text)"
    case .timedOut: "timed out"
    // Redis' own explanation has a thousand letters.
    case .authentication(let text) where text.hasPrefix("DENIED Redis is running in protected"):
      "the server is in protected mode and accepts only local connections until a password is set"
    case .authentication(let text): "authentication failed: \(text)"
    case .busy(let text): "busy: \(text)"
    // Redis 6.2 quotes the name otherwise than later ones.
    case .malformed(let text)
    where ["'SENTINEL'", "`SENTINEL`"].contains { text.contains("unknown command \($0)") }:
      "this address is a Redis server, not a sentinel"
    case .malformed(let text): "unexpected reply: \(text)"
    }
  }
}

/// Whether people are at work on Redis.
public enum Maintenance: Hashable, Sendable {
  /// The mark is not set, or was not asked for.
  case none
  /// The mark is set.
  case marked
  /// Our user may not read the mark; the node's message.
  case unreadable(String)
}

/// What a node said about itself.
public struct NodeIdentity: Hashable, Sendable {
  /// The first word of `ROLE`: `master`, `slave` or `sentinel`.
  public var role: String
  /// `run_id` of `INFO server`.
  public var runID: String
  /// Replication offset in bytes.
  public var offset: UInt64
  /// `master_replid`: which history the offset counts; empty: not known.
  public var replicationID: String
  /// `master_replid2`: the history before the promotion; empty: not known.
  public var secondReplicationID: String
  /// `second_repl_offset`: the first byte that is not of that history; -1: there is none.
  public var secondOffset: Int64
  /// Of a replica: the master it is configured to follow.
  public var master: NodeAddress?
  /// Of a replica: whether its link to that master is up and in sync.
  public var isLinkedToMaster: Bool
  /// Of a master: replicas connected to it.
  public var replicaCount: Int
  /// Of a master: its replicas, including those that are still synchronizing.
  package var replicas: [ConnectedReplica] = []
  /// Of a replica with `replica-announced no`: its priority.
  package var unannouncedPriority: Int?
  /// Its uptime when the probe's connection was opened, in milliseconds.
  package var uptimeMilliseconds: Int64 = 0
  /// Of a master that replaced another process at the same address: the data it started with.
  package var startupData: StartupData?

  /// What a restarted master loaded.
  package enum StartupData: Sendable { case nothing, snapshot, appendOnlyFile }
  /// What it says of ``MasterTracker/maintenanceKey``.
  public var maintenance: Maintenance
  /// Set if this node has replaced another one behind `redis.address`.
  package var move: AddressMove?

  /// Makes an identity.
  public init(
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

  /// Whether `ROLE` said master.
  public var isMaster: Bool { role == "master" }
}
