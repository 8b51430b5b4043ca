// SPDX-License-Identifier: Apache-2.0

/// Explains confusion between sections and keys. Examples are fixed, as a value may hold a secret.
enum SectionMistakes {
  /// The key that someone who gives a section a value most likely means.
  private static let examples = [
    "listen": "path: /run/holdfast/holdfast.sock", "tcp": "address: 127.0.0.1:6390",
    "sentinel": "addresses: [10.0.0.1:26379]", "redis": "address: redis://10.0.0.1:6379",
    "sentinel.tls": "enabled: true", "redis.tls": "enabled: true",
    "durability": "mode: replicated", "metrics": "listen: 127.0.0.1:9736", "log": "level: info",
  ]

  /// The error for a section that has a value instead of keys.
  static func valueGiven(to section: String) -> String {
    let advice = examples[section].map { "write `\($0)`" } ?? "write its keys"
    return "is a section and cannot have a value; \(advice) indented below it"
  }

  /// The paths that `name` would have if it were indented under a subsection of `section`.
  /// `previous`, the subsection just above it in the file, wins if it has such a key.
  static func paths(ofUnindented name: String, in section: String, after previous: String?)
    -> [String]
  {
    if let previous, exists("\(previous).\(name)") { return ["\(previous).\(name)"] }
    return KeyTable.sections.sorted()
      .filter { parent(of: $0) == section && $0 != KeyTable.advanced }
      .map { "\($0).\(name)" }.filter(exists)
  }

  /// The error for a key that belongs at one of these paths.
  static func unindented(_ name: String, belongingAt paths: [String]) -> String {
    let sections = paths.map { "`\(parent(of: $0).split(separator: ".").last ?? ""):`" }
    return "\(name) is outside its section; indent it under \(listed(sections, joiner: "or"))"
  }

  private static func exists(_ path: String) -> Bool {
    KeyTable.byPath[path] != nil || KeyTable.sections.contains(path)
  }

  private static func parent(of path: String) -> String {
    path.split(separator: ".").dropLast().joined(separator: ".")
  }
}
