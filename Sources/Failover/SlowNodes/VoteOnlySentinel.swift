// SPDX-License-Identifier: Apache-2.0

/// Decides when the sentinel on a sick host may only vote, and when it may lead again. Pure.
///
/// As a leader, it would pass over the healthy replica if one reply to `INFO` were late, and
/// promote the slow one (`sentinel.c`, `sentinelSelectSlave`). With a quorum that it cannot reach,
/// it starts no failover. Only one is restricted, so every majority has a sentinel that can lead.
package struct VoteOnlySentinel: Sendable {
  package enum Decision: Sendable, Equatable {
    case stay
    /// The restricted sentinel's host looks healthy, and needs frequent samples to prove it.
    case observe
    case set(NodeAddress, isVoteOnly: Bool)
  }

  /// Added to the quorum, so that any daemon can restore the configured value.
  package static let quorumOffset = 1000
  private static let observationMilliseconds: Int64 = 15_000

  private var healthySince: Int64?

  package init() {}

  package mutating func decide(
    _ sentinels: [TrackerStatus.Sentinel], _ speeds: NodeSpeeds, now: Int64
  ) -> Decision {
    let own = sentinels.filter { !$0.isStranger && !$0.isForgotten }
    let restricted = own.filter(\.isVoteOnly).sorted { $0.id ?? "" < $1.id ?? "" }
    let since = healthySince.take() ?? now
    guard let first = restricted.first else {
      // Under heavy packet loss, writes leave a replica out as unreachable before it is marked.
      let hosts = Set(speeds.avoided.union(speeds.suspected.intersection(speeds.lossy)).map(\.host))
      let sick = own.filter { !hosts.isDisjoint(with: $0.hosts) }
      guard let target = sick.first, sick.allSatisfy({ $0.id == target.id }),
        own.count(where: { $0.isReachable && $0.id != target.id }) >= 2
      else { return .stay }
      return .set(target.address, isVoteOnly: true)
    }
    // Two daemons have blamed different hosts.
    if restricted.contains(where: { $0.id != first.id }) {
      return restricted.last(where: \.isReachable).map { .set($0.address, isVoteOnly: false) }
        ?? .stay
    }
    let hosts = Set(speeds.possiblyAvoided.union(speeds.lossy).map(\.host))
    guard first.isReachable, restricted.allSatisfy({ hosts.isDisjoint(with: $0.hosts) }) else {
      return .stay
    }
    healthySince = since
    return now - since < Self.observationMilliseconds
      ? .observe : .set(first.address, isVoteOnly: false)
  }
}

extension TrackerInput {
  /// The slow replicas that writes need not wait for; none while a sick host's sentinel may lead.
  /// This host cannot see packet loss between the servers, so every slow node's host counts.
  var avoidedReplicas: Set<NodeAddress> {
    let isSafe = speeds.avoided.union(speeds.lossy).allSatisfy { node in
      let local = sentinels.records(on: node.host)
      // An unrecognized sentinel may run there under another address.
      guard !local.isEmpty else { return false }
      // No sentinel is sicker than the others if all of them share the node's host.
      guard local.count < sentinels.own.count else { return !speeds.lossy.contains(node) }
      return local.allSatisfy(\.isVoteOnly)
    }
    return isSafe ? speeds.avoided : []
  }

  /// Whether some host's writes may not have waited for this replica. A restricted sentinel shows
  /// that even to a host that has not noticed the replica's delays.
  func mayBeAvoided(_ replica: NodeAddress) -> Bool {
    speeds.possiblyAvoided.contains(replica)
      || sentinels.records(on: replica.host).contains(where: \.isVoteOnly)
  }
}
