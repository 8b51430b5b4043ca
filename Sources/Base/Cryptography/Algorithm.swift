// SPDX-License-Identifier: Apache-2.0
internal import CCrypto

/// An algorithm of libcrypto. Each is fetched once, because a lookup costs more than a short hash.
struct Algorithm: Sendable {
  static let sha1 = Algorithm { EVP_MD_fetch(nil, "SHA1", nil) }
  static let sha256 = Algorithm { EVP_MD_fetch(nil, "SHA256", nil) }
  static let aes256GCM = Algorithm { EVP_CIPHER_fetch(nil, "AES-256-GCM", nil) }

  /// Threads may share a fetched algorithm, but Swift's pointers are not `Sendable`.
  private let address: UInt

  var pointer: OpaquePointer? { OpaquePointer(bitPattern: address) }

  private init(fetch: () -> OpaquePointer?) {
    // The stored formats fix the algorithms, so `openssl.cnf` must not withdraw one. Workers can
    // still be running while the process exits, so libcrypto must not free anything then.
    require(OPENSSL_init_crypto(UInt64(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT), nil))
    guard let pointer = fetch() else { preconditionFailure("libcrypto lacks an algorithm") }
    address = UInt(bitPattern: pointer)
  }
}

/// Checks the result of a libcrypto call that fails only if memory is exhausted.
func require(_ result: Int32) { precondition(result == 1, "libcrypto has failed") }
