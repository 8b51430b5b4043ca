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
    let bytes = Self.hashTag(of: key) ?? key
    var (crc, position) = (UInt32(0), 0)
    Self.crcTable.withUnsafeBufferPointer { table in
      func entry(_ zeroCount: Int, _ byte: UInt32) -> UInt32 {
        UInt32(table[zeroCount &* 256 &+ Int(byte & 0xFF)])
      }
      // Four bytes at a time ("slicing by 4"), because every command on a cluster needs a slot.
      while position &+ 4 <= bytes.count {
        let next = UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: position, as: UInt32.self))
        let word = next ^ crc << 16
        crc = entry(3, word >> 24) ^ entry(2, word >> 16) ^ entry(1, word >> 8) ^ entry(0, word)
        position &+= 4
      }
      while position < bytes.count {
        crc = crc << 8 & 0xFFFF ^ entry(0, crc >> 8 ^ UInt32(bytes[position]))
        position &+= 1
      }
    }
    index = Int(crc) % Self.count
  }

  package init(key: some Sequence<UInt8>) {
    self = Array(key).withUnsafeBytes { HashSlot(key: $0) }
  }

  /// The bytes between the first `{` and the next `}`; nil if there are none.
  package static func hashTag(of key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
    guard let open = key.firstIndex(of: UInt8(ascii: "{"), from: 0),
      let close = key.firstIndex(of: UInt8(ascii: "}"), from: open), close > open + 1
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

  /// The CRC of each byte, then of each byte followed by one, two and three zero bytes.
  private static let crcTable: [UInt16] = (0..<4 * 256).map { (index: Int) -> UInt16 in
    var crc = UInt16(index % 256) << 8
    for _ in 0..<8 * (1 + index / 256) { crc = crc & 0x8000 == 0 ? crc << 1 : crc << 1 ^ 0x1021 }
    return crc
  }

  private static let tagOfSlotZero = 0x1bf2
  private static let tagPatterns = [
    0x1afa, 0x06ed, 0x277b, 0x110c, 0x2a91, 0x39c0, 0x1f63, 0x277f, 0x1104, 0x2208, 0x1bea, 0x04cd,
    0x233b, 0x198c,
  ]
}
