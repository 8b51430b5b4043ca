// SPDX-License-Identifier: Apache-2.0

/// The masters that vote in an election.
struct Electorate {
  private let size: Int
  /// The voters that answered their last probe as masters, however long ago that was.
  private let answering: [ClusterMember]
  /// Voters that may be held after a restart. They do not answer probes, but still vote.
  private let heldCount: Int

  init(
    _ voters: [ShardTable.Shard], _ members: ClusterMembers, _ probes: ClusterProbes,
    _ cause: ShardIncident.Cause
  ) {
    let masters: [ClusterMember] = voters.compactMap { members[$0.masterID] }
    size = voters.count
    answering = masters.filter { probes.identity(of: $0)?.isMaster == true }
    heldCount = masters.count {
      cause == .restart && !$0.isFailed && probes.result(at: $0.address) == .failed(.timedOut)
    }
  }

  private func isMajority(_ count: Int) -> Bool { (count + heldCount) * 2 > size }

  /// An election without a majority fails, and delays the cluster's own election.
  func checkMajority(
    _ incident: ShardIncident, _ input: ClusterInput, _ probes: ClusterProbes
  ) throws(ElectionObstacle) {
    let fresh: Int = answering.count { voter in
      incident.isFresh(probes[voter.address]?.resultAt, at: input.now)
    }
    guard isMajority(fresh) else {
      throw ElectionObstacle("only \(fresh) of \(size) masters answer, which is no majority")
    }
  }

  /// A voter denies its vote to a node that it does not know as this master's replica, which can
  /// take seconds after that node has joined the shard.
  ///
  /// A voter's earlier topology suffices if it has the master's current epoch, so most crashes
  /// cause no topology query to the voters.
  func checkVotersKnowCandidate(
    of request: ForcedFailover, _ shard: ShardTable.Shard,
    _ incident: ShardIncident, _ input: ClusterInput, _ probes: inout ClusterProbes
  ) throws(ElectionObstacle) {
    let candidateID = input.replicas(of: shard).first { $0.address == request.replica }?.id
    let epoch = input.members[shard.masterID]?.epoch
    let unsure = answering.filter { voter in
      guard let report = probes[voter.address]?.lastTopology,
        let nodes = report.reply.topology?.table.nodes,
        nodes.contains(where: { $0.id == candidateID && $0.masterID == shard.masterID })
      else { return true }
      return !incident.isFresh(report.at, at: input.now)
        && !nodes.contains { $0.id == shard.masterID && $0.epoch == epoch }
    }
    if isMajority(answering.count - unsure.count) { return }
    for voter in unsure {
      probes.requestTopology(voter.address, spacing: incident.topologySpacing(at: input.now))
    }
    throw ElectionObstacle("too few masters know that \(request.replica) is its replica")
  }
}
