// SPDX-License-Identifier: Apache-2.0

/// A cause of an outage that an operator may have to remove.
enum OutageCause: Sendable, Equatable {
  /// Includes nodes whose guards are delaying their start, which look like any node that is down.
  case silentNodes
  /// The sentinels name a master that is a replica. They replace it 20 s later than a dead one
  /// (`sentinel.c`, `sentinelCheckSubjectivelyDown`).
  case masterIsReplica(NodeAddress, masterName: String)
  /// The master has restarted, and is held because this replica has newer data.
  case heldMaster(replica: NodeAddress, masterName: String)

  init?(_ input: TrackerInput) {
    guard !input.view.isServing else { return nil }
    if case .stale(let replica, _) = input.restart?.verdict {
      self = .heldMaster(replica: replica, masterName: input.configuration.masterName)
      return
    }
    guard let master = input.candidate?.claim.address ?? input.generation?.address else {
      guard input.sentinels.reachable.isEmpty,
        input.sentinels.own.contains(where: { $0.failure?.isConnectionFailure == true })
      else { return nil }
      self = .silentNodes
      return
    }
    switch input.nodes.result(of: master) {
    case .failed(let failure) where failure.isConnectionFailure:
      // If a sentinel reaches the master, no guard is delaying its start.
      if input.sentinels.reachable.contains(where: { $0.opinion == .up }) { return nil }
      self = .silentNodes
    case .identified(let node) where node.role == "slave":
      let votes: Votes = input.votes
      guard !votes.isAnyFailingOver,
        votes.count(where: { $0.master == master }) * 2 > input.sentinels.knownIDs.count
      else { return nil }
      self = .masterIsReplica(master, masterName: input.configuration.masterName)
    case .failed, .identified, .unknown: return nil
    }
  }

  init?(_ tracker: ClusterTracker, _ status: ClusterStatus) {
    guard !status.awaitsAcceptance else { return nil }
    let nodes: [NodeAddress] =
      status.owners.isEmpty
      ? tracker.configuration.seeds
      : status.owners.filter { !$0.view.isServing }.compactMap(\.view.address)
    let isAnySilent: Bool = nodes.contains { node in
      guard case .failed(let failure) = tracker.probes.result(at: node) else { return false }
      return failure.isConnectionFailure
    }
    guard isAnySilent else { return nil }
    self = .silentNodes
  }
}

extension TrackerStatus {
  /// How to end the current outage; nil if there is none, or no specific fix is known.
  package var outageAdvice: String? {
    switch outageCause {
    case nil: return nil
    case .silentNodes:
      let unit: String = cluster == nil ? "redis-server" : "redis-server@PORT"
      return "If a replica can take over, wait for that before you start a master that has no "
        + "guard, because its older data would replace the replicas'. Otherwise, "
        + "start the servers that are down. If a node does not start, its guard may be holding "
        + "it back: `journalctl -u \(unit)` on its host shows why. If the wait does not end, "
        + "create the file holdfast-force-start in the data directory of the node with the newest "
        + "data; writes that it lacks are then lost. See guides/guard.md."
    case .heldMaster(let replica, let name):
      return
        "If no failover comes, send `SENTINEL FAILOVER \(name)` to one sentinel. If it answers "
        + "NOGOODSLAVE, as after a long outage, send `REPLICAOF NO ONE` to \(replica)."
    case .masterIsReplica(let node, let name):
      return "The sentinels name \(node) as the master, but it is a replica, as after a restart "
        + "with an outdated `replicaof`. They replace it after about 30 s. To do that now, send "
        + "`SENTINEL FAILOVER \(name)` to one sentinel. To prevent this, keep the redis.conf that "
        + "Redis rewrites, or install the guard (guides/guard.md)."
    }
  }
}
