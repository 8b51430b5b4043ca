// SPDX-License-Identifier: Apache-2.0

/// The sentinels' records can be ten seconds old, so replicas are probed when writes wait for them.
/// One that is not replicating can then leave the in-sync set. With host loss detection, so can one
/// that does not answer.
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
  var detachedReplicas: [NodeAddress: ReplicaRoster.Rank] {
    guard view.isServing, failover == nil, promotion == nil, nodes.mayHaveDetachedReplica else {
      return [:]
    }
    return awaitedReplicas.reduce(into: [:]) { ranks, replica in
      guard let identity = nodes[replica]?.identity,
        identity.isDetachedReplica || identity.isStandalone || isChained(identity, at: replica)
      else { return }
      ranks[replica] = ReplicaRoster.Rank(
        priority: priority(of: identity, at: replica), offset: identity.offset)
    }
  }

  /// A master reports no priority, so Sentinel keeps the priority that it last read.
  private func priority(of node: NodeIdentity, at address: NodeAddress) -> Int {
    guard node.isMaster else { return node.priority }
    return ReplicaLists(self).ofMaster?.first { $0.address == address }?.priority ?? node.priority
  }

  private func isChained(_ replica: NodeIdentity, at address: NodeAddress) -> Bool {
    guard let generation, replica.master != generation.address else { return false }
    let others: [NodeAddress] = ReplicaLists(self).ofMaster?.addresses(besides: address) ?? []
    return replica.isChained(to: generation.lastIdentity, at: generation.address, besides: others)
  }

  /// The replicas whose last probe got no answer. They are probed until they return.
  var unansweringReplicas: [NodeAddress] {
    guard configuration.policy.hostLoss != nil, nodes.isAnySilent else { return [] }
    return ReplicaSelection(self).eligible.filter { nodes[$0]?.silentSince != nil }
  }

  /// Those of them that went silent before a majority of the sentinels last answered. Otherwise
  /// this host and the master may be the ones that are cut off.
  var lostReplicas: [NodeAddress] {
    unansweringReplicas.filter { replica in
      let since = nodes[replica]?.silentSince ?? .max
      return votes.count { $0.receivedAt > since } >= sentinels.witnessCount(votes)
    }
  }
}
