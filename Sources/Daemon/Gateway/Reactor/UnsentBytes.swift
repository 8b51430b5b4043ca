// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A socket's output buffer. Only unsent bytes count against a client's limits, so the memory of
/// sent bytes is released as sending progresses, without ever moving a large remainder.
struct UnsentBytes {
  /// A remainder up to this size is copied to a new buffer. For a larger one, the pages that have
  /// been sent are freed in steps of this size.
  private static let stepBytes = 256 << 10

  private var storage: [UInt8] = []
  /// Bytes before this offset have been sent.
  private var offset = 0
  /// Whole pages before this offset have been freed.
  private var freedOffset = 0

  var count: Int { storage.count - offset }
  var isEmpty: Bool { storage.isEmpty }

  init() {}

  /// Takes ownership of a buffer whose first `sentCount` bytes have already been sent.
  init(taking bytes: inout [UInt8], sentCount: Int) {
    swap(&storage, &bytes)
    removeFirst(sentCount)
  }

  func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
    storage.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[offset...])) }
  }

  mutating func append(_ bytes: UnsafeRawBufferPointer) {
    // Compact first, because growing the array would also copy the bytes already sent.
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
