// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether a master that restarts with older data could overwrite its replicas.
extension Doctor {
  static let restartChecks: [Check] = [skippedTransactions, unguardedNodes]

  /// Redis 7.0 replays its append-only file as the default user, whose rules `EXEC` checks.
  private static let skippedTransactions: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard node.mayDefaultUserWrite == false, node.info["aof_enabled"] == "1",
        !replaysWithoutACL(node)
      else { return nil }
      return Finding(
        .warning, "aof-skips-transactions", node.address,
        "the default user has no permission to write",
        "After a restart, Redis may skip the transactions and scripts in its append-only file. "
          + "Once nothing logs in as that user, run ACL SETUSER default off ~* &* +@all, then "
          + "CONFIG REWRITE or ACL SAVE.")
    }
  }

  /// Redis 8.8 and Valkey 9.1 are known to be unaffected. So is 6.2, which has no `ACL DRYRUN`.
  private static func replaysWithoutACL(_ node: DeploymentFacts.Server) -> Bool {
    let valkey = node.info["valkey_version"]
    let version: String = valkey ?? node.info["redis_version"] ?? ""
    let numbers: [Int] = version.split(separator: ".").compactMap { Int($0) }
    return !numbers.lexicographicallyPrecedes(valkey == nil ? [8, 8] : [9, 1])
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
