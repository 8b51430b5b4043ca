// SPDX-License-Identifier: Apache-2.0
import RESP

/// A key on each master of the cluster that proves that only the migration has written there. Only
/// then may a repeated run delete the master's keys.
///
/// It records the master's write counters, and is updated ahead of each batch, so it stays valid
/// wherever a run is interrupted. Any other write, a restart or a failover invalidates it.
struct CopyMarker: Equatable {
  /// What a master of the cluster holds.
  enum Contents: Equatable {
    case nothing
    case earlierCopy
    /// Keys that must not be deleted, and the reason, as the rest of a sentence about the master.
    case protected(String)
  }

  static let lifetimeMilliseconds: Int64 = 7 * 86_400_000

  /// The source's replication ID.
  let sourceID: String
  /// The ``ServerState/termID`` of the cluster's master, whose counters these are.
  let termID: String
  let otherWrites: Int64
  /// The number of `RESTORE` calls after the marker was written, up to that after its batch.
  var restores: ClosedRange<Int64>

  static func key(in slot: HashSlot) -> [UInt8] { Array("holdfast:migration:{\(slot.tag)}".utf8) }

  /// The counters after the batch.
  var finalWrites: ServerState.Writes { .init(restores: restores.upperBound, others: otherWrites) }

  /// Accounts for one `RESTORE` of the marker itself, followed by those of a batch.
  mutating func advance(keyCount: Int) {
    let first = restores.upperBound &+ 1
    restores = first...max(first, first &+ Int64(keyCount))
  }

  static func contents(
    of master: ServerState, marker: CopyMarker?, source: ServerState
  ) -> Contents {
    guard master.keyCounts.values.contains(where: { $0 != 0 }) else { return .nothing }
    guard let marker else { return .protected("holds keys that no recent migration wrote") }
    guard marker.termID == master.termID else {
      return .protected(
        "has restarted or failed over since the last copy, so apps may have used it")
    }
    guard marker.otherWrites == master.writes.others,
      marker.restores.contains(master.writes.restores)
    else { return .protected("has been written to since the last copy") }
    guard source.replicationIDs.contains(marker.sourceID) else {
      return .protected("holds a copy of another source, or from before the source restarted")
    }
    return .earlierCopy
  }
}

extension CopyMarker {
  private static let format = "holdfast-migration-1"

  /// The state of an empty master, before the first ``advance(keyCount:)``.
  init(empty master: ServerState, source: ServerState) {
    self.init(
      sourceID: source.replicationIDs.first ?? "", termID: master.termID,
      otherWrites: master.writes.others, restores: master.writes.restores...master.writes.restores)
  }

  init?(_ text: String) {
    let fields = text.split(separator: " ").map(String.init)
    guard fields.count == 6, fields[0] == Self.format, let others = Int64(fields[3]),
      let first = Int64(fields[4]), let last = Int64(fields[5]), first <= last
    else { return nil }
    self.init(sourceID: fields[1], termID: fields[2], otherWrites: others, restores: first...last)
  }

  var text: String {
    "\(Self.format) \(sourceID) \(termID) \(otherWrites) \(restores.lowerBound) \(restores.upperBound)"
  }
}
