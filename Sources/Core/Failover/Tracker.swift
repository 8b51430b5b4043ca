// SPDX-License-Identifier: Apache-2.0

/// An input to a tracker.
package enum TrackerEvent: Sendable, Equatable {
  /// A sentinel answered.
  case sentinelPolled(SentinelPoll)
  /// A sentinel did not answer.
  case sentinelFailed(NodeAddress, ProbeFailure)
  /// A subscription to the sentinel with this MYID was established. If the address leads to several
  /// sentinels, polls may reach a different one.
  case subscribed(NodeAddress, id: String? = nil)
  /// The subscription at an address ended.
  case subscriptionLost(NodeAddress)
  /// An event arrived on the subscription at this address.
  case announced(sentinel: NodeAddress, name: String, payload: String)
  /// A node answered a probe.
  case nodeProbed(NodeAddress, NodeIdentity)
  /// A node did not answer a probe.
  case nodeFailed(NodeAddress, ProbeFailure)
  /// A node closed the connection on which it is probed, as it does when Sentinel promotes it
  /// (`sentinel.c`, `sentinelSendSlaveOf`).
  case nodeClosed(NodeAddress)
  /// The configured time that requests wait for a master has changed.
  case waitChanged(milliseconds: Int64)
  /// A worker observed something on a link.
  case linkReported(LinkReport)
  /// Time has passed. Due every ``PollPace/busyTickMilliseconds`` during an incident, and otherwise
  /// at least every 2 seconds.
  case tick
}

/// How often the tracker needs a tick.
package enum PollPace: Sendable, Equatable {
  /// Everything is healthy, so ticks can be seconds apart.
  case stable
  /// An incident is suspected or in progress.
  case urgent
  /// A failover is making progress.
  case failover

  /// The tick interval unless the pace is stable. Anything time-critical arrives as an event.
  package static let busyTickMilliseconds: Int64 = 50
}

/// An output of a tracker, for its caller to perform.
package enum TrackerAction: Sendable, Equatable {
  /// Ask this node for `INFO replication` and its `run_id`. Exactly one `nodeProbed` or
  /// `nodeFailed` must follow, bounded by the probe timeout.
  case probe(NodeAddress)
  /// Poll this sentinel, optionally with its lists of sentinels and replicas. If a poll is in
  /// flight, this one follows it.
  case pollSentinel(NodeAddress, withLists: Bool)
  /// Request a failover from this sentinel, if it has that MYID and still reports that master.
  case failOver(at: NodeAddress, id: String, from: NodeAddress)
  /// Send ticks at this pace.
  case setPace(PollPace)
  /// Publish this view to the workers.
  case publish(MasterView)
  /// Log this event.
  case note(TrackerNote)
  /// A timeline was opened, updated or closed. This happens a few times for each failover.
  case timeline(FailoverTimeline)
  /// The whole set of sentinels to poll and subscribe to.
  case watchSentinels([NodeAddress])
}

/// Decides which node is the master. Pure: reads no clock, does no I/O.
package protocol Tracker: Sendable {
  /// The last published view.
  var view: MasterView { get }
  /// A snapshot for operators.
  var status: TrackerStatus { get }
  /// Handles an event and returns the actions to perform, in order. `nowMilliseconds` is monotonic.
  mutating func handle(_ event: TrackerEvent, nowMilliseconds: Int64) -> [TrackerAction]
}

