// SPDX-License-Identifier: Apache-2.0

/// `redis.address` leads to a different node than before, as opposed to a restarted one.
package struct AddressMove: Hashable, Sendable {
  /// The IP addresses of the old and the new node. They are equal behind a proxy.
  let from: NodeAddress
  let to: NodeAddress
  /// Whether the old node was still a master when it last answered.
  let isOldNodeMaster: Bool

  package init(from: NodeAddress, to: NodeAddress, isOldNodeMaster: Bool) {
    self.from = from
    self.to = to
    self.isOldNodeMaster = isOldNodeMaster
  }

  var evidence: String {
    from == to
      ? "redis.address moved to another node behind \(to) (new run_id)"
      : "redis.address moved from \(from) to \(to)"
  }

  /// Describes the move in a timeline, including what the new node has of the old one's writes.
  func record(in timeline: inout FailoverTimeline, old: NodeIdentity?, new: NodeIdentity) {
    (timeline.kind, timeline.isMove, timeline.evidence) = (.unknown, true, evidence)
    (timeline.oldAddress, timeline.newAddress) = (from, to)
    guard let old, !old.replicationID.isEmpty, !new.replicationID.isEmpty else {
      timeline.history = .unknown
      return
    }
    guard new.secondReplicationID == old.replicationID, new.secondOffset > 0 else {
      timeline.history = new.replicationID == old.replicationID ? .unknown : .broken
      return
    }
    let missing = max(0, Int64(clamping: old.offset) - (new.secondOffset - 1))
    timeline.possiblyLostBytes = missing
    timeline.history = missing > 0 ? .behind : isOldNodeMaster ? .unfenced : .continued
  }
}
