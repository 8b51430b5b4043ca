// SPDX-License-Identifier: Apache-2.0
import Failover

/// A reply that is withheld from its client, because the write could still be lost.
struct HeldReply {
  enum Purpose: Equatable {
    case write
    /// `WAIT`: the answer is how many replicas there are.
    case wait
    /// A session command that asks whether its writes would survive a failover.
    case confirmation
  }

  /// What the barrier's rounds have found out about a write.
  struct Progress {
    /// How many replicas have the write, whichever they are; -1 before the first round.
    var reachedCount = -1
    /// A replication offset that includes the write.
    var offset: UInt64?
    /// Whether the replicas that a failover could promote have the write.
    var isOnPromotable = false
    var coverage = ReplicaCoverage()
    /// How many rounds have found it on fewer than `durability.minReplicas`.
    var shortRoundCount = 0
  }

  let due: DueReply
  let purpose: Purpose
  /// The command, in case it must be retried.
  let command: [UInt8]
  let reply: [UInt8]
  var generation: UInt64
  let arrivedMilliseconds: Int64
  /// The replicas that must have the write, if any.
  let replicas: WritePolicy.Replicas?
  let deadlineMilliseconds: Int64
  /// Whether the delay counts as a wait, as opposed to a brief check within this process.
  let isWait: Bool
  /// Whether the reply must have arrived within the write lease.
  var needsWriteLease = false
  /// For `EXEC`, what the commands of the transaction return.
  var transactionContent = ReplyContent.acknowledgement
  /// The reply's number among all that were held: a barrier covers those with lower numbers.
  var number: UInt64 = 0
  var progress = Progress()

  var isInSyncWrite: Bool { purpose == .write && replicas == .inSync }

  /// Whether the reply arrived after the write lease had ended. A renewal that was asked for later
  /// covers it however long the answer takes, so a slow replica only delays it.
  func awaitsWriteLease(ending end: Int64) -> Bool { needsWriteLease && arrivedMilliseconds >= end }

  /// Whether it matters which replicas have the write. An app's `WAIT` only counts them.
  func needsIdentities(_ replication: ReplicationFacts) -> Bool {
    guard purpose != .wait, let replicas, !progress.isOnPromotable else { return false }
    switch replicas {
    case .inSync: return true
    case .all: return replication.hasRoster
    case .count:
      return replication.hasRoster && (purpose == .confirmation || replication.hasUnpromotable)
    }
  }

  /// How many acknowledgements to wait for next; nil if the replicas have the write.
  func wantedCount(_ replication: ReplicationFacts) -> Int? {
    guard let replicas else { return nil }
    let needed =
      switch replicas {
      case .inSync: 0
      case _ where purpose == .confirmation && replication.hasRoster: 0
      // With no replica, `all` would guarantee nothing.
      case .all: max(1, replication.promotableCount)
      case .count(let count): count
      }
    guard needsIdentities(replication) else {
      return progress.reachedCount < needed ? needed : nil
    }
    let expected =
      replicas == .inSync
      ? replication.inSyncCount : purpose == .confirmation ? replication.expectedCount : 0
    // If the wrong replicas satisfied the last `WAIT`, the next one must wait for more.
    return max(needed, expected, min(progress.reachedCount, Int(Int32.max)) + 1)
  }

  /// Returns when the timeout ends. A planned failover is only a pause, so the timeout starts once
  /// the replicas follow the new master. An app's `WAIT` keeps its own timeout.
  func timeoutEnd(replicatingSince began: Int64, waitMilliseconds: Int64) -> Int64 {
    guard purpose == .write, replicas != nil, began > arrivedMilliseconds else {
      return deadlineMilliseconds
    }
    return min(began + deadlineMilliseconds - arrivedMilliseconds, latestEnd(waitMilliseconds))
  }

  /// The end of the timeout or of the wait for a failover, whichever is later.
  func latestEnd(_ waitMilliseconds: Int64) -> Int64 {
    max(deadlineMilliseconds, arrivedMilliseconds + waitMilliseconds)
  }
}

/// What every held reply needs to know about the replicas. It is copied from the view, because each
/// reply asks several times and the view's accessors are cross-module calls.
struct ReplicationFacts {
  private(set) var hasRoster = false
  private(set) var hasUnpromotable = false
  private(set) var promotableCount = 0
  /// How many acknowledgements are likely to be enough for a session command's confirmation, and
  /// for the in-sync set. Both are only hints for the first `WAIT`.
  private(set) var expectedCount = 0
  var inSyncCount = 0

  mutating func follow(_ view: MasterView) {
    hasRoster = view.roster != nil
    hasUnpromotable = view.roster?.hasUnpromotable ?? false
    promotableCount = view.replicaCount
    expectedCount = view.roster?.expectedCount ?? 0
  }
}
