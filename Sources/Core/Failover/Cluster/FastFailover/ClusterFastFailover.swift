// SPDX-License-Identifier: Apache-2.0

/// Starts an election before `cluster-node-timeout` when a master provably cannot take writes or
/// its host is lost.
///
/// `CLUSTER FAILOVER FORCE` skips all of the cluster's own checks: it deposes a live master, and it
/// promotes a replica that lacks data. So these checks are made here, and the replica repeats those
/// that can change atomically with the command (see ``ForcedFailover``).
struct ClusterFastFailover {
  /// A master counts as dead after refusing connections for this long.
  private static let refusedMilliseconds: Int64 = 150
  /// An older refusal proves nothing, because the service may be back.
  private static let refusalAgeMillisecondsMax: Int64 = 60
  /// The maximum age of the master's last reply and of the maintenance flag at the first refusal.
  private static let masterAgeMillisecondsMax: Int64 = 2500
  /// Elections share the cluster's epoch and each master votes once per epoch, so one election gets
  /// this long to finish before the next is requested.
  private static let electionMilliseconds: Int64 = 300
  /// The request is repeated in case a voter was away.
  private static let retryMilliseconds: Int64 = 1000
  private static let requestsMax = 5
  private static let giveUpMilliseconds: Int64 = 60_000

  /// The number of failovers that a replica started at the request of this host.
  private(set) var count = 0
  /// The maintenance key as its master last reported it, and when that was asked for.
  private(set) var maintenance = Maintenance.none
  private var maintenanceReadAt = Int64.min / 2
  private var incidents: [String: ShardIncident] = [:]
  private var requestedAt = Int64.min / 2
  /// The failovers after disk errors, by each shard's first slot.
  private var flapping: [Int?: FlappingLimit] = [:]
  private var cooldown = VoteCooldown()

  mutating func readMaintenance(_ value: Maintenance, at time: Int64) {
    guard time >= maintenanceReadAt else { return }
    maintenance = value
    maintenanceReadAt = time
  }

  mutating func forgetMaintenance() {
    maintenance = Maintenance.none
    maintenanceReadAt = Int64.min / 2
  }

  /// Counts an accepted request, unless it repeats one for the same crash.
  mutating func accepted(_ request: ForcedFailover) {
    guard incidents[request.masterID]?.isAccepted != true else { return }
    incidents[request.masterID]?.isAccepted = true
    count += 1
  }

  mutating func update(
    _ input: ClusterInput, _ holds: [MasterHold], _ silentHosts: inout SilentHosts,
    _ probes: inout ClusterProbes,
    _ actions: inout [ClusterAction]
  ) {
    let voters = input.table.shards.compactMap { $0 }.filter { !$0.slots.isEmpty }
    cooldown.update(masterIDs: voters.map(\.masterID), at: input.now)
    let faulty = voters.compactMap { shard in
      Self.incident(of: shard, input, holds, silentHosts, probes).map { (shard: shard, new: $0) }
    }
    incidents = incidents.filter { id, incident in
      // The cluster never replaces a master with a disk error, so that incident starts over.
      (incident.cause != .diskError || input.now - incident.since < Self.giveUpMilliseconds)
        && faulty.contains { $0.shard.masterID == id && $0.new.cause == incident.cause }
    }
    // All hosts use the same order.
    for (shard, new) in faulty.sorted(by: { $0.shard.masterID < $1.shard.masterID }) {
      guard let address = input.members[shard.masterID]?.address else { continue }
      var incident = incidents[shard.masterID] ?? new
      incident.silence = silentHosts[address]
      incident.since = incident.silence?.since ?? incident.since
      update(&incident, of: shard, at: address, voters, input, &probes, &actions)
      (incidents[shard.masterID], silentHosts[address]) = (incident, incident.silence)
    }
  }

  /// A new incident for the master's current fault; nil if it has none.
  private static func incident(
    of shard: ShardTable.Shard, _ input: ClusterInput, _ holds: [MasterHold],
    _ silentHosts: SilentHosts, _ probes: ClusterProbes
  ) -> ShardIncident? {
    guard let master = input.members[shard.masterID] else { return nil }
    if let hold = holds.first(where: { $0.address == master.address }) {
      var former = hold.former
      former.offset = hold.offset
      return ShardIncident(cause: .restart, master: former, since: input.now)
    }
    if probes.result(at: master.address) == .failed(.refused) || silentHosts[master.address] != nil
    {
      return ShardIncident(cause: .gone, since: input.now)
    }
    guard let node = probes.identity(of: master), node.isMaster, node.hasDiskError else {
      return nil
    }
    return ShardIncident(cause: .diskError, master: node, since: input.now)
  }

