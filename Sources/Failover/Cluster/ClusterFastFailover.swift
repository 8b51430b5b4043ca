// SPDX-License-Identifier: Apache-2.0

/// Starts an election before `cluster-node-timeout` when a master provably cannot take writes or
/// its host is lost.
///
/// `CLUSTER FAILOVER FORCE` skips all of the cluster's own checks: it deposes a live master, and it
/// promotes a replica that lacks data. So these checks are made here, and the replica repeats those
/// that can change atomically with the command (see ``ForcedFailover``).
struct ClusterFastFailover {
  private enum Cause {
    /// The master refuses connections, or its host is silent.
    case gone
    /// It has restarted, and may have less data than a replica.
    case restart
    /// It rejects writes with `MISCONF`. Its replicas are still connected.
    case diskError
  }

  /// An uninterrupted fault of one master.
  private struct Incident {
    let cause: Cause
    /// The state that a replica must have reached; nil to use the master's last reply.
    var master: NodeIdentity?
    var since: Int64
    var silence: HostLossDetector?
    /// The replicas' current epoch, and when it was seen to change.
    var epoch: UInt64?
    var epochChangedAt = Int64.min / 2
    var requestCount = 0
    var requestedAt = Int64.min / 2
    var isExplained = false
    var isAccepted = false
  }

  /// The masters that vote in an election.
  private struct Electorate {
    let size: Int
    /// The voters that answered their last probe as masters, however long ago that was.
    let answering: [ClusterMember]
    /// Voters that may be held after a restart. They do not answer probes, but still vote.
    let heldCount: Int

    init(
      _ voters: [ShardTable.Shard], _ members: ClusterMembers, _ probes: ClusterProbes,
      _ cause: Cause
    ) {
      let masters: [ClusterMember] = voters.compactMap { members[$0.masterID] }
      size = voters.count
      answering = masters.filter { probes.identity(of: $0)?.isMaster == true }
      heldCount = masters.count {
        cause == .restart && !$0.isFailed && probes.result(at: $0.address) == .failed(.timedOut)
      }
    }

    func isMajority(_ count: Int) -> Bool { (count + heldCount) * 2 > size }
  }

  private struct Obstacle: Error {
    let reason: String
    init(_ reason: String) { self.reason = reason }
  }

  /// A master counts as dead after refusing connections for this long.
  private static let refusedMilliseconds: Int64 = 150
  /// An older refusal proves nothing, because the service may be back.
  private static let refusalAgeMillisecondsMax: Int64 = 60
  /// The maximum age of the master's last reply and of the maintenance flag at the first refusal.
  private static let masterAgeMillisecondsMax: Int64 = 2500
  /// The maximum age of the replies of replicas and voters.
  private static let evidenceAgeMillisecondsMax: Int64 = 1000
  /// The interval at which that evidence is renewed.
  private static let slowMilliseconds = evidenceAgeMillisecondsMax / 2
  /// Elections share the cluster's epoch and each master votes once per epoch, so one election gets
  /// this long to finish before the next is requested.
  private static let electionMilliseconds: Int64 = 300
  /// The request is repeated in case a voter was away.
  private static let retryMilliseconds: Int64 = 1000
  private static let requestsMax = 5
  /// If no failover was requested by this time, the reason is logged and checks slow down.
  private static let explainMilliseconds: Int64 = 1500
  private static let giveUpMilliseconds: Int64 = 60_000

