// SPDX-License-Identifier: Apache-2.0

/// Makes a node a replica if it has restarted as a master, as a former master does.
///
/// Sentinel does the same after ten to twenty seconds (`sentinel.c`,
/// `sentinelRefreshInstanceInfo`). Until then, writes lack a replica, and the node prevents a fast
/// failover. A process that was seen in service is left alone, because it may have been promoted,
/// or have writes whose outcome is still open.
struct RestartedNodes {
  private struct Process: Equatable {
    let address: NodeAddress
    let runID: String
  }

  private static let processesMax = 128
  /// How long the sentinels' answers stay valid.
  private static let validityMilliseconds: Int64 = 1000
  private static let checkMilliseconds: Int64 = 300

  /// The processes that have been the master in use or a replica, or have been repointed.
  private var known: [Process] = []
  private var generation: UInt64 = 0
  private var masterRestartedAt = Int64.min
  /// The restarted nodes, and when the sentinels were asked about them.
  private var checks: [NodeAddress: Int64] = [:]
  /// The nodes that a sentinel or a probe has found in the wrong role.
  private(set) var suspects: [NodeAddress] = []

  /// Learns from a sentinel's list.
  mutating func listed(_ replicas: [ReplicaRecord], at now: Int64) {
    for replica in replicas where !replica.isReportedAsMaster {
      guard let runID = replica.runID, let age = replica.infoAgeMilliseconds,
        now - age >= masterRestartedAt
      else { continue }
      remember(Process(address: replica.address, runID: runID))
    }
  }

  mutating func probed(_ address: NodeAddress, _ identity: NodeIdentity) {
    if identity.master != nil { remember(Process(address: address, runID: identity.runID)) }
  }

  mutating func update(_ input: TrackerInput, _ effects: inout Effects) {
    let previous = checks
    (checks, suspects) = ([:], [])
    guard let master = input.generation else { return }
    if master.number != generation {
      // A master that has restarted may lack data that only a node that is down still has.
      if generation != 0, master.previous == nil { (known, masterRestartedAt) = ([], input.now) }
      generation = master.number
      remember(Process(address: master.address, runID: master.runID))
    }
    guard input.view.isServing, input.view.fence == nil, input.promotion == nil else { return }
    for replica in input.sentinels.reachable.lazy.flatMap({ $0.replicas ?? [] })
    where replica.address != master.address && !suspects.contains(replica.address) {
      let (address, node) = (replica.address, input.nodes[replica.address]?.identity)
      let isMaster = node?.isMaster ?? (replica.isReportedAsMaster && !replica.flags.isDown)
      guard isMaster, let runID = node?.runID ?? replica.runID, runID != master.runID,
        hasRestarted(Process(address: address, runID: runID))
      else { continue }
      suspects.append(address)
      // A node that is loading rejects the command.
      guard let node, !node.maintenance.isLoading, node.replicas.isEmpty else { continue }
      let since = previous[address] ?? .min / 2
      guard input.now - since < Self.validityMilliseconds,
        Self.isSettled(on: master, since: since, input)
      else {
        let isDue = input.now - since >= Self.checkMilliseconds
        checks[address] = isDue ? input.now : since
        effects.becomeUrgent()
        if isDue {
          effects.pollAll()
          effects.probe(master.address)
        }
        continue
      }
      remember(Process(address: address, runID: runID))
      effects.append(
        .repoint(
          Repointing(
            replica: address, master: master.address, purpose: .rejoin(runID: runID),
            deadlineMilliseconds: since + Self.validityMilliseconds)))
    }
  }

  /// Whether the master is up, and no sentinel has promoted another node or is about to.
  private static func isSettled(on master: Generation, since: Int64, _ input: TrackerInput) -> Bool
  {
    let votes = input.votes
    guard input.verifiedMaster(master.address, since: since)?.runID == master.runID,
      votes.allSatisfy({ $0.askedAt >= since && $0.master == master.address && !$0.opposesMaster })
    else { return false }
    // If all sentinels have answered, a failover's leader is among them.
    return votes.count >= input.electorate.count || input.isFailoverRuledOut { _ in true }
  }

  private func hasRestarted(_ process: Process) -> Bool {
    !known.contains(process) && known.contains { $0.address == process.address }
  }

  private mutating func remember(_ process: Process) {
    guard !known.contains(process) else { return }
    known = known.suffix(Self.processesMax - 1) + [process]
  }
}
