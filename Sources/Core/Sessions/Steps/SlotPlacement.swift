// SPDX-License-Identifier: Apache-2.0
import RESP

/// The slots that each master of a cluster owns, while none is being migrated.
///
/// A migration can move keys from a master that a scan has yet to reach to one that it has passed.
/// A scan is complete only if the placement is the same before and after it.
struct SlotPlacement: Sendable, Equatable {
  /// Slot ranges by node id.
  private let slots: [String: [String]]

  /// Parses the joined `CLUSTER NODES` replies of the masters that are scanned. Returns nil if a
  /// slot is being migrated, or belongs to a master that is not among them.
  init?(nodes: String) {
    var asked: [String: [String]] = [:]
    var owners: Set<String> = []
    for line in nodes.split(whereSeparator: \.isNewline) {
      let fields: [String] = line.split(separator: " ").map { String($0) }
      guard fields.count > 8 else { continue }
      let ranges = Array(fields[8...])
      if ranges.contains(where: { $0.hasPrefix("[") }) { return nil }
      owners.insert(fields[0])
      if fields[2].hasPrefix("myself") { asked[fields[0]] = ranges }
    }
    guard !asked.isEmpty, owners.count == asked.count else { return nil }
    slots = asked
  }
}

extension Procedure {
  /// Asks the masters themselves, because the worker's slot map lags and omits open slots.
  mutating func readPlacement(then next: @escaping Then<SlotPlacement?>) -> SessionStep {
    send([.askingMasters("CLUSTER", "NODES")]) { work, replies in
      next(&work, SlotPlacement(nodes: replies[0].text ?? ""))
    }
  }
}
