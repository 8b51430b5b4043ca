// SPDX-License-Identifier: Apache-2.0
import Failover

/// Everything about a reply that its ``ReplyVerdict`` depends on.
struct ReplyFacts {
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
    var roundCount = 0
    /// How many rounds have found it on fewer than `durability.minReplicas`.
    var shortRoundCount = 0
  }

  var purpose = Purpose.write
  var effect = Effect.write
  var content = ReplyContent.acknowledgement
  var generation: UInt64
  var arrived: Instant
  /// The replicas that must have the write, if any.
  var replicas: ReplicaChoice?
  /// Whether the reply waits briefly for the connected replicas instead, and is then released.
  var awaitsConnected = false
  var timeout: Milliseconds
  /// `failover.waitMilliseconds`, if the reply may also wait for a failover.
  var failoverWait: Milliseconds = 0
  /// Whether the write lease had ended when the reply arrived.
  var needsWriteLease = false
  /// Whether the reply has a ``PopOffset``, and so stays held while a new master is asked about it.
  var isMeasuredPop = false
  var progress = Progress()

  var isInSyncWrite: Bool { purpose == .write && replicas == .inSync }
  var latestEnd: Instant { arrived + max(timeout, failoverWait) }

  /// Whether it matters which replicas have the write. An app's `WAIT` only counts them.
  func needsIdentities(_ replication: ReplicationFacts) -> Bool {
    guard purpose != .wait, let replicas, !progress.isOnPromotable else { return false }
    switch replicas {
    case .inSync: return true
    case .connected: return false
    case .all: return replication.hasRoster
    case .count:
      return replication.hasRoster && (purpose == .confirmation || replication.hasUnpromotable)
    }
  }

  /// How many acknowledgements to wait for next; nil if the replicas have the write.
  func wantedCount(of replicas: ReplicaChoice, _ replication: ReplicationFacts) -> Int? {
    let needed =
      switch replicas {
      case .inSync, .connected: 0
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
    // A slow replica may have answered first. Raising the count would then wait for it again.
    let spared = progress.roundCount == 1 ? replication.slowCount : 0
    // If the wrong replicas satisfied the last `WAIT`, the next one must wait for more.
    return max(needed, expected, min(progress.reachedCount, Int(Int32.max)) + 1 - spared)
  }

}
