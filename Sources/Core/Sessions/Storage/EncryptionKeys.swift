// SPDX-License-Identifier: Apache-2.0
import Crypto
import RESP

/// The keys that encrypt session data in Redis. The first key writes, and all of them read. Without
/// keys, data is stored unencrypted.
///
/// They keep data out of dumps, `MONITOR` and backups. Anyone who can write to Redis can still copy
/// data between sessions: the ciphertext is not bound to an id, because a regeneration copies it
/// unchanged.
package struct EncryptionKeys: Sendable, Equatable, CustomStringConvertible {
  /// One key, of 64 hexadecimal digits.
  package struct Key: Sendable, Equatable {
    /// Prefixed to the ciphertext to identify the key.
    fileprivate let name: [UInt8]
    fileprivate let data: SymmetricKey
    /// The key from which nonces are derived.
    fileprivate let nonces: SymmetricKey

    /// Nil for anything but 64 hexadecimal digits.
    package init?(hexadecimal text: String) {
      let digits = Array(text.utf8)
      guard digits.count == 64 else { return nil }
      var secret: [UInt8] = []
      for position in stride(from: 0, to: digits.count, by: 2) {
        guard let high = Character(UnicodeScalar(digits[position])).hexDigitValue,
          let low = Character(UnicodeScalar(digits[position + 1])).hexDigitValue
        else { return nil }
        secret.append(UInt8(high << 4 | low))
      }
      func derive(_ purpose: String, bytes count: Int) -> SymmetricKey {
        HKDF<SHA256>.deriveKey(
          inputKeyMaterial: SymmetricKey(data: secret), info: Array(purpose.utf8),
          outputByteCount: count)
      }
      name = derive("holdfast name 1", bytes: 4).withUnsafeBytes { Array($0) }
      data = derive("holdfast data 1", bytes: 32)
      nonces = derive("holdfast nonces 1", bytes: 32)
    }
  }

  private let all: [Key]
  private let writer: Key?

  /// The first key writes. If `isWriting` is false none does, so that all hosts can learn a key
  /// before any host uses it.
  package init(_ all: [Key] = [], isWriting: Bool = true) {
    self.all = all
    writer = isWriting ? all.first : nil
  }

  /// Whether new data is encrypted.
  var isWriting: Bool { writer != nil }

  /// Shows only the number of keys.
  package var description: String { "\(all.count) keys" }

  /// The prefix of all encrypted data. Plain data with this prefix is always compressed, so the
  /// prefix is unambiguous.
  static let mark: [UInt8] = [0x00, 0x68, 0x66, 0x65]
  private static let headBytes = 8
  /// The header, the AES-GCM nonce and the tag.
  private static let sealedBytesMin = headBytes + 12 + 16

  /// Encrypts with the first key. The result is deterministic for a session and its data, because a
  /// write that changes nothing must keep the version.
  func seal(_ plain: StoredData, of session: [UInt8]) -> StoredData {
    guard let key = writer else { return plain }
    var code = HMAC<SHA256>(key: key.nonces)
    code.update(data: session)
    code.update(data: [0])
    code.update(data: plain.bytes)
    // Both fail only for an invalid key or nonce length.
    guard let nonce = try? AES.GCM.Nonce(data: Array(code.finalize().prefix(12))),
      let sealed = try? AES.GCM.seal(plain.bytes, using: key.data, nonce: nonce).combined
    else { preconditionFailure("a nonce has 12 bytes, and a key 32") }
    var result = plain
    result.bytes = Self.mark + key.name + sealed
    return result
  }

  /// Whether the current key encrypted the data. Without such a key, whether the data is
  /// unencrypted.
  func isCurrent(_ stored: StoredData) -> Bool {
    guard let writer else { return !stored.bytes.starts(with: Self.mark) }
    return stored.bytes.starts(with: Self.mark + writer.name)
  }

  /// Whether data that ``open(_:)`` refused is application data that happens to begin with
  /// ``mark``, which key format 1 stores unescaped. That is certain only if the data is too short
  /// to be encrypted. Longer data may need a key that this host lacks, and must not be returned.
  func isUnescaped(_ stored: StoredData) -> Bool {
    stored.expandedBytes == nil && stored.bytes.count < Self.sealedBytesMin
      && !all.contains { stored.bytes.starts(with: Self.mark + $0.name) }
  }

  /// Reverses ``seal(_:of:)``. Unencrypted data is returned unchanged.
  func open(_ stored: StoredData) throws(StoredData.Damage) -> StoredData {
    guard stored.bytes.starts(with: Self.mark) else { return stored }
    let name = stored.bytes.dropFirst(Self.mark.count).prefix(4)
    guard let key = all.first(where: { $0.name.elementsEqual(name) }) else { throw .keyMissing }
    guard let box = try? AES.GCM.SealedBox(combined: stored.bytes.dropFirst(Self.headBytes)),
      let plain = try? AES.GCM.open(box, using: key.data)
    else { throw .notAuthentic }
    return StoredData(bytes: Array(plain), expandedBytes: stored.expandedBytes)
  }
}
