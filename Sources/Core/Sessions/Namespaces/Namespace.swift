// SPDX-License-Identifier: Apache-2.0

/// One app's sessions and users.
///
/// A namespace is a part of each stored id and each stored user ID. Everything that works on those,
/// such as locks, pending revocations, scans and migrations, therefore covers all namespaces and
/// keeps them apart without knowing of them.
package struct Namespace: Sendable, Hashable {
  /// The namespace of commands without `SESSION.IN`.
  package static var unnamed: Namespace { Namespace(name: []) }
  package static let nameRule =
    "1 to 64 letters, digits, dots, hyphens and underscores, starting with a letter or digit"

  /// No session id contains a space.
  private static var idSeparator: UInt8 { UInt8(ascii: " ") }
  private static let userMark = bytes("__holdfast__:")

  package let name: [UInt8]
  package var isNamed: Bool { !name.isEmpty }
  /// How access rules and statistics spell it.
  package var text: String { isNamed ? String(decoding: name, as: UTF8.self) : "-" }

  private init(name: [UInt8]) { self.name = name }

  /// Returns nil unless the name follows ``nameRule``, which keeps hash tags intact.
  package init?(_ name: some Collection<UInt8>) {
    func isAlphanumeric(_ byte: UInt8) -> Bool {
      (0x30...0x39).contains(byte) || (0x61...0x7A).contains(byte | 0x20)
    }
    guard name.count <= 64, name.first.map(isAlphanumeric) == true,
      name.allSatisfy({ isAlphanumeric($0) || "._-".utf8.contains($0) })
    else { return nil }
    self.name = Array(name)
  }

  // MARK: Sessions

  init(ofSession stored: [UInt8]) {
    name = stored.lastIndex(of: Self.idSeparator).map { Array(stored[($0 + 1)...]) } ?? []
  }

  /// The form of an id in Redis. The name comes last, because caches index by the first bytes.
  package func stored(_ id: SessionID, as storage: SessionConfiguration.IDStorage) -> [UInt8] {
    isNamed ? id.stored(as: storage) + [Self.idSeparator] + name : id.stored(as: storage)
  }

  // MARK: Users

  init(ofUser stored: [UInt8]) { self = Self.split(user: stored).namespace }

  /// The form of a user ID in Redis. An unnamed user who looks like a named one is escaped, because
  /// visitors often choose their own IDs.
  package func stored(user: [UInt8]) -> [UInt8] {
    guard isNamed || user.starts(with: Self.userMark) else { return user }
    return Self.userMark + name + [UInt8(ascii: ":")] + user
  }

  /// Reverses ``stored(user:)`` for a session of this namespace. Earlier releases escape nothing,
  /// so an ID that ``stored(user:)`` cannot have produced stays whole, and never becomes another
  /// user's.
  func user(stored: [UInt8]) -> [UInt8] {
    guard stored.starts(with: Self.userMark) else { return stored }
    let user = Self.split(user: stored).user
    return self.stored(user: user) == stored ? user : stored
  }

  /// Splits a result of ``stored(user:)``.
  static func split(user stored: [UInt8]) -> (namespace: Namespace, user: [UInt8]) {
    guard stored.starts(with: userMark),
      let end = stored[userMark.count...].firstIndex(of: UInt8(ascii: ":"))
    else { return (.unnamed, stored) }
    return (Namespace(name: Array(stored[userMark.count..<end])), Array(stored[(end + 1)...]))
  }
}
