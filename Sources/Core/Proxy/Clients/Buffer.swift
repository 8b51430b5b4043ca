// SPDX-License-Identifier: Apache-2.0
import RESP

// Growing and shrinking buffers. Copying many megabytes stalls all of a worker's clients, and
// unused capacity is not counted by `Budget`.
extension [UInt8] {
  static var largeBytes: Int { 64 << 10 }
  private static var reservedBytesMax: Int { 64 << 20 }
  /// The capacity that a buffer keeps for reuse. A larger command takes over its buffer.
  static var keptBytesMax: Int { 256 << 10 }

  /// Reserves room for `byteCount` more bytes, plus slack after large contents.
  mutating func makeRoom(for byteCount: Int) {
    let needed = count + Swift.min(byteCount, Self.reservedBytesMax)
    guard needed > capacity, needed >= Self.largeBytes else { return }
    reserveCapacity(Swift.max(needed, 2 * capacity) + Self.largeBytes)
  }

  /// Reserves the size that a client has announced once a quarter of it has arrived, which avoids
  /// the largest copies. An announcement alone must not use up the address space.
  mutating func makeRoom(forAnnounced totalBytes: Int) {
    if totalBytes > count, count >= totalBytes / 4 { makeRoom(for: totalBytes - count) }
  }

  /// Like `removeFirst`, but a large buffer also frees the memory.
  mutating func releaseFirst(_ byteCount: Int) {
    if capacity > Self.keptBytesMax {
      self = withUnsafeBytes { Array($0[byteCount...]) }
    } else {
      removeFirst(byteCount)
    }
  }

  /// Encodes a command.
  static func command(_ arguments: [String]) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.writeCommand(arguments)
    return bytes
  }
}
