// SPDX-License-Identifier: Apache-2.0

// How buffers of requests and replies grow and shrink. A copy of many megabytes holds up every
// client of the shard, and memory that a buffer keeps beyond its bytes is in no sum of `Budget`.
extension [UInt8] {
  /// From this size on, a request or a reply is large.
  static var largeBytes: Int { 64 << 10 }
  /// A buffer that grows beyond this size gets room for the largest content at once. The kernel
  /// gives memory only to the pages that are written.
  private static var copiedBytesMax: Int { 2 << 20 }
  private static var reservedBytesMax: Int { 64 << 20 }
  /// A buffer keeps so much room for later use. A command above this size takes its buffer along.
  static var keptBytesMax: Int { 256 << 10 }

  /// Reserves room for `byteCount` more bytes, and for what comes right behind large ones.
  mutating func makeRoom(for byteCount: Int) {
    let needed = count + Swift.min(byteCount, Self.reservedBytesMax)
    guard needed > capacity, needed >= Self.largeBytes else { return }
    let least = count > Self.copiedBytesMax ? Self.reservedBytesMax : 0
    reserveCapacity(Swift.max(needed, least, 2 * capacity) + Self.largeBytes)
  }

  /// Removes the first bytes. A large buffer gives their memory back, which `removeFirst` keeps.
  mutating func releaseFirst(_ byteCount: Int) {
    if capacity > Self.keptBytesMax {
      self = withUnsafeBytes { Array($0[byteCount...]) }
    } else {
      removeFirst(byteCount)
    }
  }
}
