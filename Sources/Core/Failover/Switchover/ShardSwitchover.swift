// SPDX-License-Identifier: Apache-2.0

/// Decides whether a shard can switch over, and to which replica. Pure.
package struct ShardSwitchover: Sendable {
  /// What a cluster's handover accepts.
  package struct Tolerance: Sendable, Equatable {
    /// Whether to accept a replica that has not caught up in time. It receives the remaining writes
    /// while the master is paused.
    package let allowsLag: Bool
    package let allowsClockSkew: Bool
    package let allowsOpenSlots: Bool
    /// How long one group of replicas may take to catch up.
    package let catchUpMilliseconds: Int64

    package init(_ purpose: SwitchoverPurpose) {
      // A stop tolerates more, because after a refusal the servers would promote the same replica
      // without the master's last writes. A guard retries, so each attempt waits only briefly.
      let isStopping = purpose == .nodeStop
      allowsLag = purpose == .forced
      allowsClockSkew = isStopping
      allowsOpenSlots = isStopping
      catchUpMilliseconds = isStopping ? 100 : 2000
    }
  }

  /// The replicas that may be promoted.
  package let candidates: [NodeAddress]
  /// Why the switchover cannot start; nil if it can.
  package let obstacle: String?

  package init(master: NodeAddress, in status: ClusterStatus) {
    let owners = status.owners
    let shard = owners.first { $0.view.address == master }
    let replicas: [ClusterStatus.Replica] = shard?.replicas ?? []
    let promotable: [NodeAddress] = replicas.filter { $0.isPromotable }.map { $0.address }
    // This master may be briefly silent. The caller waits for its answer.
    let serving = owners.count { $0.view.isServing || $0.view.address == master }
    candidates = promotable
    if shard == nil {
      obstacle = "\(master) is not the master of a shard with slots"
    } else if 2 * serving <= owners.count {
      // The master would pause writes for an election that cannot be won.
      obstacle = "only \(serving) of \(owners.count) masters are available, which is no majority"
    } else if promotable.isEmpty {
      obstacle = "\(master) has no reachable replica that may be promoted"
    } else {
      obstacle = nil
    }
  }

  /// Why a slot migration rules out a switchover; nil if none involves this master.
  ///
  /// A Redis replica does not inherit open slots, so it would report the migrated keys as missing.
  ///
  /// - Parameters:
  ///   - master: The master's own line of `CLUSTER NODES`.
  ///   - others: The own lines of the other masters. An import begins at the target.
  package static func migrationObstacle(master: ClusterNode, others: [ClusterNode]) -> String? {
    var open = master.openSlots
    for other in others { open.formUnion(other.openSlots.intersection(master.slots)) }
    guard let first = open.ranges.first?.lowerBound else { return nil }
    let more = open.slotCount > 1 ? " and \(open.slotCount - 1) more" : ""
    return "the shard is migrating hash slot \(first)\(more), and a new master would lose track of "
      + "the moved keys; finish the migration first"
  }

  /// The connected replica with the highest offset; nil if there is none or it lags.
  ///
  /// - Parameter master: The master's report, read before those of the replicas.
  package static func choose(
    among replicas: [(address: NodeAddress, identity: NodeIdentity)], master: NodeIdentity,
    allowsLag: Bool
  ) -> NodeAddress? {
    let connected = replicas.filter { replica in
      !replica.identity.isMaster && replica.identity.isLinkedToMaster
        && replica.identity.replicationID == master.replicationID
    }
    guard let best = connected.max(by: { $0.identity.offset < $1.identity.offset }),
      allowsLag || best.identity.offset >= master.offset
    else { return nil }
    return best.address
  }
}
