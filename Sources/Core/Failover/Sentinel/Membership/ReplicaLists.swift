// SPDX-License-Identifier: Apache-2.0

/// Combines the sentinels' lists of replicas, adding those that `SENTINEL REPLICAS` omits.
struct ReplicaLists {
  /// What one sentinel last listed.
  private struct List {
    let sentinel: SentinelRecord
    let replicas: [ReplicaRecord]
    /// Unannounced replicas that could not be added to `replicas`.
    let unidentifiedCount: Int

    var master: NodeAddress? { sentinel.replicasMaster }
    func contains(_ address: NodeAddress) -> Bool { replicas.contains { $0.address == address } }
  }

  private let generation: Generation?
  private let isFormerMasterAwaited: Bool
  private let reachable: [List]
  /// The lists of the sentinels that report our master, or all lists until one does. If no sentinel
  /// is reachable, their last lists count.
  private let current: [List]
  /// The last lists of the other sentinels that reported our master.
  private let unreachable: [List]

  init(_ input: TrackerInput) {
    let all = input.sentinels.own.compactMap { sentinel -> List? in
      guard let listed = sentinel.replicas else { return nil }
      // Only a node that reports `replica-announced no` itself is added.
      let unannounced = sentinel.unlistedReplicas(of: input.generation).compactMap { address in
        input.nodes[address]?.identity.flatMap {
          $0.isAnnounced ? nil : ReplicaRecord(address: address, priority: $0.priority)
        }
      }
      return List(
        sentinel: sentinel, replicas: listed + unannounced,
        unidentifiedCount: max(0, sentinel.unannouncedCount - unannounced.count))
    }
    generation = input.generation
    isFormerMasterAwaited = input.formerMaster == .awaited
    reachable = all.filter(\.sentinel.isReachable)
    let usable = reachable.isEmpty ? all : reachable
    let ours = usable.filter { $0.master == input.generation?.address }
    current = ours.isEmpty ? usable : ours
    unreachable =
      reachable.isEmpty
      ? [] : all.filter { !$0.sentinel.isReachable && $0.master == input.generation?.address }
  }

  /// The longest list, and then the newest: a sentinel that was just started or reset knows no
  /// replicas yet.
  private static func fullest(_ lists: [List]) -> List? {
    lists.max {
      ($0.replicas.count, $0.sentinel.replicasAt) < ($1.replicas.count, $1.sentinel.replicasAt)
    }
  }

  /// The replicas of the master in use; nil if no sentinel lists them. Right after a promotion, the
  /// leader reports the new master and still lists it as a replica.
  var ofMaster: [ReplicaRecord]? {
    guard let master = generation?.address else { return Self.fullest(reachable)?.replicas }
    return Self.fullest(reachable.filter { $0.master == master && !$0.contains(master) })?.replicas
  }

  /// The promotable replicas of the master in use.
  var listed: [NewReplicas.Listed] {
    (ofMaster ?? []).filter { $0.priority > 0 }.map { replica in
      let isSynchronizing = generation?.lastIdentity.replicas.contains {
        $0.address == replica.address && !$0.hasAcknowledged
      }
      return NewReplicas.Listed(
        address: replica.address, isReplicating: replica.isLinkedToMaster,
        isJoining: (replica.isEmpty || isSynchronizing == true)
          && !replica.flags.contains(.subjectivelyDown))
    }
  }

  var hasUnidentified: Bool { current.contains { $0.unidentifiedCount > 0 } }

  /// Each sentinel's list of the replicas of the master in use.
  var bySentinel: [(replicas: [ReplicaRecord], fetchedAt: Int64)] {
    current.filter { $0.master == generation?.address }.map {
      ($0.replicas, $0.sentinel.replicasAt)
    }
  }

  /// Why the replicas rule out a failover; nil if they do not.
  var shortage: String? {
    let isAnyPromotable = reachable.contains {
      $0.unidentifiedCount > 0 || $0.replicas.contains { $0.isPromotable || isBeingContacted($0) }
    }
    return !reachable.isEmpty && !isAnyPromotable ? "no replica can be promoted" : nil
  }

