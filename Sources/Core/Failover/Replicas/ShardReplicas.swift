// SPDX-License-Identifier: Apache-2.0

/// The replicas of a cluster's shard. Decides whether a write survives their election.
///
/// Replicas exchange their current offsets when the master fails, and the one with the highest
/// offset stands for election first (`cluster.c`, `clusterGetSlaveRank`). A replica that lacks a
/// write therefore loses to one that has it.
///
/// With in-sync durability, a replica is absent (``ReplicaCondition``) if it refuses a connection,
/// is loading, is silent or was the master. One that has disconnected and does not answer is behind
/// once a majority of the masters confirms that it was not promoted. So is a lagging or slow one.
///
/// A host with most of the masters can hold an election alone when it is cut off, and its replica
/// then has no rival. So writes wait for that replica, unless it is down or out of service. They
/// also wait for a shard's only replica, unless it is down, out of service or silent. A majority of
/// the masters must confirm its crash.
struct ShardReplicas: Sendable, Equatable {
  private struct Member: Equatable {
    var address: NodeAddress?
    var isPromotable: Bool
    /// A majority of the masters has marked it as failed, or its process is gone.
    var isDown: Bool
    /// The node is a former master, or a replica that is loading or has no direct link.
    var isDetached: Bool
    /// It does not answer, and the masters have confirmed that it was not promoted.
    var isLost = false
    var isSlow = false
    /// Whether the replica's host has most of the masters. Writes then wait for the replica however
    /// far it lags.
    var isOnCrowdedHost = false

    var isAvailable: Bool { isPromotable && !isDown }
  }

  private let members: [Member]
  /// See ``SilentReplicas/offsets``.
  let silent: [NodeAddress: UInt64]
  /// The master reports that the cluster is down, as it does without a majority of the masters.
  let isClusterDown: Bool

  init(
    of master: ClusterMember, _ followers: [ClusterMember], _ probes: ClusterProbes,
    _ absent: AbsentReplicas, silent: [NodeAddress: UInt64], slow: Set<NodeAddress>,
    crowdedHost: String?
  ) {
    isClusterDown = master.isClusterDown
    let crowdedHost = crowdedHost == master.address?.host ? nil : crowdedHost
    self.silent = silent.filter { $0.key.host != crowdedHost }
    func isChained(_ follower: ClusterMember) -> Bool {
      guard let node = probes.identity(of: follower), node.master != master.address,
        let source = probes.identity(of: master)
      else { return false }
      let others: [NodeAddress] = followers.filter { $0.id != follower.id }.compactMap(\.address)
      return node.isChained(to: source, at: master.address, besides: others)
    }
    let hasOneCandidate = followers.count(where: \.allowsFailover) == 1
    members = followers.map { follower in
      let node = probes.identity(of: follower)
      // A firewall that cuts this host and the master off can reject connections too.
      let isRefusing = probes.result(at: follower.address) == .failed(.refused)
      let hasCrashed =
        hasOneCandidate
        ? (isRefusing || Self.isReplaced(follower, probes)) && absent.isPromotionRuledOut(follower)
        : isRefusing
      var member = Member(
        address: follower.address, isPromotable: follower.allowsFailover,
        isDown: follower.isFailed || hasCrashed,
        isDetached: follower.isMaster || isChained(follower))
      member.isOnCrowdedHost = crowdedHost != nil && crowdedHost == follower.address?.host
      if member.isOnCrowdedHost || hasOneCandidate,
        !Self.isOutOfService(follower, from: master, probes)
      {
        return member
      }
      member.isLost = absent.isPromotionRuledOut(follower) && probes.failure(of: follower) != nil
      member.isDetached =
        member.isDetached || node.map(Self.isDetached) == true
        || member.isLost && probes.isLoading(follower)
      member.isSlow = !member.isOnCrowdedHost && follower.address.map(slow.contains) == true
      return member
    }
  }

  init(healthy replicas: [NodeAddress]) {
    (isClusterDown, silent) = (false, [:])
    members = replicas.map {
      Member(address: $0, isPromotable: true, isDown: false, isDetached: false)
    }
  }

  /// Whether another node has taken the replica's address. Redis never flags it as failed then.
  private static func isReplaced(_ replica: ClusterMember, _ probes: ClusterProbes) -> Bool {
    guard case .answered = probes.result(at: replica.address) else { return replica.address == nil }
    return probes.identity(of: replica) == nil
  }

