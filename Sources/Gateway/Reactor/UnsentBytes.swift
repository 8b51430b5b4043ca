// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Bytes that wait for a socket. Only these count against a client's limits, so the memory of those
/// that are sent goes back to the system on the way, and a large rest is never moved for that.
struct UnsentBytes {
  /// A rest up to this size is copied; in front of a larger one, pages are freed in such steps.
  private static let stepBytes = 256 << 10

  private var storage: [UInt8] = []
  /// Bytes before this are sent.
  private var offset = 0
  /// Whole pages before this are freed.
  private var freedOffset = 0

  var count: Int { storage.count - offset }
  var isEmpty: Bool { storage.isEmpty }

  init() {}

  /// Takes a buffer over, of which `sentCount` bytes are sent.
  init(taking bytes: inout [UInt8], sentCount: Int) {
    swap(&storage, &bytes)
    removeFirst(sentCount)
  }

  func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
    storage.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[offset...])) }
  }

  mutating func append(_ bytes: UnsafeRawBufferPointer) {
    // Growing would copy the sent bytes too.
    if offset > 0, storage.count + bytes.count > storage.capacity { compact() }
    storage.append(contentsOf: bytes)
  }

  mutating func removeFirst(_ sentCount: Int) {
    precondition(sentCount <= count)
    offset += sentCount
    if count <= min(offset, Self.stepBytes) {
      compact()
    } else if offset - freedOffset >= Self.stepBytes {
      freeSentPages()
    }
  }

  private mutating func compact() {
    storage = withUnsafeBytes { Array($0) }
    (offset, freedOffset) = (0, 0)
  }

  private mutating func freeSentPages() {
    let (page, sent) = (Int(getpagesize()), freedOffset..<offset)
    freedOffset = storage.withUnsafeMutableBytes { bytes in
      let base = Int(bitPattern: bytes.baseAddress)
      let first = (base + sent.lowerBound + page - 1) / page * page
      let end = (base + sent.upperBound) / page * page
      madvise(UnsafeMutableRawPointer(bitPattern: first), end - first, MADV_DONTNEED)
      return end - base
    }
  }
}