  private mutating func update(
    _ incident: inout ShardIncident, of shard: ShardTable.Shard, at address: NodeAddress,
    _ voters: [ShardTable.Shard], _ input: ClusterInput, _ probes: inout ClusterProbes,
    _ actions: inout [ClusterAction]
  ) {
    let age = input.now - incident.since
    guard age < Self.giveUpMilliseconds,
      incident.requestCount < Self.requestsMax || incident.cause == .restart
    else { return }
    if incident.silence?.isUndecided(at: input.now) ?? true {
      gatherEvidence(shard, voters, incident, input, &probes)
    }
    let electorate = Electorate(voters, input.members, probes, incident.cause)
    var request: ForcedFailover?
    var obstacle: String?
    do throws(ElectionObstacle) {
      guard !cooldown.applies(to: shard.masterID) else {
        throw ElectionObstacle("it was replaced seconds ago, so the masters would refuse to vote")
      }
      try electorate.checkMajority(incident, input, probes)
      let master = try masterToReplace(shard, at: address, incident, input, probes)
      let planned = try CandidateSelection.plan(
        replacing: master, of: shard, at: address, &incident, input, probes)
      try electorate.checkVotersKnowCandidate(of: planned, shard, incident, input, &probes)
      request = planned
    } catch {
      obstacle = error.reason
    }
    if var silence = incident.silence {
      let evidence = HostLossDetector.Evidence(
        replicas: witnesses(shard, input, probes), obstacle: obstacle)
      actions += silence.update(evidence, now: input.now).map { .queryLink($0) }
      obstacle = silence.takeExplanation(now: input.now)
      incident.silence = silence
    }
    if let obstacle, age >= ShardIncident.explainMilliseconds || incident.silence != nil,
      incident.requestCount == 0, !incident.isExplained
    {
      incident.isExplained = true
      actions.append(.note(.failoverNotForced(address, reason: obstacle)))
    }
    guard let request, isDue(incident, refusedAt: probes[address]?.resultAt ?? .min / 2, input.now)
    else { return }
    actions.append(.forceFailover(request))
    if incident.requestCount == 0 {
      var finding = incident.silence?.finding
      if incident.cause == .diskError {
        finding = NodeIdentity.diskErrorReason
        flapping[shard.slots.ranges.first?.lowerBound, default: FlappingLimit()].record(
          at: input.now)
      }
      if let finding {
        actions.append(.note(.common(.masterUnreachableFromHere(address, reason: finding))))
      }
      actions.append(.note(.failoverForced(address, replica: request.replica)))
    }
    incident.requestCount += 1
    (incident.requestedAt, requestedAt) = (input.now, input.now)
  }

  /// The replicas that must confirm the loss of the master's host.
  private func witnesses(
    _ shard: ShardTable.Shard, _ input: ClusterInput, _ probes: ClusterProbes
  ) -> [NodeAddress] {
    input.replicas(of: shard).filter { probes.identity(of: $0) != nil }.compactMap(\.address)
  }

  private func isDue(_ incident: ShardIncident, refusedAt: Int64, _ now: Int64) -> Bool {
    let isCertain =
      incident.cause != .gone
      || refusedAt - incident.since >= Self.refusedMilliseconds
        && now - refusedAt <= Self.refusalAgeMillisecondsMax
    return incident.silence?.isLost ?? isCertain
      && now - max(requestedAt, incident.epochChangedAt) >= Self.electionMilliseconds
      && now - incident.requestedAt >= Self.retryMilliseconds
  }

  private func gatherEvidence(
    _ shard: ShardTable.Shard, _ voters: [ShardTable.Shard], _ incident: ShardIncident,
    _ input: ClusterInput, _ probes: inout ClusterProbes
  ) {
    for replica in input.replicas(of: shard) {
      probes.requestTopology(replica.address, spacing: incident.topologySpacing(at: input.now))
    }
    for voter in voters {
      guard let address = input.members[voter.masterID]?.address, let endpoint = probes[address],
        !endpoint.isInFlight,
        endpoint.resultAt < max(incident.since, input.now - ShardIncident.slowMilliseconds)
      else { continue }
      probes.request(address)
    }
  }

  /// The master's reply that a replica must have caught up with.
  private func masterToReplace(
    _ shard: ShardTable.Shard, at address: NodeAddress, _ incident: ShardIncident,
    _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(ElectionObstacle) -> NodeIdentity {
    // Waiting would lose the replicas' data, so maintenance mode and the age limits are ignored.
    if incident.cause == .restart, let former = incident.master { return former }
    if incident.cause == .diskError, incident.requestCount == 0,
      let reason = flapping[shard.slots.ranges.first?.lowerBound]?.obstacle(at: input.now)
    {
      throw ElectionObstacle(reason)
    }
    let key = MasterTracker.maintenanceKey
    switch maintenance {
    case .none: break
    case .marked: throw ElectionObstacle("maintenance mode is on (\(key) is set)")
    case .unreadable(let text): throw ElectionObstacle("cannot read \(key): \(text)")
    }
    guard let last = probes[address]?.lastAnswer, last.reply.nodeID == shard.masterID,
      last.reply.identity.isMaster, incident.since - last.at <= Self.masterAgeMillisecondsMax
    else { throw ElectionObstacle("its last replication offset is unknown") }
    guard incident.since - maintenanceReadAt <= Self.masterAgeMillisecondsMax else {
      throw ElectionObstacle("\(key) could not be read recently, so maintenance mode may be on")
    }
    return incident.master ?? last.reply.identity
  }
}
