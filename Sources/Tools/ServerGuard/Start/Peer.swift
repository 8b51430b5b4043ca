// SPDX-License-Identifier: Apache-2.0
import Failover

/// Another node, as a starting node's guard sees it.
enum Peer: Sendable {
  case running(NodeReport)
  /// The node's guard is delaying its start.
  case waiting(Beacon)
  /// Redis runs, but does not report its state. The text names the node and the failure.
  case unreadable(String)
  case silent(String)

  /// A guard of another deployment counts as silent, because it knows nothing about the node that
  /// is expected at this address.
  static func foreignGuard(at address: NodeAddress) -> Self {
    .silent("\(address) does not answer (a guard of another deployment has that address)")
  }

  var report: NodeReport? { if case .running(let report) = self { report } else { nil } }
  var beacon: Beacon? { if case .waiting(let beacon) = self { beacon } else { nil } }
  /// The data of a waiting node that takes part in the comparison.
  var disk: DiskState? { beacon?.stage == .ready ? beacon?.disk : nil }
  var isYielding: Bool { beacon?.stage == .yielding }
  /// Whether the shard has to do without this node's data.
  var isMissing: Bool { silence != nil || isYielding }
  var isUnreadable: Bool { if case .unreadable = self { true } else { false } }

  var silence: String? {
    switch self {
    case .unreadable(let text), .silent(let text): text
    case .running, .waiting: nil
    }
  }
}
