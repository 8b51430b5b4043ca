// SPDX-License-Identifier: Apache-2.0

/// The best knowledge about one node.
struct ClusterMember {
  let id: String
  var address: NodeAddress?
  private(set) var isMaster = false
  /// For a replica, its master. A promoted replica keeps it, which identifies its shard.
  private(set) var masterID: String?
  private(set) var epoch: UInt64 = 0
  /// The slots that it claims. A claim with a higher epoch may override them.
  var slots = SlotSet()
  private(set) var allowsFailover = true
  /// The highest epoch ever seen on its line. Reports up to this epoch may be outdated.
  private(set) var highestEpoch: UInt64 = 0
  /// The epoch in its own last report; nil if there was none.
  var ownEpoch: UInt64?
  /// The process that confirmed this role itself; nil if only other nodes have reported it.
  var verifiedRunID: String?
  /// The node that replaced it in a failover. Its claim is void until it has noticed.
  var deposedBy: String?
  /// The flags `fail` and `fail?` in the last report of another node.
  var isFailed = false
  var isSuspected = false
  /// Whether its own last report said that the cluster is down.
  var isClusterDown = false
  /// Whether its own last report listed no other node, as after `redis-cli --cluster del-node`.
  var isAlone = false
  /// Since when the masters have not listed it.
  var unlistedSince: Int64?
  /// The masters that have not listed it since any node last did.
  var unlistedBy: Set<String> = []
  /// The targets of its slot migrations, from its own last report.
  var migrationTargets: [Int: String] = [:]

  init(_ node: ClusterNode) {
    (id, address) = (node.id, node.address)
    adopt(node)
  }

  /// Whether it is a master that has not been replaced.
  var isActingMaster: Bool { isMaster && deposedBy == nil }
  var ownsSlots: Bool { isActingMaster && !slots.isEmpty }

  mutating func adopt(_ node: ClusterNode) {
    if node.slots.isEmpty || node.epoch > epoch { deposedBy = nil }
    if node.slots.isEmpty { masterID = node.masterID }
    if node.isMaster != isMaster { verifiedRunID = nil }
    (isMaster, epoch, slots) = (node.isMaster, node.epoch, node.slots)
    allowsFailover = node.allowsFailover
    highestEpoch = max(highestEpoch, epoch)
  }

  func matches(_ node: ClusterNode) -> Bool {
    guard isMaster == node.isMaster else { return false }
    return isMaster ? slots == node.slots : masterID == node.masterID
  }

  /// Whether it could replace its master, as far as this host knows.
  func isPromotable(_ probes: ClusterProbes) -> Bool {
    !isMaster && allowsFailover && probes.failure(of: self) == nil
  }

  /// Whether a probe's answer agrees with this record, so that no topology query is needed.
  func isConfirmed(by identity: NodeIdentity) -> Bool {
    identity.isMaster == isMaster && (!isMaster || identity.runID == verifiedRunID)
  }

  /// Whether its own topology shows that it has taken over another node's slots at the same epoch.
  fileprivate func reportsReplacing(_ former: Self, _ probes: ClusterProbes) -> Bool {
    guard epoch == former.epoch, ownEpoch == epoch, former.slots.subtracting(slots).isEmpty,
      let table = address.flatMap(probes.topologyReply)?.topology?.table,
      let line = table.nodes.first(where: { $0.id == former.id })
    else { return false }
    return line.isMaster ? line.slots.isEmpty : line.masterID == id
  }
}

/// The nodes of the cluster, merged from the topologies that they report.
///
/// A node is the authority on itself. What other nodes say about it may be outdated, so it counts
/// only if it has a higher config epoch or fills a gap. Any other difference causes a query.
struct ClusterMembers {
  /// A new node takes a moment to become known, so a node must be unlisted this long to be dropped.
  private static let forgetMilliseconds: Int64 = 10_000

  private var members: [String: ClusterMember] = [:]
  /// Sorted, so that decisions do not depend on hashing.
  private(set) var ids: [String] = []

  var isEmpty: Bool { members.isEmpty }
  var all: [ClusterMember] { ids.compactMap { members[$0] } }

  subscript(id: String?) -> ClusterMember? { id.flatMap { members[$0] } }

  /// Whether a topology describes this cluster. Nodes that were just removed keep their IDs and may
  /// form another cluster, so a topology with slots must list one of the masters.
  func recognizes(_ table: ClusterNodeTable) -> Bool {
    guard table.sharesNode(withClusterOf: members.count, { members[$0] != nil }) else {
      return false
    }
    return !table.hasSlots || table.nodes.contains { members[$0.id]?.ownsSlots == true }
  }

  /// The nodes that identify the cluster, without those that are leaving it.
  var identifyingNodes: [ClusterIdentity.Node] {
    all.filter { $0.ownsSlots || !$0.isAlone && $0.unlistedSince == nil }
      .map { ClusterIdentity.Node(id: $0.id, address: $0.address, ownsSlots: $0.ownsSlots) }
  }

  mutating func depose(_ id: String, by successor: String) { members[id]?.deposedBy = successor }

