// SPDX-License-Identifier: Apache-2.0

/// With host loss detection, a replica that writes wait for is probed. If it does not answer, it
/// leaves the in-sync set before Sentinel's `down-after-milliseconds` expires.
extension TrackerInput {
  /// The replicas to probe when writes wait. Sentinel has not marked them as down.
  var replicasCheckedForSilence: [NodeAddress] {
    configuration.hostLoss == nil ? [] : ReplicaSelection(self).eligible
  }

  /// The replicas whose last probe got no answer. They are probed until they return.
  var unansweringReplicas: [NodeAddress] {
    guard nodes.isAnySilent else { return [] }
    return replicasCheckedForSilence.filter { nodes[$0]?.silentSince != nil }
  }

  /// Those of them that went silent before a majority of the sentinels last answered. Otherwise
  /// this host and the master may be the ones that are cut off.
  var lostReplicas: [NodeAddress] {
    unansweringReplicas.filter { replica in
      let since = nodes[replica]?.silentSince ?? .max
      return votes.count { $0.receivedAt > since } >= sentinels.majority(votes)
    }
  }
}
