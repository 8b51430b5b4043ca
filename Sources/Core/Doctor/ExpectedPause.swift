// SPDX-License-Identifier: Apache-2.0
import Failover

/// How long writes wait after each kind of failure, in milliseconds. These are estimates from the
/// benchmarks, on a local network.
package struct ExpectedPause: Equatable {
  private static let fastFailoverMilliseconds: Int64 = 500
  /// What a failover adds to `failover.hostLossMilliseconds`.
  private static let afterHostLossMilliseconds: Int64 = 400
  /// Sentinel takes this long to reconfigure the other replicas and to confirm the new master.
  private static let reconfigurationMilliseconds: Int64 = 1000
  /// The same if Holdfast pauses the replicas.
  private static let pausedReconfigurationMilliseconds: Int64 = 200

  /// Nil if the pause depends on a timeout that could not be read.
  let crash: Int64?
  let lostHost: Int64?
  let hungProcess: Int64?
  private let waitMilliseconds: Int64
  private let redundancy: Redundancy

  /// Returns nil if no failover is possible. A feature counts only if it is on and can work.
  package init?(_ facts: DeploymentFacts) {
    let hasVoters = facts.cluster.map { $0.shards.count > 2 } ?? facts.isSentinelMajorityReachable
    guard hasVoters, facts.promotableReplicaCountMin > 0 else { return nil }
    func works(_ feature: Feature) -> Bool {
      facts.features.contains(feature) && facts.deniedPermissions(of: feature).isEmpty
    }
    redundancy = facts.redundancy
    let isCluster = facts.cluster != nil
    let timeout = facts.serverTimeout?.milliseconds
    let silent = timeout.map { isCluster ? $0 * 3 / 2 + 1000 : $0 + 2500 }
    (hungProcess, waitMilliseconds) = (silent, facts.waitMilliseconds)
    guard works(.fastFailover), facts.timeoutTooShortForFastFailover == nil else {
      (crash, lostHost) = (isCluster ? silent : timeout.map { $0 + 1500 }, silent)
      return
    }
    let needsReplica = facts.master?.number("min-replicas-to-write") ?? 0 > 0
    let waitsForSentinel = facts.isDurabilityReplicated || needsReplica && !works(.repointing)
    let pausesReplicas =
      facts.isDurabilityReplicated
      && !facts.nodes.flatMap(\.deniedPermissions).contains { $0.permission == .clientPause }
    let wait =
      pausesReplicas ? Self.pausedReconfigurationMilliseconds : Self.reconfigurationMilliseconds
    let extra = !isCluster && waitsForSentinel ? wait : 0
    crash = Self.fastFailoverMilliseconds + extra
    let detected = facts.failover.hostLossMilliseconds + Self.afterHostLossMilliseconds + extra
    lostHost = works(.hostLoss) ? min(detected, silent ?? detected) : silent
  }

  /// Completes "a pause of".
  package var text: String {
    guard case .atRisk(let reason, let advice) = redundancy else { return estimates }
    return "indefinite length if a host fails now, because \(reason). \(advice) "
      + "After that, expect \(estimates)"
  }

  /// The line below doctor's findings, which already explain any risk.
  package var footer: String {
    let condition = redundancy.isAtRisk ? " once the risk above is resolved" : ""
    return "expected pause\(condition): \(estimates)"
  }

  private var estimates: String {
    func time(_ milliseconds: Int64?) -> String {
      guard let milliseconds else { return "the servers' timeout" }
      let tenths = (milliseconds + 50) / 100
      let seconds = "\(tenths / 10)" + (tenths.isMultiple(of: 10) ? "" : ".\(tenths % 10)")
      return "about \(seconds) s" + (milliseconds > waitMilliseconds ? " (requests fail)" : "")
    }
    return "\(time(crash)) for a crash, \(time(lostHost)) for a lost host, and "
      + "\(time(hungProcess)) for a hung process"
  }
}
