// SPDX-License-Identifier: Apache-2.0

/// The steps of one failover, or of an outage without a failover. Times are milliseconds of the
/// monotonic clock, and nil if the step did not happen or was not observed.
package struct FailoverTimeline: Sendable, Equatable {
  /// What made the master change.
  package enum Kind: String, Sendable, Equatable {
    /// Started by `SENTINEL FAILOVER`.
    case planned
    /// A quorum marked the master as down.
    case crash
    /// The master's process was restarted at the same address.
    case restart
    /// The switch was observed, but not its cause.
    case unknown
    /// The master was unusable from this host without a failover: a network problem, a pause, or
    /// Redis loading its data.
    case outage
  }

  /// What the new master has of the old one's writes.
  package enum History: String, Sendable, Equatable {
    /// All but the very last writes, if any are missing.
    case continued
    /// Writes from before the failover are missing: the replica lagged, or had just restarted with
    /// older data.
    case behind
    /// Writes went to the old master after the promotion, because this host learned of it too late.
    case unfenced
    /// The new master has unrelated data. All writes since the old one took over are lost.
    case broken
    /// This host missed intermediate failovers, so the loss is unknown.
    case unknown
    /// The same master restarted with the data that it had persisted.
    case restarted
  }

  /// How it ended.
  package enum Outcome: String, Sendable, Equatable {
    /// It has not ended.
    case underway
    /// Another node (or process) is master.
    case switched
    /// The old master stayed.
    case aborted
    /// The master could be used again after an outage.
    case returned
    /// The daemon ended before the failover did.
    case unfinished
    /// The promotion behind an early cut-over was not completed, so its writes may be lost.
    case abandoned
  }

  /// Increases with each failover since the daemon started.
  package var number: UInt64
  /// What made the master change.
  package var kind: Kind
  /// Whether `redis.address` now points to a different node, or this host has switched to another
  /// cluster. If so, ``kind`` is `unknown`.
  package var isMove = false
  /// The index of the cluster's shard that failed over; nil without a cluster.
  package var shard: Int?
  /// Whether the settings made writes wait for every replica that could be promoted.
  package var wereWritesReplicated = false
  /// The kind as reports show it.
  package var kindName: String { isMove ? "move" : kind.rawValue }
  /// The old master; nil if the daemon started during the outage.
  package var oldAddress: NodeAddress?
  /// The new master; nil until the switch.
  package var newAddress: NodeAddress?
  /// The old generation.
  package var oldGeneration: UInt64
  /// The new generation; nil until the switch.
  package var newGeneration: UInt64?
  /// The new master's config epoch; nil until a sentinel reports it.
  package var epoch: UInt64?

  /// The first failed link, `+sdown`, `+odown` or `+try-failover`, whichever came first.
  package var firstSignMilliseconds: Int64?
  /// The first `+odown`.
  package var objectivelyDownMilliseconds: Int64?
  /// This host requested a fast failover.
  package var hastenedMilliseconds: Int64?
  /// Writes began to wait.
  package var fencedMilliseconds: Int64?
  /// The leader chose a replica.
  package var selectedMilliseconds: Int64?
  /// The selected replica reported the master role.
  package var promotionSeenMilliseconds: Int64?
  /// The new master was published to the workers.
  package var cutOverMilliseconds: Int64?
  /// Writes began to wait again, as no majority had confirmed the promotion.
  package var doubtedMilliseconds: Int64?
  /// The sentinels confirmed the new master.
  package var confirmedMilliseconds: Int64?
  /// The failover ended: a majority reports the new master, or the old one stays.
  package var endedMilliseconds: Int64?

  /// The time of the earliest known step.
  package var startMilliseconds: Int64? {
    firstSignMilliseconds
      ?? [
        objectivelyDownMilliseconds, hastenedMilliseconds, fencedMilliseconds, selectedMilliseconds,
        promotionSeenMilliseconds, cutOverMilliseconds, confirmedMilliseconds, endedMilliseconds,
      ].compactMap { $0 }.min()
  }

  /// How it ended.
  package var outcome: Outcome
  /// Why the master was switched, or was not, in plain words.
  package var evidence: String
  /// What the new master has of the old one's writes.
  package var history = History.continued
  /// Bytes of the old master's history that the new one lacks; nil if unknown. Writes after the
  /// last probe of the old master are not counted.
  package var possiblyLostBytes: Int64?

  /// Creates a timeline without any steps.
  package init(number: UInt64, kind: Kind, oldAddress: NodeAddress?, oldGeneration: UInt64) {
    self.number = number
    self.kind = kind
    self.oldAddress = oldAddress
    self.oldGeneration = oldGeneration
    outcome = .underway
    evidence = ""
  }
}
