// SPDX-License-Identifier: Apache-2.0
import CZlib

/// Session data as Redis stores it: raw or compressed.
package struct StoredData: Sendable, Equatable {
  /// The bytes in Redis.
  var bytes: [UInt8]
  /// The size before compression, or nil if uncompressed. Its presence in the hash marks
  /// compression.
  var expandedBytes: Int?

  /// Why stored data cannot be read.
  enum Damage: Error, Equatable {
    case notZlib
    case tooBig
    /// It is encrypted with a key that is not configured.
    case keyMissing
    case notAuthentic
  }

  /// A fast, non-cryptographic hash: FNV-1a over eight bytes at a time.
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

  /// Compresses data of at least `bytesMin` bytes, if that makes it smaller. Large data takes
  /// several milliseconds.
  package init(
    packing data: [UInt8], from bytesMin: Int = 0,
    level: Int = SessionConfiguration().compressionLevel
  ) {
    bytes = data
    let mustCompress = data.starts(with: EncryptionKeys.mark)
    guard data.count >= bytesMin || mustCompress, let packed = Self.compress(data, level),
      packed.count < data.count || mustCompress
    else { return }
    bytes = packed
    expandedBytes = data.count
  }

  /// Wraps data that was read from Redis.
  init(bytes: [UInt8], expandedBytes: Int?) {
    self.bytes = bytes
    self.expandedBytes = expandedBytes
  }

  /// Decompresses the data. Memory is bounded by `bytesMax`, whatever the stored size says.
  func decompressed(atMost bytesMax: Int) throws(Damage) -> [UInt8] {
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
