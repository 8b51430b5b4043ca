// SPDX-License-Identifier: Apache-2.0
import Failover
import Systemd

// How a slow node is named in status, doctor, the status page and the log.

extension TrackerStatus {
  /// - Parameter isAvoided: Whether `failover.avoidSlowNodes` is on.
  func slowNodeTrouble(isAvoided: Bool) -> Troubles.Trouble? {
    guard let nodes = layout?.slowNodes, !nodes.isEmpty else { return nil }
    let names = nodes.map(\.description).joined(separator: ", ")
    let setting =
      isAvoided ? "" : " To keep writes fast meanwhile, set failover.avoidSlowNodes: true."
    return Troubles.Trouble(
      part: "slow-node",
      text: "\(names) \(nodes.count == 1 ? "is" : "are") much slower than the other nodes",
      advice: "Check the host's load, CPU limits, disk and network.\(setting)")
  }
}

extension JournalEvent {
  package init(sentinel: NodeAddress, isVoteOnly: Bool) {
    self.init(
      .nodeSpeedChanged,
      isVoteOnly
        ? "raised the quorum of sentinel \(sentinel), whose host has a slow node, so that it only votes"
        : "restored the quorum of sentinel \(sentinel)",
      priority: .notice, fields: [("HOLDFAST_SENTINEL", "\(sentinel)")])
  }

  package init(node: NodeAddress, isSlow: Bool) {
    self.init(
      .nodeSpeedChanged,
      "node \(node) is \(isSlow ? "much slower than the other nodes" : "no longer marked as slow")",
      priority: isSlow ? .warning : .notice, fields: [("HOLDFAST_NODE", "\(node)")])
  }
}
