// SPDX-License-Identifier: Apache-2.0
import Doctor

/// The settings of a daemon in the lab, other than its servers' addresses.
package struct DaemonSetup: Sendable {
  private let settings: [(key: String, value: String)]

  package static let onlyAddresses = Self(settings: [])
  /// What `holdfast generate` writes.
  package static let recommended = Self(declining: [])
  package static let withoutDurability = Self(declining: [.durability])
  package static let withoutFastFailover = Self(declining: [.fastFailover])
  /// Every opt-out: writes are asynchronous, and only the servers start a failover.
  package static let optedOut = Self(
    settings: Self(declining: Set(Feature.allCases)).settings + [
      ("failover.sessionLeaseMilliseconds", "0"), ("failover.onLostSubscription", "restore"),
      ("replay", "standard"), ("durability.replicas", "all"),
      ("durability.timeoutMilliseconds", "1000"),
    ])

  var arguments: [String] { settings.flatMap { ["--set", "\($0.key)=\($0.value)"] } }
}

extension DaemonSetup {
  /// A node of the lab restarts only when a test restarts it.
  private init(declining declined: Set<Feature>) {
    let features = Feature.allCases.flatMap { feature in
      feature.isOff(without: declined)
        ? [feature.optOut] : feature.isDefault ? [] : feature.settings
    }
    self.init(settings: features + [("failover.safeRestarts", "true")])
  }
}

extension TopologyOptions {
  /// Two replicas and the recommended timeout, with `change` applied.
  package static func recommended(_ change: (inout Self) -> Void = { _ in }) -> Self {
    Self {
      $0.downAfterMilliseconds = Int(ServerTimeout.recommendedMilliseconds)
      change(&$0)
    }
  }
}

extension RedisCluster.Options {
  /// Two replicas per master and the recommended timeout, with `change` applied.
  package static func recommended(_ change: (inout Self) -> Void = { _ in }) -> Self {
    Self {
      $0.replicasPerMaster = 2
      $0.nodeTimeoutMilliseconds = Int(ServerTimeout.recommendedMilliseconds)
      change(&$0)
    }
  }
}
