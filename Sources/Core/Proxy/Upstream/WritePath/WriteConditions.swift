// SPDX-License-Identifier: Apache-2.0
import Failover

/// Everything about a master that decides whether a write may be sent (``SendVerdict``), and
/// whether its reply may be released (``ReplyVerdict``).
struct WriteConditions {
  enum Master: CaseIterable {
    case confirmed
    /// In use, although no majority of the sentinels has confirmed it.
    case provisional
    /// Out of use, and possibly replaced. A frozen master that wakes after its replacement
    /// acknowledges its queued writes, and then loses them.
    case unverified
    /// Out of use, but no failover can replace it.
    case irreplaceable
  }

  enum Fence: Equatable {
    case none
    /// A handover is about to pause the master. New writes wait, and replies are not affected.
    case draining
    /// The replica to be promoted has the writes that were answered before `covered`.
    case raised(covered: Instant)
  }

  /// Whether the replicas follow the master.
  enum Following: Equatable {
    case always
    /// A planned failover is reconfiguring them, or the master is provisional.
    case notYet
    case since(Instant)
  }

  var generation: UInt64 = 0
  var master = Master.confirmed
  var fence = Fence.none
  /// Whether this process may have been stalled. If another master took over meanwhile, writes that
  /// this one acknowledges are lost.
  var isViewStale = false
  /// Whether the ``ReplicaGate`` is closed.
  var lacksReplicas = false
  /// Whether the master has no replica and needs none, so that a ``Barrier`` could add nothing.
  var isAlone = false
  /// Whether the master has stopped answering writes. Further ones would only become uncertain.
  var isUnresponsive = false
  /// See ``HeldMemory``.
  var isMemoryFull = false
  /// Whether the master may be on the minority side of a partition.
  var mayBeCutOff = false
  var writeLease = WriteLease.Term.unlimited
  var following = Following.always
  var replication = ReplicationFacts()
  var connected = ConnectedReplicaWait()

  var isFenced: Bool { fence != .none }

  mutating func follow(_ view: MasterView) {
    generation = view.generation
    master =
      switch view.state {
      case .serving(let isProvisional): isProvisional ? .provisional : .confirmed
      case .waiting: .unverified
      case .failoverImpossible: .irreplaceable
      }
    fence =
      view.fence.map {
        $0.holdsReplies ? .raised(covered: Instant($0.coveredMilliseconds)) : .draining
      } ?? .none
    mayBeCutOff = view.mayBeCutOff
    replication.follow(view)
    connected.connectedCount = view.replicaCount
  }
}

/// What every held reply needs to know about the replicas. It is copied from the view, because each
/// reply asks several times and the view's accessors are cross-module calls.
struct ReplicationFacts {
  private(set) var hasRoster = false
  private(set) var hasUnpromotable = false
  private(set) var hasCandidate = false
  private(set) var isMasterContested = false
  private(set) var promotableCount = 0
  /// How many acknowledgements are likely to be enough for a session command's confirmation, and
  /// for the in-sync set. Both are only hints for the first `WAIT`.
  private(set) var expectedCount = 0
  var inSyncCount = 0
  /// The connected replicas that in-sync writes need not wait for.
  private(set) var slowCount = 0

  mutating func follow(_ view: MasterView) {
    hasRoster = view.roster != nil
    hasUnpromotable = hasRoster && view.hasUnpromotableReplica
    hasCandidate = view.hasFailoverCandidate
    isMasterContested = view.roster?.isMasterContested ?? false
    promotableCount = view.replicaCount
    expectedCount = view.roster?.expectedCount ?? 0
    if view.slowReplicaCount > slowCount { inSyncCount = min(inSyncCount, 1) }
    slowCount = view.slowReplicaCount
  }
}
