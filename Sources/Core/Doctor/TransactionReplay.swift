// SPDX-License-Identifier: Apache-2.0

/// Whether a node restores the transactions in its append-only file. Most versions replay the file
/// as the default user, and `EXEC` skips the commands that this user may not run (`multi.c`,
/// `execCommand`). Every exactly-once write is a transaction.
package enum TransactionReplay: Sendable {
  case complete, skipped
  /// The node does not tell what its default user may run.
  case unknown

  /// The command also sets `off`, so that these permissions can never open a node to anonymous
  /// clients.
  package static let fix: [String] = ["ACL", "SETUSER", "default", "off", "~*", "&*", "+@all"]

  package static let advice: String =
    "Once nothing logs in as that user, run \(fix.joined(separator: " ")) on every node. "
    + Doctor.saveUsers

  /// The warning of `holdfast init` and `holdfast status`; nil if no node is known to skip any.
  package static func warning(about nodes: [DeploymentFacts.Server]) -> String? {
    let affected: [String] = nodes.filter { $0.transactionReplay == .skipped }.map(\.address)
    guard !affected.isEmpty else { return nil }
    return "A restart of \(affected.joined(separator: ", ")) loses transactions and native "
      + "sessions, because Redis' default user has no permission to replay them. \(advice)"
  }
}

extension DeploymentFacts.Server {
  package var transactionReplay: TransactionReplay {
    guard info["aof_enabled"] == "1", !replaysWithoutACL else { return .complete }
    return mayDefaultUserWrite.map { $0 ? .complete : .skipped } ?? .unknown
  }

  /// Redis 6.2.6 and 8.8.0 and Valkey 9.1.2 kept their transactions in a test. Redis 7.0 to 8.2 and
  /// Valkey 8.1 to 9.1.0 lost them, and the untested versions in between count as affected.
  private var replaysWithoutACL: Bool {
    let valkey: String? = info["valkey_version"]
    let version: String = valkey ?? info["redis_version"] ?? ""
    let numbers: [Int] = version.split(separator: ".").compactMap { Int($0) }
    return numbers.first == 6
      || !numbers.lexicographicallyPrecedes(valkey == nil ? [8, 8] : [9, 1, 2])
  }
}
