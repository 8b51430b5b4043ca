// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import RESP

/// Finds out whether a node's default user may replay what the daemon's user writes.
package struct DefaultUserTrial: Sendable {
  /// Samples from the ACL categories that a restricted user tends to lack.
  private static let samples: [[String]] = {
    let key: String = TopologyMonitor.trialKey
    return [
      ["SET", key, "x"], ["DEL", key], ["HSET", key, "x", "x"], ["RPUSH", key, "x"],
      ["ZADD", key, "0", "x"], ["RESTORE", key, "0", "x"], ["SELECT", "0"], ["FLUSHDB"],
    ]
  }()

  private let user: String

  /// - Parameter user: The daemon's user.
  package init(user: String) { self.user = user }

  package var commands: [[String]] {
    ["default", user].flatMap { name in Self.samples.map { ["ACL", "DRYRUN", name] + $0 } }
  }

  /// Returns nil if the node does not answer `ACL DRYRUN`.
  ///
  /// - Parameter replies: The last ones must be the replies to ``commands``.
  package func mayWrite(_ replies: [RESPValue]) -> Bool? {
    guard user != "default" else { return true }
    let count: Int = Self.samples.count
    let reasons: [String?] = replies.suffix(2 * count).map { reply in
      if case .error = reply { nil } else { reply.text }
    }
    let verdicts: [Bool] = zip(reasons, reasons.dropFirst(count)).compactMap { ofDefault, own in
      guard let ofDefault, let own else { return nil }
      // The default user need not replay a command that the daemon's user may not run. A denied key
      // is no such exemption, because the daemon's user may still write other keys.
      let isNeverSent: Bool = own != "OK" && PermissionTrials.cause(own) == .command
      return ofDefault == "OK" || isNeverSent
    }
    return verdicts.isEmpty ? nil : !verdicts.contains(false)
  }
}
