// SPDX-License-Identifier: Apache-2.0

/// Selects the replica that runs in a forced election.
enum CandidateSelection {
  /// Chooses the replica with the highest offset. Ties go to the host with the fewest masters, and
  /// then to the lowest id, so all hosts agree.
  static func plan(
    replacing master: NodeIdentity, of shard: ShardTable.Shard, at address: NodeAddress,
    _ incident: inout ShardIncident,
    _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(ElectionObstacle) -> ForcedFailover {
    let isCoordinated = incident.cause == .diskError
    func rank(_ request: ForcedFailover) -> (UInt64, Int) {
      (
        isCoordinated ? 0 : request.offset,
        -input.voters.count { $0.address?.host == request.replica.host }
      )
    }
    let survey = try surveyReplicas(of: shard, incident, input, probes)
    if let known = incident.epoch, known != survey.epoch { incident.epochChangedAt = input.now }
    incident.epoch = survey.epoch
    // A replica that its siblings still reach is alive, and may have the most data.
    if let replica = survey.refusing.first(where: { survey.connectedIDs.contains($0.id) }) {
      let name = replica.address?.description ?? replica.id
      throw ElectionObstacle("replica \(name) refuses connections only from this host")
    }
    let candidates = survey.promotable.compactMap { replica, node, epoch -> ForcedFailover? in
      guard node.replicationID == master.replicationID, node.offset >= master.offset,
        !isCoordinated || node.isLinkedToMaster && !node.hasDiskError
      else { return nil }
      return ForcedFailover(
        replica: replica, master: address, masterID: shard.masterID, currentEpoch: epoch,
        offset: node.offset, isCoordinated: isCoordinated)
    }
    guard let best = candidates.min(by: { rank($0) > rank($1) }) else {
      throw ElectionObstacle(
        "no replica that may be promoted has all of its data"
          + (isCoordinated ? " and can save to disk" : ""))
    }
    guard best.currentEpoch == survey.epoch else {
      throw ElectionObstacle("an election is in progress")
    }
    // The cluster holds its own election only for a master that is gone.
    if incident.cause == .gone,
      let rival = laggingRival(
        among: survey.promotable.map { ($0.address, $0.node) }, bestOffset: best.offset, master,
        avoided: input.speeds.possiblyAvoided)
    {
      throw ElectionObstacle(
        "replica \(rival) lags, and could be promoted if a forced election fails")
    }
    return best
  }

  /// A candidate that loses a forced election is barred from the automatic one that follows, which
  /// a sibling then wins. So no sibling may be known to lag. Equal offsets are not required,
  /// because a busy master often dies between its writes to two replicas.
  static func laggingRival(
    among promotable: [(address: NodeAddress, node: NodeIdentity)], bestOffset: UInt64,
    _ master: NodeIdentity, avoided: Set<NodeAddress> = []
  ) -> NodeAddress? {
    // By default, Redis does not elect a replica that has not synchronized since it started.
    let histories = [master.replicationID, master.secondReplicationID]
    let rivals = promotable.filter { histories.contains($0.node.replicationID) }
    // Writes do not wait for a replica that is slow, or still catching up after a resync.
    let wereAllReplicating =
      master.distinctReplicaCount >= rivals.count && master.replicas.allSatisfy(\.hasAcknowledged)
    let required = wereAllReplicating ? master.offset : bestOffset
    return rivals.first { $0.node.offset < (avoided.contains($0.address) ? bestOffset : required) }?
      .address
  }

  private struct Survey {
    var epoch: UInt64 = 0
    var promotable: [(address: NodeAddress, node: NodeIdentity, epoch: UInt64)] = []
    /// Replicas that refuse this host's connections, but are not marked as failed.
    var refusing: [ClusterMember] = []
    /// The nodes that any replica reaches on the cluster bus.
    var connectedIDs: Set<String> = []
  }

  private static func surveyReplicas(
    of shard: ShardTable.Shard, _ incident: ShardIncident, _ input: ClusterInput,
    _ probes: ClusterProbes
  ) throws(ElectionObstacle) -> Survey {
    var survey = Survey()
    for replica in input.replicas(of: shard) {
      // A dead replica cannot win. One that is only silent may have the most data.
      let isDead = replica.isFailed || probes.result(at: replica.address) == .failed(.refused)
      if isDead, probes.identity(of: replica) == nil {
        if !replica.isFailed { survey.refusing.append(replica) }
        continue
      }
      // The cluster never replaces a restarted master, so a loading replica must not block this.
      if incident.cause == .restart, case .failed(let failure) = probes.result(at: replica.address),
        failure.isLoading || input.now - incident.since > MasterRestart.checkMilliseconds
      {
        continue
      }
      let (target, identity, topology) = try evidence(from: replica, shard, incident, input, probes)
      survey.epoch = max(survey.epoch, topology.currentEpoch)
      for node in topology.table.nodes where node.isConnected {
        survey.connectedIDs.insert(node.id)
      }
      if replica.allowsFailover {
        survey.promotable.append((target, identity, topology.currentEpoch))
      }
    }
    return survey
  }

  /// A replica's recent report that it has lost this master.
  private static func evidence(
    from replica: ClusterMember, _ shard: ShardTable.Shard, _ incident: ShardIncident,
    _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(ElectionObstacle) -> (NodeAddress, NodeIdentity, ClusterReply.Topology) {
    guard let address = replica.address, let latest = probes.identity(of: replica),
      let report = probes[address]?.lastTopology, let topology = report.reply.topology,
      incident.isFresh(report.at, at: input.now)
    else {
      throw ElectionObstacle(
        "replica \(replica.address?.description ?? replica.id) does not answer")
    }
    guard !latest.isMaster, topology.table.myself?.masterID == shard.masterID else {
      throw ElectionObstacle("replica \(address) no longer follows it")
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
      throw ElectionObstacle("replica \(address) is still connected to it")
    }
    return (address, report.reply.identity, topology)
  }
}
