// SPDX-License-Identifier: Apache-2.0
import Cryptography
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
    fileprivate let data: SecretKey
    /// The key from which nonces are derived.
    fileprivate let nonces: SecretKey

    /// Nil for anything but 64 hexadecimal digits.
    package init?(hexadecimal text: String) {
      guard let secret = Hexadecimal.bytes(ArraySlice(text.utf8)), secret.count == 32 else {
        return nil
      }
      name = Array(SecretKey(derivedFrom: secret, purpose: "holdfast name 1").bytes.prefix(4))
      data = SecretKey(derivedFrom: secret, purpose: "holdfast data 1")
      nonces = SecretKey(derivedFrom: secret, purpose: "holdfast nonces 1")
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
  private static let sealedBytesMin = headBytes + SecretKey.overheadBytes

  /// Encrypts with the first key. The result is deterministic for a session and its data, because a
  /// write that changes nothing must keep the version.
  func seal(_ plain: StoredData, of session: [UInt8]) -> StoredData {
    guard let key = writer else { return plain }
    let nonce = key.nonces.authenticate(session + [0] + plain.bytes).prefix(SecretKey.nonceLength)
    var result = plain
    result.bytes = Self.mark + key.name + key.data.seal(plain.bytes, nonce: Array(nonce))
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
    guard let plain = key.data.open(stored.bytes.dropFirst(Self.headBytes)) else {
      throw .notAuthentic
    }
    return StoredData(bytes: plain, expandedBytes: stored.expandedBytes)
  }
}
