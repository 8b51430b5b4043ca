// SPDX-License-Identifier: Apache-2.0

extension ServerLayout {
  /// With Sentinel. Any sentinel may lead the next failover, so all must know a replica as healthy.
  init(_ input: TrackerInput, _ settled: SettledOffset) {
    let (set, lists) = (input.sentinels, ReplicaLists(input))
    let peers = set.reachable.flatMap { $0.peers ?? [] }
    var seen: Set<String?> = []
    let ready = set.reachable.filter {
      [.up, .silent].contains($0.opinion) && $0.report?.master == input.view.address
        && seen.insert($0.id).inserted
    }
    // A seed may be an alias or a load balancer, which hides the sentinel's host.
    func announcedAddress(_ record: SentinelRecord) -> NodeAddress {
      peers.first { $0.id == record.id }?.address ?? record.address
    }
    var voters = Voters(
      ready: ready.map(announcedAddress), knownCount: set.knownIDs.count,
      quorum: set.neededCount(input.votes))
    voters.quorumMin = input.votes.map(\.quorum).min()
    for record in ready {
      let unreachable = ready.filter { !record.reaches($0) }
      voters.unreachablePeers[announcedAddress(record)] = unreachable.map(announcedAddress)
    }
    self.init(isCluster: false, voters: voters, shards: [])
    hasUnannouncedReplica = set.reachable.contains { $0.unannouncedCount > 0 }
    guard let master = input.generation else { return }
    let replicas = (lists.ofMaster ?? []).map { replica in
      let isHealthy = lists.bySentinel.allSatisfy { list in
        list.replicas.contains {
          ($0.aliases + [$0.address]).contains(replica.address) && $0.isFollowing
            && !$0.isReportedAsMaster
        }
      }
      let isLost = input.lostReplicas.contains(replica.address)
      return Replica(
        address: replica.address, priority: replica.priority, isInSync: isHealthy && !isLost,
        isConnected: !replica.flags.isDown && !isLost)
    }
    shards = [Shard(master.address, master.lastIdentity, replicas, settled)]
    if replicas.isEmpty, !hasUnannouncedReplica, !master.lastIdentity.replicas.isEmpty {
      obstacle = .unlistedReplicas
    }
  }

  init(_ tracker: ClusterTracker, _ status: ClusterStatus) {
    var (ready, shards): ([NodeAddress], [Shard]) = ([], [])
    var isMigrating = !tracker.view.halfOpenSlots.isEmpty
    for owner in status.owners {
      guard let shard = tracker.table[owner.index], let master = tracker.members[shard.masterID],
        let address = master.address
      else { continue }
      if !master.isFailed, !master.isSuspected { ready.append(address) }
      if !master.migrationTargets.isEmpty { isMigrating = true }
      let replicas = shard.followerIDs.compactMap { id -> Replica? in
        guard let member = tracker.members[id], let address = member.address else { return nil }
        let isLinked = tracker.probes.identity(of: member)?.isLinkedToMaster == true
        let isUp = !member.isFailed && !member.isSuspected
        return Replica(
          address: address, priority: member.allowsFailover ? 1 : 0,
          isInSync: isLinked && !member.isMaster && isUp, isConnected: isUp)
      }
      let settled = tracker.publishers[owner.index].settledOffset
      shards.append(Shard(address, tracker.probes.identity(of: master), replicas, settled))
    }
    self.init(
      isCluster: true, voters: Voters(ready: ready, knownCount: status.owners.count), shards: shards
    )
    obstacle = status.unassignedSlotCount > 0 ? .notServing : isMigrating ? .slotMigration : nil
  }
}

extension SentinelRecord {
  /// Like `SENTINEL CKQUORUM`, this reads only `s_down`, whose events refresh the list. No event
  /// ends `disconnected`, so that flag would linger after a peer's return.
  fileprivate func reaches(_ other: SentinelRecord) -> Bool {
    let usable = (peers ?? []).filter { !$0.flags.contains(.subjectivelyDown) }
    return other.id == id || usable.contains { $0.id == other.id }
  }
}

extension ServerLayout.Shard {
  /// Other reports can be seconds old, so a replica is in sync only if its master agrees.
  init(
    _ address: NodeAddress, _ master: NodeIdentity?, _ reported: [ServerLayout.Replica],
    _ settled: SettledOffset
  ) {
    self.init(
      master: address, replicas: reported, minReplicasToWrite: master?.needsReplicas == true ? 1 : 0
    )
    let listed = Set((master?.replicas ?? []).map(\.address))
    let current = (master?.replicas ?? []).filter { $0.hasReached(max(1, settled.value)) }
      .map(\.address)
    // Replicas that the master lists under other names are indistinguishable, so all or none count.
    let areOthersCurrent =
      current.count { name in !reported.contains { $0.address == name } }
      >= reported.count { $0.isInSync && !listed.contains($0.address) }
    for (index, replica) in reported.enumerated() where replica.isInSync {
      replicas[index].isInSync =
        listed.contains(replica.address) ? current.contains(replica.address) : areOthersCurrent
    }
    for (index, replica) in reported.enumerated() where !listed.contains(replica.address) {
      replicas[index].isConnected = false
    }
  }
}

extension TrackerStatus {
  /// Whether a host can be lost now; nil for a fixed address, whose servers are not known.
  package func redundancy(
    _ rule: Redundancy.WriteRule, host: (NodeAddress) -> String = Redundancy.host(of:)
  ) -> Redundancy? {
    guard var layout else { return nil }
    if !view.allowsLocks { layout.obstacle = .notServing }
    return Redundancy(layout, rule, host: host)
  }
}
