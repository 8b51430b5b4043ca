// SPDX-License-Identifier: Apache-2.0
import Failover

/// Whether a master makes its replicas wait before a full resync. Holding a restarted master is a
/// race against that resync, which the daemons cannot win without the delay.
package enum ResyncDelay {
  /// The pattern for `CONFIG GET`.
  package static let parameters = "repl-diskless-sync*"
  private static let secondsMin = 2

  /// The settings that must change for the delay. Those that Redis has not revealed are left out.
  package static func changes(to settings: [String: String]) -> [(name: String, value: String)] {
    let rules: [(name: String, value: String, isEnough: (String) -> Bool)] = [
      ("repl-diskless-sync", "yes", { $0 == "yes" }),
      ("repl-diskless-sync-delay", "\(secondsMin)", { Int($0) ?? 0 >= secondsMin }),
      ("repl-diskless-sync-max-replicas", "0", { $0 == "0" }),
    ]
    return rules.filter { settings[$0.name].map($0.isEnough) == false }.map { ($0.name, $0.value) }
  }
}

// Whether a master that crashes and restarts immediately can overwrite its replicas with older
// data. The guard prevents that, and so does a delayed restart. Otherwise the daemons hold the
// master until it is replaced.
extension DeploymentFacts {
  private static let alternatives =
    "install the guard on each Redis host (guides/guard.md in the manual), or delay Redis' "
    + "restarts and set failover.safeRestarts: true"

  /// The nodes that are known to have started without the guard, unless their restarts are safe.
  package var unguardedNodes: [Server] { exposedNodes.filter { $0.isGuarded == false } }

  /// The nodes whose restart only a hold can make safe.
  package var exposedNodes: [Server] {
    guard kind != .single, !failover.hasSafeRestarts, nodes.count > 1 else { return [] }
    return reachableNodes.filter { $0.isGuarded != true && !$0.info.isEmpty }
  }

  /// What a hold of this node lacks, as steps to take; empty if it would work.
  func holdFixes(for node: Server) -> [String] {
    guard failover.usesFastFailover else { return ["set failover.fastFailover: true"] }
    let denied = node.deniedPermissions.filter { Permission.hold(in: kind).contains($0.permission) }
    var changes = ResyncDelay.changes(to: node.settings)
    // Redis 6.2 is the only version without the delay by default.
    if node.settings["repl-diskless-sync"] == nil, node.info["redis_version"]?.first == "6" {
      changes = ResyncDelay.changes(to: ["repl-diskless-sync": "no"])
    }
    return (denied.rules.isEmpty ? [] : ["grant \(denied.rules.joined(separator: " "))"])
      + denied.absentCommands.map { "remove rename-command for \($0)" }
      + changes.map { "set \($0.name) \($0.value)" }
  }

  /// Names the nodes whose immediate restart would lose writes, and the fixes; nil if none would.
  package var restartWarning: String? {
    let nodes = exposedNodes.filter { !holdFixes(for: $0).isEmpty }
    guard !nodes.isEmpty else { return nil }
    let names = nodes.map(\.address).sorted().joined(separator: ", ")
    return
      "If \(names) crashes as a master and restarts immediately, acknowledged writes are lost. "
      + Self.restartAdvice(nodes.flatMap(holdFixes).withoutDuplicates)
  }

  static func restartAdvice(_ fixes: [String]) -> String {
    "So that Holdfast can hold it until it is replaced, \(fixes.joined(separator: ", ")). "
      + "Or \(alternatives)."
  }

  /// What is left to do about unguarded nodes that the daemons can hold; nil if there is none.
  package var guardAdvice: String? {
    guard !unguardedNodes.isEmpty else { return nil }
    let names = unguardedNodes.map(\.address).sorted().joined(separator: ", ")
    return
      "Restarts of \(names) are safe only while a daemon is watching. To make them always safe, "
      + "\(Self.alternatives)."
  }
}
