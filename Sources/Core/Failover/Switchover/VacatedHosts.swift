// SPDX-License-Identifier: Apache-2.0

/// The hosts that have lost a master, and should not get one back yet.
///
/// A healthy master was replaced by an operator, or by its guard before a stop. Its host is spared
/// until that node has restarted or been down. After a fault, a host is spared only if it has had
/// other faults recently, because the cluster cannot lose a host until its masters are spread.
struct VacatedHosts {
  private struct Entry {
    let node: PlacementFacts.Node
    let since: Int64
    var answeredAt: Int64
  }

  static let milliseconds: Int64 = 600_000
  /// A shorter silence may be a stall.
  private static let downMilliseconds: Int64 = 10_000

  /// For how long a host is spared after its first, second, third and later faults in ten minutes.
  private static let backoffMilliseconds: [Int64] = [0, 30_000, 120_000, 480_000]

  private var entries: [String: Entry] = [:]
  /// When each host has lost a master to a fault.
  private var faults: [String: [Int64]] = [:]
  /// The hosts that have not gained a master since their last fault. Losing another master counts
  /// as the same fault.
  private var failing: Set<String> = []
  private var hasStarted = false

  func contains(_ host: String, at now: Int64) -> Bool {
    guard let times = faults[host], let last = times.last else { return entries[host] != nil }
    return entries[host] != nil || now - last < Self.backoffMilliseconds[times.count - 1]
  }

  mutating func handedOver(_ node: PlacementFacts.Node, now: Int64) {
    entries[node.address.host] = Entry(node: node, since: now, answeredAt: now)
  }

  mutating func failed(_ node: PlacementFacts.Node, now: Int64) {
    let host = node.address.host
    let recent = faults[host, default: []].dropLast(failing.insert(host).inserted ? 0 : 1)
      .filter { now - $0 < Self.milliseconds }
    faults[host] = (recent + [now]).suffix(Self.backoffMilliseconds.count)
    entries[host] = nil
  }

  mutating func promoted(_ node: PlacementFacts.Node) { failing.remove(node.address.host) }

  mutating func update(_ facts: PlacementFacts, now: Int64) {
    let replicas = facts.replicas
    if !hasStarted {
      // A daemon that has just started does not know why a host has no master. Unless the host's
      // node has started recently, it assumes a deliberate handover.
      let used = Set(facts.shards.map(\.master.address.host))
      for node in replicas where node.uptimeMilliseconds > Self.milliseconds {
        if !used.contains(node.address.host) { handedOver(node, now: now) }
      }
      hasStarted = !replicas.isEmpty && replicas.allSatisfy { $0.runID != nil || $0.isDown }
    }
    faults = faults.filter { now - ($0.value.last ?? now) < Self.milliseconds }
    failing.formIntersection(faults.keys)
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
