// SPDX-License-Identifier: Apache-2.0

/// When a write is acknowledged.
package enum Durability: Sendable, Equatable {
  /// As soon as the master has executed it.
  case async
  /// When these replicas have it. The reply is `UNREPLICATED` if that takes too long.
  case replicated(ReplicaChoice, timeoutMilliseconds: Int64)

  var isReplicated: Bool {
    switch self {
    case .async: false
    case .replicated: true
    }
  }

  var replicas: ReplicaChoice? { if case .replicated(let choice, _) = self { choice } else { nil } }

  var isInSync: Bool { if case .replicated(.inSync, _) = self { true } else { false } }

  /// The syntax of `HOLDFAST.DURABILITY`.
  var text: String {
    guard case .replicated(let replicas, let timeout) = self else { return "ASYNC" }
    return "REPLICATED REPLICAS \(replicas.description.uppercased()) TIMEOUT \(timeout)"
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
  /// Those of a fixed address, with a short wait that never fails. See ``ConnectedReplicaWait``.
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
