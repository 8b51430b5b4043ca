// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Sessions

/// Ended sessions whose end no replica has yet, though a client was told of it. They are denied on
/// this host, whatever a new master says.
struct Denials {
  private struct Entry {
    let sinceMilliseconds: Int64
    let number: UInt64
  }

  private var entries: [String: Entry] = [:]
  /// Handles in the order they came. Some are not denied any more, or are denied again under a
  /// later number.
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

  /// Denies sessions. Where there are too many, the oldest are dropped. One call adds half of
  /// ``countMax`` at most, so that it cannot drop all the others; sessions beyond that are ended by
  /// the user's epoch alone, once a replica has it.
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
    // Not at each call: many denials end together.
    if order.count > 2 * entries.count + 64 {
      order.removeAll { entries[$0.handle]?.number != $0.number }
    }
  }
}