/// A snapshot of what a tracker knows.
package struct TrackerStatus: Sendable, Equatable {
  /// One watched sentinel.
  package struct Sentinel: Sendable, Equatable {
    /// Where it is watched.
    package var address: NodeAddress
    /// Its MYID, once known.
    package var id: String?
    /// Whether it answered the last poll.
    package var isReachable: Bool
    /// The master that it reports.
    package var master: NodeAddress?
    /// The config epoch that it reports.
    package var configEpoch: UInt64?
    /// What it thinks of that master.
    package var opinion: Opinion?
    /// Why it did not answer the last poll.
    package var failure: String?
    /// Whether its events reach this host.
    package var isHeard: Bool
    /// Whether this seed was replaced: it used to answer, and the others no longer list it.
    package var isForgotten: Bool
    /// Whether it monitors another deployment with the same master name.
    package var isStranger: Bool
    /// See ``VoteOnlySentinel``.
    package var restriction = QuorumRestriction.lifted
    /// The known names of the sentinel's host.
    var hosts: Set<String>

    var isVoteOnly: Bool { restriction.isVoteOnly }

    /// What a sentinel thinks of a master.
    package enum Opinion: String, Sendable, Equatable {
      /// The master answers.
      case up
      /// The master is silent, but `down-after-milliseconds` has not expired yet.
      case silent = "silent, not down yet"
      /// This sentinel has marked the master as down (`+sdown`).
      case down
      /// A quorum agrees that it is down (`+odown`).
      case quorumDown = "down for a quorum"
      /// This sentinel leads a failover of it.
      case leads = "leads a failover"
      /// This sentinel is in TILT mode and decides nothing for 30 seconds.
      case tilted = "nothing, in TILT"
    }

    /// Creates an entry.
    package init(
      address: NodeAddress, id: String?, isReachable: Bool, master: NodeAddress?,
      configEpoch: UInt64?, opinion: Opinion? = nil, failure: String? = nil,
      isHeard: Bool = false, isForgotten: Bool = false, isStranger: Bool = false
    ) {
      hosts = [address.host]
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

  /// The last published view.
  package var view: MasterView
  /// The master's config epoch; 0 without sentinels.
  package var configEpoch: UInt64
  /// All watched sentinels; empty for a fixed node.
  package var sentinels: [Sentinel]
  /// Distinct sentinels (by MYID) that answered their last poll.
  package var sentinelsReachable: Int
  /// Distinct known sentinels, including seeds that have never answered.
  package var sentinelsKnown: Int
  /// Replicas of the master as last reported.
  package var replicas: [ReplicaRecord]
  /// The number of fast failovers that this host has requested.
  package var failoversHastened: Int
  /// Whether maintenance mode suspends fast failover. Checked only if fast failover is enabled.
  package var isMaintained: Bool

  /// The shards of a cluster; nil with Sentinel or a fixed node.
  package var cluster: ClusterStatus?
  /// Nil for a fixed node.
  package var layout: ServerLayout?
  var outageCause: OutageCause?
  /// The last master of each shard, even if it is down.
  package var seenMasters: [SeenMaster] = []
  /// The accumulated downtime.
  package var availability = Availability()
  /// How many sentinels a failover needs: the configured quorum or a majority, whichever is larger.
  /// Zero for a fixed node.
  package var sentinelsNeeded = 0
  /// The longest `down-after-milliseconds` that a sentinel reports; nil if none is known.
  package var downAfterMilliseconds: Int64?
  /// Whether ``replicas`` are those of the master in use: right after a failover no sentinel lists
  /// them yet.
  package var areReplicasKnown = true
  /// The master's replication offset in bytes at its last probe; nil if there is no master.
  package var masterOffset: UInt64?
  /// What must happen before requests resume; nil if they are served or it is unknown.
  package var awaited: String?
  /// Why the master could not be replaced if it failed now; nil if no obstacle is known.
  package var risk: String?
  /// When requests start to fail immediately because failover is impossible, in milliseconds of the
  /// monotonic clock; nil if they keep waiting.
  package var givesUpMilliseconds: Int64?
  /// When the last probe that verified the master was started, on the same clock.
  package var verifiedMilliseconds: Int64?
  /// When the master was adopted, on the same clock.
  package var masterSinceMilliseconds: Int64?

  /// The sentinels that may be asked for a failover, in an order that all hosts share.
  ///
  /// Excludes foreign sentinels, and those with an outdated epoch after losing their configuration
  /// file: the others would not accept their failover.
  package var sentinelsToCommand: [Sentinel] {
    let answering = sentinels.filter { $0.isReachable && !$0.isStranger }
    let newest = answering.compactMap(\.configEpoch).max()
    return answering.filter { $0.configEpoch == newest }
      .sorted { $0.id ?? "~" < $1.id ?? "~" }
  }

  /// Creates a snapshot.
  package init(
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
