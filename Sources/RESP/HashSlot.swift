// SPDX-License-Identifier: Apache-2.0

/// One of the 16,384 parts of a cluster's key space.
package struct HashSlot: Hashable, Comparable, Sendable, CustomStringConvertible {
  package static let count = 16_384

  package let index: Int

  /// Returns nil if the index is out of range.
  package init?(index: Int) {
    guard (0..<Self.count).contains(index) else { return nil }
    self.index = index
  }

  /// The slot of a key: the CRC-16 (XMODEM) of its hash tag, or of the whole key if it has none.
  package init(key: UnsafeRawBufferPointer) {
    var crc: UInt16 = 0
    Self.crcTable.withUnsafeBufferPointer { table in
      for byte in Self.hashTag(of: key) ?? key {
        crc = crc << 8 ^ table[Int(UInt8(truncatingIfNeeded: crc >> 8) ^ byte)]
      }
    }
    index = Int(crc) % Self.count
  }

  package init(key: some Sequence<UInt8>) {
    self = Array(key).withUnsafeBytes { HashSlot(key: $0) }
  }

  /// The bytes between the first `{` and the next `}`; nil if there are none.
  package static func hashTag(of key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
    guard let open = key.firstIndex(of: UInt8(ascii: "{")),
      let close = key[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
    else { return nil }
    return UnsafeRawBufferPointer(rebasing: key[(open + 1)..<close])
  }

  /// A hash tag, without braces, that places a key in this slot.
  ///
  /// A CRC is linear, so the tag is the XOR of the patterns for the slot's bits. Each of its four
  /// characters encodes four bits.
  package var tag: String {
    let bits = Self.tagPatterns.indices.reduce(Self.tagOfSlotZero) { bits, bit in
      index >> bit & 1 == 1 ? bits ^ Self.tagPatterns[bit] : bits
    }
    return String(decoding: [12, 8, 4, 0].map { UInt8(0x40 | bits >> $0 & 15) }, as: UTF8.self)
  }

  package var description: String { String(index) }

  package static func < (left: HashSlot, right: HashSlot) -> Bool { left.index < right.index }

  private static let crcTable: [UInt16] = (0..<256).map { (byte: UInt16) in
    (0..<8).reduce(byte << 8) { crc, _ in crc & 0x8000 == 0 ? crc << 1 : crc << 1 ^ 0x1021 }
  }

  private static let tagOfSlotZero = 0x1bf2
  private static let tagPatterns = [
    0x1afa, 0x06ed, 0x277b, 0x110c, 0x2a91, 0x39c0, 0x1f63, 0x277f, 0x1104, 0x2208, 0x1bea, 0x04cd,
    0x233b, 0x198c,
  ]
}
