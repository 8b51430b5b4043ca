// SPDX-License-Identifier: Apache-2.0
import Failover

/// Finds a starting node's shard and its current master. Any node table can be outdated, so if two
/// masters claim a slot, the one with the higher epoch wins.
struct ClusterStart {
  private let own: ClusterNode
  private let saved: ClusterNodeTable
  private let running: [NodeAddress: ClusterNodeTable]
  /// The tables of running nodes and of waiting guards.
  private let tables: [NodeAddress: ClusterNodeTable]
  let master: ClusterNode
  /// The shard's other nodes.
  private(set) var members: [NodeAddress: ClusterNode] = [:]
  /// Stopped nodes of no known shard. A master that was replaced while it was down is one of them.
  private(set) var unattached: [NodeAddress] = []

  /// Returns nil if the node belongs to no shard with slots.
  init?(
    saved: ClusterNodeTable, running: [NodeAddress: ClusterNodeTable],
    waiting: [NodeAddress: ClusterNodeTable] = [:]
  ) {
    guard let own = saved.myself, let former = saved.ownMaster else { return nil }
    let tables = running.merging(waiting) { table, _ in table }
    let related = saved.related(among: tables)
    let lines = (related + [saved]).flatMap(\.nodes)
    (self.own, self.saved, self.running, self.tables) = (own, saved, running, tables)
    let master = Self.successor(of: former, among: lines.filter { !$0.slots.isEmpty })
    self.master = master
    let shard = saved.ownShard + (related + [saved]).flatMap { $0.shard(of: master.id) }
    let shardIDs = Set(shard.map(\.id))
    for id in shardIDs.union(saved.unattached.map(\.id)).subtracting([own.id]).sorted() {
      let known = lines.filter { $0.id == id }
      // A node may not know the address under which others reach it.
      let addresses = known.compactMap(\.address) + tables.keys.distinct
      let answering = addresses.first { tables[$0]?.myself?.id == id }
      let table = answering.flatMap { tables[$0] }
      let hasLeft = id != master.id && table?.ownMaster?.overlaps(master) == false
      guard !hasLeft, let address = answering ?? known.compactMap(\.address).first,
        answering != nil || members[address] == nil
      else { continue }
      if shardIDs.contains(id) || table?.ownMaster != nil {
        members[address] = table?.myself ?? known.first
      } else if table == nil {
        unattached.append(address)
      }
    }
  }

  /// The verdict for a node that has data but no `nodes.conf`. While a new ID answers at a master's
  /// address, the cluster does not mark that master as down, and so cannot replace it.
  static func verdictWithoutState(_ tables: [ClusterNodeTable], isOwn: (NodeAddress) -> Bool)
    -> StartVerdict
  {
    guard !tables.isEmpty else { return .wait(.clusterStateLost(isLimited: true)) }
    let isMaster = tables.flatMap(\.nodes).contains {
      !$0.slots.isEmpty && $0.address.map(isOwn) == true
    }
    return isMaster ? .wait(.clusterStateLost(isLimited: false)) : .startUnchanged
  }

  /// Follows the slots through all failovers. A migration of some slots replaces no master.
  private static func successor(of former: ClusterNode, among claims: [ClusterNode]) -> ClusterNode
  {
    let latest = claims.filter { $0.id == former.id }.max { $0.epoch < $1.epoch } ?? former
    let later = claims.filter { $0.epoch > latest.epoch && $0.overlaps(latest) }
    guard latest.isReplaced(among: later),
      let heir = later.max(by: { $0.sharedSlotCount(latest) < $1.sharedSlotCount(latest) })
    else { return latest }
    return successor(of: heir, among: claims)
  }

  var survey: ClusterSurvey { ClusterSurvey(own: master, saved: saved, tables: running) }

  /// - Parameter answers: The answers of ``members`` and ``unattached``.
  func situation(_ answers: [NodeAddress: Peer], timeout: Duration) -> StartSituation {
    var peers: [NodeAddress: Peer] = [:]
    for (address, node) in members {
      let isSame = tables[address]?.myself?.id ?? node.id == node.id
      peers[address] = isSame ? answers[address] : .silent("\(address) has lost its nodes.conf")
      if answers[address]?.beacon != nil, tables[address]?.myself?.id != node.id {
        peers[address] = .foreignGuard(at: address)
      }
    }
    // Count a silent node of unknown shard as a peer, so that a shard of three nodes is not
    // mistaken for a shard of two.
    if peers.count < 2, let address = unattached.first(where: { answers[$0]?.silence != nil }) {
      peers[address] = answers[address]
    }
    let ownAddress = self.ownAddress
    let named = master.id == own.id ? ownAddress : members.first { $1.id == master.id }?.key
    guard let named else { return .decided(.startUnchanged) }
    if let report = peers[named]?.report, report.identity.isMaster {
      // If the master fails to load its data, the cluster cannot elect a replica that has started
      // meanwhile.
      if report.isLoading { return .decided(.wait(.masterStarting(named))) }
      // Wait while a replica still follows this node: the node would start as a master, and learn
      // of its successor only from the cluster bus.
      let late = members.filter {
        $1.masterID == own.id && peers[$0]?.report?.hasBeenLinked == true
      }
      let verdict = late.keys.distinct.first.map { StartVerdict.wait(.stillFollowed(by: $0)) }
      return .decided(verdict ?? .follow(named), master: report.identity)
    }
    // If all of this node's slots were migrated to another shard, its data is unrelated to the data
    // of their new master.
    let isRelated =
      saved.nodes.first { $0.id == master.id }.map((saved.ownShard + saved.unattached).contains)
      ?? true
    guard isRelated else { return .decided(.startUnchanged) }
    let nodes = members.merging([ownAddress: own]) { $1 }
    let views = running.values.filter { $0.myself?.slots.isEmpty == false }
      .compactMap { $0.nodes.first { $0.id == master.id } }
    return .masterless(
      MasterlessShard(
        own: ownAddress, master: named, peers: peers, electsRestartedReplicas: false,
        electionTime: MasterlessShard.electionTime(timeout: timeout),
        unpromotable: Set(nodes.filter { !$1.allowsFailover }.keys),
        outdated: Set(nodes.filter { $1.masterID != master.id }.keys),
        isMasterConfirmed: survey.hasMajority,
        isMasterMarkedDown: views.allSatisfy { $0.isFailed || $0.isSuspected },
        masterSilence: peers.filter { members[$0.key]?.masterID == master.id }.values.compactMap(
          \.report?.masterSilence
        ).min()))
  }

  /// The address under which the other guards know this node, so that all guards break a tie alike.
  private var ownAddress: NodeAddress {
    let lines = tables.keys.distinct.flatMap { tables[$0]?.nodes ?? [] } + [own]
    return lines.filter { $0.id == own.id }.compactMap(\.address).first { members[$0] == nil }
      ?? NodeAddress(host: "localhost", port: 0)
  }
}

extension ClusterNodeTable {
  /// The tables that belong to the same cluster as this table, in the order of their addresses.
  func related(among tables: [NodeAddress: Self]) -> [Self] {
    let ids = Set(nodes.map(\.id))
    return tables.keys.distinct.compactMap { tables[$0] }
      .filter { $0.nodes.contains { ids.contains($0.id) } }
  }
}

extension ClusterNode {
  fileprivate func overlaps(_ other: Self) -> Bool { sharedSlotCount(other) > 0 }

  fileprivate func sharedSlotCount(_ other: Self) -> Int {
    slots.intersection(other.slots).slotCount
  }
}
