// SPDX-License-Identifier: Apache-2.0

/// Another node, as a starting node's guard sees it.
enum Peer: Sendable {
  case running(NodeReport)
  /// Its guard is holding it back.
  case waiting(Beacon)
  /// Redis runs, but does not report its state. The text names the node and the failure.
  case unreadable(String)
  case silent(String)

  var report: NodeReport? { if case .running(let report) = self { report } else { nil } }
  var beacon: Beacon? { if case .waiting(let beacon) = self { beacon } else { nil } }
  var disk: DiskState? { beacon?.disk }
  var isUnreadable: Bool { if case .unreadable = self { true } else { false } }

  var silence: String? {
    switch self {
    case .unreadable(let text), .silent(let text): text
    case .running, .waiting: nil
    }
  }
}
