// SPDX-License-Identifier: Apache-2.0

/// A snapshot of a cluster for operators.
package struct ClusterStatus: Sendable, Equatable {
  package struct Replica: Sendable, Equatable {
    package var address: NodeAddress
    /// Why its last probe failed; nil if it answers.
    package var failure: String?
    package var isLinked: Bool
    package var isPromotable: Bool
    /// How far it is behind its master's replication stream; nil if unknown.
    package var lagBytes: Int64?
    /// From the node's last answer.
    var runID: String?
    var uptimeMilliseconds: Int64 = 0
    var hasDiskError = false
  }

  package struct Shard: Sendable, Equatable {
    package var index: Int
    package var view: MasterView
    package var epoch: UInt64
    package var slots: SlotSet
    /// Includes a former master that has not become a replica yet.
    package var replicas: [Replica]
    /// Since when it has been served or not, in milliseconds of the monotonic clock.
    package var sinceMilliseconds: Int64?
    /// See ``ShardPublisher/wasHandedOver``.
    var wasHandedOver = false

    /// Why it is not served; nil if it is.
    package var reason: String? { view.unavailableReason }
    package var promotableCount: Int { replicas.count(where: \.isPromotable) }
  }

  /// A seed that does not lead to the cluster in use.
  package struct UnusableSeed: Sendable, Equatable {
    package var address: NodeAddress
    /// Why it leads to no cluster; nil if it leads to a different one.
    package var failure: String?
  }

  package var shards: [Shard]
  package var nodesReachable: Int
  package var nodesKnown: Int
  /// See ``ClusterView/halfOpenSlots``.
  package var halfOpenSlots = SlotSet()
  /// Excludes members that are merely down.
  package var unusableSeeds: [UnusableSeed] = []
  /// The nodes of the cluster in use.
  package var nodeIDs: [String] = []
  /// The masters of the cluster that is in use or being looked for.
  package var rememberedMasters: [ClusterIdentity.Node] = []
  /// The members' addresses at which a node of a different cluster answers.
  package var foreignAddresses: Set<NodeAddress> = []
  /// Whether the cluster is gone, and the seeds lead to one that an operator can accept.
  package var awaitsAcceptance = false
  /// Whether any shard has a master, even one that replies `CLUSTERDOWN`.
  package var hasVerifiedMaster = false

  /// The shards that own slots.
  package var owners: [Shard] { shards.filter { !$0.slots.isEmpty } }
  /// How many of the shards that own slots are served.
  package var servingShardCount: Int { owners.count { $0.view.isServing } }
  package var assignedSlotCount: Int { shards.reduce(0) { $0 + $1.slots.slotCount } }
  /// The slots without a shard; 0 until a shard is known.
  package var unassignedSlotCount: Int {
    owners.isEmpty ? 0 : SlotMap.slotCount - assignedSlotCount
  }
}

extension ClusterTracker {
  /// One view for the whole cluster, which is serving if every shard with slots is. It has no
  /// address, and its generation is the sum of the shards' generations. Failover counts as
  /// impossible if it is for every shard without a master.
  package var overallView: MasterView {
    let owners = view.shards.indices.filter { table[$0]?.slots.isEmpty == false }
    let waiting = owners.filter { !reportedView(ofShard: $0).isServing }
    // A shard without a master explains why the others reply `CLUSTERDOWN`.
    let masterless = waiting.filter { !view.shards[$0].isServing }
    var overall = MasterView.initial
    overall.generation = view.shards.reduce(0) { $0 + $1.generation }
    overall.replicaCount = owners.map { view.shards[$0].replicaCount }.min() ?? 0
    if let first = masterless.first ?? waiting.first {
      let others = waiting.count > 1 ? " (\(waiting.count) of \(owners.count) shards wait)" : ""
      let reason =
        unacceptedReason
        ?? "shard \(first): \(reportedView(ofShard: first).unavailableReason ?? "")\(others)"
      let isImpossible =
        !masterless.isEmpty && masterless.allSatisfy { view.shards[$0].isFailoverImpossible }
      overall.state = isImpossible ? .failoverImpossible(reason: reason) : .waiting(reason: reason)
    } else if owners.isEmpty {
      overall.state = .waiting(reason: view.shards[0].unavailableReason ?? "no slot is assigned")
    } else {
      overall.state = .serving(isProvisional: false)
    }
    return overall
  }

  /// A shard as apps experience it. Workers keep using a master that replies `CLUSTERDOWN`, because
  /// their retries are the first to notice its recovery.
  private func reportedView(ofShard index: Int) -> MasterView {
    var shard = view.shards[index]
    if shard.isServing, shard.shardReplicas?.isClusterDown == true, let address = shard.address {
      shard.state = .waiting(reason: "\(address) reports that the cluster is down (CLUSTERDOWN)")
    }
    return shard
  }

