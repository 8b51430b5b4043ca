// SPDX-License-Identifier: Apache-2.0

/// A failover that is about to replace the master, as far as its leader has reported it.
struct PendingFailover {
  /// The replica that is to be promoted.
  struct Selection {
    let replica: NodeAddress
    /// The sentinel that selected it; nil once that sentinel has started over.
    var leader: NodeAddress?
    var selectedAt: Int64
    /// Whether the replica has reported the master role.
    var wasPromoted = false
    /// Whether the replica has closed our connection.
    var hasClosed = false
  }

  let fenceNumber: UInt64
  /// The node that is being replaced.
  let master: NodeAddress
  let startedAt: Int64
  var leader: NodeAddress
  /// Whether it was started by `SENTINEL FAILOVER`. If the master is dead, it counts as a crash.
  var isForced: Bool
  /// Whether there are two leaders. Neither replica can be trusted until one is reported.
  var isContested = false
  /// Whether its first report already had the new master, so that writes were not fenced in time.
  var wasNoticedLate = false
  /// Whether the selected replica was in use and failed, so that reads went back to the master.
  var isRolledBack = false
  var selection: Selection?
  /// Consecutive replies in which the leader reported no failover. A sentinel has one poll in
  /// flight at a time, so the second one was certainly sent after the fence was raised.
  var idleReplyCount = 0
  /// Since when the leader has stopped leading, or has been given up as lost.
  var leaderGoneAt: Int64?
  var coverage = ReplicationCoverage()

  var selected: NodeAddress? { selection?.replica }
  /// The selection, if the current leader made it.
  var leadersSelection: Selection? { selection?.leader == leader ? selection : nil }
  /// The time of the last step.
  var advancedAt: Int64 { max(startedAt, selection?.selectedAt ?? .min) }

  var fence: Fence {
    Fence(
      number: fenceNumber, reason: "sentinel \(leader) is failing over \(master)",
      sinceMilliseconds: startedAt, coveredMilliseconds: coverage.coveredMilliseconds)
  }

  /// Whether the sentinel is the leader, and only its list of replicas can reveal its selection or
  /// prove that the selected node is a replica.
  func needsReplicaList(of sentinel: SentinelRecord, _ sentinels: SentinelSet) -> Bool {
    guard leader == sentinel.address else { return false }
    if let leadersSelection { return !sentinels.listsReplica(leadersSelection.replica) }
    return sentinel.report?.hasSelectedReplica != false || !sentinel.isSubscribed
      || !sentinel.isSubscribedAsPolled
  }
}

/// Compares the offsets of a master and a replica to find out which writes the replica has.
struct ReplicationCoverage {
  private static let marksMax = 64

  /// The replica has every write that was acknowledged before this time. Never decreases.
  private(set) var coveredMilliseconds: Int64 = .min
  private var replicationID = ""
  /// The master's offsets. Each includes all writes acknowledged before its probe was started.
  private var marks: [(checkedAt: Int64, offset: UInt64)] = []
  private var replicaOffset: UInt64?

  mutating func masterProbed(_ identity: NodeIdentity, checkedAt: Int64) {
    guard identity.isMaster, !identity.replicationID.isEmpty else { return }
    if identity.replicationID != replicationID {
      // Offsets of different replication histories are not comparable.
      (replicationID, marks, replicaOffset) = (identity.replicationID, [], nil)
    }
    marks.append((checkedAt, identity.offset))
    if marks.count > Self.marksMax { marks.removeFirst() }
    advance()
  }

  mutating func replicaProbed(_ identity: NodeIdentity) {
    guard !identity.isMaster, identity.replicationID == replicationID, !replicationID.isEmpty else {
      return
    }
    replicaOffset = max(identity.offset, replicaOffset ?? 0)
    advance()
  }

  mutating func replicaChanged() { replicaOffset = nil }

  private mutating func advance() {
    guard let replicaOffset else { return }
    for mark in marks where mark.offset <= replicaOffset {
      coveredMilliseconds = max(coveredMilliseconds, mark.checkedAt)
    }
    marks.removeAll { $0.offset <= replicaOffset }
  }
}
