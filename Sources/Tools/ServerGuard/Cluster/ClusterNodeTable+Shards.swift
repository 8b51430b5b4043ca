// SPDX-License-Identifier: Apache-2.0
import Failover

extension ClusterNodeTable {
  private static let chainLengthMax = 8

  /// The master of the reporting node's shard, if that has slots.
  var ownMaster: ClusterNode? { masters[myself?.id ?? ""].flatMap { $0.slots.isEmpty ? nil : $0 } }

  var ownShard: [ClusterNode] { ownMaster.map { shard(of: $0.id) } ?? [] }

  /// The masters without slots, and their replicas.
  var unattached: [ClusterNode] {
    let masters = masters
    return nodes.filter { masters[$0.id]?.slots.isEmpty != false }
  }

  /// A master and its replicas; empty if the table lists that node as a replica.
  func shard(of masterID: String) -> [ClusterNode] {
    let masters = masters
    return nodes.filter { masters[$0.id]?.id == masterID }
  }

  /// Each node's master, by the node's ID. Only a node itself announces its role, so after a
  /// failover a replica can stay listed under the former master.
  private var masters: [String: ClusterNode] {
    let byID = Dictionary(nodes.map { ($0.id, $0) }) { first, _ in first }
    return byID.compactMapValues { node in
      sequence(first: node) { $0.masterID.flatMap { byID[$0] } }.prefix(Self.chainLengthMax)
        .first { $0.masterID == nil }
    }
  }
}
