// SPDX-License-Identifier: Apache-2.0

/// Assigns slots to shards by config epoch, and keeps each shard's index across failovers.
struct ShardTable {
  struct Shard {
    var masterID: String
    /// The highest config epoch of its master.
    var epoch: UInt64
    var slots = SlotSet()
    /// Its replicas, and former masters that are expected to become replicas.
    var followerIDs: [String] = []
  }

  /// Nil for an index that is not in use.
  private(set) var shards: [Shard?] = [nil]
  private(set) var map = SlotMap()
  /// Whether a node of the cluster belongs to no known shard. A former master that is still down
  /// looks like this to a host that did not see the failover.
  private(set) var hasUnplacedNode = false
  /// The slots of each index as ``map`` has them.
  private var mapped: [SlotSet] = []
  /// The slots that shards keep although no master claims them, and when the last was added.
  private var unclaimed = SlotSet()
  private var unclaimedSince: Int64 = 0
  /// The highest config epoch of any shard.
  private(set) var highestEpoch: UInt64 = 0

  subscript(index: Int) -> Shard? { shards.indices.contains(index) ? shards[index] : nil }

  private func index(ofMaster id: String) -> Int? { shards.firstIndex { $0?.masterID == id } }

  func isMaster(_ id: String) -> Bool { index(ofMaster: id) != nil }

  /// The index of the shard that each migrating slot is moving to.
  func migrationTargets(_ members: ClusterMembers) -> [Int: Int] {
    var targets: [Int: Int] = [:]
    for case let shard? in shards {
      for (slot, id) in members[shard.masterID]?.migrationTargets ?? [:]
      where shard.slots.contains(slot) {
        targets[slot] = index(ofMaster: id)
      }
    }
    return targets
  }

  mutating func removeAll() { shards = shards.map { _ in nil } }

  mutating func update(_ members: inout ClusterMembers, _ probes: ClusterProbes, now: Int64) {
    var owned = resolveClaims(members)
    if followFailovers(owned, &members) { owned = resolveClaims(members) }
    addShards(owned, members, probes)
    let claimed = owned.values.reduce(into: SlotSet()) { $0.formUnion($1) }
    trackUnclaimed(claimed, now: now)
    let released = claimed.union(deletedSlots(members, probes))
    let followers = Dictionary(grouping: members.all.filter { !$0.isActingMaster }) {
      members.actingMaster(of: $0)
    }
    for index in shards.indices {
      guard var shard = shards[index] else { continue }
      shards[index] = nil
      guard let master = members[shard.masterID] else { continue }
      // A slot stays until it is claimed or deleted, so it is never unassigned while it moves.
      shard.slots = shard.slots.subtracting(released).union(owned[master.id] ?? SlotSet())
      shard.followerIDs = followers[master.id]?.map(\.id) ?? []
      if master.isActingMaster { shard.epoch = max(shard.epoch, master.epoch) }
      let isUsable = master.isActingMaster && !master.isAlone && probes.failure(of: master) == nil
      if isUsable || !shard.slots.isEmpty { shards[index] = shard }
    }
    var placed: Set<String> = []
    for case let shard? in shards {
      placed.insert(shard.masterID)
      placed.formUnion(shard.followerIDs)
    }
    hasUnplacedNode = members.all.contains { member in
      !placed.contains(member.id) && !member.isAlone && member.unlistedSince == nil
    }
    highestEpoch = shards.compactMap { $0?.epoch }.max() ?? 0
    updateMap()
  }

  /// The slots that each master owns. Of two claims, the higher config epoch wins.
  private func resolveClaims(_ members: ClusterMembers) -> [String: SlotSet] {
    let claimants = members.all.filter { $0.isActingMaster && !$0.slots.isEmpty }
      .sorted { ($0.epoch, isMaster($0.id) ? 1 : 0) > ($1.epoch, isMaster($1.id) ? 1 : 0) }
    var (owned, taken) = ([String: SlotSet](), SlotSet())
    for member in claimants {
      let slots = member.slots.subtracting(taken)
      guard !slots.isEmpty else { continue }
      owned[member.id] = slots
      taken.formUnion(slots)
    }
    return owned
  }

  private mutating func trackUnclaimed(_ claimed: SlotSet, now: Int64) {
    var slots = SlotSet()
    for case let shard? in shards { slots.formUnion(shard.slots) }
    slots.subtract(claimed)
    if !slots.subtracting(unclaimed).isEmpty { unclaimedSince = now }
    unclaimed = slots
  }

