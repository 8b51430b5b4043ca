// SPDX-License-Identifier: Apache-2.0
import Failover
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
    return status.redundancy(settings.durability.writeRule)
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
        "To keep them, use in-sync durability with durability.minReplicas of at least 1."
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
    return [("redundancy", report), ("durability", .text(settings.durability.summary))]
  }
}

extension Settings.Durability {
  /// Omits the settings that have no effect in this mode.
  var summary: String {
    guard mode == .replicated else { return mode.rawValue }
    let minimum = isInSync ? ", minReplicas \(minReplicas)" : ""
    return "replicated (\(replicasText)\(minimum)\(exactlyOnce ? ", exactlyOnce" : ""))"
  }

  var replicasText: String { replicas.map { "\($0)" } ?? (usesInSyncSet ? "in-sync" : "all") }
}
