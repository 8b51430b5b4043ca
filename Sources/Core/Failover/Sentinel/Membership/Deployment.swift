// SPDX-License-Identifier: Apache-2.0

/// Sentinels that belong together because they know each other or monitor the same nodes.
struct Deployment {
  /// The MYIDs of the members that this host monitors.
  private var members: Set<String>
  /// The master and its replicas, under all their names.
  private var nodes: Set<NodeAddress>
  private var seedCount: Int
  private var reachableSeedCount: Int
  private var isAnyReachable: Bool
  private var known: Set<String>
  private var runIDs: Set<String>

  /// Finds the sentinels of other deployments whose master has the same name.
  ///
  /// Our deployment is that of the master in use, unless another one has more reachable seeds than
  /// ours has seeds; reachable sentinels count as at least one seed. At startup it is the one with
  /// the most seeds. After a tie, no sentinel counts as foreign.
  static func foreignIDs(among records: [SentinelRecord], master: NodeAddress?) -> Set<String> {
    var groups: [Deployment] = []
    for record in records {
      guard var group = Deployment(record) else { continue }
      groups.removeAll { group.merge($0) }
      groups.append(group)
    }
    guard groups.count > 1, let home = home(among: groups, master: master) else { return [] }
    return Set(groups.flatMap(\.members)).subtracting(home.members)
  }

  private static func home(among groups: [Deployment], master: NodeAddress?) -> Deployment? {
    if let master, let current = groups.first(where: { $0.nodes.contains(master) }) {
      let other = groups.max { $0.reachableSeedCount < $1.reachableSeedCount }
      let weight = max(current.seedCount, current.isAnyReachable ? 1 : 0)
      return other.flatMap { $0.reachableSeedCount > weight ? $0 : nil } ?? current
    }
    let most = groups.map(\.seedCount).max()
    let homes = groups.filter { $0.seedCount == most }
    return homes.count == 1 ? homes.first : nil
  }

  /// Uses a sentinel's last lists, even if it is unreachable now; nil if it has reported none.
  private init?(_ record: SentinelRecord) {
    guard record.knowsMaster, let id = record.id, let peers = record.peers,
      let replicas = record.replicas
    else { return nil }
    members = [id]
    known = Set(peers.map(\.id)).union([id])
    let masters = [record.report?.master, record.replicasMaster].compactMap { $0 }
    nodes = Set(replicas.map(\.address) + masters)
    runIDs = record.report?.masterRunID.map { [$0] } ?? []
    seedCount = record.isSeed ? 1 : 0
    reachableSeedCount = record.isSeed && record.isReachable ? 1 : 0
    isAnyReachable = record.isReachable
  }

  /// Absorbs another group if the two have anything in common, and returns whether it did.
  private mutating func merge(_ other: Deployment) -> Bool {
    guard
      !known.isDisjoint(with: other.known) || !nodes.isDisjoint(with: other.nodes)
        || !runIDs.isDisjoint(with: other.runIDs)
    else { return false }
    members.formUnion(other.members)
    known.formUnion(other.known)
    nodes.formUnion(other.nodes)
    runIDs.formUnion(other.runIDs)
    seedCount += other.seedCount
    reachableSeedCount += other.reachableSeedCount
    isAnyReachable = isAnyReachable || other.isAnyReachable
    return true
  }
}
