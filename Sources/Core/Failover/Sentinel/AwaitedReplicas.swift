// SPDX-License-Identifier: Apache-2.0

/// The sentinels' records can be ten seconds old, so replicas are probed when writes wait for them.
/// One that is not replicating or does not answer can then leave the in-sync set.
extension TrackerInput {
  /// The replicas to probe when writes wait: those that Sentinel has not marked as down, and those
  /// in a full synchronization, which it may not have discovered yet.
  var awaitedReplicas: [NodeAddress] {
    let joining = generation?.lastIdentity.replicas.filter { !$0.hasAcknowledged } ?? []
    return ReplicaSelection(self).eligible + joining.map(\.address)
  }

  /// The replicas that report no direct link to the master, including those that have restarted as
  /// masters. They are probed until they have one. During a failover, such a report may precede the
  /// replica's promotion, so the result is empty.
  var detachedReplicas: Set<NodeAddress> {
    guard view.isServing, failover == nil, promotion == nil, nodes.mayHaveDetachedReplica else {
      return []
    }
    return Set(awaitedReplicas).filter { replica in
      guard let identity = nodes[replica]?.identity else { return false }
      return identity.isDetachedReplica || identity.isStandalone || isChained(identity, at: replica)
    }
  }

  /// Whether a replica's own restart explains its missing link. Otherwise the master may be the
  /// node that is cut off.
  func hasRestarted(_ replica: NodeAddress) -> Bool {
    guard let identity = nodes[replica]?.identity else { return false }
    return identity.isStandalone
      || sentinels.reachable.contains {
        $0.runIDs[replica].map { $0.runID != identity.runID } ?? false
      }
  }

  private func isChained(_ replica: NodeIdentity, at address: NodeAddress) -> Bool {
    guard let generation, replica.master != generation.address else { return false }
    let others: [NodeAddress] = ReplicaLists(self).ofMaster?.addresses(besides: address) ?? []
    return replica.isChained(to: generation.lastIdentity, at: generation.address, besides: others)
  }

  /// The replicas whose last probe got no answer. They are probed until they return.
  var unansweringReplicas: [NodeAddress] {
    guard nodes.isAnySilent else { return [] }
    return ReplicaSelection(self).eligible.filter { nodes[$0]?.silentSince != nil }
  }

  /// Those of them that went silent before the sentinels last answered. Otherwise this host and
  /// the master may be the ones that are cut off.
  var lostReplicas: [NodeAddress] {
    unansweringReplicas.filter { replica in
      let since = nodes[replica]?.silentSince ?? .max
      return isFailoverRuledOut { $0.receivedAt > since }
    }
  }
}
