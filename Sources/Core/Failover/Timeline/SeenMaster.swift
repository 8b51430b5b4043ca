// SPDX-License-Identifier: Apache-2.0

/// A master as this host last saw it. The daemon saves it, to notice a loss after its own restart.
package struct SeenMaster: Sendable, Equatable {
  package var address: NodeAddress
  package var identity: NodeIdentity
  /// One of its hash slots, which identifies its shard across restarts; nil without a cluster.
  package var slot: Int?
  /// The index of its shard, or 0 without a cluster; nil if only an earlier process has used it.
  package var shard: Int?

  package init(address: NodeAddress, identity: NodeIdentity, slot: Int? = nil, shard: Int? = nil) {
    (self.address, self.identity, self.slot, self.shard) = (address, identity, slot, shard)
  }

  /// Compares this saved master with the first master that this process uses. Returns nil if the
  /// new master continues the saved one's history.
  ///
  /// - Parameter timeline: The outage since startup, or a new timeline.
  func report(
    succeededBy new: NodeIdentity, at newAddress: NodeAddress, generation: UInt64,
    in timeline: FailoverTimeline, now: Int64
  ) -> FailoverTimeline? {
    var timeline = timeline
    let lost: Int64? = new.lostBytes(since: identity)
    if new.runID == identity.runID {
      guard new.wasPromotedAgain(since: identity) else { return nil }
      (timeline.kind, timeline.history) = (.unknown, .unknown)
    } else if newAddress == address {
      (timeline.kind, timeline.history) = (.restart, lost ?? 0 > 0 ? .behind : .restarted)
    } else {
      guard lost != 0 else { return nil }
      (timeline.kind, timeline.history) = (.unknown, lost == nil ? .unknown : .behind)
    }
    (timeline.oldAddress, timeline.newAddress) = (address, newAddress)
    (timeline.newGeneration, timeline.possiblyLostBytes) = (generation, lost)
    (timeline.cutOverMilliseconds, timeline.endedMilliseconds) = (now, now)
    timeline.outcome = .switched
    timeline.evidence = "the master has changed since holdfastd last ran"
    return timeline
  }
}

extension FailoverTimeline {
  static func atStartup(number: UInt64) -> Self {
    Self(number: number, kind: .unknown, oldAddress: nil, oldGeneration: 0)
  }
}
