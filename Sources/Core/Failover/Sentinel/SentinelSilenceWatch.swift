// SPDX-License-Identifier: Apache-2.0

/// Gets the proofs for ``SilentReplicas`` from the sentinels. They ping the master every second, so
/// that takes up to two seconds.
struct SentinelSilenceWatch {
  var replicas = SilentReplicas()
  private var checkedAt = Int64.min / 2

  mutating func update(_ input: TrackerInput, detached: Set<NodeAddress>, _ effects: inout Effects)
  {
    guard replicas.isActive(at: input.now), input.view.isServing, input.failover == nil,
      let generation = input.generation, generation.number == input.view.generation,
      input.witnessHistory.informedAt <= input.now
    else { return replicas.reset() }
    replicas.update(
      master: generation.lastIdentity, listed: input.awaitedReplicas, unlinked: detached,
      at: input.now
    ) { proof in
      input.nodes.identity(of: generation.address, since: proof.askedSince) != nil
        && input.isFailoverRuledOut {
          $0.askedAt >= max(proof.askedSince, proof.heardSince + $0.silentMilliseconds)
        }
    }
    guard let proof = replicas.wantedProof else { return }
    // Ticks are otherwise seconds apart.
    effects.becomeUrgent()
    guard input.now >= max(proof.askedSince, checkedAt + SilentReplicas.checkMilliseconds) else {
      return
    }
    checkedAt = input.now
    effects.probe(generation.address)
    effects.pollAll()
  }
}
