// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Sessions

/// Sessions whose revocation was acknowledged but is not on a replica yet. This host rejects them
/// even if a new master still has them.
struct RevokedSessions {
  private struct Entry {
    let sinceMilliseconds: Int64
    let number: UInt64
  }

  private var entries: [String: Entry] = [:]
  /// Handles in insertion order. An entry is stale if its handle was removed or has a later number.
  private var order: Deque<(handle: String, number: UInt64)> = []
  private var lastNumber: UInt64 = 0
  private let countMax: Int

  init(countMax: Int) {
    self.countMax = countMax
  }

  var isEmpty: Bool { entries.isEmpty }

  func has(_ handle: String, at nowMilliseconds: Int64) -> Bool {
    entries[handle].map { $0.sinceMilliseconds <= nowMilliseconds } ?? false
  }

  /// Adds sessions, dropping the oldest if there are too many. One call adds at most half of
  /// ``countMax``, so that it cannot evict all others. The rest are revoked only by the user's
  /// epoch, once a replica has it.
  mutating func add(_ handles: [String], since time: Int64) {
    for handle in handles.prefix(max(1, countMax / 2)) {
      if let known = entries[handle] {
        entries[handle] = Entry(sinceMilliseconds: time, number: known.number)
        continue
      }
      lastNumber += 1
      entries[handle] = Entry(sinceMilliseconds: time, number: lastNumber)
      order.append((handle, lastNumber))
    }
    while entries.count > countMax, let oldest = order.popFirst() {
      if entries[oldest.handle]?.number == oldest.number { entries[oldest.handle] = nil }
    }
  }

  mutating func remove(_ handles: [String]) {
    for handle in handles { entries[handle] = nil }
    // Compacted lazily, because many revocations end together.
    if order.count > 2 * entries.count + 64 {
      order.removeAll { entries[$0.handle]?.number != $0.number }
    }
  }
}
