// SPDX-License-Identifier: Apache-2.0
import Wording

/// The keys that cannot be copied, counted by kind so that memory stays bounded.
struct Conflicts {
  private struct Group: Hashable {
    let first: Int
    let second: Int
    let pattern: String
  }

  private static let patternsMax = 20
  /// Session IDs have at least 16 bytes.
  private static let harmlessBytesMax = 15

  private var collisions: [Group: Int] = [:]
  private var unsupportedUserKeys = 0

  mutating func addCollision(of key: [UInt8], in database: Int, with other: Int) {
    let (first, second) = (min(database, other), max(database, other))
    var group = Group(first: first, second: second, pattern: Self.pattern(of: key))
    if collisions[group] == nil, collisions.count >= Self.patternsMax {
      group = Group(first: first, second: second, pattern: "*")
    }
    collisions[group, default: 0] += 1
  }

  mutating func addUnsupportedUserKey() { unsupportedUserKeys += 1 }

  var problems: [String] {
    var lines = collisions.map { group, count -> String in
      let place =
        group.first == group.second
        ? "within database \(group.first)" : "between databases \(group.first) and \(group.second)"
      return "Key collision \(place): \(counted(count, "key")) named '\(group.pattern)'. "
        + "Rename or delete one key of each pair."
    }.sorted()
    if unsupportedUserKeys > 0 {
      lines.append(
        "A user ID begins with }, which a cluster cannot store "
          + "(\(counted(unsupportedUserKeys, "key"))). Log these users out, and delete their keys, "
          + "whose names contain 'user:}' or 'user:{}'.")
    }
    return lines
  }

  /// As much of a key's name as can be shown without revealing a session ID: a short name, or else
  /// a short prefix.
  static func pattern(of key: [UInt8]) -> String {
    guard key.count > harmlessBytesMax else { return clean(String(decoding: key, as: UTF8.self)) }
    let head = key.prefix(harmlessBytesMax)
    let end = head.lastIndex(of: UInt8(ascii: ":")) ?? -1
    return clean(String(decoding: head.prefix(end + 1), as: UTF8.self)) + "*"
  }
}