  /// After a switch, a sentinel lists every replica as `disconnected` until its next tick
  /// (`sentinel.c`, `sentinelResetMasterAndChangeAddress`). The lists are read at that moment, and
  /// no event reports that the flag is cleared, so it does not rule out a failover.
  private func isBeingContacted(_ replica: ReplicaRecord) -> Bool {
    guard let former = generation?.previous, replica.runID == nil, replica.priority > 0,
      !replica.flags.contains(.subjectivelyDown)
    else { return false }
    return replica.address != former || isFormerMasterAwaited
  }

  /// How many replicas Sentinel may promote, including those that are down. A former master that is
  /// not replicating yet reports no offset, so it is left out while Sentinel would prefer another.
  var promotableCount: Int {
    guard let list = Self.fullest(current) else { return 0 }
    var replicas = list.replicas
    if let generation, let former = generation.previous, predatesFailover(list, generation) {
      replicas.removeAll { $0.address == generation.address }
      replicas.append(ReplicaRecord(address: former))
    }
    let promotable = replicas.filter { $0.priority > 0 }
    guard isFormerMasterAwaited,
      let former = promotable.first(where: { $0.address == generation?.previous }),
      promotable.contains(where: {
        $0.address != former.address && $0.priority <= former.priority && !$0.flags.isDown
      })
    else { return promotable.count }
    return promotable.count - 1
  }

  /// Whether the list still has the old and the new master in their previous roles.
  private func predatesFailover(_ list: List, _ generation: Generation) -> Bool {
    list.master == generation.previous || list.contains(generation.address)
  }

  /// Nil until a sentinel has listed the replicas.
  func roster(majority: Int) -> ReplicaRoster? {
    guard let generation, !current.isEmpty else { return nil }
    func isMajority(_ lists: [List]) -> Bool {
      Set(lists.map(\.sentinel.id)).count >= majority
    }
    let evidence: ReplicaRoster.Evidence =
      if isMajority(current.filter(\.sentinel.isReachable)) {
        .current
      } else if isMajority(current + unreachable) {
        .outdated(unreachable.map { rosterList($0, generation) })
      } else {
        .minority
      }
    return ReplicaRoster(
      lists: current.map { rosterList($0, generation) },
      isFormerMasterJoining: isFormerMasterAwaited, evidence: evidence,
      isMasterUp: isMajority(current.filter { $0.sentinel.reachesMaster }))
  }

  private func rosterList(_ list: List, _ generation: Generation) -> ReplicaRoster.List {
    var replicas = list.replicas.filter {
      $0.address != generation.address && $0.runID != generation.runID
    }
    if let former = generation.previous, !replicas.contains(where: { $0.address == former }),
      predatesFailover(list, generation)
    {
      replicas.append(ReplicaRecord(address: former, isLinkedToMaster: false))
    }
    let downAfter = list.sentinel.report?.downAfterMilliseconds ?? 0
    // Sentinel lists a node with the default priority until it has reached it, as after a failover.
    let worstPriority = replicas.filter { $0.runID != nil }.map(\.priority).max() ?? 0
    let members = replicas.map { replica in
      let isPriorityUnknown = replica.runID == nil && replica.priority == 100
      // `sentinel.c`, `sentinelSelectSlave`. The flag `disconnected` is ignored, because no event
      // reports when it is cleared.
      let isStale = downAfter > 0 && replica.linkDownMilliseconds > 10 * downAfter
      return ReplicaRoster.Member(
        addresses: [replica.address] + replica.aliases,
        priority: isPriorityUnknown ? max(100, worstPriority) : replica.priority,
        isDown: replica.flags.contains(.subjectivelyDown) || isStale,
        isEmpty: replica.isEmpty,
        isFormerMaster: replica.address == generation.previous
          || replica.runID != nil && replica.runID == generation.previousRunID,
        isUnreachable: replica.flags.contains(.disconnected) && replica.runID != nil,
        isLinked: replica.isLinkedToMaster, offset: replica.offset)
    }
    return ReplicaRoster.List(
      members: members, unidentifiedCount: list.unidentifiedCount,
      isVoteOnly: list.sentinel.isVoteOnly)
  }
}
