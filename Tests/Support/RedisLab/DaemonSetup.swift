// SPDX-License-Identifier: Apache-2.0
import Doctor

/// The features that a daemon in the lab uses: those that `holdfast init` turns on, or fewer.
package struct DaemonSetup: Sendable {
  private let declined: Set<Feature>

  package static let recommended = Self(declined: [])
  /// No feature: writes are asynchronous, and only the servers start a failover.
  package static let builtInDefaults = Self(declined: Set(Feature.allCases))
  package static let withoutDurability = Self(declined: [.durability])
  package static let withoutFastFailover = Self(declined: [.fastFailover])

  /// The settings as `key=value`.
  package func settings(for kind: DeploymentKind, replicas: Int) -> [String] {
    let omitted = declined.union(replicas < Feature.durabilityReplicasMin ? [.durability] : [])
    return Feature.recommended(for: kind)
      .filter { !$0.isOff(without: omitted) }
      .flatMap(\.settings).map { "\($0.key)=\($0.value)" }
  }

  func arguments(for kind: DeploymentKind, replicas: Int) -> [String] {
    settings(for: kind, replicas: replicas).flatMap { ["--set", $0] }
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
