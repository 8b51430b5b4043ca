// SPDX-License-Identifier: Apache-2.0

/// Abandoned connections that may still hold unread commands. A hung Redis would run those later,
/// so the connections must be killed before anything is retried on the same process.
struct StaleConnections {
  /// Their `CLIENT ID` values, with nil for an unknown id.
  private(set) var ids: [Int64?] = []
  /// The Redis process for which the ids are valid.
  private(set) var runID: String?
  /// More connections than this are treated as one whose id is not known.
  private static let idsMax = 8

  var isEmpty: Bool { ids.isEmpty }
  var last: Int64?? { ids.last }
  var areIdentified: Bool { !ids.contains(nil) }

  mutating func add(_ id: Int64?, runID: String?) {
    self.runID = runID
    if ids.count >= Self.idsMax { ids = [nil] } else { ids.append(id) }
  }

  /// Returns the connections that a new connection to this process must kill.
  func toEnd(runID current: String?) -> [Int64?] { runID == nil || runID == current ? ids : [] }

  mutating func removeAll() { self = StaleConnections() }
}
