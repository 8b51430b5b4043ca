// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Proxy
import RESP
import Wording

/// How healthy something is. The raw value is a CSS class.
enum Tone: String {
  case good, warning, bad

  /// Accompanies the color, for readers who cannot tell the colors apart.
  var symbol: String {
    switch self {
    case .good: "✓"
    case .warning: "▲"
    case .bad: "✕"
    }
  }
}

/// The daemon's overall state, in words.
struct Health {
  let headline: String
  let tone: Tone
  /// The master's condition, short enough for the topology diagram.
  let master: String
  /// Whether the only problem is that no host can be lost.
  private(set) var isAtRisk = false
  /// Sentences that explain the headline.
  let details: [String]
  /// Problems that do not affect requests yet.
  let warnings: [String]

  init(_ snapshot: Snapshot) {
    let status = Fields(.fields(snapshot.master))
    let view = snapshot.monitor.view
    let address = view.address.map { "\($0)" }
    let isCluster = snapshot.monitor.cluster != nil
    let failing = snapshot.failingRequests
    var details: [String] = []
    switch view.state {
    case .serving(let isProvisional):
      let age = status.isNull("master-ms") ? "" : ", in use for \(status.duration("master-ms"))"
      if !isCluster { details.append("Master: \(address ?? "unknown")\(age).") }
      if let trouble = snapshot.trouble {
        (headline, tone, master) = ("Redis is rejecting commands", .bad, "Rejecting commands")
        details.append("Redis\(trouble.node.map { " at \($0)" } ?? "") replies: \(trouble.text)")
        if let advice = snapshot.troubleAdvice { details.append(advice) }
      } else if !failing.isEmpty {
        let subject = failing.allSatisfy(\.failing.isWritesOnly) ? "Writes" : "Requests"
        (headline, tone, master) = ("\(subject) are failing", .bad, "\(subject) failing")
      } else if !snapshot.refusedDatabases.isEmpty {
        (headline, tone, master) = ("Redis rejects a database", .bad, "Rejects a database")
      } else if let fence = view.fence {
        (headline, tone, master) = ("Writes paused", .warning, "Writes paused")
        details.append("Paused for \(status.duration("fenced-ms")): \(fence.reason).")
      } else if snapshot.replicaPause != nil {
        (headline, tone, master) = ("Writes wait for replicas", .warning, "Writes paused")
      } else if status.isRedisSilent {
        (headline, tone, master) = ("Redis is not responding", .warning, "Not responding")
        details.append("The oldest request was sent \(status.duration("unanswered-ms")) ago.")
      } else if isProvisional {
        (headline, tone, master) = ("Serving, failover unconfirmed", .warning, "Unconfirmed")
        details.append("A majority of the sentinels has not confirmed the new master yet.")
      } else {
        let (_, reason, advice) = snapshot.redundancyReport
        isAtRisk = snapshot.redundancy?.isAtRisk == true
        (headline, tone) = isAtRisk ? ("Serving, at risk", .warning) : ("Serving", .good)
        master = "Reads and writes"
        details.append("\(reason.prefix(1).uppercased())\(reason.dropFirst()). \(advice)")
      }
    case .waiting(let reason), .failoverImpossible(let reason):
      let isFailing = if case .failoverImpossible = view.state { true } else { false }
      (headline, tone) = isFailing ? ("No master", .bad) : ("Waiting for a master", .warning)
      master = "Unavailable"
      let age = status.isNull("state-ms") ? "" : " for \(status.duration("state-ms"))"
      let isPartial: Bool = (snapshot.monitor.cluster?.servingShardCount ?? 0) > 0
      details.append(
        isCluster
          ? "\(isPartial ? "Some" : "All") slots have been unavailable\(age)."
          : "Unavailable\(age). Last master: \(address ?? "none").")
      details.append("Cause: \(reason).")
      if let awaited = snapshot.monitor.awaited { details.append("Waiting for \(awaited).") }
      if let advice = snapshot.monitor.outageAdvice { details.append(advice) }
    }
    if let cluster = snapshot.monitor.cluster, !cluster.owners.isEmpty {
      let shards = "\(cluster.servingShardCount) of \(counted(cluster.owners.count, "shard"))"
      let nodes = "\(cluster.nodesReachable) of \(counted(cluster.nodesKnown, "node"))"
      details.insert("\(shards) serving, \(nodes) reachable.", at: 0)
    }
    self.details = details + failing.map { "\($0.text). \($0.advice)" }
    warnings = Self.warnings(snapshot)
  }

  private static func warnings(_ snapshot: Snapshot) -> [String] {
    var warnings: [String] = []
    if snapshot.monitor.view.isServing, let risk = snapshot.monitor.risk {
      let unassigned: Int = snapshot.monitor.cluster?.unassignedSlotCount ?? 0
      let effect: String = RiskKind(unassignedSlotCount: unassigned).effect
      warnings.append("\(effect.prefix(1).uppercased())\(effect.dropFirst()): \(risk).")
    }
    warnings += [snapshot.restarts.restartWarning ?? snapshot.restarts.guardAdvice].compactMap {
      $0
    }
    if snapshot.monitor.isMaintained {
      warnings.append("Maintenance mode is on, so fast failover is suspended.")
    }
    warnings += snapshot.refusedDatabases.map {
      "Redis rejects database \($0.number): \($0.reason)"
    }
    return warnings + snapshot.unappliedSettings.warnings
      + snapshot.troubles.map { "\($0.text). \($0.advice)" }
  }
}
