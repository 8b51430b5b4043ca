// SPDX-License-Identifier: Apache-2.0

/// Keeps a stale DNS answer from undoing a move. Caches disagree for a while after a name has
/// moved, so the previous node is used again only if the name keeps leading to it.
struct ReturnDelay {
  private static let delayMilliseconds: Int64 = 2000
  /// How long after a move an answer that names the previous node is considered suspect.
  private static let suspectMilliseconds: Int64 = 300_000

  private var previous: (runID: String, leftAt: Int64)?
  private var firstFoundAt: Int64?

  mutating func moved(from runID: String, at now: Int64) {
    previous = (runID, now)
    firstFoundAt = nil
  }

  /// The name led to the node in use.
  mutating func foundCurrent() { firstFoundAt = nil }

  /// Records that the name led to another node, and returns whether to ignore that for now.
  mutating func holdsBack(_ runID: String, at now: Int64) -> Bool {
    guard let previous, runID == previous.runID, now - previous.leftAt < Self.suspectMilliseconds
    else { return false }
    let since = firstFoundAt ?? now
    firstFoundAt = since
    return now - since < Self.delayMilliseconds
  }
}