  /// The master that a node replicates, or will replicate once it has noticed a failover.
  func actingMaster(of member: ClusterMember) -> String? {
    var current = member
    // The limit ends cycles, which outdated reports can form.
    for _ in 0..<4 {
      if current.isActingMaster { return current.id }
      guard let next = self[current.deposedBy ?? current.masterID] else { return nil }
      current = next
    }
    return nil
  }

  /// Merges the topology in a reply from `origin`, and requests queries to resolve differences.
  mutating func merge(
    _ reply: ClusterReply, from origin: NodeAddress, _ probes: inout ClusterProbes, now: Int64
  ) {
    guard let topology = reply.topology else { return }
    for node in topology.table.nodes {
      guard members[node.id] != nil || members.count < ClusterNodeTable.nodesMax else { continue }
      var member = members[node.id] ?? ClusterMember(node)
      // A seed may be another name for the node. Only replies from one address are ordered.
      if node.isMyself, member.address == origin {
        member.adopt(node)
        (member.verifiedRunID, member.isClusterDown) = (reply.identity.runID, topology.isDown)
        (member.ownEpoch, member.migrationTargets) = (node.epoch, node.migrationTargets)
        member.isAlone = topology.table.nodes.count == 1
        // `cluster-preferred-endpoint-type` or the announced name has changed.
        if let name = node.hostname, [origin.host, node.address?.host].contains(name) {
          member.address = node.address ?? origin
        }
      } else {
        Self.merge(secondhand: node, into: &member, &probes)
      }
      members[node.id] = member
    }
    assignUnclaimedSlots(as: topology.table)
    forgetUnlisted(in: topology.table, probes, now: now)
    ids = members.keys.sorted()
    voidOutdatedClaims(probes)
  }

  private static func merge(
    secondhand node: ClusterNode, into member: inout ClusterMember, _ probes: inout ClusterProbes
  ) {
    let isUnreachable = probes.failure(of: member) != nil
    if !node.isMyself {
      (member.isFailed, member.isSuspected) = (node.isFailed, node.isSuspected)
      (member.unlistedSince, member.unlistedBy) = (nil, [])
    }
    if isUnreachable, let address = node.address { member.address = address }
    // A node that was alone may have been in the middle of joining.
    if member.isAlone || !member.matches(node), !isUnreachable {
      probes.requestTopology(member.address, spacing: ClusterProbes.relaxedSpacingMilliseconds)
    }
    let isNewerClaim = !node.slots.isEmpty && node.epoch > member.highestEpoch
    let ownsNothing = member.slots.isEmpty || member.deposedBy != nil
    if isNewerClaim || isUnreachable && ownsNothing && !node.isMaster { member.adopt(node) }
  }

  /// At equal epochs, a master's own claim beats a secondhand one for its dead predecessor.
  ///
  /// A demoted master sends its successor's epoch. If it then crashes, a node may have recorded
  /// that epoch but not the new role, and rejects the successor's claim (`cluster.c`,
  /// `clusterProcessPacket`). A node that only this host cannot reach keeps its claim, because it
  /// may be a live rival of a `CLUSTER FAILOVER TAKEOVER`.
  private mutating func voidOutdatedClaims(_ probes: ClusterProbes) {
    let owners = all.filter(\.ownsSlots)
    for former in owners where former.ownEpoch != former.epoch {
      let isRefusing = probes.result(at: former.address) == .failed(.refused)
      guard isRefusing || former.isFailed && probes.failure(of: former) != nil,
        let successor = owners.first(where: { $0.reportsReplacing(former, probes) })
      else { continue }
      depose(former.id, by: successor.id)
    }
  }

  /// Follows the table for slots that no member claims. The source of a migration names the target
  /// this way, whose epoch does not always increase.
  private mutating func assignUnclaimedSlots(as table: ClusterNodeTable) {
    var unclaimed = SlotSet.allSlots
    for member in members.values where member.isActingMaster { unclaimed.subtract(member.slots) }
    guard !unclaimed.isEmpty else { return }
    for node in table.nodes where members[node.id]?.isActingMaster == true {
      members[node.id]?.slots.formUnion(node.slots.intersection(unclaimed))
    }
  }

  /// Drops nodes after `CLUSTER FORGET`. Only a master with slots counts as a witness, because a
  /// node that was reset lists no other node.
  ///
  /// Writes may be waiting for a removed replica, so it is dropped immediately once it has stopped
  /// or was reset and every master has forgotten it. It can then get no vote.
  private mutating func forgetUnlisted(
    in table: ClusterNodeTable, _ probes: ClusterProbes, now: Int64
  ) {
    guard let witness = table.myself, !witness.slots.isEmpty else { return }
    let listed = Set(table.nodes.map(\.id))
    let voters = members.values.filter(\.ownsSlots).map(\.id)
    for (id, member) in members where !listed.contains(id) {
      let since = member.unlistedSince ?? now
      members[id]?.unlistedSince = since
      members[id]?.unlistedBy.insert(witness.id)
      let isReachable = probes.failure(of: member) == nil
      let isRemoved =
        (member.isAlone || !isReachable)
        && voters.allSatisfy { $0 == witness.id || member.unlistedBy.contains($0) }
      guard isRemoved || now - since >= Self.forgetMilliseconds, !(member.ownsSlots && isReachable)
      else { continue }
      members[id] = nil
      for other in members.values where other.deposedBy == id { members[other.id]?.deposedBy = nil }
    }
  }
}
