// SPDX-License-Identifier: Apache-2.0

/// Points the other replicas at the promoted node after an early cut-over, about a second before
/// the leader does. With `min-replicas-to-write`, the new master rejects writes until then.
///
/// Every host acts after every promotion, because a replica that keeps following the old master
/// gets ahead of the new one if that master is alive or wakes up, and then needs a full resync.
struct ReplicaRepointer {
  /// The replicas that were told to follow a promotion.
  private struct Attempt {
    let generation: Generation
    let replicas: [NodeAddress]
  }

  private enum State {
    case idle
    /// This sentinel accepted the request for a failover that this host sent at this time.
    case requested(leader: NodeAddress, sentAt: Int64)
    /// The promotion is not confirmed yet.
    case repointed(Attempt)
  }

  /// A leader promotes a replica within three timer ticks of about 100 ms. A much later promotion
  /// may belong to someone else's failover.
  private static let requestMilliseconds: Int64 = 3000

  private var state = State.idle

  mutating func failoverAccepted(by leader: NodeAddress, sentAt: Int64) {
    // An earlier attempt may still have to be undone.
    if case .repointed = state { return }
    state = .requested(leader: leader, sentAt: sentAt)
  }

  mutating func failoverAborted(by sentinel: NodeAddress) {
    if case .requested(leader: sentinel, sentAt: _) = state { state = .idle }
  }

  mutating func update(_ input: TrackerInput) -> [Repointing] {
    guard let generation = input.generation else { return [] }
    switch state {
    case .idle: return []
    case .requested(let leader, let sentAt):
      guard input.now - sentAt <= Self.requestMilliseconds else {
        state = .idle
        return []
      }
      guard generation.adoptedAt >= sentAt, let leader = input.sentinels[leader] else { return [] }
      return follow(generation, promotedBy: leader, input)
    case .repointed(let attempt):
      if generation.number == attempt.generation.number, input.promotion != nil { return [] }
      state = .idle
      return Self.undo(attempt, generation, input)
    }
  }

  /// Acts only while the promotion accepts writes and its leader has not reported it. From then on,
  /// the leader reconfigures the replicas itself.
  private mutating func follow(
    _ generation: Generation, promotedBy leader: SentinelRecord, _ input: TrackerInput
  ) -> [Repointing] {
    guard let promotion = input.promotion, promotion.leaderID == leader.id, !promotion.canReturn,
      input.failover == nil, input.promotionFence == nil,
      let identity = input.nodes[generation.address]?.identity,
      generation.isConfirmed(by: identity, at: generation.address)
    else { return [] }
    let replicas = (leader.replicas ?? []).filter {
      !$0.flags.contains(.subjectivelyDown) && $0.address != generation.previous
        && $0.address != generation.address && $0.runID != generation.runID
    }.map(\.address)
    let listed = input.sentinels.own.flatMap { $0.replicas ?? [] }
    let rivals = Set(listed.flatMap { [$0.address] + $0.aliases }).filter {
      $0 != generation.previous
    }
    state = .repointed(Attempt(generation: generation, replicas: replicas))
    // After an early cut-over, the generation has the address from the leader's own announcement.
    return replicas.map {
      Repointing(
        replica: $0, master: generation.address, purpose: .follow(identity, rivals: rivals),
        deadlineMilliseconds: generation.adoptedAt + input.configuration.provisionalMilliseconds)
    }
  }

  /// After a rollback, the old master has no replica and may reject writes. Sentinel would return
  /// the replicas only after `failover-timeout` (`sentinel.c`, `sentinelRefreshInstanceInfo`).
  ///
  /// An old master that has restarted may have lost its data, so that case is left to Sentinel.
  private static func undo(
    _ attempt: Attempt, _ generation: Generation, _ input: TrackerInput
  ) -> [Repointing] {
    guard generation.runID == attempt.generation.previousRunID, input.promotion == nil else {
      return []
    }
    return attempt.replicas.map {
      Repointing(
        replica: $0, master: generation.address, purpose: .leave(attempt.generation.address),
        deadlineMilliseconds: input.now + input.configuration.provisionalMilliseconds)
    }
  }
}
