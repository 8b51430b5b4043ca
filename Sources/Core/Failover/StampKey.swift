// SPDX-License-Identifier: Apache-2.0

/// The names of the keys that hold the stamps of exactly-once writes.
package enum StampKey {
  /// The key of each database without a cluster.
  package static let name = "holdfast:stamps"
  /// The Lua equivalent of ``matches(_:)``, as an expression about the variable `k`.
  package static let luaCondition = "k=='\(name)' or k:find('^\(name):{[^}]+}$')"
  /// The TTL that each write renews. The guard derives the time of a node's last write from it.
  package static let lifetimeMilliseconds: Int64 = 600_000

  private static let beforeTag = Array("\(name):{".utf8)

  /// Returns the key of a cluster's shard, given the hash tag of one of its slots.
  package static func name(tag: String) -> String { "\(name):{\(tag)}" }

  /// Whether a key has one of those two forms. Any other key with their prefix is an app's.
  package static func matches(_ key: some Collection<UInt8>) -> Bool {
    guard key.starts(with: beforeTag) else { return key.elementsEqual(name.utf8) }
    let rest = key.dropFirst(beforeTag.count)
    let tag = rest.prefix { $0 != UInt8(ascii: "}") }
    return !tag.isEmpty && tag.count == rest.count - 1
  }

  /// For hot loops in other modules, which cannot specialize ``matches(_:)``.
  package static func matches(bytes key: UnsafeRawBufferPointer) -> Bool { matches(key) }
}
