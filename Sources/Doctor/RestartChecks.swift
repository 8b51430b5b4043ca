// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether a master that restarts with older data could overwrite its replicas.
extension Doctor {
  static let restartChecks: [Check] = [skippedTransactions, unguardedNodes]

  private static let skippedTransactions: Check = { facts in
    facts.reachableNodes.filter { $0.transactionReplay == .skipped }.map { node in
      Finding(
        .warning, "aof-skips-transactions", node.address,
        "the default user has no permission to write",
        "After a restart, Redis may skip the transactions and scripts in its append-only file. "
          + TransactionReplay.advice)
    }
  }

  private static let unguardedNodes: Check = { facts in
    guard facts.kind != .single else { return [] }
    return facts.reachableNodes.compactMap { node in
      guard let title = node.settings[GuardMark.parameter],
        let microseconds = node.infoNumber("server_time_usec"),
        let uptime = node.infoNumber("uptime_in_seconds").flatMap({ UInt32(exactly: $0) }),
        !GuardMark.isCurrent(in: title, startedAt: microseconds / 1_000_000 - Int64(uptime))
      else { return nil }
      return Finding(
        .advice, "node-unguarded", node.address, "Redis was started without `holdfast guard`",
        "A master that restarts can overwrite its replicas with older data. Install the guard, "
          + "and restart one node at a time. See guides/guard.md in the manual.")
    }
  }
}
