// SPDX-License-Identifier: Apache-2.0
import Failover

extension DeploymentFacts {
  /// Sentinel reconfigures a node with these, in one transaction (`sentinelSendSlaveOf`).
  private static let promotionCommands = ["MULTI", "SLAVEOF", "CONFIG", "CLIENT", "EXEC"]

  /// A fault of a node that still replicates, which shows only in a failover or at a restart.
  package var nodeRisk: Redundancy? {
    reachableNodes.lazy.filter { $0.role != "slave" || $0.priority != 0 }.compactMap(risk).first
  }

  private func risk(of node: Server) -> Redundancy? {
    if let error = node.diskErrors.first {
      return .atRisk(
        reason: "\(node.address) has a disk error (\(error))",
        advice: "Check its log for a full disk or a failed fork, and then repeat the save.")
    }
    let absent = node.absentCommands.map { String($0.prefix { $0 != " " }) }
    if masterName != nil, !sentinelsKnowRenamedCommands,
      let name = Self.promotionCommands.first(where: absent.contains)
    {
      return .atRisk(
        reason: "\(name) is renamed or disabled on \(node.address), and a failover needs it",
        advice: "Remove rename-command from the nodes. \(Self.renamingAdvice)")
    }
    guard node.role != "master" else { return nil }
    if let refusal = node.masterPasswordRefusal,
      !nodes.contains(where: { $0.priority == 0 && refusal.hasPrefix("\($0.address): ") })
    {
      return .atRisk(
        reason: "\(node.address) has no valid masterauth, so it could not follow a new master",
        advice: "Run `holdfast doctor` for the fix.")
    }
    // Ignore commands that a master lacks too, because a failover would not make that worse.
    let masters = reachableNodes.filter { $0.role == "master" }
    let unused = masters.flatMap(\.unusableCommands) + ["SLAVEOF", "CONFIG"]
    guard masters.contains(where: { $0.missingPermissions != nil }),
      let name = node.unusableCommands.first(where: { !unused.contains($0) })
    else { return nil }
    return .atRisk(
      reason: "Holdfast could not run \(name) if \(node.address) became the master",
      advice: "Run `holdfast doctor` for the fix.")
  }

  /// The operator has to confirm this, because no command shows which renamed commands a sentinel
  /// knows.
  private static let renamingAdvice =
    "If every sentinel has the new name (sentinel rename-command), set "
    + "sentinel.knowsRenamedCommands: true instead."
}

extension DeploymentFacts.Server {
  fileprivate var unusableCommands: [String] { absentCommands + (missingPermissions ?? []) }
}
