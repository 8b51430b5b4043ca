// SPDX-License-Identifier: Apache-2.0
internal import CCrypto

/// Hash functions.
package enum Digest {
  /// For names that Redis computes too. It must protect no secret.
  package static func sha1(_ bytes: UnsafeRawBufferPointer) -> [UInt8] { hash(bytes, .sha1, 20) }

  package static func sha256(_ bytes: [UInt8]) -> [UInt8] {
    bytes.withUnsafeBytes { hash($0, .sha256, 32) }
  }

  /// HMAC with SHA-256.
  static func hmac(_ message: [UInt8], key: [UInt8]) -> [UInt8] {
    var code = [UInt8](repeating: 0, count: 32)
    let result = HMAC(
      Algorithm.sha256.pointer, key, Int32(key.count), message, message.count, &code, nil)
    require(result == nil ? 0 : 1)
    return code
  }

  private static func hash(_ bytes: UnsafeRawBufferPointer, _ algorithm: Algorithm, _ length: Int)
    -> [UInt8]
  {
    [UInt8](unsafeUninitializedCapacity: length) { digest, count in
      require(
        EVP_Digest(bytes.baseAddress, bytes.count, digest.baseAddress, nil, algorithm.pointer, nil))
      count = length
    }
  }
}
