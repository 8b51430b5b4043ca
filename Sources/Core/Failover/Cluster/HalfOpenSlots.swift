// SPDX-License-Identifier: Apache-2.0

/// Finds the slots that one master is importing although their owner is not migrating them. Pure.
///
/// A Redis replica does not inherit its master's open slots. After a failover of a migration's
/// source, the new master reports the migrated keys as missing instead of answering `ASK`.
struct HalfOpenSlots {
  /// The slots that both masters have reported in this state since it was first seen.
  private(set) var slots = SlotSet()
  /// The part of ``slots`` that each master is importing, by its ID.
  private var importers: [String: SlotSet] = [:]
  /// Half-open slots whose importer was replaced too, by the index of their shard. Its successor
  /// has the keys but reports no open slot, so these last until they are reopened or have moved.
  private var stranded: [Int: SlotSet] = [:]
  /// Reports from different times can make any migration look half open, so these need a check.
  private var suspects = SlotSet()
  private var suspectedAt: Int64 = 0
  /// Each shard's master at the last update, and whether it was failing.
  private var masters: [Int: (id: String, isFailing: Bool)] = [:]
  /// When each recent successor of a master was first seen.
  private var promotedAt: [String: Int64] = [:]
  private static let promotionMilliseconds: Int64 = 10_000

  private struct Report {
    let address: NodeAddress?
    let node: ClusterNode
    let askedAt: Int64
  }

  /// Call after each topology has been merged.
  mutating func update(_ input: ClusterInput, _ probes: inout ClusterProbes) {
    var reports: [Report] = []
    for case let shard? in input.table.shards {
      guard let address = input.members[shard.masterID]?.address,
        let last = probes[address]?.lastTopology, last.reply.nodeID == shard.masterID,
        let node = last.reply.topology?.table.myself
      else { continue }
      reports.append(Report(address: address, node: node, askedAt: last.at))
    }
    refreshAroundFailovers(input, &probes)

    var (found, proven) = (SlotSet(), slots)
    var hiddenByImporter: [String: SlotSet] = [:]
    for importer in reports where !importer.node.openSlots.isEmpty {
      for owner in reports where owner.node.id != importer.node.id {
        let hidden = importer.node.openSlots.subtracting(importer.node.slots)
          .intersection(owner.node.slots).subtracting(owner.node.openSlots)
        guard !hidden.isEmpty else { continue }
        found.formUnion(hidden)
        hiddenByImporter[importer.node.id, default: SlotSet()].formUnion(hidden)
        // Revocations that waited for the failover are sent before any check could finish.
        if promotedAt[owner.node.id] != nil { proven.formUnion(hidden) }
        if min(importer.askedAt, owner.askedAt) >= suspectedAt {
          proven.formUnion(hidden.intersection(suspects))
        }
        let spacing = hidden.isSubset(of: suspects) ? ClusterProbes.relaxedSpacingMilliseconds : 0
        for report in [importer, owner] { probes.requestTopology(report.address, spacing: spacing) }
      }
    }
    if !found.isSubset(of: suspects) { suspectedAt = input.now }
    (suspects, slots) = (found, proven.intersection(found))
    updateStranded(input.table, reports)
    importers = hiddenByImporter.mapValues { $0.intersection(slots) }
    for part in stranded.values { slots.formUnion(part) }
    // A repair opens the slot only briefly.
    for report in reports where !stranded.isEmpty {
      probes.requestTopology(report.address, spacing: ClusterProbes.relaxedSpacingMilliseconds)
    }
  }

  private mutating func updateStranded(_ table: ShardTable, _ reports: [Report]) {
    var abandoned = SlotSet()
    for (id, hidden) in importers where !table.isMaster(id) { abandoned.formUnion(hidden) }
    guard !abandoned.isEmpty || !stranded.isEmpty else { return }
    let open = reports.reduce(into: SlotSet()) { $0.formUnion($1.node.openSlots) }
    for (index, shard) in table.shards.enumerated() {
      let left = abandoned.union(stranded[index] ?? SlotSet()).subtracting(open)
        .intersection(shard?.slots ?? SlotSet())
      stranded[index] = left.isEmpty ? nil : left
    }
  }

  /// Only a master's own report lists its open slots, and the regular queries take minutes to reach
  /// every node of a large cluster.
  private mutating func refreshAroundFailovers(_ input: ClusterInput, _ probes: inout ClusterProbes)
  {
    var current: [Int: (id: String, isFailing: Bool)] = [:]
    for (index, shard) in input.table.shards.enumerated() {
      guard let master = input.members[shard?.masterID] else { continue }
      current[index] = (master.id, master.isFailed || probes.failure(of: master) != nil)
      if let former = masters[index], former.id != master.id { promotedAt[master.id] = input.now }
    }
    promotedAt = promotedAt.filter { input.now - $0.value < Self.promotionMilliseconds }
    defer { masters = current }
    let changed = current.compactMap { index, master -> String? in
      guard let former = masters[index] else { return nil }
      return former.id != master.id || master.isFailing && !former.isFailing ? master.id : nil
    }
    guard !changed.isEmpty else { return }
    for master in current.values where !changed.contains(master.id) {
      probes.requestTopology(
        input.members[master.id]?.address, spacing: ClusterProbes.promptSpacingMilliseconds)
    }
  }
}
