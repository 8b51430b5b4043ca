// SPDX-License-Identifier: Apache-2.0

/// The hosts that gave up a master on purpose, and should not get one back yet.
///
/// A node that loses the role but keeps running was replaced by an operator, by its guard before a
/// stop, or because it was slow. Its host is spared until that node has restarted or been down.
struct VacatedHosts {
  private struct Entry {
    let node: PlacementFacts.Node
    let since: Int64
    var answeredAt: Int64
  }

  static let milliseconds: Int64 = 600_000
  /// A shorter silence may be a stall.
  private static let downMilliseconds: Int64 = 10_000

  private var entries: [String: Entry] = [:]
  private var hasStarted = false

  func contains(_ host: String) -> Bool { entries[host] != nil }

  mutating func add(_ node: PlacementFacts.Node, now: Int64) {
    entries[node.address.host] = Entry(node: node, since: now, answeredAt: now)
  }

  mutating func update(_ facts: PlacementFacts, now: Int64) {
    let replicas = facts.replicas
    if !hasStarted {
      // A new daemon has not seen why a host has no master. Only a recent boot explains it.
      let used = Set(facts.shards.map(\.master.address.host))
      for node in replicas where node.uptimeMilliseconds > Self.milliseconds {
        if !used.contains(node.address.host) { add(node, now: now) }
      }
      hasStarted = !replicas.isEmpty && replicas.allSatisfy { $0.runID != nil || $0.isDown }
    }
    entries = entries.compactMapValues { entry -> Entry? in
      var entry = entry
      let node = replicas.first { $0.address == entry.node.address }
      if node?.isDown != true { entry.answeredAt = now }
      let hasRestarted = node?.runID != nil && node?.runID != entry.node.runID
      let isOver =
        now - entry.since >= Self.milliseconds || now - entry.answeredAt >= Self.downMilliseconds
      return hasRestarted || isOver ? nil : entry
    }
  }
}
