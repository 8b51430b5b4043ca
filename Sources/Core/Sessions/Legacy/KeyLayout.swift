// SPDX-License-Identifier: Apache-2.0

/// The key format of a Redis, as stored in `sessions:layout`.
///
/// Commands know only key format 2, so they wait while ``LayoutUpgrade`` converts format 1.
enum KeyLayout: String, Sendable {
  /// Key format 1, without hash tags.
  case former
  /// A conversion has begun. A daemon of 1.3 then renames each key that it uses.
  case moving
  /// Key format 2, with hash tags.
  case braces
}

extension SessionKeys {
  /// What surrounds the id or the user in the names that differ between the formats.
  private static let renamedKinds: [(head: String, tail: String)] = [
    ("session:", ""), ("lock:session:", ""), ("user:", ":sessions"), ("user:", ":epoch"),
  ]

  /// A lock's name in key format 1, which the redirects of both formats contain.
  func legacyLock(_ stored: [UInt8]) -> [UInt8] { key("lock:session:", stored) }

  /// The stored id in such a lock name.
  func stored(ofLegacyLock key: [UInt8]) -> [UInt8]? { name(in: key, "lock:session:") }

  /// A user's session index in key format 1. Returns nil for a name in braces, because that key
  /// is another user's index in key format 2, and in a cluster.
  func legacyIndex(ofUser user: [UInt8]) -> [UInt8]? {
    isCluster || Self.isInBraces(user) ? nil : key("user:", user, ":sessions")
  }

  /// Splits a name of key format 1 around its id or user. Returns nil for any other key.
  func parts(ofLegacyKey key: [UInt8]) -> [[UInt8]]? {
    for (head, tail) in Self.renamedKinds {
      guard let name = name(in: key, head, tail) else { continue }
      return Self.isInBraces(name) ? nil : [bytes(head), name, bytes(tail)]
    }
    return nil
  }

  private static func isInBraces(_ name: [UInt8]) -> Bool {
    name.first == UInt8(ascii: "{") && name.last == UInt8(ascii: "}")
  }
}
