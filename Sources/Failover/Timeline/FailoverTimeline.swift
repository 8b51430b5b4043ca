// SPDX-License-Identifier: Apache-2.0

/// The steps of one failover, or of an outage without a failover, with their times: milliseconds of
/// the monotonic clock; nil: the step did not happen, or was not seen.
public struct FailoverTimeline: Sendable, Equatable {
  /// What made the master change.
  public enum Kind: String, Sendable, Equatable {
    /// Commanded (`SENTINEL FAILOVER`).
    case planned
    /// A quorum took the master for down.
    case crash
    /// The master's process was restarted at the same address.
    case restart
    /// The switch was noticed, its cause was not.
    case unknown
    /// The master could not be used from this host, and there was no failover: the network, a
    /// pause, or a Redis that loads its data.
    case outage
  }

  /// What the new master has of the old one's writes.
  public enum History: String, Sendable, Equatable {
    /// All but the very last writes, if any are missing.
    case continued
    /// It lacks writes that the old master had before the failover: its replication was behind, or
    /// it had just been restarted with older data.
    case behind
    /// Writes went to the old master after its replica was promoted: this host heard of the
    /// failover too late.
    case unfenced
    /// None: the new master has other data, and all writes to the old one since it took over are
    /// lost.
    case broken
    /// Nobody knows: this host has missed failovers in between.
    case unknown
    /// What it had saved: it is the same master, restarted.
    case restarted
  }

  /// How it ended.
  public enum Outcome: String, Sendable, Equatable {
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
    /// A promotion that was followed early was not completed: its writes may be lost.
    case abandoned
  }

  /// Rises with each failover of this daemon's life.
  public var number: UInt64
  /// What made the master change.
  public var kind: Kind
  /// Whether `redis.address` now points to a different node. If so, ``kind`` is `unknown`.
  package var isMove = false
  /// The kind as reports show it.
  package var kindName: String { isMove ? "move" : kind.rawValue }
  /// The master before; nil: the daemon started in the outage, and knew of none.
  public var oldAddress: NodeAddress?
  /// The master after; nil until the switch.
  public var newAddress: NodeAddress?
  /// The generation before.
  public var oldGeneration: UInt64
  /// The generation after; nil until the switch.
  public var newGeneration: UInt64?
  /// The epoch by which the new master is named; nil until a sentinel named it.
  public var epoch: UInt64?

  /// The first failed link, `+sdown`, `+odown` or `+try-failover`, whichever came first.
  public var firstSignMilliseconds: Int64?
  /// The first `+odown`.
  public var objectivelyDownMilliseconds: Int64?
  /// This host told a sentinel to fail over.
  public var hastenedMilliseconds: Int64?
  /// Writes began to wait.
  public var fencedMilliseconds: Int64?
  /// The leader chose a replica.
  public var selectedMilliseconds: Int64?
  /// The chosen replica said that it is master.
  public var promotionSeenMilliseconds: Int64?
  /// The shards were told of the new master.
  public var cutOverMilliseconds: Int64?
  /// Writes began to wait again, as no majority had confirmed the promotion.
  public var doubtedMilliseconds: Int64?
  /// A sentinel named the new master.
  public var confirmedMilliseconds: Int64?
  /// It was over: a majority follows, or the old master stays.
  public var endedMilliseconds: Int64?

  /// The time of the earliest known step.
  public var startMilliseconds: Int64? {
    firstSignMilliseconds
      ?? [
        objectivelyDownMilliseconds, hastenedMilliseconds, fencedMilliseconds, selectedMilliseconds,
        promotionSeenMilliseconds, cutOverMilliseconds, confirmedMilliseconds, endedMilliseconds,
      ].compactMap { $0 }.min()
  }

  /// How it ended.
  public var outcome: Outcome
  /// Why the master was switched, or was not, in plain words.
  public var evidence: String
  /// What the new master has of the old one's writes.
  public var history = History.continued
  /// Bytes of the old master's history that the new one lacks, up to the old master's last known
  /// offset; nil: not known. Writes after the last probe of the old master are not counted.
  public var possiblyLostBytes: Int64?

  /// A failover of which only the beginning is known.
  public init(number: UInt64, kind: Kind, oldAddress: NodeAddress?, oldGeneration: UInt64) {
    self.number = number
    self.kind = kind
    self.oldAddress = oldAddress
    self.oldGeneration = oldGeneration
    outcome = .underway
    evidence = ""
  }
}
