// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Proxy
import RESP
import Settings

extension Snapshot {
  /// Whether a host can be lost now; nil for a fixed address.
  var redundancy: Redundancy? {
    var status = monitor
    for (index, shard) in (monitor.layout?.shards ?? []).enumerated()
    where shard.minReplicasToWrite > 0 {
      status.layout?.shards[index].minReplicasToWrite = minReplicasToWrite ?? 1
    }
    guard let placement = status.redundancy(settings.durability.writeRule) else { return nil }
    // An expired certificate is reported first, because it also explains why a server has not
    // returned.
    return certificateRisk ?? (placement.isAtRisk ? placement : nodeRisk ?? placement)
  }

  /// Open connections outlive a certificate, but a failover needs new ones.
  private var certificateRisk: Redundancy? {
    var unrelated: [String] = ["tcp.certificateFile", "metrics.certificateFile"]
    if !settings.redis.tls.enabled { unrelated.append("redis.tls.") }
    if !settings.sentinel.tls.enabled { unrelated.append("sentinel.tls.") }
    let expired = certificateEnds.filter { name, end in
      Int64(end) < wallMilliseconds / 1000 && !unrelated.contains { name.hasPrefix($0) }
    }
    return expired.keys.min().map {
      .atRisk(
        reason: "the certificate of \($0) has expired, and a failover needs new connections",
        advice: "Renew it before you restart anything.")
    }
  }

  /// Faults of a node that still replicates, which show once it is promoted or restarted.
  private var nodeRisk: Redundancy? {
    for node in checkedNodes {
      if let failure = node.failure {
        return .atRisk(
          reason: "\(node.address) rejects new connections (\(failure))",
          advice: "Run `holdfast doctor` for the fix.")
      }
    }
    var facts = DeploymentFacts()
    facts.nodes = checkedNodes
    facts.masterName = settings.cluster.isEnabled ? nil : settings.sentinel.master
    facts.sentinelsKnowRenamedCommands = settings.sentinel.knowsRenamedCommands
    return facts.nodeRisk
  }

  /// ``redundancy`` in words. The states are part of the JSON interface.
  var redundancyReport: (state: String, reason: String, advice: String) {
    let isRehearsal = monitor.layout?.shards.contains(where: \.master.isLoopback) == true
    let unit = isRehearsal ? "server process on this host" : "host"
    return switch redundancy {
    case .protected: ("protected", "any one \(unit) can be lost without losing a write", "")
    case .lossy:
      (
        "lossy", "service survives the loss of any one \(unit), but the last writes may not",
        "To keep them, remove the durability settings, whose defaults do."
      )
    case .atRisk(let reason, let advice): ("at-risk", reason, advice)
    case nil: ("unknown", "Holdfast cannot see the servers behind redis.address", "")
    }
  }

  /// The fields of `HOLDFAST.STATUS` about the next fault.
  var protection: [(String, RESPValue)] {
    let (state, reason, advice) = redundancyReport
    let report = RESPValue.fields([
      ("state", .text(state)), ("reason", .text(reason)), ("advice", .text(advice)),
    ])
    return [
      ("redundancy", report), ("durability", .text(settings.durability.summary)),
      ("unguarded", .array(restarts.unguardedNodes.map(\.address).sorted().map { .text($0) })),
    ]
  }

  /// The facts that decide whether the restart of a node is safe.
  var restarts: DeploymentFacts {
    var facts = DeploymentFacts()
    guard monitor.layout != nil else { return facts }
    facts.nodes = restartFacts
    if settings.cluster.isEnabled {
      facts.cluster = ClusterFacts()
    } else {
      facts.masterName = settings.sentinel.master
    }
    facts.failover = settings.failover
    return facts
  }
}

extension DurabilityPolicy {
  /// Omits the settings that have no effect in this mode.
  var summary: String {
    guard mode == .replicated else { return mode.rawValue }
    let minimum = isInSync ? ", minReplicas \(minReplicasText)" : ""
    let effort = replicas == .connected ? ", best effort" : ""
    return "replicated (\(replicas)\(minimum)\(effort)\(exactlyOnce ? ", exactlyOnce" : ""))"
  }

  var minReplicasText: String { minReplicas.map { "\($0)" } ?? "auto" }
}
