// SPDX-License-Identifier: Apache-2.0
import Cryptography
import Sessions
import TestSupport
import Testing

/// Stored sessions depend on these exact results.
struct CryptographyTests {
  private static let key = SecretKey(derivedFrom: [UInt8](repeating: 0x0b, count: 22), purpose: "")
  private static let nonce = [UInt8](0..<12)

  private func text(_ bytes: [UInt8]) -> String {
    String(decoding: Hexadecimal.text(bytes), as: UTF8.self)
  }

  @Test func hashesMatchThePublishedExamples() {
    let message = Array("abc".utf8)
    #expect(
      text(message.withUnsafeBytes(Digest.sha1)) == "a9993e364706816aba3e25717850c26c9cd0d89d")
    #expect(
      text(Digest.sha256(message))
        == "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad")
    #expect(
      text(Digest.sha256([])) == "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
  }

  /// The third test case of RFC 5869.
  @Test func keysAreDerivedWithHKDF() {
    #expect(
      text(Self.key.bytes) == "8da4e775a563c18f715f802a063c5a31b8a11f5c5ee1879ec3454e5f3c738d2d")
    #expect("\(Self.key)" == "SecretKey")
  }

  /// The expected values come from Python's `hmac` and `cryptography`.
  @Test func matchesAnotherImplementation() {
    let message = Array("a cart".utf8)
    #expect(
      text(Self.key.authenticate(message))
        == "c40c42cd71b88598ee5f1d40f93f5012ca7640c6377c7c6889529f1a4ce4b286")
    #expect(
      text(Self.key.seal(message, nonce: Self.nonce))
        == "000102030405060708090a0bb2199de0bd6b56a2b593667ddd15cc1449864eae512f")
  }

  @Test(arguments: TestRun.seeds(1...3)) func onlyAnIntactMessageOpens(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let other = SecretKey(derivedFrom: Self.key.bytes, purpose: "other")
    for length in [0, 1, 16, random.number(in: 2..<5000)] {
      let plain = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
      var sealed = Self.key.seal(plain, nonce: Self.nonce)
      #expect(Self.key.open(sealed[...]) == plain)
      #expect(other.open(sealed[...]) == nil && Self.key.open(sealed.dropLast()) == nil)
      sealed[random.number(in: 0..<sealed.count)] ^= 1 << random.number(in: 0..<8)
      #expect(Self.key.open(sealed[...]) == nil)
    }
  }
}
