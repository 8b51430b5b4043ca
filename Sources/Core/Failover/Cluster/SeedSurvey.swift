// SPDX-License-Identifier: Apache-2.0

/// The cluster that an operator can accept: the one that most of the reachable seeds belong to.
package struct SeedSurvey: Sendable {
  /// Why the seeds name no single cluster.
  package struct Obstacle: Error { package let reason: String }

  package let seed: NodeAddress
  package let reply: ClusterReply

  package var nodes: [ClusterNode] { reply.topology?.table.nodes ?? [] }

  /// - Parameter results: The result of a topology query to each seed.
  package init(_ results: [ClusterEvent]) throws(Obstacle) {
    var (seeds, probes) = ([NodeAddress](), ClusterProbes())
    func record(_ result: ClusterProbes.Result, at seed: NodeAddress) {
      guard !seeds.contains(seed) else { return }
      seeds.append(seed)
      _ = probes.startIfDue(seed, interval: 0, now: 0)
      _ = probes.finish(seed, result)
    }
    for case .answered(let seed, let reply) in results { record(.answered(reply), at: seed) }
    for case .failed(let seed, let failure) in results { record(.failed(failure), at: seed) }
    let election = SeedElection(seeds: seeds, probes)
    guard election.conflict == nil, let largest = election.largest else {
      throw Obstacle(reason: election.obstacle)
    }
    (seed, reply) = largest
  }
}
