// SPDX-License-Identifier: Apache-2.0
import RESP

/// The replies to consecutive plain writes that have all succeeded.
struct ReplyBatch {
  var replies: [UInt8] = []
  /// Empty unless the writes were sent in ``SingleEnvelopes``.
  var stamps: [Stamp] = []
  /// Where the link's next reply begins.
  var end: Int

  /// Reads replies that have nothing between them.
  static func peek(
    count: UInt32, in bytes: UnsafeRawBufferPointer, from start: Int, _ scanner: inout ReplyScanner
  ) -> Self? {
    var end = start
    for _ in 0..<count {
      guard let next = scanner.endOfStatusOrNumber(in: bytes, from: end) else { return nil }
      end = next
    }
    return Self(replies: Array(UnsafeRawBufferPointer(rebasing: bytes[start..<end])), end: end)
  }
}

extension ReplyScanner {
  /// Returns nil for an incomplete reply or one of another type, and keeps no state about it.
  @inline(__always)
  mutating func endOfStatusOrNumber(in bytes: UnsafeRawBufferPointer, from start: Int) -> Int? {
    guard start < bytes.count,
      bytes[start] == UInt8(ascii: "+") || bytes[start] == UInt8(ascii: ":"),
      let frame = peekPlain(in: bytes, from: start)
    else {
      reset()
      return nil
    }
    return start + frame.byteCount
  }
}
