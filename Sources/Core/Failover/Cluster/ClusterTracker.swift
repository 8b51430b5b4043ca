// SPDX-License-Identifier: Apache-2.0

/// Tracks the shards and slots of a Redis Cluster or Valkey Cluster. Pure: reads no clock, does no
/// I/O.
///
/// Replies go to ``ClusterProbes`` and ``ClusterMembers``, from which ``ShardTable`` derives the
/// shards. A ``ShardPublisher`` decides whether each one is served.
package struct ClusterTracker: Sendable {
  package struct Configuration: Sendable {
    /// The first nodes to ask; never dropped.
    package let seeds: [NodeAddress]
    /// The cluster that an earlier process used.
    package var identity: ClusterIdentity?
    /// The tick interval while everything is healthy. Each master is probed at every tick.
    package var tickMilliseconds: Int64 = 1000
    /// Where this host starts its round of topology queries, so that hosts ask different nodes.
    package var rotationOffset: UInt16 = 0
    /// What the tracker does about failovers.
    package var policy = FailoverPolicy()
    /// The hash slot of ``MasterTracker/maintenanceKey``.
    package var maintenanceSlot = 0

    package init(seeds: [NodeAddress]) {
      self.seeds = seeds.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }
  }

  /// A change from one cluster to another.
  struct Switch {
    /// Counts the switches since startup.
    let number: Int
    let reason: String
  }

  private static let foreignReason = "it belongs to a different cluster; check cluster.addresses"

  /// The last published view.
  package private(set) var view = ClusterView.initial
  /// The cluster in use or being looked for; nil until one is known.
  package private(set) var identity: ClusterIdentity?
  private(set) var lastSwitch: Switch?
  /// Why requests wait, if the cluster is gone and an operator can accept another one.
  private(set) var unacceptedReason: String?
  /// The seeds that are members' host names, but lead new connections to another cluster.
  private(set) var movedNames: Set<NodeAddress> = []
  let configuration: Configuration
  private(set) var probes = ClusterProbes()
  private(set) var members = ClusterMembers()
  private(set) var table = ShardTable()
  private(set) var publishers = [ShardPublisher()]
  private(set) var fastFailover = ClusterFastFailover()
  private(set) var silentHosts = SilentHosts()
  private var speeds = NodeSpeeds()
  private var outlook = ElectionOutlook()
  private var halfOpen = HalfOpenSlots()
  private var scheduler: ClusterScheduler
  private var heardMilliseconds = Int64.min
  private var quorum = QuorumWatch()
  /// Whether an earlier process has saved a cluster that these seeds do not replace.
  private let isRemembered: Bool
  /// Since when every member has been unreachable.
  private var lostSince: Int64?
  /// The last logged reason for ignoring each address that answers.
  private var ignored: [NodeAddress: String] = [:]

  package init(configuration: Configuration) {
    self.configuration = configuration
    let remembered = configuration.identity?.restricted(to: configuration.seeds)
    identity = remembered
    isRemembered = remembered != nil
    scheduler = ClusterScheduler(configuration)
  }

  /// The identity to save. A first choice may rest on one wrong seed while the others are down, so
  /// it is nil until most seeds have belonged to that cluster.
  package var confirmedIdentity: ClusterIdentity? {
    let isMajority = 2 * (identity?.seeds.count ?? 0) > configuration.seeds.count
    return isRemembered || lastSwitch != nil || isMajority ? identity : nil
  }

  /// The masters to hold until an event changes this value.
  package var holds: [MasterHold] { publishers.compactMap { $0.restart?.hold } }

  /// The time within which the next tick is due.
  package var tickMilliseconds: Int64 { scheduler.tickMilliseconds }

  /// Handles an event and returns the actions to perform, in order. The clock is monotonic.
  package mutating func handle(_ event: ClusterEvent, nowMilliseconds now: Int64) -> [ClusterAction]
  {
    var notes: [ClusterNote] = []
    switch event {
    case .answered(let address, let reply): answered(address, reply, now, &notes)
    case .failed(let address, let failure): failed(address, failure, &notes)
    case .closed(let address): if probes[address] != nil { probes.request(address) }
    case .reported(let report): reported(report, now, &notes)
    case .forceAccepted(let request):
      fastFailover.accepted(request)
      return []
    case .hostLoss(let event): silentHosts.handle(event, configuration.policy.hostLoss, now: now)
    case .nodeSpeeds(let speeds): self.speeds = speeds
    case .accepted(let seed, let reply, let asker):
      guard let nodes = reply.topology?.table, !members.recognizes(nodes) else { break }
      adopt((seed, reply), replacingBecause: "accepted by \(asker)", now, &notes)
    case .nameChecked(let seed, let reply): nameChecked(seed, reply, &notes)
    case .tick: break
    }
    let isLost = members.all.allSatisfy { probes.failure(of: $0) != nil }
    lostSince = isLost ? lostSince ?? now : nil
    unacceptedReason = nil
    let vacancy = isLost ? joinIfPossible(now, &notes) : nil

    silentHosts.prune(at: now) { [view] address in view.shards.contains { $0.address == address } }
    if case .answered(_, let reply) = event, reply.topology != nil {
      outlook.update(ClusterInput(members: members, table: table, now: now), probes)
    }
    // The view goes first: workers must not wait for the log.
    var input = ClusterInput(
      members: members, table: table, now: now, silentMasters: silentHosts.addresses,
      speeds: speeds, outlook: outlook)
    input.crowdedHost = input.hostWithMostVoters
    var actions = publish(input, vacancy: vacancy, &notes)
    logQuorum(input, &notes)
    let keeper = maintenanceKeeper
    if configuration.policy.usesFastFailover {
      if let keeper { readMaintenance(from: keeper) }
      fastFailover.update(input, holds, &silentHosts, &probes, &actions)
    }
    let needsSeeds = vacancy != nil
    // A remembered address may belong to someone else by now, so it is the last resort.
    let haveSeedsFailed =
      members.isEmpty && configuration.seeds.allSatisfy { probes.result(at: $0) != .unknown }
    let contacts = haveSeedsFailed ? identity?.contacts ?? [] : []
    let due = scheduler.schedule(input, view, needsSeeds: needsSeeds, contacts: contacts, &probes)
    for (address, var probe) in due {
      // Until the slots are known, any node may store the key.
      let mayStoreKey = keeper == nil || keeper?.address == address
      probe.withMaintenance = configuration.policy.usesFastFailover && mayStoreKey
      actions.append(.probe(address, probe))
    }
    return actions + notes.map { .note($0) }
  }

  private mutating func logQuorum(_ input: ClusterInput, _ notes: inout [ClusterNote]) {
    guard let (alive, needed) = input.quorum(probes) else { return }
    let delay = ShardPublisher.impossibleMilliseconds
    if quorum.update(isShort: alive < needed, delayMilliseconds: delay, now: input.now) {
      notes.append(.quorum(alive: alive, needed: needed))
    }
  }

  /// The master that stores the maintenance key.
  private var maintenanceKeeper: ClusterMember? {
    guard let index = view.slots[configuration.maintenanceSlot] else { return nil }
    return members[table[index]?.masterID]
  }

  private mutating func readMaintenance(from keeper: ClusterMember) {
    guard let last = probes[keeper.address]?.lastAnswer, last.reply.nodeID == keeper.id,
      let maintenance = last.reply.maintenance
    else { return }
    fastFailover.readMaintenance(maintenance, at: last.at)
  }

  // MARK: Replies

  private mutating func answered(
    _ address: NodeAddress, _ reply: ClusterReply, _ now: Int64, _ notes: inout [ClusterNote]
  ) {
    let previous = probes.result(at: address)
    guard probes.finish(address, .answered(reply)) else { return }
    silentHosts.answered(address, askedAt: probes[address]?.resultAt ?? .min, now: now)
    switch previous {
    case .answered: break
    case .unknown, .failed: recheckFollowers(of: address)
    }
    guard let nodes = reply.topology?.table else { return }
    guard !members.isEmpty else {
      guard configuration.seeds.contains(address) else { return }
      guard nodes.hasSlots else { return ignore(address, SeedElection.noSlots, &notes) }
      if let identity { setForeign(address, identity.match(nodes) == .none, &notes) }
      return
    }
    if checkCluster(of: nodes, at: address, &notes) { merge(reply, from: address, now) }
  }

  /// What replicas said before their master answered does not rule out a failover. Their topology
  /// also shows whether an election is pending.
  private mutating func recheckFollowers(of master: NodeAddress) {
    guard let index = shardIndex(at: master), let shard = table[index],
      !view.shards[index].isServing
    else { return }
    for id in shard.followerIDs {
      probes.invalidate(members[id]?.address)
      probes.requestTopology(members[id]?.address, spacing: 0)
    }
  }

  /// Returns whether a topology describes the cluster in use.
  private mutating func checkCluster(
    of nodes: ClusterNodeTable, at address: NodeAddress, _ notes: inout [ClusterNote]
  ) -> Bool {
    let isOwn = members.recognizes(nodes)
    setForeign(address, !isOwn, &notes)
    guard configuration.seeds.contains(address), !address.isLiteral else { return isOwn }
    if isOwn {
      if !members.all.contains(where: { $0.address == address }) { movedNames.remove(address) }
      if !movedNames.contains(address) { identity?.names.insert(address) }
    } else if nodes.hasSlots {
      distrustName(address)
    }
    return isOwn
  }

  /// Handles a name that leads to another cluster. If both clusters exist, a later outage of this
  /// one does not mean that it was rebuilt.
  private mutating func distrustName(_ seed: NodeAddress) {
    guard members.all.contains(where: { probes.identity(of: $0) != nil }) else { return }
    identity?.names.remove(seed)
  }

  private mutating func nameChecked(
    _ seed: NodeAddress, _ reply: ClusterReply, _ notes: inout [ClusterNote]
  ) {
    guard let nodes = reply.topology?.table else { return }
    guard nodes.hasSlots, !members.recognizes(nodes) else {
      movedNames.remove(seed)
      return
    }
    distrustName(seed)
    if movedNames.insert(seed).inserted, probes[seed]?.isForeign != true {
      notes.append(.addressIgnored(seed, reason: Self.foreignReason))
    }
  }

  private mutating func setForeign(
    _ address: NodeAddress, _ isForeign: Bool, _ notes: inout [ClusterNote]
  ) {
    probes.setForeign(address, isForeign)
    guard isForeign else { return ignored[address] = nil }
    ignore(address, Self.foreignReason, &notes)
  }

  private mutating func merge(_ reply: ClusterReply, from address: NodeAddress, _ now: Int64) {
    members.merge(reply, from: address, &probes, now: now)
    table.update(&members, probes, now: now)
    halfOpen.update(ClusterInput(members: members, table: table, now: now), &probes)
    let known = Set(members.all.compactMap(\.address) + configuration.seeds)
    probes.keep(only: known)
    ignored = ignored.filter { known.contains($0.key) }
    let nodes = members.identifyingNodes
    guard nodes.contains(where: \.ownsSlots) else { return }
    var current = identity ?? ClusterIdentity(nodes: [], names: [])
    current.nodes = nodes
    let own = Set(nodes.compactMap(\.address) + [address])
    current.seeds.formUnion(own.intersection(configuration.seeds))
    identity = current
  }

  private mutating func failed(
    _ address: NodeAddress, _ failure: ProbeFailure, _ notes: inout [ClusterNote]
  ) {
    guard probes.finish(address, .failed(failure)) else { return }
    // A remembered address is only a hint.
    guard !members.isEmpty || configuration.seeds.contains(address) else { return }
    let index = shardIndex(at: address)
    if case .busy = failure, let index, view.shards[index].isServing { return }
    guard let note = probes.note(for: failure, at: address) else { return }
    guard index == nil, case .masterUnreachableFromHere = note else {
      return notes.append(.common(note))
    }
    notes.append(
      members.all.contains { $0.address == address }
        ? .nodeUnreachable(address, reason: failure.reason)
        : .addressIgnored(address, reason: failure.reason))
  }

  private func shardIndex(at address: NodeAddress) -> Int? {
    view.shards.firstIndex { $0.address == address }
  }

  private mutating func ignore(
    _ address: NodeAddress, _ reason: String, _ notes: inout [ClusterNote]
  ) {
    guard ignored.updateValue(reason, forKey: address) != reason else { return }
    notes.append(.addressIgnored(address, reason: reason))
  }

  /// Looks for the cluster while no member answers. Returns nil if it was found, and otherwise the
  /// reason.
  private mutating func joinIfPossible(_ now: Int64, _ notes: inout [ClusterNote]) -> String? {
    let search = ClusterSearch(seeds: configuration.seeds, probes)
    if identity == nil, let conflict = search.election.conflict {
      ignore(conflict.seed, conflict.reason, &notes)
    }
    switch search.outcome(remembering: identity, lostMilliseconds: now - (lostSince ?? now)) {
    case .waiting(let reason): return reason
    case .unaccepted(let reason):
      unacceptedReason = reason
      return reason
    case .found(let winner):
      guard let nodes = winner.reply.topology?.table, !members.recognizes(nodes) else {
        return search.election.obstacle
      }
      adopt(winner, replacingBecause: nil, now, &notes)
    case .rebuilt(let winner):
      let reason = "the former cluster is gone, and all of cluster.addresses lead to this one"
      adopt(winner, replacingBecause: reason, now, &notes)
    }
    return nil
  }

  /// Starts over with the nodes of a topology.
  ///
  /// - Parameter reason: Why it replaces the remembered cluster; nil if it does not.
  private mutating func adopt(
    _ winner: SeedElection.Winner, replacingBecause reason: String?, _ now: Int64,
    _ notes: inout [ClusterNote]
  ) {
    if let reason {
      (identity, movedNames) = (nil, [])
      lastSwitch = Switch(number: (lastSwitch?.number ?? 0) + 1, reason: reason)
      notes.append(.clusterAdopted(winner.origin, reason: reason))
    }
    members = ClusterMembers()
    table.removeAll()
    fastFailover.forgetMaintenance()
    for node in winner.reply.topology?.table.nodes ?? [] {
      if let address = node.address { probes.setForeign(address, false) }
    }
    merge(winner.reply, from: winner.origin, now)
    if reason != nil {
      // The decision rests on newer replies, and open connections may lead to the former cluster.
      let verified = Set(members.all.filter { probes.identity(of: $0) != nil }.map(\.address))
      for address in configuration.seeds + members.all.compactMap(\.address)
      where !verified.contains(address) {
        probes.invalidate(address)
        probes.requestRecheck(address)
      }
    }
    for seed in configuration.seeds {
      guard let reply = probes.topologyReply(at: seed), let nodes = reply.topology?.table,
        checkCluster(of: nodes, at: seed, &notes)
      else { continue }
      merge(reply, from: seed, now)
    }
    lostSince = nil
  }

  // MARK: Workers

  private mutating func reported(
    _ report: ClusterReport, _ now: Int64, _ notes: inout [ClusterNote]
  ) {
    switch report {
    case .staleView(let index):
      guard table[index] != nil else { return }
      scheduler.viewIsStale(shard: index)
      publishers[index].viewIsStale(at: now)
    case .confirmationWanted(let index):
      guard publishers.indices.contains(index) else { return }
      let input = ClusterInput(members: members, table: table, now: now)
      publishers[index].requestConfirmation(input, &probes)
    case .link(let index, let link) where link.event == .replicasWanted:
      guard table[index] != nil else { return }
      publishers[index].replicasWanted(at: now)
      reported(.staleView(shard: index), now, &notes)
    case .link(let index, let link):
      if case .stalled = link.event {
        stalled(&notes)
      } else if link.event != .wasQuiet {
        guard link.event != .ready, table[index] != nil,
          view.shards[index].generation == link.generation
        else { return }
        return probes.request(view.shards[index].address)
      }
      heardMilliseconds = MasterView.acknowledgement(at: now, after: heardMilliseconds)
    }
  }

  /// Any shard may have failed over during a stall, so all nodes are verified again.
  private mutating func stalled(_ notes: inout [ClusterNote]) {
    if view.shards.contains(where: \.isServing) { notes.append(.common(.stalled)) }
    for member in members.all { probes.invalidate(member.address) }
    for index in publishers.indices { publishers[index].stalled() }
    silentHosts = SilentHosts()
  }

  private mutating func publish(
    _ input: ClusterInput, vacancy: String?, _ notes: inout [ClusterNote]
  ) -> [ClusterAction] {
    while publishers.count < table.shards.count { publishers.append(ShardPublisher()) }
    var shards: [MasterView] = []
    for index in publishers.indices {
      if let shard = table[index], let master = members[shard.masterID] {
        publishers[index].update(
          shard, master: master, input, probes, configuration, &notes)
        publishers[index].askAboutAbsentReplicas(input, &probes)
      } else {
        publishers[index].vacate(reason: vacancy ?? "the shard has left the cluster")
      }
      shards.append(publishers[index].view)
      shards[index].heardMilliseconds = heardMilliseconds
      if let reason = unacceptedReason, !shards[index].isServing {
        shards[index].state =
          shards[index].isFailoverImpossible
          ? .failoverImpossible(reason: reason) : .waiting(reason: reason)
      } else if case .waiting(let reason) = shards[index].state, mayBeMisaddressed(shard: index) {
        shards[index].state = .waiting(reason: "\(reason); \(ProbeFailure.addressingHint)")
      }
    }
    let isRerouted =
      table.map.version != view.slots.version
      || !shards.elementsEqual(view.shards) { $0.generation == $1.generation }
    if isRerouted { scheduler.routingChanged() }
    let migrationTargets = table.migrationTargets(members)
    guard
      isRerouted || shards != view.shards || halfOpen.slots != view.halfOpenSlots
        || migrationTargets != view.migrationTargets
    else { return [] }
    view = ClusterView(shards: shards, slots: table.map)
    (view.halfOpenSlots, view.migrationTargets) = (halfOpen.slots, migrationTargets)
    return [.publish(view)]
  }

  /// Whether the cluster considers a master healthy that has never answered at its address. A crash
  /// also refuses connections, so that counts only if no node has answered.
  private func mayBeMisaddressed(shard index: Int) -> Bool {
    guard let master = members[table[index]?.masterID], !master.isFailed, !master.isSuspected,
      let endpoint = probes[master.address], endpoint.lastAnswer == nil,
      case .failed(let failure) = endpoint.result, failure.isConnectionFailure
    else { return false }
    return failure != .refused || members.all.allSatisfy { probes[$0.address]?.lastAnswer == nil }
  }
}
