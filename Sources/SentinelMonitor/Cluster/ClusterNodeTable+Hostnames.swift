// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

extension ClusterNodeTable {
  /// Whether a reply to `CLUSTER SLOTS` uses the nodes' host names; nil if it lists no node.
  package func usesHostnames(inSlots reply: RESPValue?) -> Bool? {
    let hostnames = Set(nodes.compactMap(\.hostname))
    // Each range is its first and last slot, followed by its nodes.
    let listed = (reply?.elements ?? []).flatMap { ($0.elements ?? []).dropFirst(2) }
    guard !listed.isEmpty else { return nil }
    return listed.contains { hostnames.contains($0.elements?.first?.text ?? "") }
  }
}
