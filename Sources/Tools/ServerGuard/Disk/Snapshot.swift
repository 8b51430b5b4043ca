// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc

/// Reads a few facts from an RDB file without decoding its values (`rdb.c`, `rdbSaveRio`).
struct Snapshot {
  private static let signatureBytes = 9
  private static let auxiliaryField: UInt8 = 0xFA
  private static let expiry: UInt8 = 0xFC
  private static let clockMarginMilliseconds: Int64 = 60_000
  private static let end: UInt8 = 0xFF
  /// For the reflected CRC-64 with Jones' polynomial (`crc64.c`).
  private static let checksumTable: [UInt64] = (0..<256).map { byte in
    (0..<8).reduce(UInt64(byte)) { sum, _ in sum >> 1 ^ (sum & 1) * 0x95AC_9329_AC4B_C9B5 }
  }

  private let bytes: UnsafeRawBufferPointer
  private var fields: [String: String] = [:]

  /// Returns nil for a file of another kind.
  init?(_ bytes: UnsafeRawBufferPointer) {
    guard bytes.starts(with: "REDIS".utf8) || bytes.starts(with: "VALKEY".utf8) else { return nil }
    self.bytes = bytes
    var rest = Array(bytes.prefix(1024)).dropFirst(Self.signatureBytes)
    while rest.popFirst() == Self.auxiliaryField, let name = Self.popText(&rest),
      let value = Self.popText(&rest)
    {
      fields[name] = value
    }
  }

  /// When the save began, in milliseconds since 1970.
  var time: Int64? { fields["ctime"].flatMap { UInt32($0) }.map { Int64($0) * 1000 } }

  var position: DiskState.Position? {
    guard let id = fields["repl-id"], let offset = fields["repl-offset"].flatMap({ UInt64($0) })
    else { return nil }
    return DiskState.Position(replicationID: id, offset: offset)
  }

  /// Whether the file ends with its checksum, which is zero with `rdbchecksum no`.
  var isIntact: Bool {
    let count = bytes.count - 8
    guard count > Self.signatureBytes, bytes[count - 1] == Self.end else { return false }
    let stored = UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: count, as: UInt64.self))
    guard stored != 0 else { return true }
    let table = Self.checksumTable
    var (sum, index) = (UInt64(0), 0)
    while index < count {
      sum = table[Int(UInt8(truncatingIfNeeded: sum) ^ bytes[index])] ^ sum >> 8
      index += 1
    }
    return sum == stored
  }

  /// The latest time mark of any stamp key. An app's value could look like such a key, so times
  /// well after the save are ignored.
  var timeMark: Int64? {
    guard let base = bytes.baseAddress, let time else { return nil }
    var (latest, start) = (Int64?.none, 0)
    let name = Array(StampKey.name.utf8)
    while let found = memchr(base + start, CInt(name[0]), bytes.count - start) {
      let index = UnsafeRawPointer(found) - base
      start = index + 1
      guard bytes.count - index >= name.count, memcmp(found, name, name.count) == 0,
        let mark = timeMark(ofKeyAt: index, notAfter: time + Self.clockMarginMilliseconds)
      else { continue }
      latest = max(latest ?? mark, mark)
    }
    return latest
  }

  /// The name follows the expiry, up to six bytes for the eviction policy, the type and its length.
  private func timeMark(ofKeyAt index: Int, notAfter limit: Int64) -> Int64? {
    guard index >= 17 else { return nil }
    let key = UnsafeRawBufferPointer(rebasing: bytes[index...].prefix(Int(bytes[index - 1])))
    guard StampKey.matches(bytes: key) else { return nil }
    for distance in [11, 13, 14, 17] where bytes[index - distance] == Self.expiry {
      let expiry = bytes.loadUnaligned(fromByteOffset: index - distance + 1, as: Int64.self)
      let mark = Int64(littleEndian: expiry) &- StampKey.lifetimeMilliseconds
      if (0...limit).contains(mark) { return mark }
    }
    return nil
  }

  /// Decodes a short string, or a number that is not negative.
  private static func popText(_ rest: inout ArraySlice<UInt8>) -> String? {
    guard let first = rest.popFirst(), first < 0x40 || (0xC0...0xC2).contains(first) else {
      return nil
    }
    let body = rest.prefix(first < 0x40 ? Int(first) : 1 << Int(first - 0xC0))
    rest = rest.dropFirst(body.count)
    return first < 0x40
      ? String(decoding: body, as: UTF8.self) : "\(body.reversed().reduce(0) { $0 << 8 | Int($1) })"
  }
}
