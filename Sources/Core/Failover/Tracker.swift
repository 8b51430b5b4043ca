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
  case hostLoss(HostLossEvent)
  /// Sent only if slow nodes are avoided.
  case nodeSpeeds(NodeSpeeds)
  /// This sentinel accepted the `SENTINEL FAILOVER` that this host sent at this time.
  case failoverAccepted(by: NodeAddress, sentAt: Int64)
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
  /// `nodeFailed` must follow, bounded by the probe timeout. `isForeign` means that the process
  /// which last answered is not the one that the sentinels monitor.
  case probe(NodeAddress, isForeign: Bool = false)
  /// Poll this sentinel, optionally with its lists of sentinels and replicas. If a poll is in
  /// flight, this one follows it.
  case pollSentinel(NodeAddress, withLists: Bool)
  /// Request a failover from this sentinel, if it has that MYID and still reports that master.
  case failOver(at: NodeAddress, id: String, from: NodeAddress, pause: FailoverPause?)
  case repoint(Repointing)
  case queryLink(LinkQuery)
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
  /// The master to hold until an event changes this value.
  var hold: MasterHold? { get }
  /// Handles an event and returns the actions to perform, in order. `nowMilliseconds` is monotonic.
  mutating func handle(_ event: TrackerEvent, nowMilliseconds: Int64) -> [TrackerAction]
}
