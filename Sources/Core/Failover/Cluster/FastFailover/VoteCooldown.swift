// SPDX-License-Identifier: Apache-2.0

/// Remembers which masters were replaced recently.
///
/// After voting to replace a master, a node refuses to do so again for twice `cluster-node-timeout`
/// (`cluster.c`, `clusterSendFailoverAuthIfNeeded`). A replica that loses such an election cannot
/// stand again for twice as long, which would prolong the outage.
package struct VoteCooldown {
  /// For the recommended timeout. Holdfast's user may not be allowed to read the actual one.
  package static let milliseconds: Int64 = 10_000

  private var masterIDs: [String] = []
  private var replacedAt: [String: Int64] = [:]

  mutating func update(masterIDs current: [String], at now: Int64) {
    if current != masterIDs {
      for id in Set(masterIDs).subtracting(current) { replacedAt[id] = now }
    }
    masterIDs = current
    replacedAt = replacedAt.filter { now - $0.value < Self.milliseconds }
  }

  func applies(to masterID: String) -> Bool { replacedAt[masterID] != nil }
}
