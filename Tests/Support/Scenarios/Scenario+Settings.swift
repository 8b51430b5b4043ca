// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import TestSupport

extension Scenario {
  /// Where a scenario's settings come from.
  package enum Setup: Sendable {
    case recommended
    /// The daemon's defaults with at most one opt-out, on servers that the seed selects.
    case defaults
    /// The defaults, or the recommended setup for every fourth seed. Each round has one fault,
    /// which usually strikes a replica.
    case singleFaults
    /// A variation that the seed selects. The options draw nothing, so a seed keeps its faults.
    case drawn(usesInSyncSet: Bool = false, detectsHostLoss: Bool = false)
  }

  package struct ServerTimers: Sendable {
    /// `down-after-milliseconds` or `cluster-node-timeout`.
    package var failureMilliseconds: Int64
    /// Sentinel's `failover-timeout`.
    package var failoverMilliseconds: Int64 = 4000
    /// Sentinel's `master-reboot-down-after-period`; 0 turns it off.
    package var rebootMilliseconds: Int64 = 0
    /// `repl-diskless-sync-delay`.
    package var syncDelaySeconds: Int64 = 0

    /// Timers that expire during a drawn fault. Sentinel's must leave time for a fast failover.
    static func short(_ mode: Mode, _ settings: Settings) -> Self {
      Self(failureMilliseconds: mode == .sentinel && settings.policy.usesFastFailover ? 4000 : 2000)
    }
  }

  /// The settings of the daemon and the servers. A new feature gets its option here. The initial
  /// values are opt-outs, to which a drawn ``Setup`` adds some features.
  package struct Settings: Sendable, CustomStringConvertible {
    package enum Durability: Sendable, Equatable {
      case async, allReplicas, oneReplica
      case inSync(minReplicas: Int)
    }
    package enum Rewrites: Sendable { case none, expiry, tombstones }

    /// The number of replicas of each master that can be promoted.
    package let replicas: Int
    package let minReplicasToWrite: Int
    package internal(set) var durability = Durability.async
    /// Whether the daemon must derive its replicas from the deployment, and so is not told them.
    package internal(set) var derivesDurability = false
    package internal(set) var replay = ProxyConfiguration.ReplayPolicy.standard
    package internal(set) var rewrites = Rewrites.none
    package let waitMilliseconds: Int64
    package internal(set) var durabilityTimeoutMilliseconds: Int64 = 500
    package internal(set) var policy = FailoverPolicy().watchingOnly
    package internal(set) var retriesSlowReads = true
    package internal(set) var isExactlyOnce = false
    package internal(set) var sessionLeaseMilliseconds: Int64 = 0
    package internal(set) var closesSubscribers = false

    static func drawn(_ mode: Mode, _ random: inout SeededGenerator) -> Self {
      let replicas: Int = random.pick(mode == .cluster ? [0, 1, 1, 1, 2, 2, 2] : [1, 2, 2])
      let durabilities: [Durability] = [.async, .async, .allReplicas, .oneReplica]
      var settings = Self(
        replicas: replicas, minReplicasToWrite: replicas > 0 ? random.number(in: 0..<2) : 0,
        durability: replicas > 0 ? random.pick(durabilities) : .async,
        rewrites: random.pick([.none, .none, .expiry, .tombstones]),
        waitMilliseconds: random.pick([0, 1000, 5000, 15_000, 15_000]))
      settings.policy.usesFastFailover = mode != .address && random.oneIn(2)
      settings.policy.repointsReplicas = mode == .sentinel && random.oneIn(2)
      return settings
    }

    mutating func useInSyncSet(seed: UInt64) {
      durability = .inSync(minReplicas: replicas == 0 || seed.isMultiple(of: 4) ? 0 : 1)
      policy.avoidsSlowNodes = replicas > 1 && !seed.isMultiple(of: 3)
    }

    /// Turns on host loss detection, which requires fast failover.
    mutating func detectHostLoss() {
      (policy.usesFastFailover, policy.hostLossMilliseconds) = (true, 600)
    }

    /// Whether a write can succeed only while the master has a replica.
    var needsReplica: Bool {
      minReplicasToWrite > 0 || ![.async, .inSync(minReplicas: 0)].contains(durability)
    }

    package var description: String {
      let hostLoss = policy.hostLoss != nil ? ", host loss detection" : ""
      return "\(replicas) replicas, min-replicas-to-write \(minReplicasToWrite), \(durability), "
        + "rewrites \(rewrites), wait \(waitMilliseconds) ms"
        + (policy.usesFastFailover ? ", fast failover" : "")
        + (policy.repointsReplicas ? ", repointing" : "")
        + hostLoss + (policy.avoidsSlowNodes ? ", slow nodes avoided" : "")
        + (closesSubscribers ? ", subscribers closed" : "")
    }
  }
}
