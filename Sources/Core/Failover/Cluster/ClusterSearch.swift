// SPDX-License-Identifier: Apache-2.0

/// Finds the cluster to use while no member answers: at startup, or in a complete outage.
///
/// Only a host that has never used a cluster leaves the choice to the seeds. Their addresses can be
/// reused, so any other host looks for the nodes that it remembers.
///
/// The choice follows these rules:
/// - If the host remembers no cluster, or every seed that ever belonged to it was removed, it uses
///   the cluster of most seeds. It waits on a tie, or if most seeds are unreachable announced
///   addresses that the remaining seeds' cluster does not list. It saves the choice once more than
///   half of the seeds agree.
/// - It uses a cluster with most of the remembered nodes, if a seed or a remembered address leads
///   to one.
/// - It uses the cluster of most seeds if that has at least half of the remembered masters, and the
///   cluster of all seeds if that has some remembered nodes.
struct ClusterSearch {
  enum Outcome {
    /// The remembered cluster, or the first one.
    case found(SeedElection.Winner)
    /// The seeds' host names lead to a rebuilt cluster, and the remembered one is gone.
    case rebuilt(SeedElection.Winner)
    /// The remembered cluster is gone, and only an operator can accept the one that the seeds name.
    case unaccepted(reason: String)
    case waiting(reason: String)
  }

  /// How long all members must be gone before host names may lead to a different cluster.
  private static let rejoinMilliseconds: Int64 = 3000

  let election: SeedElection
  private let seeds: [NodeAddress]
  private let probes: ClusterProbes

  init(seeds: [NodeAddress], _ probes: ClusterProbes) {
    election = SeedElection(seeds: seeds, probes)
    (self.seeds, self.probes) = (seeds, probes)
  }

  /// - Parameter lostMilliseconds: For how long no member has answered.
  func outcome(remembering identity: ClusterIdentity?, lostMilliseconds: Int64) -> Outcome {
    guard let identity else {
      return election.winner.map { .found($0) } ?? .waiting(reason: election.obstacle)
    }
    let addresses = seeds + identity.contacts
    for address in addresses {
      guard let reply = probes.topologyReply(at: address), let table = reply.topology?.table,
        identity.match(table) == .majority
      else { continue }
      return .found((address, reply))
    }
    guard addresses.allSatisfy({ probes.result(at: $0) != .unknown }) else {
      return .waiting(reason: SeedElection.waiting)
    }
    if let winner = election.winner,
      winner.reply.topology.map({ identity.match($0.table) }) == .half
    {
      return .found(winner)
    }
    if let winner = election.unanimous, let table = winner.reply.topology?.table {
      if identity.match(table) == .partial { return .found(winner) }
      if identity.names.isSuperset(of: seeds), lostMilliseconds >= Self.rejoinMilliseconds {
        return .rebuilt(winner)
      }
    }
    guard let other = election.largest else { return .waiting(reason: election.obstacle) }
    let reason =
      "the cluster that this host has used is unreachable, and \(other.origin) belongs to a "
      + "different one; if that replaces it, run holdfast cluster accept"
    // One reused address is no sign of a rebuilt cluster, and must not hide the members' faults.
    return election.winner == nil ? .waiting(reason: reason) : .unaccepted(reason: reason)
  }
}
