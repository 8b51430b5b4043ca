// SPDX-License-Identifier: Apache-2.0

/// Finds the connections that a master still lists although their replica has reconnected.
///
/// After a power cut on a replica's host, the master lists the old connection before the new one,
/// for up to `repl-timeout`. In one listing, a stalled replica that shares its address with another
/// looks the same. A silent connection is therefore stale only if it has acknowledged nothing since
/// a new one appeared, and no two live replicas were seen at that address.
package struct StaleReplicaConnections: Sendable {
  private var previous: [ConnectedReplica] = []
  /// The connections that have acknowledged nothing since a new one appeared at their address.
  private var suspects: [ConnectedReplica] = []
  /// The addresses that several live replicas have used, for as long as the master lists them.
  private var shared: Set<NodeAddress> = []

  package init() {}

  /// Moves the stale connections of a node's latest probe out of its `replicas`.
  package mutating func separate(in identity: inout NodeIdentity) {
    let listed = identity.replicas
    let older = listed.indices.filter(listed.hasSuccessor).map { listed[$0] }
    suspects = older.filter { isSuspect($0, in: listed) }
    shared.formIntersection(listed.map(\.address))
    shared.formUnion(older.filter { !$0.isSilent && !suspects.contains($0) }.map(\.address))
    previous = listed
    let stale = suspects.filter { $0.isSilent && !shared.contains($0.address) }
    (identity.replicas, identity.staleReplicaConnections) = (listed.omitting(stale: stale), stale)
    identity.replicaCount -= stale.count { $0.offset != nil }
  }

  private func isSuspect(_ older: ConnectedReplica, in listed: [ConnectedReplica]) -> Bool {
    let before = previous.count { $0.address == older.address }
    let hasNewConnection = before > 0 && before < listed.count { $0.address == older.address }
    // A dead connection goes online with offset 0 if its snapshot fits in the socket buffer.
    return hasNewConnection
      || suspects.contains { $0.address == older.address && $0.offset ?? 0 == older.offset ?? 0 }
  }
}

extension [ConnectedReplica] {
  /// A master's listing without these stale connections. It keeps a connection that has
  /// acknowledged since the probe, and the newest one at each address.
  package func omitting(stale: [ConnectedReplica]) -> Self {
    guard !stale.isEmpty else { return self }
    return indices.filter { !(stale.contains(self[$0]) && hasSuccessor($0)) }.map { self[$0] }
  }

  /// Whether a newer connection has the same address. A master lists the oldest one first.
  fileprivate func hasSuccessor(_ index: Int) -> Bool {
    self[(index + 1)...].contains { $0.address == self[index].address }
  }
}
