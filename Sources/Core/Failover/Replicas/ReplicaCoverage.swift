// SPDX-License-Identifier: Apache-2.0

/// How far a write has reached the replicas that a failover can promote.
package struct ReplicaCoverage: Sendable, Equatable {
  /// A replica that needs a write and has not acknowledged it.
  package struct Missing: Sendable, Equatable {
    /// Its address, or a description if the address is unknown.
    package let name: String
    /// A failover would not promote it now, but could once it is back.
    package let isDown: Bool
  }

  /// How many of them have the write.
  package var holderCount = 0
  package var missing: [Missing] = []

  package init(holderCount: Int = 0, missing: [Missing] = []) {
    (self.holderCount, self.missing) = (holderCount, missing)
  }

  /// Adds a connected replica that needs the write.
  package mutating func add(missing address: NodeAddress) {
    let name = "\(address)"
    guard !missing.contains(where: { $0.name == name }) else { return }
    missing.append(Missing(name: name, isDown: false))
  }
}

extension MasterView {
  /// Lists these replicas as promotable and in sync, for a benchmark that runs no tracker.
  package mutating func setHealthyReplicas(_ replicas: [NodeAddress], isCluster: Bool) {
    (replicaCount, availableReplicaCount) = (replicas.count, replicas.count)
    guard !isCluster else { return shardReplicas = ShardReplicas(healthy: replicas) }
    let members = replicas.map {
      ReplicaRoster.Member(
        addresses: [$0], priority: 100, isDown: false, isEmpty: false, isFormerMaster: false,
        isUnreachable: false, isLinked: true, offset: 0)
    }
    // Each of three sentinels has its own list.
    roster = ReplicaRoster(
      lists: Array(repeating: .init(members: members, unidentifiedCount: 0), count: 3),
      isFormerMasterJoining: false, evidence: .current)
  }

  /// Whether the master may be on the minority side of a partition, and replaced on the other.
  package var mayBeCutOff: Bool {
    roster.map { $0.evidence != .current } ?? shardReplicas?.isClusterDown ?? false
  }

  /// Whether this is the master of a cluster's shard.
  package var isShard: Bool { shardReplicas != nil }

  /// False only if the master is known to have no replica that a failover could promote.
  package var mayBeReplaced: Bool {
    replicaCount > 0 || roster?.mayHavePromotable ?? (shardReplicas == nil)
  }

  /// The fewest replicas that must have an in-sync write.
  ///
  /// - Parameter configured: `durability.minReplicas`; nil derives it from the deployment.
  package func minReplicas(_ configured: Int?) -> Int {
    configured ?? Redundancy.minReplicas(listed: (listedReplicaCount ?? .max) - newReplicaCount)
  }

  /// How many promotable replicas the servers list, dead or alive; nil if that is not known.
  package var listedReplicaCount: Int? { roster?.listedCount ?? shardReplicas?.listedCount }

  /// Whether the servers consider a promotable replica to be up, even if it has lost its master.
  package var hasFailoverCandidate: Bool {
    (roster?.availableCount ?? shardReplicas?.availableCount ?? 0) > 0
  }

  /// Whether every promotable replica that the servers consider up has stopped acknowledging.
  package var hasOnlySilentReplicas: Bool {
    let silent = roster?.silent ?? shardReplicas?.silent ?? [:]
    return !silent.isEmpty && availableReplicas.allSatisfy { silent[$0] != nil }
  }

  /// The promotable replicas that the servers consider to be up.
  var availableReplicas: [NodeAddress] {
    roster?.availableAddresses ?? shardReplicas?.availableAddresses ?? []
  }

  /// Whether a replica is excluded from failovers by its configuration.
  package var hasUnpromotableReplica: Bool {
    hasPortlessReplica || roster?.hasUnpromotable ?? shardReplicas?.hasUnpromotable ?? false
  }

  /// Whether a replica that is not excluded from failovers has acknowledged this offset.
  package func hasPromotableHolder(of offset: UInt64, _ connected: [ConnectedReplica]) -> Bool {
    roster?.hasPromotableHolder(of: offset, connected)
      ?? shardReplicas?.hasPromotableHolder(of: offset, connected)
      ?? connected.contains { $0.hasReached(offset) }
  }

  /// How far a write has reached the in-sync set; nil if the replicas are not known.
  ///
  /// The set is not stored. It follows from the servers' latest reports, so hosts need not agree.
  ///
  /// - Parameter earlierOffset: The master's offset a moment ago. In a cluster, a replica that has
  ///   not reached it is lagging, and a majority of the masters has answered since it fell behind.
  package func inSyncCoverage(
    of offset: UInt64, _ connected: [ConnectedReplica], earlierOffset: UInt64
  ) -> ReplicaCoverage? {
    roster?.coverage(of: offset, connected, exempting: .outOfSync)
      ?? shardReplicas?.coverage(of: offset, connected, earlierOffset: earlierOffset)
  }
}

extension ReplicaCoverage.Missing {
  private static let marker = " missing on "
  private static let downMarker = " (down)"

  /// The end of an `UNREPLICATED` error, which names the replicas.
  package static func suffix(_ replicas: [Self]) -> String {
    replicas.map { ";\(marker)\($0.name)\($0.isDown ? downMarker : "")" }.joined()
  }

  /// The replicas that an `UNREPLICATED` error names.
  package static func all(in error: String) -> [Self] {
    error.split(separator: ";").filter { $0.hasPrefix(marker) }.map { part in
      let isDown = part.hasSuffix(downMarker)
      let name = part.dropFirst(marker.count).dropLast(isDown ? downMarker.count : 0)
      return Self(name: String(name), isDown: isDown)
    }
  }
}