  package var status: TrackerStatus {
    let shards = table.shards.indices.compactMap(status(ofShard:))
    var cluster = ClusterStatus(
      shards: shards, nodesReachable: members.all.count { probes.identity(of: $0) != nil },
      nodesKnown: members.ids.count,
      unusableSeeds: configuration.seeds.compactMap(status(ofSeed:)), nodeIDs: members.ids)
    cluster.rememberedMasters = identity?.nodes.filter(\.ownsSlots) ?? []
    cluster.foreignAddresses = Set(
      members.all.compactMap(\.address).filter { address in
        guard case .answered = probes.result(at: address) else { return false }
        return probes[address]?.isForeign == true
      })
    cluster.awaitsAcceptance = unacceptedReason != nil
    var status = TrackerStatus(
      view: overallView, configEpoch: shards.map(\.epoch).max() ?? 0,
      fastFailoverCount: fastFailover.count, isMaintained: fastFailover.maintenance == .marked)
    cluster.hasVerifiedMaster = cluster.owners.contains { view.shards[$0.index].isServing }
    status.cluster = cluster
    status.layout = ServerLayout(self, cluster)
    status.cluster?.halfOpenSlots = view.halfOpenSlots
    status.awaited = awaited(cluster)
    status.outageCause = OutageCause(self, cluster)
    let unassigned = cluster.unassignedSlotCount
    switch RiskKind(unassignedSlotCount: unassigned) {
    case .failover:
      let exposed = cluster.owners.first { shard in
        !shard.replicas.contains { $0.isPromotable && (shard.view.isServing ? $0.isLinked : true) }
      }
      status.risk = exposed.map { "shard \($0.index) has no replica that could be promoted" }
    case .unassignedSlots:
      status.risk =
        "no shard owns \(unassigned) of the hash slots, so requests for them fail; "
        + "stop all writes, then run redis-cli --cluster fix"
    }
    return status
  }

  /// What must happen before the first shard with an unreachable master is served again.
  private func awaited(_ cluster: ClusterStatus) -> String? {
    guard !cluster.awaitsAcceptance else { return nil }
    for shard in cluster.owners where !shard.view.isServing {
      guard let master = members[table[shard.index]?.masterID], let address = master.address,
        probes.failure(of: master) != nil
      else { continue }
      let input = ClusterInput(members: members, table: table, now: 0)
      if let (alive, needed) = input.quorum(probes), alive < needed {
        return "more masters to recover (this host reaches \(alive), and a failover needs "
          + "\(needed)); if their hosts are powered off, an operator can send CLUSTER FAILOVER "
          + "TAKEOVER, as guides/guard.md describes"
      }
      let alternative =
        shard.promotableCount == 0
        ? "a replica that can be promoted"
        : master.isFailed
          ? "the masters to elect a replica"
          : "the other masters to mark it as failed (after cluster-node-timeout)"
      return "\(address) to recover, or \(alternative)"
    }
    let isUncovered = cluster.servingShardCount == 0 && cluster.unassignedSlotCount > 0
    return isUncovered ? "all hash slots to be assigned (redis-cli --cluster fix)" : nil
  }

  private func status(ofSeed seed: NodeAddress) -> ClusterStatus.UnusableSeed? {
    if movedNames.contains(seed) { return .init(address: seed, failure: nil) }
    if let nodes = probes.topologyReply(at: seed)?.topology?.table {
      guard probes[seed]?.isForeign == true else { return nil }
      return .init(address: seed, failure: nodes.hasSlots ? nil : "the node is in no cluster")
    }
    guard case .failed(let failure) = probes.result(at: seed), !members.isEmpty,
      !members.all.contains(where: { $0.address == seed }),
      // A seed may be another name for a member that is down.
      members[probes[seed]?.lastAnswer?.reply.nodeID] == nil
    else { return nil }
    return .init(address: seed, failure: failure.reason)
  }

  /// A member's last answer, even if it has stopped answering.
  private func lastReport(of id: String) -> NodeIdentity? {
    guard let reply = probes[members[id]?.address]?.lastAnswer?.reply, reply.nodeID == id else {
      return nil
    }
    return reply.identity
  }

  private func status(ofShard index: Int) -> ClusterStatus.Shard? {
    guard let shard = table[index] else { return nil }
    let replicas: [ClusterStatus.Replica] = shard.followerIDs.compactMap { id in
      guard let member = members[id], let address = member.address else { return nil }
      return ClusterStatus.Replica(
        address: address, failure: probes.failure(of: member),
        isLinked: probes.identity(of: member)?.isLinkedToMaster == true,
        isPromotable: member.isPromotable(probes),
        lagBytes: lastReport(of: shard.masterID)?.lagBytes(of: lastReport(of: id), at: address),
        runID: lastReport(of: id)?.runID,
        uptimeMilliseconds: lastReport(of: id)?.uptimeMilliseconds ?? 0,
        hasDiskError: lastReport(of: id)?.hasDiskError ?? false)
    }
    let reported = reportedView(ofShard: index)
    let since =
      reported.state == view.shards[index].state ? publishers[index].sinceMilliseconds : nil
    return ClusterStatus.Shard(
      index: index, view: reported, epoch: shard.epoch, slots: shard.slots,
      replicas: replicas, sinceMilliseconds: since, wasHandedOver: publishers[index].wasHandedOver)
  }
}
