// SPDX-License-Identifier: Apache-2.0

/// Decides when the sentinel on a slow or lossy host may only vote, and when it may lead a failover
/// again. It does no I/O.
///
/// As a leader, that sentinel would pass over the healthy replica if one reply to `INFO` were late,
/// and promote the slow one (`sentinel.c`, `sentinelSelectSlave`). With a quorum that it cannot
/// reach, it starts no failover. Only one sentinel is restricted, so every majority has one that
/// can lead.
package struct VoteOnlySentinel: Sendable {
  package enum Decision: Sendable, Equatable {
    case stay
    /// The restricted sentinel's host looks healthy, and needs frequent samples to prove it.
    case observe
    /// Applies only if the sentinel still reports `from`.
    case change(NodeAddress, from: QuorumRestriction, to: QuorumRestriction)
  }

  /// An uninterrupted period in which one restriction has looked unnecessary.
  private struct Observation {
    let sentinel: NodeAddress
    let restriction: QuorumRestriction
    let since: Int64
    let until: Int64
  }

  private static let healthyMilliseconds: Int64 = 15_000
  /// A longer time between decisions means that this process was stalled.
  private static let gapMillisecondsMax: Int64 = 4000

  private var observation: Observation?

  package init() {}

  package mutating func decide(
    _ sentinels: [TrackerStatus.Sentinel], _ speeds: NodeSpeeds, now: Int64
  ) -> Decision {
    let own = sentinels.filter { !$0.isForeign && !$0.isForgotten }
    let restricted = own.filter(\.isVoteOnly).sorted { $0.id ?? "" < $1.id ?? "" }
    let earlier = observation.take()
    let reachable = restricted.filter(\.isReachable)
    // Two daemons have restricted different sentinels. That could block a failover, and no write
    // skips a replica meanwhile, so one restriction is lifted immediately.
    if let last = reachable.last, last.id != reachable.first?.id {
      let behind = Set(speeds.stalled.map(\.host))
      let surplus = reachable.last { behind.isDisjoint(with: $0.hosts) } ?? last
      return .change(surplus.address, from: surplus.restriction, to: .lifted)
    }
    if let sick = Self.sickSentinel(own, speeds),
      restricted.allSatisfy({ $0.id == sick.id && $0.restriction == .ending })
    {
      return .change(sick.address, from: sick.restriction, to: .active)
    }
    let hosts = Set(speeds.possiblyAvoided.union(speeds.lossy).map(\.host))
    guard let first = reachable.first, reachable.allSatisfy({ hosts.isDisjoint(with: $0.hosts) })
    else { return .stay }
    return end(first, earlier, now)
  }

  private static func sickSentinel(_ own: [TrackerStatus.Sentinel], _ speeds: NodeSpeeds)
    -> TrackerStatus.Sentinel?
  {
    // Under heavy packet loss, writes leave a replica out as unreachable before it is marked.
    let hosts = Set(speeds.avoided.union(speeds.suspected.intersection(speeds.lossy)).map(\.host))
    let sick = own.filter { !hosts.isDisjoint(with: $0.hosts) }
    guard let target = sick.first, sick.allSatisfy({ $0.id == target.id }),
      own.count(where: { $0.isReachable && $0.id != target.id }) >= 2
    else { return nil }
    return target
  }

  /// Ends a healthy host's restriction, and lifts it once no ``RestrictionLease`` is left.
  private mutating func end(
    _ sentinel: TrackerStatus.Sentinel, _ earlier: Observation?, _ now: Int64
  ) -> Decision {
    let (address, restriction) = (sentinel.address, sentinel.restriction)
    var since = now
    if let earlier, earlier.sentinel == address, earlier.restriction == restriction,
      now - earlier.until <= Self.gapMillisecondsMax
    {
      since = earlier.since
    }
    observation = Observation(sentinel: address, restriction: restriction, since: since, until: now)
    let (wait, next): (Int64, QuorumRestriction) =
      restriction == .active
      ? (Self.healthyMilliseconds, .ending) : (RestrictionLease.endingMilliseconds, .lifted)
    return now - since < wait ? .observe : .change(address, from: restriction, to: next)
  }
}

extension TrackerInput {
  /// The slow replicas that writes need not wait for; none while the sentinel on a slow or lossy
  /// host may lead a failover. This host cannot see packet loss between the servers, so every slow
  /// node's host counts.
  var avoidedReplicas: Set<NodeAddress> {
    let isSafe = speeds.avoided.union(speeds.lossy).allSatisfy { node in
      let local = sentinels.records(on: node.host)
      // An unrecognized sentinel may run there under another address.
      guard !local.isEmpty else { return false }
      // If all sentinels share the node's host, none is worse off than the others.
      guard local.count < sentinels.own.count else { return !speeds.lossy.contains(node) }
      return local.allSatisfy { $0.restrictionLease.isValid(at: now) }
        && sentinels.own.allSatisfy { !$0.isVoteOnly || $0.id == local.first?.id }
    }
    return isSafe ? speeds.avoided : []
  }

  func mayBeAvoided(_ replica: NodeAddress) -> Bool {
    let hosts = sentinels.own.filter(\.isVoteOnly).flatMap(sentinels.hosts)
    return speeds.avoidedByAnyDaemon(replicas: [replica], voteOnlyHosts: hosts).contains(replica)
  }
}

extension TrackerStatus {
  package func avoidedByAnyDaemon(given speeds: NodeSpeeds) -> Set<NodeAddress> {
    speeds.avoidedByAnyDaemon(
      replicas: replicas.map(\.address),
      voteOnlyHosts: sentinels.filter(\.isVoteOnly).flatMap(\.hosts))
  }
}

extension NodeSpeeds {
  /// The nodes that some daemon's writes may not have waited for. This includes any replica on a
  /// restricted sentinel's host, even if this daemon has not noticed its delays.
  fileprivate func avoidedByAnyDaemon(replicas: [NodeAddress], voteOnlyHosts: [String])
    -> Set<NodeAddress>
  {
    possiblyAvoided.union(replicas.filter { voteOnlyHosts.contains($0.host) })
  }
}
