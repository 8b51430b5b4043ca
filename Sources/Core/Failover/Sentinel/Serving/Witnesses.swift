// SPDX-License-Identifier: Apache-2.0

/// The earlier events that decide whose reports can rule out a failover.
struct WitnessHistory {
  /// Longer than the interval between two polls, plus the age of a live replica's acknowledgement.
  private static let retirementMilliseconds: Int64 = 10_000

  /// Earlier reports may predate a failover that began while this host or the master was cut off.
  private(set) var informedAt = Int64.min
  /// A sentinel that has not answered since then was gone while every replica was still in sync.
  private(set) var retiredBefore = Int64.min

  mutating func update(_ input: TrackerInput) {
    guard let roster = input.view.roster, let generation = input.generation else { return }
    if roster.evidence != .current || !roster.isMasterUp {
      informedAt = input.now + VoterConfirmation.announcementMilliseconds
    }
    let replicas = roster.promotable(among: generation.lastIdentity.replicas)
    if replicas.count(where: \.isLive) >= max(1, input.view.replicaCount) {
      retiredBefore = generation.identifiedAt - Self.retirementMilliseconds
    }
  }
}

// Whether the sentinels could be replacing the master, which decides if writes may skip a replica.
//
// A sentinel starts an election once a quorum marks the master as down. The others then vote for it
// even if they reach the master (`sentinel.c`, `sentinelVoteLeader`). With a quorum below a
// majority, a minority that returns from a partition can therefore promote its own replica.
extension TrackerInput {
  /// Whether the sentinels whose reports pass this test are a majority, and the rest no quorum.
  func isFailoverRuledOut(by isWitness: (SentinelReport) -> Bool) -> Bool {
    let votes = votes
    guard !votes.contains(where: \.isTryingToReplaceMaster) else { return false }
    let count = votes.count {
      $0.master == generation?.address && $0.askedAt >= witnessHistory.informedAt && isWitness($0)
    }
    return count >= sentinels.witnessCount(votes) && !isQuorumReached(without: isWitness)
  }

  /// Whether the sentinels that are unreachable or have marked the master as down are a quorum.
  var isMasterContested: Bool { isQuorumReached { _ in true } }

  private func isQuorumReached(without isWitness: (SentinelReport) -> Bool) -> Bool {
    guard let master = generation?.address else { return false }
    let watching = sentinels.own.filter { $0.replicasMaster == master }
    let witnesses = watching.filter { sentinel in
      sentinel.report.map { isWitness($0) && !$0.opposesMaster } ?? false
    }
    guard witnesses.count < watching.count else { return false }
    let ids = sentinels.knownIDs.subtracting(witnesses.compactMap(\.id))
    let others = watching.filter { $0.id.map(ids.contains) ?? false }
    // Sentinel never forgets a replaced peer, which cannot take part in a later partition.
    let group = others.filter { sentinel in
      sentinel.isReachable
        || sentinel.answeredAt ?? .min >= witnessHistory.retiredBefore
          && !others.contains { $0.hasOutlived(sentinel) }
    }
    let size = Set(group.map(\.id)).count
    return group.contains { !$0.isVoteOnly && $0.quorum <= size }
  }
}

extension SentinelReport {
  fileprivate var isTryingToReplaceMaster: Bool {
    failoverState == "wait_start" || isReplacingMaster
  }

  /// The leader that has promoted a node reports it with the old master's flags until it is done.
  var opposesMaster: Bool {
    failoverState == nil ? isMasterDown : isTryingToReplaceMaster
  }
}

extension SentinelRecord {
  /// Whether this sentinel answered later than `other`, and by then had marked `other` as down or
  /// did not know it.
  fileprivate func hasOutlived(_ other: SentinelRecord) -> Bool {
    guard id != other.id, answeredAt ?? .min > other.answeredAt ?? .min, let peers, !peers.isEmpty
    else { return false }
    return peers.first { $0.id == other.id }?.flags.contains(.subjectivelyDown) ?? true
  }
}
