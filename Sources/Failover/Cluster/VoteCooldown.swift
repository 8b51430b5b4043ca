// SPDX-License-Identifier: Apache-2.0

/// Remembers which masters were replaced recently.
///
/// After voting to replace a master, a node refuses to do so again for twice `cluster-node-timeout`
/// (`cluster.c`, `clusterSendFailoverAuthIfNeeded`). A replica that loses such an election cannot
/// stand again for twice as long, so a sibling with less data could win the next one.
struct VoteCooldown {
  /// For the recommended timeout. Holdfast's user may not be allowed to read the actual one.
  private static let milliseconds: Int64 = 10_000

  private var masterIDs: Set<String> = []
  private var replacedAt: [String: Int64] = [:]

  mutating func update(masterIDs current: Set<String>, at now: Int64) {
    for id in masterIDs.subtracting(current) { replacedAt[id] = now }
    masterIDs = current
    replacedAt = replacedAt.filter { now - $0.value < Self.milliseconds }
  }

  func applies(to masterID: String) -> Bool { replacedAt[masterID] != nil }
}