  /// The unclaimed slots for which no node lists an owner, as after `CLUSTER DELSLOTS` on all.
  ///
  /// That command changes only the node that runs it, so one report proves nothing. Every shard's
  /// master must have reported since the claim ended, because it may be the new owner. So must all
  /// other reachable nodes, because one that still lists an owner would assign the slot again. The
  /// regular round of topology queries provides these reports.
  private func deletedSlots(_ members: ClusterMembers, _ probes: ClusterProbes) -> SlotSet {
    guard !unclaimed.isEmpty else { return SlotSet() }
    var deleted = unclaimed
    for member in members.all where isMaster(member.id) || probes.failure(of: member) == nil {
      guard probes.identity(of: member) != nil, let report = probes[member.address]?.lastTopology,
        report.at > unclaimedSince, report.reply.nodeID == member.id,
        let nodes = report.reply.topology?.table.nodes
      else { return SlotSet() }
      for node in nodes { deleted.subtract(node.slots) }
    }
    return deleted
  }

  /// Hands a shard to a new owner of its slots that was its replica or has taken all of them. Redis
  /// 7.0 has no shard ids that would say so. Returns whether any shard changed hands.
  private mutating func followFailovers(
    _ owned: [String: SlotSet], _ members: inout ClusterMembers
  ) -> Bool {
    var hasChanged = false
    for member in members.all where !isMaster(member.id) {
      guard let slots = owned[member.id] else { continue }
      let index = shards.firstIndex { shard in
        guard let shard, !shard.slots.intersection(slots).isEmpty else { return false }
        if members[shard.masterID]?.deposedBy == member.id { return true }
        return member.epoch > shard.epoch
          && (member.masterID == shard.masterID || owned[shard.masterID] == nil)
      }
      guard let index, let former = shards[index]?.masterID else { continue }
      if members[former]?.slots.isEmpty == false { members.depose(former, by: member.id) }
      shards[index]?.masterID = member.id
      hasChanged = true
    }
    return hasChanged
  }

  /// A master without slots must answer first, because a dead former master looks the same.
  private mutating func addShards(
    _ owned: [String: SlotSet], _ members: ClusterMembers, _ probes: ClusterProbes
  ) {
    func firstSlot(_ member: ClusterMember) -> Int {
      owned[member.id]?.ranges.first?.lowerBound ?? .max
    }
    let added = members.all.filter { member in
      guard member.isActingMaster, !isMaster(member.id) else { return false }
      if owned[member.id] != nil { return true }
      guard member.slots.isEmpty, !member.isAlone else { return false }
      return probes.identity(of: member).map(member.isConfirmed) == true
    }
    for member in added.sorted(by: { firstSlot($0) < firstSlot($1) }) {
      let shard = Shard(masterID: member.id, epoch: member.epoch)
      if let vacant = shards.firstIndex(where: { $0 == nil }) {
        shards[vacant] = shard
      } else if shards.count < ClusterView.shardsMax {
        shards.append(shard)
      }
    }
  }

  private mutating func updateMap() {
    let next = shards.map { $0?.slots ?? SlotSet() }
    mapped += Array(repeating: SlotSet(), count: next.count - mapped.count)
    guard next != mapped else { return }
    for (old, new) in zip(mapped, next) {
      for slot in old.subtracting(new).ranges.joined() { map[slot] = nil }
    }
    for (index, new) in next.enumerated() {
      for slot in new.subtracting(mapped[index]).ranges.joined() { map[slot] = index }
    }
    mapped = next
    map.version += 1
  }
}

/// What the cluster's state machines read: a copy of each other's results.
struct ClusterInput {
  let members: ClusterMembers
  let table: ShardTable
  let now: Int64
  /// The masters whose hosts are silent.
  var silentMasters: Set<NodeAddress> = []
  var speeds = NodeSpeeds()
  var outlook = ElectionOutlook()
  /// See ``hostWithMostVoters``, which is too costly to call for each shard.
  var crowdedHost: String?

  /// The host that has a majority of the masters with slots, if there is one.
  var hostWithMostVoters: String? {
    let voters = voters
    return Dictionary(grouping: voters, by: \.address?.host)
      .first { 2 * $0.value.count > voters.count }?.key
  }

  func followers(of shard: ShardTable.Shard) -> [ClusterMember] {
    shard.followerIDs.compactMap { members[$0] }
  }

  /// How many masters with slots are not known to be unreachable, and how many an election needs.
  /// Nil until a shard is known.
  func quorum(_ probes: ClusterProbes) -> (alive: Int, needed: Int)? {
    let voters = voters
    guard !voters.isEmpty else { return nil }
    return (voters.count { probes.failure(of: $0) == nil }, voters.count / 2 + 1)
  }

  func replicas(of shard: ShardTable.Shard) -> [ClusterMember] {
    followers(of: shard).filter { !$0.isMaster }
  }
}
