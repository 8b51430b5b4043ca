// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Gateway

@Suite struct UnsentBytesTests {
  /// No byte is 0, which is what a freed page reads as.
  private static let bytes = Array(repeatElement(Array(UInt8(1)...251), count: 8000).joined())

  @Test(arguments: [4095, 4096, 131_072, 262_145, 1_500_000])
  func everyByteLeavesOnceAndInOrder(stepBytes: Int) {
    var buffer = Self.bytes
    var unsent = UnsentBytes(taking: &buffer, sentCount: 7)
    var sent = Array(Self.bytes.prefix(7))
    var hasMore = true
    while !unsent.isEmpty {
      let count = min(stepBytes, unsent.count)
      unsent.withUnsafeBytes { sent += UnsafeRawBufferPointer(rebasing: $0[..<count]) }
      unsent.removeFirst(count)
      if hasMore, sent.count > 1_000_000 {
        Self.bytes.withUnsafeBytes { unsent.append($0) }
        hasMore = false
      }
    }
    let isWhole = sent == Self.bytes + Self.bytes
    #expect(isWhole)
    #expect(!Self.bytes.contains(0), "a buffer that is shared stays as it is")
  }
}
