// SPDX-License-Identifier: Apache-2.0

/// Counts the replicas that are in their first synchronization. They do not raise the derived
/// `durability.minReplicas`, or replacing a dead only replica would stop writes.
struct NewReplicas {
  /// A promotable replica as the servers list it.
  struct Listed {
    let address: NodeAddress
    let isReplicating: Bool
    /// It is running, and has no data from its master.
    let isJoining: Bool
  }

  /// The listed nodes that have replicated or been the master since this daemon started.
  private var established: Set<NodeAddress> = []

  mutating func count(among listed: [Listed], master: NodeAddress?) -> Int {
    let kept = listed.filter { $0.isReplicating || established.contains($0.address) }
    // Without a list, the sentinels are switching masters or were reset.
    if !listed.isEmpty { established = Set(kept.map(\.address)) }
    if let master { established.insert(master) }
    return listed.count { $0.isJoining && !established.contains($0.address) }
  }
}

extension ClusterMember {
  /// Nil unless this follower can be promoted.
  func listed(_ probes: ClusterProbes) -> NewReplicas.Listed? {
    guard allowsFailover, let address else { return nil }
    let node = probes.identity(of: self)
    return NewReplicas.Listed(
      address: address, isReplicating: node?.isLinkedToMaster == true,
      isJoining: !isMaster && !isFailed && (node != nil || probes.isLoading(self)))
  }
}
