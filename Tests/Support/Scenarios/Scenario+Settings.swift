// SPDX-License-Identifier: Apache-2.0
import TestSupport

extension Scenario {
  /// The settings of the daemon and the servers. A new feature gets its option here.
  package struct Settings: Sendable, CustomStringConvertible {
    package enum Durability: Sendable, Equatable {
      case async, allReplicas, oneReplica
      case inSync(minReplicas: Int)
    }
    package enum Rewrites: Sendable { case none, expiry, tombstones }

    /// The number of replicas of each master.
    package let replicas: Int
    package let minReplicasToWrite: Int
    package private(set) var durability: Durability
    package let rewrites: Rewrites
    package let waitMilliseconds: Int64
    package private(set) var usesFastFailover: Bool
    /// Above 0, this also turns on the write lease.
    package private(set) var hostLossMilliseconds: Int64 = 0
    package let repointsReplicas: Bool

    init(_ mode: Mode, _ random: inout SeededGenerator) {
      replicas = random.pick(mode == .cluster ? [0, 1, 1, 1, 2, 2, 2] : [1, 2, 2])
      minReplicasToWrite = replicas > 0 ? random.number(in: 0..<2) : 0
      durability = replicas > 0 ? random.pick([.async, .async, .allReplicas, .oneReplica]) : .async
      rewrites = random.pick([.none, .none, .expiry, .tombstones])
      waitMilliseconds = random.pick([0, 1000, 5000, 15_000, 15_000])
      usesFastFailover = mode != .address && random.oneIn(2)
      repointsReplicas = mode == .sentinel && random.oneIn(2)
    }

    /// Switches to in-sync durability. It draws nothing, so that a seed keeps its faults.
    mutating func useInSyncSet(seed: UInt64) {
      durability = .inSync(minReplicas: replicas == 0 || seed.isMultiple(of: 4) ? 0 : 1)
    }

    /// Turns on host loss detection, which requires fast failover. It draws nothing either.
    mutating func detectHostLoss() { (usesFastFailover, hostLossMilliseconds) = (true, 600) }

    /// Whether a write can succeed only while the master has a replica.
    var needsReplica: Bool {
      minReplicasToWrite > 0 || ![.async, .inSync(minReplicas: 0)].contains(durability)
    }

    package var description: String {
      let hostLoss = hostLossMilliseconds > 0 ? ", host loss detection" : ""
      return "\(replicas) replicas, min-replicas-to-write \(minReplicasToWrite), \(durability), "
        + "rewrites \(rewrites), wait \(waitMilliseconds) ms"
        + (usesFastFailover ? ", fast failover" : "") + (repointsReplicas ? ", repointing" : "")
        + hostLoss
    }
  }
}
