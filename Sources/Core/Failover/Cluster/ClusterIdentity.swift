// SPDX-License-Identifier: Apache-2.0

/// What distinguishes the cluster in use from all others. It outlives the process.
///
/// A cluster has no ID, so it is identified by the IDs of its nodes.
///
/// If the file `cluster-identity` is damaged or has a newer format, the daemon logs a warning and
/// chooses afresh.
package struct ClusterIdentity: Sendable, Equatable {
  package struct Node: Sendable, Equatable {
    package var id: String
    package var address: NodeAddress?
    package var ownsSlots: Bool

    package init(id: String, address: NodeAddress?, ownsSlots: Bool) {
      self.id = id
      self.address = address
      self.ownsSlots = ownsSlots
    }
  }

  /// How much of this cluster a topology contains.
  enum Match {
    case none
    /// Some nodes. Either the others were replaced, or these have moved to another cluster: a node
    /// keeps its ID after `redis-cli --cluster del-node`.
    case partial
    /// At least half of the masters, as after a scale-in. Another cluster may have the other half.
    case half
    /// More than half of the nodes, or half of them with most of the masters. No other cluster can
    /// match this well.
    case majority
  }

  /// The most remembered addresses that are asked at startup.
  private static let contactsMax = 32

  package var nodes: [Node]
  /// The seeds with host names that led to this cluster the last time both answered.
  package var names: Set<NodeAddress>

  /// The configured seeds that have ever belonged to this cluster. An operator who removes all of
  /// them has chosen a new cluster.
  package var seeds: Set<NodeAddress> = []

  package init(nodes: [Node], names: Set<NodeAddress>) {
    self.nodes = nodes
    self.names = names
  }

  /// This identity under the seeds that are configured now; nil if they choose a new cluster.
  func restricted(to configured: [NodeAddress]) -> ClusterIdentity? {
    guard seeds.isEmpty || !seeds.isDisjoint(with: configured) else { return nil }
    var identity = self
    identity.seeds.formIntersection(configured)
    identity.names.formIntersection(configured)
    return identity
  }

  /// Where to look for the cluster in addition to the seeds, masters first.
  var contacts: [NodeAddress] {
    let ordered = nodes.filter(\.ownsSlots) + nodes.filter { !$0.ownsSlots }
    return Array(ordered.compactMap(\.address).prefix(Self.contactsMax))
  }

  func match(_ table: ClusterNodeTable) -> Match {
    let known = Set(nodes.map(\.id))
    guard table.hasSlots, table.sharesNode(withClusterOf: known.count, known.contains) else {
      return .none
    }
    let (listed, masters) = (Set(table.nodes.map(\.id)), nodes.filter(\.ownsSlots))
    // Each lead is positive if more than half are listed.
    let nodeLead = 2 * nodes.count { listed.contains($0.id) } - nodes.count
    let masterLead = 2 * masters.count { listed.contains($0.id) } - masters.count
    if (nodeLead, masterLead) > (0, 0) { return .majority }
    return masterLead >= 0 ? .half : .partial
  }
}
