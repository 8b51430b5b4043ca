// SPDX-License-Identifier: Apache-2.0

/// When one connection's writes are acknowledged.
///
/// It extends ``Durability``, where a new case would break exhaustive switches.
enum WritePolicy: Equatable {
  /// The replicas that must have a write.
  enum Replicas: Equatable {
    case all
    case count(Int)
    /// Those that a failover could prefer, and at least `durability.minReplicas`.
    case inSync
    /// Those of a fixed address. See ``ConnectedReplicaWait``.
    case connected
  }

  case async
  case replicated(Replicas, timeoutMilliseconds: Int64)

  init(_ configuration: ProxyConfiguration) {
    guard case .replicated(let configured, let timeout) = configuration.durability else {
      self = .async
      return
    }
    let replicas: Replicas =
      switch configured {
      case .all where configuration.usesInSyncSet:
        configuration.knowsReplicas ? .inSync : .connected
      case .all: .all
      case .count(let count): .count(count)
      }
    self = .replicated(replicas, timeoutMilliseconds: timeout)
  }

  var isReplicated: Bool {
    switch self {
    case .async: false
    case .replicated: true
    }
  }

  var replicas: Replicas? { if case .replicated(let replicas, _) = self { replicas } else { nil } }

  var isInSync: Bool { if case .replicated(.inSync, _) = self { true } else { false } }

  /// The syntax of `HOLDFAST.DURABILITY`.
  var text: String {
    guard case .replicated(let replicas, let timeout) = self else { return "ASYNC" }
    let name =
      switch replicas {
      case .all: "ALL"
      case .count(let count): "\(count)"
      case .inSync: "IN-SYNC"
      case .connected: "CONNECTED"
      }
    return "REPLICATED REPLICAS \(name) TIMEOUT \(timeout)"
  }
}
