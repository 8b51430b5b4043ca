// SPDX-License-Identifier: Apache-2.0
import Cryptography

/// A session id: 32 random bytes as 64 lowercase hex digits, or an id that an application
/// generated.
///
/// It is a credential, so its description omits it.
package struct SessionID: Sendable, Hashable, CustomStringConvertible, CustomReflectable {
  /// Its text, as the cookie carries it.
  package let text: [UInt8]

  /// The allowed lengths. Shorter ids could be guessed.
  static let lengths = 16...256

  /// Returns nil unless the text has an allowed length and only printable ASCII without spaces. An
  /// invalid id is treated as a missing session.
  package init?(_ text: [UInt8]) {
    // Without an early exit, the compiler can vectorize the loop.
    guard Self.lengths.contains(text.count), text.reduce(0, { max($0, $1 &- 0x21) }) <= 0x7E - 0x21
    else { return nil }
    self.text = text
  }

  /// Generates a random id.
  package init(random: inout some RandomNumberGenerator) {
    text = Hexadecimal.random(bytes: 32, &random)
  }

  /// The form of the id that appears in Redis keys.
  package func stored(as storage: SessionConfiguration.IDStorage) -> [UInt8] {
    switch storage {
    case .hashed: return Hexadecimal.text(Digest.sha256(text))
    case .plain: return text
    }
  }

  /// Omits the id.
  package var description: String { "SessionID" }
  /// No children: `dump` shows nothing.
  package var customMirror: Mirror { Mirror(self, children: [:]) }
}

/// An entry of a user's index: a native session or a framework's attached key.
package enum IndexMember {
  /// The entry for a session's stored id.
  package static func session(_ stored: [UInt8]) -> [UInt8] { Array("s:".utf8) + stored }

  /// Whether the entry is a native session.
  package static func isSession(_ member: [UInt8]) -> Bool { member.starts(with: "s:".utf8) }

  /// Whether the entry is an attached key.
  package static func isAttachedKey(_ member: [UInt8]) -> Bool {
    IndexEntry(member: member).attached != nil
  }

  /// The 24 hex digits that identify a session to operators and users. A handle is a truncated
  /// hash, so it is not a credential, however ids are stored. Scripts compute the same value.
  package static func handle(of member: [UInt8]) -> String {
    let digest = member.withUnsafeBytes(Digest.sha1)
    return String(decoding: Hexadecimal.text(digest).prefix(24), as: UTF8.self)
  }
}

/// Compares two secrets in a time that depends only on their lengths.
package func isEqualInConstantTime(_ left: [UInt8], _ right: [UInt8]) -> Bool {
  guard left.count == right.count else { return false }
  var difference: UInt8 = 0
  for index in left.indices { difference |= left[index] ^ right[index] }
  return difference == 0
}

/// Hex, which is written in lowercase.
package enum Hexadecimal {
  static func isDigit(_ byte: UInt8) -> Bool {
    (0x30...0x39).contains(byte) || (0x61...0x66).contains(byte)
  }

  package static func text(_ bytes: [UInt8]) -> [UInt8] { bytes.withUnsafeBytes { text($0) } }

  private static func text(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
    // Without a lookup table or overflow checks, the compiler can vectorize the loop.
    func digit(_ value: UInt16) -> UInt16 { value &+ (value < 10 ? 0x30 : 0x57) }
    return withUnsafeTemporaryAllocation(of: UInt16.self, capacity: bytes.count) { pairs in
      for index in bytes.indices {
        let byte = UInt16(bytes[index])
        pairs[index] = (digit(byte >> 4) | digit(byte & 15) << 8).littleEndian
      }
      return Array(UnsafeRawBufferPointer(start: pairs.baseAddress, count: 2 * bytes.count))
    }
  }

  /// Decodes digits of either case; nil if the text is not pairs of digits.
  package static func bytes(_ text: ArraySlice<UInt8>) -> [UInt8]? {
    guard text.count.isMultiple(of: 2) else { return nil }
    var bytes: [UInt8] = []
    bytes.reserveCapacity(text.count / 2)
    for index in stride(from: text.startIndex, to: text.endIndex, by: 2) {
      guard let high = Character(Unicode.Scalar(text[index])).hexDigitValue,
        let low = Character(Unicode.Scalar(text[index + 1])).hexDigitValue
      else { return nil }
      bytes.append(UInt8(high << 4 | low))
    }
    return bytes
  }

  static func random(bytes count: Int, _ random: inout some RandomNumberGenerator) -> [UInt8] {
    // Each random number costs a system call, so all eight of its bytes are used.
    let numbers: [UInt64] = stride(from: 0, to: count, by: 8).map { _ in random.next() }
    return numbers.withUnsafeBytes { text(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
  }
}
