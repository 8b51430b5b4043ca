// SPDX-License-Identifier: Apache-2.0

/// A master's offset of a few seconds ago, which every healthy replica has acknowledged.
struct SettledOffset {
  /// Replicas acknowledge once a second.
  private static let ageMilliseconds: Int64 = 2000

  private(set) var value: UInt64 = 0
  private var latest: UInt64 = 0
  private var next: (offset: UInt64, seenAt: Int64) = (0, .min / 2)

  mutating func observe(_ offset: UInt64?, at now: Int64) {
    // Only a new offset proves that the acknowledgments in the same reply are recent.
    guard let offset, offset != latest else { return }
    latest = offset
    if now - next.seenAt >= Self.ageMilliseconds { (value, next) = (next.offset, (offset, now)) }
  }
}
