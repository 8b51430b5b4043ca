// SPDX-License-Identifier: Apache-2.0

/// Recognizes the connections that a master still lists although their replica has restarted.
///
/// After a power cut on a replica's host, the master lists the old connection next to the new one,
/// for up to `repl-timeout`. A stalled replica looks the same in that listing if another replica
/// announces its address. A connection is therefore stale only if the process that answers at its
/// address started after the connection's last acknowledgement.
package struct StaleReplicaConnections: Sendable, Equatable {
  private struct Replica: Equatable {
    let address: NodeAddress
    let startedAfterMilliseconds: Int64
    /// Whether it replicates directly from this master.
    let isLinked: Bool
  }

  private var replicas: [Replica] = []

  package init() {}

  /// - Parameter probed: The latest reply of the node at one of the master's repeated addresses.
  package init(of master: NodeIdentity?, probed: (NodeAddress) -> NodeIdentity?) {
    guard let master else { return }
    replicas = master.replicas.repeatedAddresses.compactMap { address in
      guard let node = probed(address) else { return nil }
      let hasOtherSource =
        node.replicationID != master.replicationID
        || master.replicas.contains { $0.address == node.master }
      return Replica(
        address: address, startedAfterMilliseconds: node.startedAfterMilliseconds,
        isLinked: node.isLinkedToMaster && !hasOtherSource)
    }
  }

  /// Removes the stale connections from a listing that the master has sent by `now`.
  package func removed(from listed: [ConnectedReplica], at now: Int64) -> [ConnectedReplica] {
    replicas.reduce(listed) { listed, replica in
      let kept = listed.filter {
        $0.address != replica.address
          || $0.acknowledgedBefore(listedAt: now) > replica.startedAfterMilliseconds
      }
      // Until the replica has a link, acknowledgements under its address come from another one.
      let isShared =
        !replica.isLinked && kept.contains { $0.address == replica.address && $0.hasAcknowledged }
      return isShared ? listed : kept
    }
  }
}

extension NodeIdentity {
  /// For a master, the number of online replicas without a second connection of the same one.
  var distinctReplicaCount: Int { replicaCount - replicas.repeatedAddresses.count }
}

extension [ConnectedReplica] {
  /// The addresses that several of these connections have.
  package var repeatedAddresses: [NodeAddress] {
    var counts: [NodeAddress: Int] = [:]
    return map(\.address).filter { address in
      counts[address, default: 0] += 1
      return counts[address] == 2
    }
  }
}
