// SPDX-License-Identifier: Apache-2.0

// Which replicas there are, and which must have a write for it to survive a failover.
extension MasterTracker {
  /// How long a former master that is no replica yet is left out. Sentinels make it a replica some
  /// ten seconds after a planned failover, and it copies the data then. After this time it counts
  /// in any case.
  private static let joinMilliseconds: Int64 = 60_000

  /// What one sentinel has listed last.
  struct ReplicaList {
    let master: NodeAddress?
    let replicas: [ReplicaRecord]
    let listedAt: Int64
    /// Whether that sentinel answers now.
    let isReachable: Bool
    /// Unannounced replicas that could not be added to ``replicas``.
    let unidentifiedCount: Int
    /// That sentinel's `down-after-milliseconds`; 0 if unknown.
    let downAfter: Int64
  }

  /// The lists of this deployment's sentinels.
  var replicaLists: [ReplicaList] {
    ownSentinels.compactMap { record in
      record.replicas.map { listed in
        let unannounced = unannouncedReplicas(record)
        return ReplicaList(
          master: record.replicasMaster, replicas: listed + unannounced,
          listedAt: record.replicasAt, isReachable: record.isReachable,
          unidentifiedCount: max(0, record.unannouncedCount - unannounced.count),
          downAfter: record.word?.downAfterMilliseconds ?? 0)
      }
    }
  }

  /// The longest of these lists, and of equal ones the newest: a sentinel that was started or reset
  /// a moment ago knows no replicas yet.
  func fullest(_ lists: [ReplicaList]) -> ReplicaList? {
    lists.max { ($0.replicas.count, $0.listedAt) < ($1.replicas.count, $1.listedAt) }
  }

  /// The lists of the sentinels that name our master, or all lists until one does. If no sentinel
  /// is reachable, their last lists count.
  var currentReplicaLists: [ReplicaList] {
    let known = replicaLists
    let listing = known.contains(where: \.isReachable) ? known.filter(\.isReachable) : known
    let ours = listing.filter { $0.master == generation?.address }
    return ours.isEmpty ? listing : ours
  }

  /// The fullest of the current lists.
  var replicaList: (of: NodeAddress?, replicas: [ReplicaRecord]) {
    let list = fullest(currentReplicaLists)
    return (list?.master, list?.replicas ?? [])
  }

  /// How many replicas Sentinel may promote, those that are down included. A former master that
  /// does not follow yet is left out as long as Sentinel would prefer another one: it reports no
  /// offset.
  var promotableReplicaCount: Int {
    var (master, replicas) = replicaList
    if let generation, let former = generation.previous,
      master == former || replicas.contains(where: { $0.address == generation.address })
    {
      // A list from before the failover: the two have changed places.
      replicas.removeAll { $0.address == generation.address }
      replicas.append(ReplicaRecord(address: former))
    }
    let promotable = replicas.filter { $0.priority > 0 }
    guard let generation, generation.isFormerMasterAwaited,
      let former = promotable.first(where: { $0.address == generation.previous }),
      promotable.contains(where: {
        $0.address != former.address && $0.priority <= former.priority && !$0.flags.isDown
      })
    else { return promotable.count }
    return promotable.count - 1
  }

  /// Checks whether a former master that was alive when it was replaced has become a replica.
  mutating func updateFormerMaster(_ now: Int64) {
    guard let generation, let former = generation.previous else { return }
    let isNew = generation.adoptedAt == now
    guard isNew || generation.isFormerMasterWatched else { return }
    var isOver = now - generation.adoptedAt >= Self.joinMilliseconds
    var isAwaited: Bool
    switch nodes[former]?.verdict ?? .unknown {
    case .identified(let identity):
      isAwaited = !identity.isReplica(of: generation.address, generation.lastIdentity)
      if !isAwaited { isOver = true }
    // Its process is gone: nobody can make it a replica before it is started again.
    case .failed(.refused): isAwaited = false
    case .failed, .unknown: isAwaited = !isNew
    }
    if isOver { isAwaited = false }
    self.generation?.isFormerMasterWatched =
      !isOver && (isAwaited || generation.isFormerMasterWatched)
    guard isAwaited != generation.isFormerMasterAwaited else { return }
    self.generation?.isFormerMasterAwaited = isAwaited
    note(.formerMaster(former, isAwaited: isAwaited))
  }

  /// A replica counts as promotable while any reachable sentinel thinks so.
  mutating func noteReplicas() {
    var now: [NodeAddress: Bool] = [:]
    for record in ownSentinels where record.isReachable {
      for replica in record.replicas ?? [] {
        now[replica.address] = replica.isPromotable || now[replica.address] ?? false
      }
    }
    for (address, isPromotable) in now.sorted(by: { $0.key.description < $1.key.description }) {
      // Before the first generation everything is new and no news.
      if promotable[address] != isPromotable, generation != nil || !isPromotable {
        note(.replicaChanged(address, isPromotable: isPromotable))
      }
    }
    promotable = now
  }
}
