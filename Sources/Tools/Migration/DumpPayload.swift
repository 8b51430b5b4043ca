// SPDX-License-Identifier: Apache-2.0

/// Values in the format of `DUMP` (`createDumpPayload` in Redis' `cluster.c`).
///
/// Encoding them here makes `RESTORE` the only command that writes keys, which ``CopyMarker``
/// relies on.
enum DumpPayload {
  /// The RDB version of Redis 6.2, which all supported servers read.
  static let oldestVersion = 9

  static func string(_ value: [UInt8]) -> [UInt8] { sealed([0] + sized(value)) }

  static func hash(_ fields: [IndexItem]) -> [UInt8] {
    sealed([4] + length(fields.count) + fields.flatMap { sized($0.member) + sized($0.value) })
  }

  static func sortedSet(_ items: [IndexItem]) -> [UInt8] {
    let body: [UInt8] = items.flatMap { item -> [UInt8] in
      let score = Double(String(decoding: item.value, as: UTF8.self)) ?? 0
      return sized(item.member) + littleEndian(score.bitPattern)
    }
    return sealed([5] + length(items.count) + body)
  }

  /// The RDB version in a payload's footer.
  static func version(of payload: [UInt8]) -> Int? {
    let footer = Array(payload.suffix(10))
    return footer.count == 10 ? Int(footer[0]) | Int(footer[1]) << 8 : nil
  }

  /// Whether a server that writes version `reader` accepts payloads of version `writer`. Valkey
  /// continues at 80 after 11, and rejects the versions in between, which belong to Redis.
  static func isReadable(_ writer: Int, by reader: Int) -> Bool {
    writer <= reader && !(reader >= 80 && (12..<80).contains(writer))
  }

  private static func sized(_ bytes: [UInt8]) -> [UInt8] { length(bytes.count) + bytes }

  /// Always the 32-bit form, which is valid for small lengths too.
  private static func length(_ count: Int) -> [UInt8] {
    [0x80] + littleEndian(UInt32(clamping: count)).reversed()
  }

  private static func littleEndian(_ value: some FixedWidthInteger) -> [UInt8] {
    withUnsafeBytes(of: value.littleEndian) { Array($0) }
  }

  private static func sealed(_ value: [UInt8]) -> [UInt8] {
    let body = value + littleEndian(UInt16(oldestVersion))
    var crc: UInt64 = 0
    for byte in body { crc = crcTable[Int(UInt8(truncatingIfNeeded: crc) ^ byte)] ^ (crc >> 8) }
    return body + littleEndian(crc)
  }

  /// CRC-64 with the reflected Jones polynomial.
  private static let crcTable: [UInt64] = (0..<256).map { (byte: UInt64) -> UInt64 in
    var crc = byte
    for _ in 0..<8 { crc = crc & 1 == 0 ? crc >> 1 : (crc >> 1) ^ 0x95ac_9329_ac4b_c9b5 }
    return crc
  }
}
