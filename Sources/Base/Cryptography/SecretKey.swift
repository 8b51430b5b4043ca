// SPDX-License-Identifier: Apache-2.0
internal import CCrypto

/// A key of 256 bits for one purpose.
package struct SecretKey: Sendable, Equatable, CustomStringConvertible {
  package static let nonceLength = 12
  private static let tagLength = 16
  /// How much longer a sealed message is than its plain text.
  package static let overheadBytes = nonceLength + tagLength

  package let bytes: [UInt8]

  /// Derives the key with HKDF-SHA256 and no salt (RFC 5869).
  package init(derivedFrom secret: [UInt8], purpose: String) {
    let extracted = Digest.hmac(secret, key: [UInt8](repeating: 0, count: 32))
    bytes = Digest.hmac(Array(purpose.utf8) + [1], key: extracted)
  }

  /// Omits the key.
  package var description: String { "SecretKey" }

  /// The message's HMAC-SHA256.
  package func authenticate(_ message: [UInt8]) -> [UInt8] { Digest.hmac(message, key: bytes) }

  /// Encrypts with AES-GCM, and returns the nonce, the ciphertext and the tag.
  ///
  /// - Parameter nonce: ``nonceLength`` bytes, which this key never uses for another message.
  package func seal(_ plain: [UInt8], nonce: [UInt8]) -> [UInt8] {
    precondition(nonce.count == Self.nonceLength)
    var tag = [UInt8](repeating: 0, count: Self.tagLength)
    guard let encrypted = run(plain[...], nonce: nonce, tag: &tag, isSealing: true) else {
      preconditionFailure("libcrypto has failed")
    }
    return nonce + encrypted + tag
  }

  /// Reverses ``seal(_:nonce:)``. Returns nil if the message is damaged or needs another key.
  package func open(_ sealed: ArraySlice<UInt8>) -> [UInt8]? {
    guard sealed.count >= Self.overheadBytes else { return nil }
    var tag = Array(sealed.suffix(Self.tagLength))
    return run(
      sealed.dropFirst(Self.nonceLength).dropLast(Self.tagLength),
      nonce: Array(sealed.prefix(Self.nonceLength)), tag: &tag, isSealing: false)
  }

  /// Sealing writes the tag, and opening verifies it.
  private func run(_ input: ArraySlice<UInt8>, nonce: [UInt8], tag: inout [UInt8], isSealing: Bool)
    -> [UInt8]?
  {
    let context = EVP_CIPHER_CTX_new()
    defer { EVP_CIPHER_CTX_free(context) }
    require(context == nil ? 0 : 1)
    require(
      EVP_CipherInit_ex(context, Algorithm.aes256GCM.pointer, nil, bytes, nonce, isSealing ? 1 : 0))
    var output = [UInt8](repeating: 0, count: input.count)
    var length: Int32 = 0
    input.withUnsafeBufferPointer {
      require(EVP_CipherUpdate(context, &output, &length, $0.baseAddress, Int32($0.count)))
    }
    let tagLength = Int32(tag.count)
    if !isSealing { require(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, tagLength, &tag)) }
    // GCM is a stream cipher, so this writes nothing.
    guard EVP_CipherFinal_ex(context, &output, &length) == 1 else { return nil }
    if isSealing { require(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, tagLength, &tag)) }
    return output
  }
}
