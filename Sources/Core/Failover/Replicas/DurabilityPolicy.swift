// SPDX-License-Identifier: Apache-2.0

/// When a write is acknowledged. The initial values are the defaults of the settings in the section
/// `durability`, for Sentinel and a cluster.
package struct DurabilityPolicy: Sendable, Equatable {
  /// What an acknowledgement means.
  package enum Mode: String, Sendable, CaseIterable {
    /// The master has the write.
    case async
    /// Replicas have it too.
    case replicated
  }

  /// What an acknowledgement means.
  package var mode = Mode.replicated
  /// Which replicas must have a write.
  package var replicas = ReplicaChoice.inSync
  /// The fewest replicas that the in-sync set must have; nil derives that from the deployment.
  package var minReplicas: Int?
  /// Whether writes in flight are resolved after a failover.
  package var exactlyOnce = true
  /// How long replicas may take. After that the write is answered `UNREPLICATED`. Stalled
  /// replicas get as long as a failover does.
  package var timeoutMilliseconds = FailoverPolicy.defaultWaitMilliseconds

  /// The defaults.
  package init() {}

  /// Whether writes wait for the in-sync set, unless their connection chooses otherwise.
  package var isInSync: Bool { mode == .replicated && replicas == .inSync }
  /// Which replicas must confirm a write.
  package var writeRule: Redundancy.WriteRule {
    guard mode == .replicated else { return .count(0) }
    return switch replicas {
    case .inSync: .inSync(minReplicas: minReplicas)
    case .all: .all
    case .count(let count): .count(count)
    case .connected: .count(0)
    }
  }
  /// Whether every write that this master has acknowledged is on the replica that a failover
  /// would promote.
  package func survivesFailover(of master: MasterView) -> Bool {
    writeRule == .all || isInSync && master.minReplicas(minReplicas) > 0
  }
}

/// The replicas that must have a write.
package enum ReplicaChoice: Sendable, Equatable, CustomStringConvertible {
  /// Every replica that a failover may promote.
  case all
  /// This many replicas, whichever they are.
  case count(Int)
  /// Those that a failover could prefer, and at least `durability.minReplicas`.
  case inSync
  /// Those of a fixed address, with a short wait that never fails.
  case connected

  /// The value of `durability.replicas`.
  package var description: String {
    switch self {
    case .all: "all"
    case .count(let count): "\(count)"
    case .inSync: "in-sync"
    case .connected: "connected"
    }
  }
}
