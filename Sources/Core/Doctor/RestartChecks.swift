// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether a master that restarts with older data could overwrite its replicas.
extension Doctor {
  static let restartChecks: [Check] = [
    skippedTransactions, uncheckedTransactions, unguardedNodes, unsavedRole,
  ]

  private static let skippedTransactions: Check = { facts in
    facts.reachableNodes.filter { $0.transactionReplay == .skipped }.map { node in
      Finding(
        .warning, "aof-skips-transactions", node.address,
        "the default user has no permission to write",
        "After a restart, Redis may skip the transactions and scripts in its append-only file. "
          + TransactionReplay.advice)
    }
  }

  private static let uncheckedTransactions: Check = { facts in
    guard facts.features.contains(.exactlyOnce) else { return [] }
    return facts.reachableNodes.filter { $0.transactionReplay == .unknown }.map { node in
      Finding(
        .advice, "aof-replay-unknown", node.address,
        "Holdfast cannot check that a restart keeps transactions, so exactly-once writes are off",
        grant(["+acl|dryrun"], at: node))
    }
  }

  private static let unguardedNodes: Check = { facts in
    facts.exposedNodes.compactMap { node in
      let fixes = facts.holdFixes(for: node)
      guard fixes.isEmpty else {
        return Finding(
          .warning, "restart-unsafe", node.address,
          "if it crashes as a master and restarts immediately, acknowledged writes are lost",
          DeploymentFacts.restartAdvice(fixes))
      }
      guard node.isGuarded == false else { return nil }
      return Finding(
        .advice, "node-unguarded", node.address, "Redis was started without `holdfast guard`",
        "Its restart is safe only while a daemon is watching. Run `holdfast guard install`, and "
          + "restart one node at a time. See guides/guard.md in the manual.")
    }
  }

  /// Guarded nodes are exempt, because the guard corrects the role in the file before the node
  /// starts.
  private static let unsavedRole: Check = { facts in
    guard facts.kind == .sentinel else { return [] }
    return facts.reachableNodes.filter { $0.deniesConfigRewrite && $0.isGuarded != true }.map {
      Finding(
        .advice, "rewrite-denied", $0.address,
        "Holdfast cannot run CONFIG REWRITE, so after a switchover the old master may restart as "
          + "a master", grant(["+config|rewrite"], at: $0))
    }
  }
}

extension DeploymentFacts.Server {
  /// Whether the guard ran before the node started; nil if unknown.
  package var isGuarded: Bool? {
    guard let title = settings[GuardMark.parameter],
      let microseconds = infoNumber("server_time_usec"),
      let uptime = infoNumber("uptime_in_seconds").flatMap({ UInt32(exactly: $0) })
    else { return nil }
    return GuardMark.isCurrent(in: title, startedAt: microseconds / 1_000_000 - Int64(uptime))
  }

  package var diskErrors: [String] {
    let errors: [(field: String, text: String)] = [
      ("rdb_last_bgsave_status", "the last BGSAVE failed"),
      ("aof_last_bgrewrite_status", "the last rewrite of the append-only file failed"),
      ("aof_last_write_status", "the append-only file cannot be written"),
    ]
    return errors.filter { info[$0.field] ?? "ok" != "ok" }.map(\.text)
  }
}
