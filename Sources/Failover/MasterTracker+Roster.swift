// SPDX-License-Identifier: Apache-2.0

// Builds the roster of promotable replicas, including those that `SENTINEL REPLICAS` omits.
extension MasterTracker {
  /// Nil until a sentinel has listed the replicas.
  var roster: ReplicaRoster? {
    let lists = currentReplicaLists
    guard let generation, !lists.isEmpty else { return nil }
    return ReplicaRoster(
      lists: lists.map { rosterList($0, generation) },
      isFormerMasterJoining: generation.isFormerMasterAwaited)
  }

  private func rosterList(_ list: ReplicaList, _ generation: Generation) -> ReplicaRoster.List {
    var replicas = list.replicas.filter {
      $0.address != generation.address && $0.runID != generation.runID
    }
    if let former = generation.previous, !replicas.contains(where: { $0.address == former }),
      list.master == former || list.replicas.contains(where: { $0.address == generation.address })
    {
      // The list predates the failover, in which the two nodes swapped roles.
      replicas.append(ReplicaRecord(address: former, isLinkedToMaster: false))
    }
    let members = replicas.map { replica in
      // `sentinel.c`, `sentinelSelectSlave`. The flag `disconnected` is ignored, because no event
      // reports when it is cleared.
      let isStale = list.downAfter > 0 && replica.linkDownMilliseconds > 10 * list.downAfter
      return ReplicaRoster.Member(
        addresses: [replica.address] + replica.aliases, priority: replica.priority,
        isDown: replica.flags.contains(.subjectivelyDown) || isStale,
        isEmpty: !replica.isLinkedToMaster && replica.offset <= 1,
        isFormerMaster: replica.address == generation.previous
          || replica.runID != nil && replica.runID == generation.previousRunID)
    }
    return ReplicaRoster.List(members: members, unidentifiedCount: list.unidentifiedCount)
  }

  /// The master's replicas that a sentinel's list omits, if that sentinel has unannounced replicas.
  func unlistedReplicas(_ record: SentinelRecord) -> [NodeAddress] {
    guard record.unannouncedCount > 0, let generation, let listed = record.replicas else {
      return []
    }
    return generation.lastIdentity.replicas.filter { replica in
      replica.offset != nil && !listed.contains { $0.address == replica.address }
    }.map(\.address)
  }

  /// The unlisted replicas that report `replica-announced no` themselves.
  func unannouncedReplicas(_ record: SentinelRecord) -> [ReplicaRecord] {
    unlistedReplicas(record).compactMap { address in
      nodes[address]?.identity?.unannouncedPriority.map {
        ReplicaRecord(address: address, priority: $0)
      }
    }
  }
}
