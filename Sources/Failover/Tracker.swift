// SPDX-License-Identifier: Apache-2.0

/// What happens to a tracker.
public enum TrackerEvent: Sendable, Equatable {
  /// A sentinel answered.
  case sentinelPolled(SentinelPoll)
  /// A sentinel did not answer.
  case sentinelFailed(NodeAddress, ProbeFailure)
  /// The subscription at an address stands: what the sentinel with that MYID says from now on is
  /// heard. One address may stand for several sentinels, and polls reach another one.
  case subscribed(NodeAddress, id: String? = nil)
  /// The subscription at an address ended.
  case subscriptionLost(NodeAddress)
  /// The sentinel that is subscribed to at that address published an event.
  case announced(sentinel: NodeAddress, name: String, payload: String)
  /// A node answered a probe.
  case nodeProbed(NodeAddress, NodeIdentity)
  /// A node did not answer a probe.
  case nodeFailed(NodeAddress, ProbeFailure)
  /// A node closed the connection on which it is probed, as it does when Sentinel promotes it
  /// (`sentinel.c`, `sentinelSendSlaveOf`).
  case nodeClosed(NodeAddress)
  /// Requests wait for so long from now on: the settings have changed.
  case waitChanged(milliseconds: Int64)
  /// A shard saw something on a link.
  case linkReported(LinkReport)
  /// Time has passed. Due every ``PollPace/busyTickMilliseconds`` while something goes on, else
  /// every 2 seconds at least.
  case tick
}

/// How soon the tracker must hear that time has passed.
public enum PollPace: Sendable, Equatable {
  /// All is well: seconds.
  case stable
  /// Something is going on.
  case urgent
  /// A failover of the master goes on.
  case failover

  /// Between ticks where the pace is not stable. What matters comes as an event.
  public static let busyTickMilliseconds: Int64 = 50
}

/// What a tracker wants done.
public enum TrackerAction: Sendable, Equatable {
  /// Ask this node for `INFO replication` and its `run_id`. Exactly one `nodeProbed` or
  /// `nodeFailed` must follow, bounded by the probe timeout.
  case probe(NodeAddress)
  /// Ask this sentinel whom it names, and for its lists of sentinels and replicas if wanted. One
  /// question at a time: one that comes meanwhile follows the answer.
  case pollSentinel(NodeAddress, withLists: Bool)
  /// Tell this sentinel to fail over, if it has that MYID and still names that master.
  case failOver(at: NodeAddress, id: String, from: NodeAddress)
  /// Say at this pace that time passes.
  case setPace(PollPace)
  /// Tell the shards.
  case publish(MasterView)
  /// Tell people.
  case note(TrackerNote)
  /// The record of a failover was begun, went on or ended. A few for each failover.
  case timeline(FailoverTimeline)
  /// The whole set of sentinels to poll and subscribe to.
  case watchSentinels([NodeAddress])
}

/// Decides which node is the master. Pure: reads no clock, does no I/O.
public protocol Tracker: Sendable {
  /// What the shards were last told.
  var view: MasterView { get }
  /// Everything known, for people.
  var status: TrackerStatus { get }
  /// Takes an event; `nowMilliseconds` is monotonic. Returns what is to be done, in order.
  mutating func handle(_ event: TrackerEvent, nowMilliseconds: Int64) -> [TrackerAction]
}

/// A snapshot of what a tracker knows.
public struct TrackerStatus: Sendable, Equatable {
  /// One watched sentinel.
  public struct Sentinel: Sendable, Equatable {
    /// Where it is watched.
    public var address: NodeAddress
    /// Its MYID, once known.
    public var id: String?
    /// Whether it answered the last poll.
    public var isReachable: Bool
    /// The master it names.
    public var master: NodeAddress?
    /// By which epoch.
    public var configEpoch: UInt64?
    /// What it thinks of that master.
    public var opinion: Opinion?
    /// Why it did not answer the last poll.
    public var failure: String?
    /// Whether its events reach this host.
    public var isHeard: Bool
    /// It is named in the settings, has answered once, is silent, and the others list it no more:
    /// it was replaced.
    public var isForgotten: Bool
    /// It watches another deployment, whose master has the same name.
    public var isStranger: Bool

