// SPDX-License-Identifier: Apache-2.0
import Crypto
// Reading a digest's bytes in place.
import FoundationEssentials

/// A session's id: 32 bytes from the system's random source, as 64 digits of lower-case hex; or one
/// that an application made.
///
/// It is a credential: it prints nothing of itself.
public struct SessionID: Sendable, Hashable, CustomStringConvertible, CustomReflectable {
  /// Its text, as the cookie carries it.
  public let text: [UInt8]

  /// How long an id may be. Shorter ones can be guessed.
  static let lengths = 16...256

  /// Nil for what can be none, which is treated as the id of no session: ids are letters, digits
  /// and signs of ASCII.
  public init?(_ text: [UInt8]) {
    // Without an early exit the compiler looks at many bytes at a time.
    guard Self.lengths.contains(text.count), text.reduce(0, { max($0, $1 &- 0x21) }) <= 0x7E - 0x21
    else { return nil }
    self.text = text
  }

  /// A new one.
  public init(random: inout some RandomNumberGenerator) {
    text = Hexadecimal.random(bytes: 32, &random)
  }

  /// What Redis' keys hold of it: `h`.
  public func stored(as storage: SessionConfiguration.IDStorage) -> [UInt8] {
    switch storage {
    case .hashed: return Hexadecimal.text(SHA256.hash(data: text))
    case .plain: return text
    }
  }

  /// Nothing of the id.
  public var description: String { "SessionID" }
  /// No children: `dump` shows nothing.
  public var customMirror: Mirror { Mirror(self, children: [:]) }
}

/// An entry of a user's index: one of Holdfast's sessions, or a framework's own key.
public enum IndexMember {
  /// Of a session by its stored id.
  public static func session(_ stored: [UInt8]) -> [UInt8] { Array("s:".utf8) + stored }

  /// Whether it is one of Holdfast's sessions.
  static func isSession(_ member: [UInt8]) -> Bool { member.starts(with: "s:".utf8) }

  /// The name under which operators and users see a session: no credential, since it is cut from a
  /// hash of what is stored, whichever way ids are stored. 24 hex digits; scripts make the same.
  public static func handle(of member: [UInt8]) -> String {
    String(decoding: Hexadecimal.text(Insecure.SHA1.hash(data: member)).prefix(24), as: UTF8.self)
  }
}

/// Whether two secrets are equal, in a time that depends on their lengths alone.
public func isEqualInConstantTime(_ left: [UInt8], _ right: [UInt8]) -> Bool {
  guard left.count == right.count else { return false }
  var difference: UInt8 = 0
  for index in left.indices { difference |= left[index] ^ right[index] }
  return difference == 0
}

/// Lower-case hex.
enum Hexadecimal {
  static func isDigit(_ byte: UInt8) -> Bool {
    (0x30...0x39).contains(byte) || (0x61...0x66).contains(byte)
  }

  static func text(_ digest: some Digest) -> [UInt8] { digest.withUnsafeBytes { text($0) } }

  static func text(_ bytes: [UInt8]) -> [UInt8] { bytes.withUnsafeBytes { text($0) } }

  private static func text(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
    withUnsafeTemporaryAllocation(byteCount: 2 * bytes.count, alignment: 1) { text in
      digits.withUTF8Buffer { digits in
        for index in bytes.indices {
          text[2 * index] = digits[Int(bytes[index] >> 4)]
          text[2 * index + 1] = digits[Int(bytes[index] & 15)]
        }
      }
      return Array(text)
    }
  }

  private static let digits: StaticString = "0123456789abcdef"

  static func random(bytes count: Int, _ random: inout some RandomNumberGenerator) -> [UInt8] {
    // Each number of the system's generator is a system call: all of its eight bytes are used.
    let numbers: [UInt64] = stride(from: 0, to: count, by: 8).map { _ in random.next() }
    return numbers.withUnsafeBytes { text(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
  }
}