  /// Until a restarted replica has loaded its data, `INFO` shows a master without any history.
  private static func isDetached(_ node: NodeIdentity) -> Bool {
    node.isDetachedReplica || node.isMaster && node.offset == 0 && node.secondOffset < 0
  }

  /// Whether a replica needs a full resync, or has had no link for longer than its host would take
  /// to elect it in a partition.
  private static func isOutOfService(
    _ replica: ClusterMember, from master: ClusterMember, _ probes: ClusterProbes
  ) -> Bool {
    if probes.isLoading(replica) { return true }
    guard let node = probes.identity(of: replica), let source = probes.identity(of: master) else {
      return false
    }
    // A master lists a replica's newest connection last.
    return node.isLinkLongDown
      || ![source.replicationID, source.secondReplicationID].contains(node.replicationID)
      || source.replicas.last { $0.address == replica.address }?.hasAcknowledged == false
  }

  /// How many replicas may stand for election, dead or alive.
  var listedCount: Int { members.count(where: \.isPromotable) }

  /// How many replicas could be elected now, if they are connected to the master.
  var availableCount: Int { members.count(where: \.isAvailable) }

  var availableAddresses: [NodeAddress] { members.filter(\.isAvailable).compactMap(\.address) }

  /// How many slow replicas a write need not wait for, because a faster one can confirm it.
  var slowCount: Int {
    let count = members.count { $0.isAvailable && $0.isSlow }
    return count < availableCount ? count : 0
  }

  var hasUnpromotable: Bool { members.contains { !$0.isPromotable } }

  func hasPromotableHolder(of offset: UInt64, _ connected: [ConnectedReplica]) -> Bool {
    let online = connected.filter { $0.offset != nil }
    return promotableCount(among: online.filter { $0.hasReached(offset) }, online) > 0
  }

  func coverage(
    of offset: UInt64, _ connected: [ConnectedReplica], earlierOffset: UInt64
  ) -> ReplicaCoverage {
    let online = connected.filter { $0.offset != nil }
    let holderCount = promotableCount(among: online.filter { $0.hasReached(offset) }, online)
    let hasHealthyHolder = members.contains { member in
      member.isAvailable && !member.isSlow
        && online.contains { $0.address == member.address && $0.hasReached(offset) }
    }
    // Waiting for the replicas that keep up also covers the failure of the first election.
    let awaited = online.filter { replica in
      let member = members.first { $0.address == replica.address }
      guard !replica.hasReached(offset), member?.isAvailable != false else { return false }
      let isBehind =
        !replica.hasReached(earlierOffset) || member?.isSlow == true && hasHealthyHolder
      let condition: ReplicaCondition =
        replica.isAbsent(silent: silent) ? .absent : isBehind ? .behind : .current
      return condition.isAwaited(
        isOutranked: holderCount > 0 && member?.isOnCrowdedHost != true, isMasterUp: !isClusterDown)
    }
    // A replica that has disconnected may have won an election, or be on the other side of a
    // partition. The master can also list it under another address.
    let disconnected = members.filter { member in
      let isSilent = member.address.flatMap { silent[$0] } != nil
      let condition: ReplicaCondition =
        member.isDown || member.isDetached || isSilent
        ? .absent : member.isLost ? .behind : .current
      return member.isPromotable && !online.contains { $0.address == member.address }
        && condition.isAwaited(isOutranked: holderCount > 0, isMasterUp: true)
    }
    let unknownCount = online.count { replica in !members.contains { $0.address == replica.address }
    }
    let missing =
      awaited.map { Optional($0.address) }
      + (disconnected.count > unknownCount ? disconnected.map(\.address) : [])
    return ReplicaCoverage(
      holderCount: holderCount,
      missing: missing.map { .init(name: $0?.description ?? "a replica", isDown: false) })
  }

  /// The master may list a replica under another address than the cluster announces. Such replicas
  /// are indistinguishable, so the unpromotable ones are assumed to have acknowledged first.
  private func promotableCount(among holders: [ConnectedReplica], _ online: [ConnectedReplica])
    -> Int
  {
    let matched = members.filter { member in holders.contains { $0.address == member.address } }
    let unmatched = members.filter { member in !online.contains { $0.address == member.address } }
    let anonymous = holders.count - matched.count - unmatched.count { !$0.isPromotable }
    return matched.count(where: \.isPromotable)
      + max(0, min(anonymous, unmatched.count(where: \.isAvailable)))
  }
}
