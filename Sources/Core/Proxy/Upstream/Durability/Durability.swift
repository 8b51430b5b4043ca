// SPDX-License-Identifier: Apache-2.0
import Failover

/// When a write is acknowledged.
package enum Durability: Sendable, Equatable {
  /// As soon as the master has executed it.
  case async
  /// When these replicas have it. The reply is `UNREPLICATED` if that takes too long.
  case replicated(ReplicaChoice, timeoutMilliseconds: Int64)

  /// What a connection has unless it chooses otherwise.
  package init(_ policy: DurabilityPolicy) {
    self =
      policy.mode == .async
      ? .async : .replicated(policy.replicas, timeoutMilliseconds: policy.timeoutMilliseconds)
  }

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
