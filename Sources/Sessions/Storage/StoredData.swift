// SPDX-License-Identifier: Apache-2.0
import CZlib

/// Data as Redis holds them: raw, or deflated.
public struct StoredData: Sendable, Equatable {
  /// The bytes in Redis.
  var bytes: [UInt8]
  /// The size before compression; nil where they are raw. That is also the marker in the hash.
  var expandedBytes: Int?

  /// What cannot be unpacked.
  enum Damage: Error, Equatable {
    case notZlib
    case tooBig
    /// It is encrypted by a key that nobody named.
    case keyMissing
    case notAuthentic
  }

  /// Nearly always another one for other data: FNV-1a over eight bytes at a time, for speed.
  var digest: UInt64 {
    bytes.withUnsafeBytes { bytes in
      var digest: UInt64 = 0xcbf2_9ce4_8422_2325
      func add(_ word: UInt64) {
        digest = (digest ^ word) &* 0x100_0000_01b3
        digest ^= digest >> 32
      }
      let rest = bytes.count % 8
      for offset in stride(from: 0, to: bytes.count - rest, by: 8) {
        add(bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
      }
      for byte in bytes.suffix(rest) { add(UInt64(byte)) }
      add(UInt64(bytes.count))
      return digest
    }
  }

  /// Data compressed from `bytesMin` on, where that makes them smaller. That takes some
  /// milliseconds for large ones.
  public init(
    packing data: [UInt8], from bytesMin: Int = 0,
    level: Int = SessionConfiguration().compressionLevel
  ) {
    bytes = data
    let mustPack = data.starts(with: EncryptionKeys.mark)
    guard data.count >= bytesMin || mustPack, let packed = Self.compress(data, level),
      packed.count < data.count || mustPack
    else { return }
    bytes = packed
    expandedBytes = data.count
  }

  /// Data as they were found.
  init(bytes: [UInt8], expandedBytes: Int?) {
    self.bytes = bytes
    self.expandedBytes = expandedBytes
  }

  /// The data. Memory is bounded by `bytesMax`, whatever the stored size says.
  func unpacked(atMost bytesMax: Int) throws(Damage) -> [UInt8] {
    guard let expandedBytes else { return bytes }
    guard expandedBytes <= bytesMax else { throw .tooBig }
    guard expandedBytes > 0 else { throw .notZlib }
    var size = uLongf(expandedBytes)
    var result = Z_OK
    let data = [UInt8](unsafeUninitializedCapacity: expandedBytes) { buffer, count in
      result = bytes.withUnsafeBufferPointer { packed in
        uncompress(buffer.baseAddress, &size, packed.baseAddress, uLong(packed.count))
      }
      count = result == Z_OK ? Int(size) : 0
    }
    guard result == Z_OK, data.count == expandedBytes else { throw .notZlib }
    return data
  }

  private static func compress(_ data: [UInt8], _ level: Int) -> [UInt8]? {
    let capacity = Int(compressBound(uLong(data.count)))
    var size = uLongf(capacity)
    var result = Z_OK
    let packed = [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
      result = data.withUnsafeBufferPointer { raw in
        compress2(
          buffer.baseAddress, &size, raw.baseAddress, uLong(raw.count), CInt(clamping: level))
      }
      count = result == Z_OK ? Int(size) : 0
    }
    return result == Z_OK ? packed : nil
  }
}
