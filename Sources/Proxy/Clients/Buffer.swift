// SPDX-License-Identifier: Apache-2.0
import RESP

// Growing and shrinking buffers. Copying many megabytes stalls all of a worker's clients, and
// unused capacity is not counted by `Budget`.
extension [UInt8] {
  static var largeBytes: Int { 64 << 10 }
  /// A buffer that grows beyond this size reserves the maximum immediately. The kernel commits only
  /// the pages that are written.
  private static var copiedBytesMax: Int { 2 << 20 }
  private static var reservedBytesMax: Int { 64 << 20 }
  /// The capacity that a buffer keeps for reuse. A larger command takes over its buffer.
  static var keptBytesMax: Int { 256 << 10 }

  /// Reserves room for `byteCount` more bytes, plus slack after large contents.
  mutating func makeRoom(for byteCount: Int) {
    let needed = count + Swift.min(byteCount, Self.reservedBytesMax)
    guard needed > capacity, needed >= Self.largeBytes else { return }
    let least = count > Self.copiedBytesMax ? Self.reservedBytesMax : 0
    reserveCapacity(Swift.max(needed, least, 2 * capacity) + Self.largeBytes)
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
