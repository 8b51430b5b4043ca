// SPDX-License-Identifier: Apache-2.0
import Crypto

/// Encrypts a successor's id, so that only a client with the old id can read it. Redis cannot.
enum Seal {
  private static let purpose = Array("holdfast successor 1".utf8)

  /// Uses AES-GCM with a key derived from the old id. Returns nil unless `nonce` has 12 bytes,
  /// which must be random.
  static func seal(_ new: SessionID, under old: SessionID, nonce: [UInt8]) -> [UInt8]? {
    guard let nonce = try? AES.GCM.Nonce(data: nonce),
      let box = try? AES.GCM.seal(new.text, using: key(of: old), nonce: nonce),
      let combined = box.combined
    else { return nil }
    return [UInt8](combined)
  }

  /// Returns nil if the value is damaged or was sealed under another id.
  static func open(_ sealed: [UInt8], under old: SessionID) -> SessionID? {
    guard let box = try? AES.GCM.SealedBox(combined: sealed),
      let text = try? AES.GCM.open(box, using: key(of: old))
    else { return nil }
    return SessionID([UInt8](text))
  }

  private static func key(of old: SessionID) -> SymmetricKey {
    HKDF<SHA256>.deriveKey(
      inputKeyMaterial: SymmetricKey(data: old.text), info: purpose, outputByteCount: 32)
  }
}