  /// The number of failovers that a replica started at the request of this host.
  private(set) var count = 0
  /// The maintenance key as its master last reported it, and when that was asked for.
  private(set) var maintenance = Maintenance.none
  private var maintenanceReadAt = Int64.min / 2
  private var incidents: [String: Incident] = [:]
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
    cooldown.update(masterIDs: Set(voters.map(\.masterID)), at: input.now)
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
  ) -> Incident? {
    guard let master = input.members[shard.masterID] else { return nil }
    if let hold = holds.first(where: { $0.address == master.address }) {
      var former = hold.former
      former.offset = hold.offset
      return Incident(cause: .restart, master: former, since: input.now)
    }
    if probes.result(at: master.address) == .failed(.refused) || silentHosts[master.address] != nil
    {
      return Incident(cause: .gone, since: input.now)
    }
    guard let node = probes.identity(of: master), node.isMaster, node.hasDiskError else {
      return nil
    }
    return Incident(cause: .diskError, master: node, since: input.now)
  }

  private mutating func update(
    _ incident: inout Incident, of shard: ShardTable.Shard, at address: NodeAddress,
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
    do throws(Obstacle) {
      guard !cooldown.applies(to: shard.masterID) else {
        throw Obstacle("it was replaced seconds ago, so the masters would refuse to vote")
      }
      try checkMajority(electorate, incident, input, probes)
      let planned = try plan(shard, at: address, &incident, input, probes)
      try checkVotersKnowCandidate(of: planned, shard, electorate, incident, input, &probes)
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
    if let obstacle, age >= Self.explainMilliseconds || incident.silence != nil,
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

  private func isDue(_ incident: Incident, refusedAt: Int64, _ now: Int64) -> Bool {
    let isCertain =
      incident.cause != .gone
      || refusedAt - incident.since >= Self.refusedMilliseconds
        && now - refusedAt <= Self.refusalAgeMillisecondsMax
    return incident.silence?.isLost ?? isCertain
      && now - max(requestedAt, incident.epochChangedAt) >= Self.electionMilliseconds
      && now - incident.requestedAt >= Self.retryMilliseconds
  }

  private func gatherEvidence(
    _ shard: ShardTable.Shard, _ voters: [ShardTable.Shard], _ incident: Incident,
    _ input: ClusterInput, _ probes: inout ClusterProbes
  ) {
    for replica in input.replicas(of: shard) {
      probes.requestTopology(replica.address, spacing: topologySpacing(incident, input.now))
    }
    for voter in voters {
      guard let address = input.members[voter.masterID]?.address, let endpoint = probes[address],
        !endpoint.isInFlight,
        endpoint.resultAt < max(incident.since, input.now - Self.slowMilliseconds)
      else { continue }
      probes.request(address)
    }
  }

  private func topologySpacing(_ incident: Incident, _ now: Int64) -> Int64 {
    now - incident.since < Self.explainMilliseconds
      ? ClusterProbes.promptSpacingMilliseconds : Self.slowMilliseconds
  }

  private func isFresh(_ time: Int64?, _ incident: Incident, _ now: Int64) -> Bool {
    time ?? .min >= max(incident.since, now - Self.evidenceAgeMillisecondsMax)
  }

  /// An election without a majority fails, and delays the cluster's own election.
  private func checkMajority(
    _ electorate: Electorate, _ incident: Incident, _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(Obstacle) {
    let fresh: Int = electorate.answering.count { voter in
      isFresh(probes[voter.address]?.resultAt, incident, input.now)
    }
    guard electorate.isMajority(fresh) else {
      throw Obstacle("only \(fresh) of \(electorate.size) masters answer, which is no majority")
    }
  }

  /// A voter denies its vote to a node that it does not know as this master's replica, which can
  /// take seconds after that node has joined the shard.
  ///
  /// A voter's earlier topology suffices if it has the master's current epoch, so most crashes
  /// cause no topology query to the voters.
  private func checkVotersKnowCandidate(
    of request: ForcedFailover, _ shard: ShardTable.Shard, _ electorate: Electorate,
    _ incident: Incident, _ input: ClusterInput, _ probes: inout ClusterProbes
  ) throws(Obstacle) {
    let candidateID = input.replicas(of: shard).first { $0.address == request.replica }?.id
    let epoch = input.members[shard.masterID]?.epoch
    let unsure = electorate.answering.filter { voter in
      guard let report = probes[voter.address]?.lastTopology,
        let nodes = report.reply.topology?.table.nodes,
        nodes.contains(where: { $0.id == candidateID && $0.masterID == shard.masterID })
      else { return true }
      return !isFresh(report.at, incident, input.now)
        && !nodes.contains { $0.id == shard.masterID && $0.epoch == epoch }
    }
    if electorate.isMajority(electorate.answering.count - unsure.count) { return }
    for voter in unsure {
      probes.requestTopology(voter.address, spacing: topologySpacing(incident, input.now))
    }
    throw Obstacle("too few masters know that \(request.replica) is its replica")
  }

  /// The master's reply that a replica must have caught up with.
  private func masterToReplace(
    _ shard: ShardTable.Shard, at address: NodeAddress, _ incident: Incident,
    _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(Obstacle) -> NodeIdentity {
    // Waiting would lose the replicas' data, so maintenance mode and the age limits are ignored.
    if incident.cause == .restart, let former = incident.master { return former }
    if incident.cause == .diskError, incident.requestCount == 0,
      let reason = flapping[shard.slots.ranges.first?.lowerBound]?.obstacle(at: input.now)
    {
      throw Obstacle(reason)
    }
    let key = MasterTracker.maintenanceKey
    switch maintenance {
    case .none: break
    case .marked: throw Obstacle("maintenance mode is on (\(key) is set)")
    case .unreadable(let text): throw Obstacle("cannot read \(key): \(text)")
    }
    guard let last = probes[address]?.lastAnswer, last.reply.nodeID == shard.masterID,
      last.reply.identity.isMaster, incident.since - last.at <= Self.masterAgeMillisecondsMax
    else { throw Obstacle("its last replication offset is unknown") }
    guard incident.since - maintenanceReadAt <= Self.masterAgeMillisecondsMax else {
      throw Obstacle("\(key) could not be read recently, so maintenance mode may be on")
    }
    return incident.master ?? last.reply.identity
  }

  /// Chooses the replica with the highest offset. Ties go to the host with the fewest masters, and
  /// then to the lowest id, so all hosts agree.
  private func plan(
    _ shard: ShardTable.Shard, at address: NodeAddress, _ incident: inout Incident,
    _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(Obstacle) -> ForcedFailover {
    let master = try masterToReplace(shard, at: address, incident, input, probes)
    let isCoordinated = incident.cause == .diskError
    func rank(_ request: ForcedFailover) -> (UInt64, Int) {
      (
        isCoordinated ? 0 : request.offset,
        -input.voters.count { $0.address?.host == request.replica.host }
      )
    }
    var best: ForcedFailover?
    var epoch: UInt64 = 0
    var refusing: [ClusterMember] = []
    var connectedIDs: Set<String> = []
    for replica in input.replicas(of: shard) {
      // A dead replica cannot win. One that is only silent may have the most data.
      let isDead = replica.isFailed || probes.result(at: replica.address) == .failed(.refused)
      if isDead, probes.identity(of: replica) == nil {
        if !replica.isFailed { refusing.append(replica) }
        continue
      }
      // The cluster never replaces a restarted master, so a loading replica must not block this.
      if incident.cause == .restart, case .failed(let failure) = probes.result(at: replica.address),
        failure.isLoading || input.now - incident.since > MasterRestart.checkMilliseconds
      {
        continue
      }
      let (target, identity, topology) = try evidence(from: replica, shard, incident, input, probes)
      epoch = max(epoch, topology.currentEpoch)
      for node in topology.table.nodes where node.isConnected { connectedIDs.insert(node.id) }
      guard replica.allowsFailover, identity.replicationID == master.replicationID,
        identity.offset >= master.offset,
        !isCoordinated || identity.isLinkedToMaster && !identity.hasDiskError
      else { continue }
      let request = ForcedFailover(
        replica: target, master: address, masterID: shard.masterID,
        currentEpoch: topology.currentEpoch, offset: identity.offset, isCoordinated: isCoordinated)
      if best.map({ rank(request) > rank($0) }) ?? true { best = request }
    }
    if let known = incident.epoch, known != epoch { incident.epochChangedAt = input.now }
    incident.epoch = epoch
    // A replica that its siblings still reach is alive, and may have the most data.
    if let replica = refusing.first(where: { connectedIDs.contains($0.id) }) {
      let name = replica.address?.description ?? replica.id
      throw Obstacle("replica \(name) refuses connections only from this host")
    }
    guard let best else {
      throw Obstacle(
        "no replica that may be promoted has all of its data"
          + (isCoordinated ? " and can save to disk" : ""))
    }
    guard best.currentEpoch == epoch else { throw Obstacle("an election is in progress") }
    return best
  }

  /// A replica's recent report that it has lost this master.
  private func evidence(
    from replica: ClusterMember, _ shard: ShardTable.Shard, _ incident: Incident,
    _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(Obstacle) -> (NodeAddress, NodeIdentity, ClusterReply.Topology) {
    guard let address = replica.address, let latest = probes.identity(of: replica),
      let report = probes[address]?.lastTopology, let topology = report.reply.topology,
      isFresh(report.at, incident, input.now)
    else {
      throw Obstacle("replica \(replica.address?.description ?? replica.id) does not answer")
    }
    guard !latest.isMaster, topology.table.myself?.masterID == shard.masterID else {
      throw Obstacle("replica \(address) no longer follows it")
    }
    let isOnBus =
      incident.cause == .gone
      && topology.table.nodes.contains { $0.id == shard.masterID && $0.isConnected }
    // Links to a lost host stay open. The detector closes the replication link, and judges that.
    let isConnected = latest.isLinkedToMaster || report.reply.identity.isLinkedToMaster || isOnBus
    // A replica with another history has already copied the restarted master.
    let mustBeDisconnected =
      incident.cause == .gone
      || incident.cause == .restart && latest.replicationID == incident.master?.replicationID
    guard !isConnected || !mustBeDisconnected || incident.silence != nil else {
      throw Obstacle("replica \(address) is still connected to it")
    }
    return (address, report.reply.identity, topology)
  }
}
