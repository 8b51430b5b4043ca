// SPDX-License-Identifier: Apache-2.0

/// A histogram of wait times, with fine buckets around the duration of a failover.
package struct WaitHistogram: Sendable, Equatable {
  /// Upper bounds of the buckets.
  package static let boundsMilliseconds: [Int64] = [
    1, 5, 10, 50, 100, 200, 300, 500, 1_000, 1_500, 2_000, 3_000, 5_000, 10_000, 15_000, 30_000,
  ]

  /// The count of each bucket, not cumulative.
  private var counts = [UInt64](repeating: 0, count: boundsMilliseconds.count)
  /// The number of waits.
  package private(set) var count: UInt64 = 0
  /// The total wait time.
  package private(set) var sumMilliseconds: UInt64 = 0

  /// Creates an empty histogram.
  package init() {}

  /// Waits no longer than each of ``boundsMilliseconds``.
  package var cumulative: [UInt64] {
    var sum: UInt64 = 0
    return counts.map {
      sum += $0
      return sum
    }
  }

  /// Adds a wait.
  package mutating func add(_ milliseconds: Int64) {
    let milliseconds = max(0, milliseconds)
    count += 1
    sumMilliseconds &+= UInt64(milliseconds)
    if let position = Self.boundsMilliseconds.firstIndex(where: { milliseconds <= $0 }) {
      counts[position] += 1
    }
  }

  /// Merges another histogram into this one.
  package static func += (left: inout WaitHistogram, right: WaitHistogram) {
    left.count += right.count
    left.sumMilliseconds &+= right.sumMilliseconds
    for position in left.counts.indices { left.counts[position] += right.counts[position] }
  }
}
