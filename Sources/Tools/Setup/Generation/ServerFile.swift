// SPDX-License-Identifier: Apache-2.0
import RESP

/// The lines of a Redis or Sentinel configuration file.
///
/// A *key* is a directive's name. For directives that set several independent things, it includes
/// the first argument, as in `user admin`.
struct ServerFile {
  private var lines: [String]

  init(text: String) {
    lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
      .map { String($0) }
    if lines.last == "" { lines.removeLast() }
  }

  /// Replaces the first paragraph of one of the ``Templates``, which says how to use an example.
  init(template: String) {
    lines = [
      "# Written by 'holdfast generate'. The server records its state in this file, so never copy",
      "# it between running hosts, and never put an earlier version back.",
    ]
    lines += ServerFile(text: template).lines.drop { !$0.isEmpty }
  }

  var text: String { lines.map { "\($0)\n" }.joined() }

  var keys: [String] { lines.compactMap(Self.key) }

  func lines(of key: String) -> [String] { lines.filter { Self.key($0) == key } }

  /// What follows the key in its last line.
  func arguments(of key: String) -> [String] {
    Array(splitDirective(lines(of: key).last ?? "").dropFirst(splitDirective(key).count))
  }

  /// Replaces a key's last line, or else its commented example, or else appends a line.
  mutating func set(_ key: String, _ value: String) {
    let line = "\(key) \(value)"
    let index = lines.lastIndex { Self.key($0) == key } ?? indexOfExample(key)
    if let index { lines[index] = line } else { lines += ["", line] }
  }

  /// Replaces all of a key's lines. The new lines go last, so that they also override the
  /// directive's aliases.
  mutating func replace(_ key: String, with new: [String]) {
    lines = lines.filter { Self.key($0) != key } + new
  }

  /// Enables one of the template's ACL users, with its rules.
  mutating func enable(user: String, adding rules: [String] = []) {
    guard let index = indexOfExample("user \(user)") else { preconditionFailure("no user \(user)") }
    lines[index] = ([String(lines[index].dropFirst())] + rules).joined(separator: " ")
  }

  /// Replaces an existing user's passwords, unless they are nil, and appends rules.
  mutating func update(user: String, passwords: [String]? = nil, adding rules: [String] = []) {
    guard let index = lines.lastIndex(where: { Self.key($0) == "user \(user)" }) else { return }
    var words = lines[index].split(whereSeparator: \.isWhitespace).map { String($0) }
    if let passwords {
      let position = words.firstIndex(where: Self.isPassword) ?? words.endIndex
      words.removeAll(where: Self.isPassword)
      words.insert(contentsOf: passwords, at: position)
    }
    lines[index] = (words + rules).joined(separator: " ")
  }

  /// A server rewrites the rule `>PASSWORD` as `#HASH`.
  static func isPassword(_ rule: String) -> Bool { rule.hasPrefix(">") || rule.hasPrefix("#") }

  private static func key(_ line: String) -> String? {
    guard !line.hasPrefix("#") else { return nil }
    let words = line.split(maxSplits: 2, whereSeparator: \.isWhitespace)
    guard words.count > 1, !words[0].hasPrefix("#") else { return nil }
    let name = words[0].lowercased()
    let hasSubject = ["user", "sentinel", "client-output-buffer-limit"].contains(name)
    return hasSubject ? "\(name) \(words[1])" : name
  }

  private func indexOfExample(_ key: String) -> Int? {
    lines.firstIndex { $0.hasPrefix("#\(key) ") }
  }
}
