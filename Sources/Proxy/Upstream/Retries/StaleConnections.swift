// SPDX-License-Identifier: Apache-2.0

/// Given-up connections that may still hold unread commands. A Redis that hung would run these
/// later: the connections must be ended before anything is sent again to the same process.
struct Predecessors {
  /// The connections by `CLIENT ID`; nil: an id that is not known.
  private(set) var ids: [Int64?] = []
  /// The Redis process that they lead to; for another process the ids mean nothing.
  private(set) var runID: String?
  /// More connections than this are treated as one whose id is not known.
  private static let idsMax = 8

  var isEmpty: Bool { ids.isEmpty }
  var last: Int64?? { ids.last }
  /// Whether all of them can be ended.
  var areNamed: Bool { !ids.contains(nil) }

  mutating func add(_ id: Int64?, runID: String?) {
    self.runID = runID
    if ids.count >= Self.idsMax { ids = [nil] } else { ids.append(id) }
  }

  /// The connections that a new connection to this process must end.
  func toEnd(runID current: String?) -> [Int64?] { runID == nil || runID == current ? ids : [] }

  /// Forgets the connections: they are ended, or their process is.
  mutating func removeAll() { self = Predecessors() }
}
