// SPDX-License-Identifier: Apache-2.0

/// The state of the master as published to the workers. Each change is a new value.
///
/// Workers test it for every command. Unless such a test is inlinable, it copies the whole view.
@usableFromInline package struct MasterView: Sendable, Equatable {
  /// Whether the node of this generation may be used.
  @usableFromInline package enum State: Sendable, Equatable {
    /// The master is verified. It is provisional until a majority of the sentinels confirms it, and
    /// no lock is granted until then.
    case serving(isProvisional: Bool)
    /// There is no usable master yet. Requests wait for a limited time.
    case waiting(reason: String)
    /// There is no usable master, and failover is impossible. Requests fail immediately.
    case failoverImpossible(reason: String)
  }

  /// Increases with each new pair of address and run_id; 0 before the first.
  package var generation: UInt64
  /// The node of that generation; nil before the first.
  package var address: NodeAddress?
  /// The Redis process of that generation (`run_id` of `INFO server`).
  package var runID: String?
  /// Whether that node may be used.
  @usableFromInline package var state: State
  /// While this is set, writes wait and reads continue.
  @usableFromInline package var fence: Fence?
  /// The number of replicas with a priority above 0, including those that are down. If there are
  /// others, a former master counts only once it replicates.
  package var replicaCount: Int
  /// Whether the former master has yet to become a replica after a planned failover.
  package var areReplicasAwaited: Bool
  /// Which replicas need a write for it to survive a failover; nil without Sentinel.
  package var roster: ReplicaRoster?
  /// The same for a cluster's shard.
  var shardReplicas: ShardReplicas?
  /// How many of the listed replicas are in their first synchronization.
  var newReplicaCount = 0
  /// Whether the master has a replica without a TCP port. `WAIT` counts it, but no failover can
  /// promote it.
  package var hasPortlessReplica = false
  /// No write waits for these connections.
  package var staleReplicaConnections = StaleReplicaConnections()
  /// How many promotable replicas were up and replicating when last checked; nil if unknown.
  package var availableReplicaCount: Int?
  /// When a majority of the voters that named this master was asked, in milliseconds of the
  /// monotonic clock. It advances only on a worker's request, and renews the write lease.
  package var confirmedMilliseconds = Int64.min
  /// Whether workers keep asking for that confirmation in vain, and so hold replies to writes.
  package var isConfirmationOverdue = false
  /// In a cluster: whether the previous generation's master was healthy when it was replaced, as in
  /// a switchover. It will then still answer the commands that it has received.
  package var isFormerMasterResponsive = false
  /// The ``FailoverTimeline/number`` of the current or last failover; 0 before the first.
  package var failoverNumber: UInt64
  /// When a worker last asked for an up-to-date view, in milliseconds of the monotonic clock. This
  /// view includes everything that the sentinels had sent by then.
  package var heardMilliseconds: Int64

  /// Creates a view.
  package init(
    generation: UInt64, address: NodeAddress?, runID: String?, state: State, fence: Fence? = nil,
    replicaCount: Int = 0, areReplicasAwaited: Bool = false, failoverNumber: UInt64 = 0,
    heardMilliseconds: Int64 = .min
  ) {
    self.generation = generation
    self.address = address
    self.runID = runID
    self.state = state
    self.fence = fence
    self.replicaCount = replicaCount
    self.areReplicasAwaited = areReplicasAwaited
    self.failoverNumber = failoverNumber
    self.heardMilliseconds = heardMilliseconds
  }

  /// Each request gets a new view, even if two workers ask in the same millisecond.
  static func acknowledgement(at now: Int64, after last: Int64) -> Int64 {
    last < now ? now : last + 1
  }

  /// The view until the first master is verified.
  package static let initial = MasterView(
    generation: 0, address: nil, runID: nil,
    state: .waiting(reason: "no master has been verified yet"))

  /// Whether failover is impossible, so that requests should not wait.
  @inlinable package var isFailoverImpossible: Bool {
    switch state {
    case .failoverImpossible: true
    case .serving, .waiting: false
    }
  }

  var unavailableReason: String? {
    switch state {
    case .serving: nil
    case .waiting(let reason), .failoverImpossible(let reason): reason
    }
  }

  /// Whether writes wait.
  @inlinable package var isFenced: Bool { fence != nil }

  /// Whether the master is used although no majority of sentinels has confirmed it.
  @inlinable package var isProvisional: Bool { state == .serving(isProvisional: true) }

  /// Whether locks may be granted: the master is confirmed and no failover is pending.
  @inlinable package var allowsLocks: Bool { state == .serving(isProvisional: false) && !isFenced }

  /// Whether this many promotable replicas are known to be up and replicating.
  package func hasReplicas(atLeast count: Int) -> Bool { availableReplicaCount ?? 0 >= count }

  /// Whether requests may be sent to the node of this generation.
  @inlinable package var isServing: Bool {
    switch state {
    case .serving: true
    case .waiting, .failoverImpossible: false
    }
  }
}

/// A pause of writes to a reachable master, because they could be lost in a switch.
@usableFromInline package struct Fence: Sendable, Equatable {
  /// Increases with each fence since the daemon started.
  package var number: UInt64
  /// The explanation in the error of a request that waits too long.
  package var reason: String
  /// When the fence was raised, in milliseconds of the monotonic clock.
  package var sinceMilliseconds: Int64
  /// Writes acknowledged before this time have reached the selected replica; `Int64.min` if
  /// unknown.
  package var coveredMilliseconds: Int64
  /// Whether replies to writes in flight are held back. False for the fence of a handover notice,
  /// because no failover has begun yet.
  package var holdsReplies = true

  /// Creates a fence.
  package init(
    number: UInt64, reason: String, sinceMilliseconds: Int64, coveredMilliseconds: Int64 = .min
  ) {
    self.number = number
    self.reason = reason
    self.sinceMilliseconds = sinceMilliseconds
    self.coveredMilliseconds = coveredMilliseconds
  }
}
