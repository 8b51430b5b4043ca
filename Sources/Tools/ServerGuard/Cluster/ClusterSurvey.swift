// SPDX-License-Identifier: Apache-2.0
import Failover

/// What a cluster's nodes report, and what follows from it for one master.
struct ClusterSurvey {
  /// The master that the survey is about.
  let own: ClusterNode
  /// The tables of the nodes that know that master.
  let tables: [NodeAddress: ClusterNodeTable]
  /// The nodes by ID. Each node's own line takes precedence.
  private var nodes: [String: ClusterNode] = [:]

  init(own: ClusterNode, saved: ClusterNodeTable, tables: [NodeAddress: ClusterNodeTable]) {
    self.own = own
    self.tables = tables.filter { $0.value.nodes.contains { $0.id == own.id } }
    let ordered = self.tables.keys.distinct.compactMap { tables[$0] }
    // A silent node could hold newer data, so one table that lists it as a replica is enough.
    for node in ordered.flatMap(\.nodes) + saved.nodes
    where nodes[node.id] == nil || node.masterID == own.id && nodes[node.id]?.masterID != own.id {
      nodes[node.id] = node
    }
    for address in self.tables.keys.distinct {
      guard var node = tables[address]?.myself else { continue }
      // A node may not know the address under which others reach it.
      if node.address.flatMap({ tables[$0]?.myself?.id }) != node.id { node.address = address }
      nodes[node.id] = node
    }
  }

  var ownAddress: NodeAddress? { nodes[own.id]?.address }

  var replicas: [NodeAddress] { followers.compactMap(\.address).distinct }

  var followers: [ClusterNode] { nodes.values.filter { $0.masterID == own.id } }

  private var masters: [ClusterNode] { nodes.values.filter { !$0.slots.isEmpty } }

  func isAnswering(_ node: ClusterNode) -> Bool {
    node.address.flatMap { tables[$0]?.myself?.id } == node.id
  }

  /// Whether enough masters answer for an election.
  var hasMajority: Bool { 2 * masters.count(where: isAnswering) > masters.count }

  func isReplaced(in table: ClusterNodeTable) -> Bool { own.isReplaced(among: table.nodes) }

  /// The answering replicas that can be promoted. Those on other hosts come first, and among them
  /// those whose host has the fewest masters.
  var successors: [NodeAddress] {
    func rank(_ replica: NodeAddress) -> Int {
      replica.host == ownAddress?.host ? .max : masters.count { $0.address?.host == replica.host }
    }
    return followers.filter { $0.allowsFailover && isAnswering($0) }.compactMap(\.address).distinct
      .sorted { rank($0) < rank($1) }
  }
}

extension ClusterNode {
  /// Whether masters with higher epochs claim all of this node's slots. That is final, because the
  /// cluster resolves conflicting claims in favor of the highest epoch.
  func isReplaced(among claims: [ClusterNode]) -> Bool {
    claims.filter { $0.id != id && $0.epoch > epoch }.reduce(slots) { $0.subtracting($1.slots) }
      .isEmpty
  }
}
