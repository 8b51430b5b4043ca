// SPDX-License-Identifier: Apache-2.0

/// The `CLIENT PAUSE` that follows a sentinel's acceptance of a fast failover. It only saves time,
/// so the failover does not depend on it.
package enum FailoverPause: Sendable, Equatable {
  /// Makes the leader see its promotion immediately, instead of a second later. Replicated writes
  /// wait for that.
  ///
  /// A leader asks the replicas for `INFO` at its first tick, promotes one at its third, and asks
  /// again a second after the last reply. While a reply is outstanding, it asks at every tick
  /// (`sentinel.c`, `sentinelSendPeriodicCommands`). So if the replicas are paused for three ticks,
  /// a query is queued right behind the promotion. The leader then selects by outdated offsets, so
  /// the master must be gone and the replicas level.
  case replicas([NodeAddress])
  /// Stops the replication stream of a master that still runs. It passes on the sentinels' messages
  /// even if it rejects writes, so the other replicas would get ahead of the promoted one and need
  /// a full resync.
  case master(NodeAddress)

  /// Daemons stop sending writes when the leader announces its failover. This lets their last
  /// writes finish, and ends before the leader's third tick promotes a replica.
  private static let fenceMilliseconds: Int64 = 50

  package var nodes: [NodeAddress] {
    switch self {
    case .replicas(let replicas): replicas
    case .master(let master): [master]
    }
  }

  private var pausesReplicas: Bool { if case .replicas = self { true } else { false } }

  /// Asynchronous writes resume at the promotion, without waiting for the leader.
  package func ifNeeded(areWritesReplicated: Bool) -> Self? {
    pausesReplicas && !areWritesReplicated ? nil : self
  }

  package var delayMilliseconds: Int64 { pausesReplicas ? 0 : Self.fenceMilliseconds }

  /// A sentinel's ticks are 52 to 100 ms apart, and Redis ends a pause at its own next tick. The
  /// master's pause lasts until even the leader has repointed the replicas.
  package var milliseconds: Int64 { pausesReplicas ? 260 : 1500 }

  package var command: [String] {
    ["CLIENT", "PAUSE", "\(milliseconds)"] + (pausesReplicas ? [] : ["WRITE"])
  }
}
