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

  /// Whether this node replicates a master through another replica, as after a start with an
  /// outdated `replicaof`. It then acknowledges no write, and is never ahead of that replica.
  ///
  /// - Parameter others: The master's other replicas. Any further replica that the master lists
  ///   could be this node under another name.
  func isChained(to master: NodeIdentity, at address: NodeAddress?, besides others: [NodeAddress])
    -> Bool
  {
    guard role == "slave", isLinkedToMaster, let source = self.master, source != address,
      !replicationID.isEmpty, replicationID == master.replicationID
    else { return false }
    return !master.replicas.isEmpty && master.replicas.allSatisfy { others.contains($0.address) }
  }

  /// Whether this is a master that takes no part in replication, as after a start without
  /// `replicaof`. It has no second history, so it was not promoted. It has no backlog, so its
  /// offset barely advances. A master that has loaded a snapshot can have both (`server.c`,
  /// `loadDataFromDisk`), and Sentinel's own messages could then put it ahead of the replicas.
  var isStandalone: Bool { isMaster && secondOffset < 0 && backlogOffset == 0 }

  /// Whether this node has a different replication history. A promoted replica keeps the old one as
  /// its second id (`replication.c`, `shiftReplicationId`).
  func isUnrelated(to old: NodeIdentity) -> Bool {
    !old.replicationID.isEmpty && !replicationID.isEmpty && replicationID != old.replicationID
      && secondReplicationID != old.replicationID
  }

  /// Whether this process has replicated another master and been promoted since its earlier report.
  /// A full resynchronization may have replaced its data.
  func wasPromotedAgain(since old: NodeIdentity) -> Bool {
    secondOffset > 0 && isUnrelated(to: old)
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

  /// How many bytes of this master's history a replica lacks; nil if it is unknown.
  ///
  /// The master's list is preferred, because both offsets are then from one moment. It lacks a
  /// replica that is disconnected, and may have another address for one that is not.
  ///
  /// - Parameter replica: The replica's last report.
  func lagBytes(of replica: NodeIdentity?, at address: NodeAddress) -> Int64? {
    var reached: UInt64?
    if let listed = replicas.first(where: { $0.address == address }) {
      reached = listed.offset
    } else if let replica, !replica.isMaster, replica.replicationID == replicationID {
      reached = replica.offset
    }
    return reached.map { Int64(clamping: offset - min($0, offset)) }
  }

  /// What a restarted master still has of its previous process's data.
  func history(afterRestartOf old: NodeIdentity?) -> FailoverTimeline.History {
    if startupData == .nothing { return .broken }
    // A master that loaded a snapshot reports the snapshot's position in the old history.
    return startupData == .snapshot && lostBytes(since: old) ?? 0 > 0 ? .behind : .restarted
  }
}

extension FailoverTimeline.History {
  /// The history of a new master with unrelated data. Each election takes an epoch, so a gap may
  /// hide failovers that carried the data over.
  static func unrelated(epoch: UInt64, lastKnownEpoch: UInt64) -> Self {
    epoch > lastKnownEpoch + 1 ? .unknown : .broken
  }
}

extension NodeAddress {
  /// The evidence in a timeline if ``NodeIdentity/wasPromotedAgain(since:)`` holds.
  var promotedAgainEvidence: String { "\(self) replicated another master, then was promoted again" }
}
