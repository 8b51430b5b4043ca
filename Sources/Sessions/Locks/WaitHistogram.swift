// SPDX-License-Identifier: Apache-2.0

/// How long waits took, in buckets that are fine around the time of a failover.
public struct WaitHistogram: Sendable, Equatable {
  /// Upper bounds of the buckets.
  public static let boundsMilliseconds: [Int64] = [
    1, 5, 10, 50, 100, 200, 300, 500, 1_000, 1_500, 2_000, 3_000, 5_000, 10_000, 15_000, 30_000,
  ]

  /// Waits no longer than each of ``boundsMilliseconds``, and longer than the one before.
  private var counts = [UInt64](repeating: 0, count: boundsMilliseconds.count)
  /// All waits.
  public private(set) var count: UInt64 = 0
  /// Their sum.
  public private(set) var sumMilliseconds: UInt64 = 0

  /// No waits yet.
  public init() {}

  /// Waits no longer than each of ``boundsMilliseconds``.
  public var cumulative: [UInt64] {
    var sum: UInt64 = 0
    return counts.map {
      sum += $0
      return sum
    }
  }

  /// Adds a wait.
  public mutating func add(_ milliseconds: Int64) {
    let milliseconds = max(0, milliseconds)
    count += 1
    sumMilliseconds &+= UInt64(milliseconds)
    if let place = Self.boundsMilliseconds.firstIndex(where: { milliseconds <= $0 }) {
      counts[place] += 1
    }
  }

  /// Adds others' waits.
  public static func += (left: inout WaitHistogram, right: WaitHistogram) {
    left.count += right.count
    left.sumMilliseconds &+= right.sumMilliseconds
    for place in left.counts.indices { left.counts[place] += right.counts[place] }
  }
}
