// SPDX-License-Identifier: Apache-2.0

/// Where the servers run, and which of them could take part in a failover now.
package struct ServerLayout: Sendable, Equatable {
  package struct Replica: Sendable, Equatable {
    let address: NodeAddress
    /// As `replica-priority`: the lowest is promoted first, and 0 never.
    let priority: Int
    var isInSync: Bool
    /// Whether it is up and connected to its master, so that it can catch up without help.
    var isConnected: Bool

    package init(address: NodeAddress, priority: Int, isInSync: Bool, isConnected: Bool = false) {
      (self.address, self.priority, self.isInSync) = (address, priority, isInSync)
      self.isConnected = isConnected
    }
  }

  package struct Shard: Sendable, Equatable {
    package let master: NodeAddress
    var replicas: [Replica]
    /// The master's `min-replicas-to-write`. Probes only reveal whether it is set, and report 1.
    package var minReplicasToWrite: Int

    package init(master: NodeAddress, replicas: [Replica], minReplicasToWrite: Int) {
      (self.master, self.replicas, self.minReplicasToWrite) = (master, replicas, minReplicasToWrite)
    }
  }

  /// The sentinels, or a cluster's masters.
  package struct Voters: Sendable, Equatable {
    let ready: [NodeAddress]
    let knownCount: Int
    let neededCount: Int
    /// The lowest quorum of any sentinel; nil in a cluster.
    package var quorumMin: Int?
    /// For each ready sentinel, the ready peers that it cannot ask for their votes.
    package var unreachablePeers: [NodeAddress: [NodeAddress]] = [:]

    package init(ready: [NodeAddress], knownCount: Int, quorum: Int = 0) {
      (self.ready, self.knownCount) = (ready, knownCount)
      neededCount = max(quorum, knownCount / 2 + 1)
    }
  }

  /// A state in which no placement of the servers is safe.
  enum Obstacle: Sendable { case notServing, slotMigration, unlistedReplicas }

  let isCluster: Bool
  var voters: Voters
  package var shards: [Shard]
  var obstacle: Obstacle?
  /// Whether a sentinel knows a replica with `replica-announced no`.
  var hasUnannouncedReplica = false
  package var slowNodes: [NodeAddress] = []

  /// The masters and replicas, each once.
  package var nodes: [NodeAddress] {
    Set(shards.flatMap { [$0.master] + $0.replicas.map(\.address) }).sorted { "\($0)" < "\($1)" }
  }

  /// Whether a replica has acknowledged all that its master had a few seconds ago.
  package func isInSync(_ replica: NodeAddress) -> Bool {
    shards.contains { $0.replicas.contains { $0.address == replica && $0.isInSync } }
  }

  package init(isCluster: Bool, voters: Voters, shards: [Shard]) {
    (self.isCluster, self.voters, self.shards) = (isCluster, voters, shards)
  }
}
