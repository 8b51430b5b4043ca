// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Foundation
import Gateway
import Proxy
import Settings
import TestSupport

/// Keeps this machine's own configuration out.
private let emptyFile: String? = try? TestDirectory().write("empty.yaml", "")

extension Scenario.Settings {
  /// What `holdfast generate` writes, in front of servers that run the example files.
  static func recommended(
    for mode: Scenario.Mode, replicas: Int = 2, without omitted: [Feature] = []
  ) -> Self {
    let file = mode == .cluster ? "redis-cluster" : "redis"
    var settings = Self(
      replicas: replicas, minReplicasToWrite: Int(example("min-replicas-to-write", in: file) ?? 0),
      waitMilliseconds: Settings().gateway.proxy.waitMilliseconds)
    let features = Feature.recommended(for: mode.kind).filter { !$0.isDefault }
    settings.apply(
      features.filter { !omitted.contains($0) }.flatMap(\.settings) + omitted.map(\.optOut), mode)
    return settings
  }

  /// The daemon's defaults, and for most seeds one opt-out.
  mutating func useDefaults(_ mode: Scenario.Mode, seed: UInt64) {
    let optOuts: [[(key: String, value: String)]] =
      [[], [], [], [], [("failover.onLostSubscription", "restore")], [("replay", "standard")]]
      + [[("failover.sessionLeaseMilliseconds", "0")]]
      + Feature.allCases.filter(\.isDefault).map { [$0.optOut] }
    apply(optOuts[Int(seed % UInt64(optOuts.count))], mode)
  }

  /// The defaults, in front of servers that accept writes without a replica.
  static func defaults(for mode: Scenario.Mode, replicas: Int) -> Self {
    var settings = Self(
      replicas: replicas, minReplicasToWrite: 0,
      waitMilliseconds: FailoverPolicy.defaultWaitMilliseconds)
    settings.apply([], mode)
    return settings
  }

  /// Takes the settings that the daemon's own parser makes of these.
  private mutating func apply(_ flags: [(key: String, value: String)], _ mode: Scenario.Mode) {
    let servers: [(key: String, value: String)] =
      switch mode {
      case .address: [("redis.address", "r")]
      case .sentinel: [("sentinel.addresses", "s"), ("sentinel.master", "m")]
      case .cluster: [("cluster.addresses", "c")]
      }
    guard let emptyFile,
      let daemon = try? Settings.load(file: emptyFile, environment: [:], flags: servers + flags)
    else { preconditionFailure("the daemon rejects \(flags)") }
    let proxy = daemon.gateway.proxy
    policy = daemon.failover
    (closesSubscribers, retriesSlowReads) = (proxy.closesSubscribers, proxy.retriesSlowReads)
    (sessionLeaseMilliseconds, replay) = (proxy.sessionLeaseMilliseconds, proxy.replay)
    isExactlyOnce = daemon.durability.exactlyOnce
    durabilityTimeoutMilliseconds = daemon.durability.timeoutMilliseconds
    derivesDurability = daemon.durability.mode == .replicated
    durability =
      daemon.durability.isInSync
      ? .inSync(minReplicas: Redundancy.minReplicas(listed: replicas)) : .async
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
