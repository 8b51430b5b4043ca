// SPDX-License-Identifier: Apache-2.0

/// The verdicts of a ``SlowNodeDetector``.
package struct NodeSpeeds: Sendable, Equatable {
  /// The nodes that were much slower than their peers in the last 30 seconds.
  package var slow: Set<NodeAddress>
  /// The nodes that have answered promptly throughout the last ten seconds.
  package var prompt: Set<NodeAddress>
  /// The replicas that have stopped receiving data, although their master answers.
  package var stalled: Set<NodeAddress>
  /// The nodes that were recently close to being slow or stalled. Another host may avoid them.
  package var suspected: Set<NodeAddress>
  /// The nodes whose queries have lost packets in the last 30 seconds.
  package var lossy: Set<NodeAddress> = []

  package init(
    slow: Set<NodeAddress> = [], prompt: Set<NodeAddress> = [], stalled: Set<NodeAddress> = [],
    suspected: Set<NodeAddress> = []
  ) {
    (self.slow, self.prompt, self.stalled, self.suspected) = (slow, prompt, stalled, suspected)
  }

  /// The replicas that this host's writes need not wait for, if a healthy one has them.
  var avoided: Set<NodeAddress> { slow.union(stalled) }

  /// The replicas that some host's writes may not have waited for.
  package var possiblyAvoided: Set<NodeAddress> { avoided.union(suspected) }

  package func mayBeSick(_ node: NodeAddress) -> Bool {
    possiblyAvoided.contains(node) || lossy.contains(node)
  }
}

extension MasterView {
  /// The master, and the replicas that are up and may be promoted.
  package var failoverNodes: Set<NodeAddress> {
    address.map { Set([$0] + availableReplicas) } ?? []
  }

  /// How many replicas writes need not wait for, because they are slow and another one is not.
  package var slowReplicaCount: Int { roster?.slowCount ?? shardReplicas?.slowCount ?? 0 }
}
