// SPDX-License-Identifier: Apache-2.0

// The released `TrackerEvent` and `TrackerAction` cannot gain cases without breaking exhaustive
// switches. The trackers therefore use the types below, and convert only in their public methods.

/// An input to a ``MonitorTracker``.
package enum MonitorEvent: Sendable, Equatable {
  /// A reply, an announcement, a worker's report or a tick.
  case observed(TrackerEvent)
  case hostLoss(HostLossEvent)
  /// Sent only if slow nodes are avoided.
  case nodeSpeeds(NodeSpeeds)
  /// This sentinel accepted the `SENTINEL FAILOVER` that this host sent at this time.
  case failoverAccepted(by: NodeAddress, sentAt: Int64)
}

/// An output of a ``MonitorTracker``. Cases that ``TrackerAction`` also has are documented there.
package enum MonitorAction: Sendable, Equatable {
  /// `isForeign` means that the process which last answered is not the one the sentinels monitor.
  case probe(NodeAddress, isForeign: Bool = false)
  case pollSentinel(NodeAddress, withLists: Bool)
  /// `interchangeableReplicas` are the candidates for promotion if their offsets are equal.
  /// Otherwise it is empty, because the leader must be able to read the offsets before it selects.
  case failOver(
    at: NodeAddress, id: String, from: NodeAddress, interchangeableReplicas: [NodeAddress] = [])
  case repoint(Repointing)
  case queryLink(LinkQuery)
  case setPace(PollPace)
  case publish(MasterView)
  case note(TrackerNote)
  case timeline(FailoverTimeline)
  case watchSentinels([NodeAddress])
}

/// A tracker of one master, as the daemon's monitor drives it.
package protocol MonitorTracker: Tracker {
  /// The master to hold until an event changes this value.
  var hold: MasterHold? { get }
  /// Handles an event and returns the actions to perform, in order. `nowMilliseconds` is monotonic.
  mutating func process(_ event: MonitorEvent, nowMilliseconds: Int64) -> [MonitorAction]
}

extension TrackerAction {
  /// Returns nil for an action that no ``TrackerEvent`` can enable by itself.
  package init?(_ action: MonitorAction) {
    switch action {
    case .probe(let node, _): self = .probe(node)
    case .pollSentinel(let sentinel, let withLists):
      self = .pollSentinel(sentinel, withLists: withLists)
    case .failOver(let sentinel, let id, let master, _):
      self = .failOver(at: sentinel, id: id, from: master)
    case .setPace(let pace): self = .setPace(pace)
    case .publish(let view): self = .publish(view)
    case .note(let note): self = .note(note)
    case .timeline(let timeline): self = .timeline(timeline)
    case .watchSentinels(let sentinels): self = .watchSentinels(sentinels)
    case .repoint, .queryLink: return nil
    }
  }
}
