// SPDX-License-Identifier: Apache-2.0
import Doctor

/// The features that a daemon in the lab uses: those that `holdfast init` turns on, or fewer.
package struct DaemonSetup: Sendable {
  private let declined: Set<Feature>

  package static let recommended = Self(declined: [])
  /// No feature: writes are asynchronous, and only the servers start a failover.
  package static let builtInDefaults = Self(declined: Set(Feature.allCases))
  package static let withoutDurability = Self(declined: [.durability])
  /// Host loss detection requires fast failover, so it is off too.
  package static let withoutFastFailover = Self(declined: [.fastFailover, .hostLoss])

  /// The settings as `key=value`. As in `holdfast init`, durability needs two replicas.
  package func settings(for kind: DeploymentKind, replicas: Int) -> [String] {
    let omitted = declined.union(replicas < 2 ? [.durability] : [])
    return Feature.recommended(for: kind)
      .filter { !omitted.contains($0) && $0.prerequisite.map(omitted.contains) != true }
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
