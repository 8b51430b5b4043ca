// SPDX-License-Identifier: Apache-2.0

// What two nodes' replication ids and offsets say about the data that they share.
extension NodeIdentity {
  /// Whether this is a connected replica of the given master. A node may have several names, so a
  /// matching replication id counts as well as a matching address.
  func isReplica(of address: NodeAddress, _ master: NodeIdentity) -> Bool {
    guard role == "slave", isLinkedToMaster else { return false }
    return self.master == address
      || (!replicationID.isEmpty && replicationID == master.replicationID)
  }

  /// Whether this node has a different replication history. A promoted replica keeps the old one as
  /// its second id (`replication.c`, `shiftReplicationId`).
  func isUnrelated(to old: NodeIdentity) -> Bool {
    !old.replicationID.isEmpty && !replicationID.isEmpty && replicationID != old.replicationID
      && secondReplicationID != old.replicationID
  }

  /// The offset up to which this node has the old master's history; nil if it is unknown.
  func sharedOffset(with old: NodeIdentity) -> UInt64? {
    guard !old.replicationID.isEmpty, secondReplicationID == old.replicationID, secondOffset > 0
    else { return nil }
    return UInt64(secondOffset - 1)
  }

  /// How many bytes of the old master's history this node lacks; nil if it is unknown.
  func lostBytes(since old: NodeIdentity?) -> Int64? {
    guard let old, let shared = sharedOffset(with: old) else { return nil }
    return old.offset > shared ? Int64(clamping: old.offset - shared) : 0
  }

  /// What a restarted master still has of its previous process's data.
  func history(afterRestartOf old: NodeIdentity?) -> FailoverTimeline.History {
    if startupData == .nothing { return .broken }
    // A master that loaded a snapshot reports the snapshot's position in the old history.
    return startupData == .snapshot && lostBytes(since: old) ?? 0 > 0 ? .behind : .restarted
  }
}