    /// What a sentinel thinks of a master.
    public enum Opinion: String, Sendable, Equatable {
      /// It answers.
      case up
      /// It does not answer now, and is not taken for down yet: Sentinel waits for
      /// down-after-milliseconds.
      case silent = "silent, not down yet"
      /// It does not answer this sentinel (`+sdown`).
      case down
      /// A quorum agrees that it is down (`+odown`).
      case quorumDown = "down for a quorum"
      /// This sentinel leads a failover of it.
      case leads = "leads a failover"
      /// This sentinel's clock jumped: it decides nothing for half a minute.
      case tilted = "nothing, in TILT"
    }

    /// Makes an entry.
    public init(
      address: NodeAddress, id: String?, isReachable: Bool, master: NodeAddress?,
      configEpoch: UInt64?, opinion: Opinion? = nil, failure: String? = nil,
      isHeard: Bool = false, isForgotten: Bool = false, isStranger: Bool = false
    ) {
      self.isStranger = isStranger
      self.isHeard = isHeard
      self.isForgotten = isForgotten
      self.opinion = opinion
      self.failure = failure
      self.address = address
      self.id = id
      self.isReachable = isReachable
      self.master = master
      self.configEpoch = configEpoch
    }
  }

  /// What the shards were last told.
  public var view: MasterView
  /// The epoch by which the generation's node is master; 0 without sentinels.
  public var configEpoch: UInt64
  /// All watched sentinels; empty for a fixed node.
  public var sentinels: [Sentinel]
  /// Different sentinels (by MYID) that answered their last poll.
  public var sentinelsReachable: Int
  /// Different sentinels known, seeds that never answered included.
  public var sentinelsKnown: Int
  /// Replicas of the master as last reported.
  public var replicas: [ReplicaRecord]
  /// Failovers that this host has asked a sentinel for (``Haste``).
  public var failoversHastened: Int
  /// Whether a node says that people are at work on Redis: nothing is hastened then. Asked only
  /// where ``Haste`` is on.
  public var isMaintained: Bool

  /// For how long the master could be used.
  public var availability = Availability()
  /// How many sentinels a failover needs: the configured quorum or a majority, whichever is larger.
  /// Zero for a fixed node.
  package var sentinelsNeeded = 0
  /// Whether ``replicas`` are those of the master in use: right after a failover no sentinel lists
  /// them yet.
  public var areReplicasKnown = true
  /// The master's replication offset in bytes, when it was asked last; nil: there was none.
  public var masterOffset: UInt64?
  /// What must happen before requests go on, in words; nil: they do, or nobody can say.
  public var awaited: String?
  /// Why nobody would replace the master if it failed now; nil: somebody would, for all that is
  /// known.
  public var risk: String?
  /// When waiting requests begin to fail at once, as no failover can come; nil: they wait. In
  /// milliseconds of the monotonic clock.
  public var givesUpMilliseconds: Int64?
  /// When the node in use was asked last, of the answers by which it is master; nil: not known. By
  /// the same clock.
  public var verifiedMilliseconds: Int64?
  /// Since when this node is the one to use; nil: not known. By the same clock.
  public var masterSinceMilliseconds: Int64?

  /// Sentinels that may be told to fail over, the first to ask first: all hosts ask the same one.
  ///
  /// Not one that has just lost its file: it would begin by an epoch that the others have passed,
  /// and they would not follow. Not a stranger: its master is another deployment's.
  public var sentinelsToCommand: [Sentinel] {
    let answering = sentinels.filter { $0.isReachable && !$0.isStranger }
    let newest = answering.compactMap(\.configEpoch).max()
    return answering.filter { $0.configEpoch == newest }
      .sorted { $0.id ?? "~" < $1.id ?? "~" }
  }

  /// Makes a snapshot.
  public init(
    view: MasterView = .initial, configEpoch: UInt64 = 0, sentinels: [Sentinel] = [],
    sentinelsReachable: Int = 0, sentinelsKnown: Int = 0, replicas: [ReplicaRecord] = [],
    failoversHastened: Int = 0, isMaintained: Bool = false
  ) {
    self.view = view
    self.configEpoch = configEpoch
    self.sentinels = sentinels
    self.sentinelsReachable = sentinelsReachable
    self.sentinelsKnown = sentinelsKnown
    self.replicas = replicas
    self.failoversHastened = failoversHastened
    self.isMaintained = isMaintained
  }
}
