// SPDX-License-Identifier: Apache-2.0
import Crypto
import RESP

/// The keys of sessions' data in Redis: the first one writes, all of them read. Without keys data
/// are written as they are.
///
/// They keep dumps, `MONITOR` and backups from showing data. Who may write to Redis can still put
/// one session's data into another: a session keeps its data when it gets a new id, and Redis,
/// which moves them, has no key.
public struct EncryptionKeys: Sendable, Equatable, CustomStringConvertible {
  /// One key, of 64 hexadecimal digits.
  public struct Key: Sendable, Equatable {
    /// Stands before what the key has written, to find it again.
    fileprivate let name: [UInt8]
    fileprivate let data: SymmetricKey
    /// Where nonces come from.
    fileprivate let nonces: SymmetricKey

    /// Nil for anything but 64 hexadecimal digits.
    public init?(hexadecimal text: String) {
      let digits = Array(text.utf8)
      guard digits.count == 64 else { return nil }
      var secret: [UInt8] = []
      for place in stride(from: 0, to: digits.count, by: 2) {
        guard let high = Character(UnicodeScalar(digits[place])).hexDigitValue,
          let low = Character(UnicodeScalar(digits[place + 1])).hexDigitValue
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

  /// The first one writes, or none yet: so hosts learn to read before the first one of them writes.
  public init(_ all: [Key] = [], isWriting: Bool = true) {
    self.all = all
    writer = isWriting ? all.first : nil
  }

  /// Whether data are encrypted from now on.
  var isWriting: Bool { writer != nil }

  /// How many there are, and nothing else of them.
  public var description: String { "\(all.count) keys" }

  /// Before all that is encrypted. Data that begin so are compressed, whatever their size: thus
  /// nothing else in Redis does.
  static let mark: [UInt8] = [0x00, 0x68, 0x66, 0x65]
  private static let headBytes = 8
  /// The header, the AES-GCM nonce and the tag.
  private static let sealedBytesMin = headBytes + 12 + 16

  /// Encrypted by the first key. The same data of the same session give the same bytes, as a write
  /// that changes nothing makes no new version.
  func seal(_ plain: StoredData, of session: [UInt8]) -> StoredData {
    guard let key = writer else { return plain }
    var code = HMAC<SHA256>(key: key.nonces)
    code.update(data: session)
    code.update(data: [0])
    code.update(data: plain.bytes)
    // Both can only fail for lengths that these are not of.
    guard let nonce = try? AES.GCM.Nonce(data: Array(code.finalize().prefix(12))),
      let sealed = try? AES.GCM.seal(plain.bytes, using: key.data, nonce: nonce).combined
    else { preconditionFailure("a nonce has 12 bytes, and a key 32") }
    var result = plain
    result.bytes = Self.mark + key.name + sealed
    return result
  }

  /// Whether the key that writes now has written it; without one: whether it is not encrypted.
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

  /// As it was before ``seal(_:of:)``; what was written without a key stays as it is.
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
