// SPDX-License-Identifier: Apache-2.0
import Cryptography

/// Encrypts a successor's id, so that only a client with the old id can read it. Redis cannot.
enum Seal {
  /// Uses AES-GCM with a key derived from the old id. `nonce` must be 12 random bytes.
  static func seal(_ new: SessionID, under old: SessionID, nonce: [UInt8]) -> [UInt8] {
    key(of: old).seal(new.text, nonce: nonce)
  }

  /// Returns nil if the value is damaged or was sealed under another id.
  static func open(_ sealed: [UInt8], under old: SessionID) -> SessionID? {
    key(of: old).open(sealed[...]).flatMap { SessionID($0) }
  }

  private static func key(of old: SessionID) -> SecretKey {
    SecretKey(derivedFrom: old.text, purpose: "holdfast successor 1")
  }
}
