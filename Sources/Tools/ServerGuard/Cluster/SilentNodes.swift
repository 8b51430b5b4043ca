// SPDX-License-Identifier: Apache-2.0
import Failover

/// The nodes of a cluster that do not answer, and may be running on the other side of a partition.
///
/// `CLUSTER FAILOVER TAKEOVER` gives this side a majority of the masters. If the other side has one
/// too, it promotes its own replicas. When the partition heals, those replicas win because of their
/// higher epochs, and all writes since the takeover are lost.
struct SilentNodes {
  private let masterCount: Int
  private let masters: [ClusterNode]
  private let replicas: [ClusterNode]

  /// - Parameter stopped: The addresses at which Redis is known not to run.
  init(saved: ClusterNodeTable, running: [NodeAddress: ClusterNodeTable], stopped: Set<NodeAddress>)
  {
    let related = saved.related(among: running)
    let tables = related + [saved]
    // Includes the guard's own node, which does not answer but is known to be stopped.
    let present = Set(tables.compactMap(\.myself?.id))
    func isSilent(_ node: ClusterNode) -> Bool {
      !present.contains(node.id) && node.address.map(stopped.contains) != true
    }
    let claims = tables.flatMap(\.nodes).filter { !$0.slots.isEmpty }
    let owners = Dictionary(claims.map { ($0.id, $0) }) { $0.epoch < $1.epoch ? $1 : $0 }.values
      .filter { !$0.isReplaced(among: claims) }
    masterCount = owners.count
    masters = owners.filter(isSilent)
    replicas = owners.flatMap { owner in
      // Other tables can be older than the shard's last failovers.
      let own = related.filter { $0.myself?.id == owner.id }
      return (own.isEmpty ? tables : own).flatMap { $0.shard(of: owner.id) }
    }.filter { $0.masterID != nil && $0.allowsFailover && isSilent($0) }
  }

  /// Why a takeover could lose writes; nil if the silent nodes cannot have held an election.
  func takeoverObstacle(for replica: NodeAddress) -> String? {
    guard 2 * masters.count > masterCount, !replicas.isEmpty else { return nil }
    let names = masters.compactMap(\.address).distinct.map(\.description).joined(separator: ", ")
    return
      "most masters do not answer (\(names)), and may be holding their own elections; if their "
      + "hosts are powered off, send CLUSTER FAILOVER TAKEOVER to \(replica) (guides/guard.md)"
  }
}
