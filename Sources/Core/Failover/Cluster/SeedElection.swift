// SPDX-License-Identifier: Apache-2.0

/// Decides which cluster the seeds name. The first reply is not enough: with one wrong address in
/// `cluster.addresses`, hosts would use different clusters.
struct SeedElection {
  /// A reply with a cluster's topology, and where it came from.
  typealias Winner = (origin: NodeAddress, reply: ClusterReply)

  /// The seeds that belong to one cluster.
  private struct Group {
    let origin: NodeAddress
    let reply: ClusterReply
    let nodeIDs: Set<String>
    var seeds: Set<NodeAddress>
  }

  private let seeds: [NodeAddress]
  private let probes: ClusterProbes
  /// The largest group comes first.
  private var groups: [Group] = []

  init(seeds: [NodeAddress], _ probes: ClusterProbes) {
    (self.seeds, self.probes) = (seeds, probes)
    for seed in seeds {
      guard let reply = probes.topologyReply(at: seed),
        let table = reply.topology?.table, table.hasSlots
      else { continue }
      let ids = Set(table.nodes.map(\.id))
      // A seed that is down still counts for the cluster that lists it.
      let listed = Set(table.nodes.compactMap(\.address)).intersection(seeds).filter {
        if case .answered = probes.result(at: $0) { false } else { true }
      }
      if let index = groups.firstIndex(where: { !$0.nodeIDs.isDisjoint(with: ids) }) {
        groups[index].seeds.formUnion(listed.union([seed]))
      } else {
        groups.append(Group(origin: seed, reply: reply, nodeIDs: ids, seeds: listed.union([seed])))
      }
    }
    groups.sort { $0.seeds.count > $1.seeds.count }
  }

  /// The cluster with the most seeds so far.
  var largest: Winner? { groups.first.map { ($0.origin, $0.reply) } }

  /// The cluster that all seeds belong to.
  var unanimous: Winner? { groups.first?.seeds.count == seeds.count ? largest : nil }

  /// The majority, or else the cluster with the most seeds once every seed has answered or failed.
  var winner: Winner? {
    guard let first = groups.first else { return nil }
    if first.seeds.count * 2 > seeds.count { return largest }
    let isComplete = seeds.allSatisfy { probes.result(at: $0) != .unknown }
    return isComplete && !isTied && !mayBeOutvoted ? largest : nil
  }

  private var isTied: Bool { groups.count > 1 && groups[0].seeds.count == groups[1].seeds.count }

  /// Whether the largest group would lose if the unreachable seeds that it does not list belonged
  /// to another cluster.
  private var mayBeOutvoted: Bool {
    guard let first = groups.first else { return false }
    // If the seeds are aliases, such as DNS names, the cluster's list says nothing about them.
    let nodes = first.reply.topology?.table.nodes ?? []
    guard nodes.contains(where: { $0.address == first.origin }) else { return false }
    var rivals: Set<NodeAddress> = groups.count > 1 ? groups[1].seeds : []
    for seed in seeds where !first.seeds.contains(seed) {
      if case .failed = probes.result(at: seed) { rivals.insert(seed) }
    }
    return rivals.count > first.seeds.count
  }

  /// The seeds that disagree, if that prevents a decision.
  var conflict: (seed: NodeAddress, reason: String)? {
    guard isTied, seeds.allSatisfy({ probes.result(at: $0) != .unknown }) else { return nil }
    let reason =
      "it belongs to a different cluster than \(groups[0].origin); correct cluster.addresses"
    return (groups[1].origin, reason)
  }

  /// Why there is no winner.
  var obstacle: String {
    if let conflict { return "\(conflict.seed): \(conflict.reason)" }
    if mayBeOutvoted, let first = groups.first {
      return "the cluster of \(first.origin) does not include most of cluster.addresses; "
        + "start the other nodes, correct cluster.addresses, or run holdfast cluster accept"
    }
    let reasons: [String] = seeds.compactMap { seed in
      switch probes.result(at: seed) {
      case .unknown: nil
      case .failed(let failure): "\(seed): \(Self.explain(failure))"
      case .answered where groups.contains { $0.seeds.contains(seed) }: nil
      case .answered: "\(seed): \(Self.noSlots)"
      }
    }
    return reasons.isEmpty ? Self.waiting : reasons.prefix(3).joined(separator: "; ")
  }

  private static func explain(_ failure: ProbeFailure) -> String {
    guard case .authentication(let text) = failure,
      text.hasPrefix("NOAUTH") || text.hasPrefix("WRONGPASS")
    else { return failure.reason }
    return "\(failure.reason) (check redis.passwordFile and redis.username)"
  }

  static let waiting = "waiting for the nodes in cluster.addresses"
  static let noSlots = "its cluster has no slots assigned; run redis-cli --cluster create"
}
