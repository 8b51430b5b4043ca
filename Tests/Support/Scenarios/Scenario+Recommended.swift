// SPDX-License-Identifier: Apache-2.0
import Doctor
import Foundation
import Gateway
import Proxy
import Settings
import TestSupport

private let daemonDefaults = Settings()

extension Scenario.Settings {
  /// What `holdfast init` writes, in front of servers that run the example files.
  static func recommended(for mode: Scenario.Mode, without omitted: [Feature] = []) -> Self {
    let file = mode == .cluster ? "redis-cluster" : "redis"
    var settings = Self(
      replicas: 2, minReplicasToWrite: Int(example("min-replicas-to-write", in: file) ?? 0),
      waitMilliseconds: daemonDefaults.gateway.proxy.waitMilliseconds,
      durabilityTimeoutMilliseconds: daemonDefaults.durability.timeoutMilliseconds)
    for feature in Feature.recommended(for: mode.kind) where !omitted.contains(feature) {
      for (key, value) in feature.settings { settings.apply(key, value) }
    }
    for (key, value) in Feature.commonSettings { settings.apply(key, value) }
    return settings
  }

  private mutating func apply(_ key: String, _ value: String) {
    switch (key, value, Int64(value)) {
    case (Feature.fastFailover.key, "true", _): usesFastFailover = true
    case (Feature.repointing.key, "true", _): repointsReplicas = true
    case (Feature.hostLoss.key, _, let limit?): hostLossMilliseconds = limit
    case (Feature.slowNodes.key, "true", _): avoidsSlowNodes = true
    case (Feature.exactlyOnce.key, "true", _): isExactlyOnce = true
    case ("failover.onLostSubscription", "close", _): closesSubscribers = true
    case ("failover.slowReads", "fail", _): retriesSlowReads = false
    case ("failover.sessionLeaseMilliseconds", _, let length?): sessionLeaseMilliseconds = length
    case (Feature.durability.key, "replicated", _): durability = .allReplicas
    case ("durability.replicas", "in-sync", _) where durability != .async:
      durability = .inSync(minReplicas: daemonDefaults.durability.minReplicas)
    case ("durability.timeoutMilliseconds", _, let timeout?):
      durabilityTimeoutMilliseconds = timeout
    default: preconditionFailure("add the recommended \(key): \(value) to Scenario.Settings")
    }
  }
}

extension Scenario.ServerTimers {
  /// The timers of the example files, or Redis' defaults where they have none.
  static func recommended(for mode: Scenario.Mode) -> Self {
    let file = mode == .cluster ? "redis-cluster" : "redis"
    return Self(
      failureMilliseconds: mode == .cluster
        ? example("cluster-node-timeout", in: file) ?? 15_000
        : example("sentinel down-after-milliseconds", in: "sentinel") ?? 30_000,
      failoverMilliseconds: example("sentinel failover-timeout", in: "sentinel") ?? 180_000,
      rebootMilliseconds: example("sentinel master-reboot-down-after-period", in: "sentinel") ?? 0,
      syncDelaySeconds: example("repl-diskless-sync-delay", in: file) ?? 5)
  }
}

extension Scenario.Mode {
  var kind: DeploymentKind {
    switch self {
    case .sentinel: .sentinel
    case .cluster: .cluster
    case .address: .single
    }
  }
}

/// The value of a directive in one of the servers' example files.
private func example(_ directive: String, in name: String) -> Int64? {
  let path = "config/\(name).conf.example"
  guard let text = try? Project.text(path) else { preconditionFailure("cannot read \(path)") }
  let line = text.components(separatedBy: "\n").last { $0.hasPrefix(directive + " ") }
  return line?.split(separator: " ").last.flatMap { Int64($0) }
}
