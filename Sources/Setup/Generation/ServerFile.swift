// SPDX-License-Identifier: Apache-2.0

/// A Redis or Sentinel configuration file, made by filling in one of the ``Templates``.
struct ServerFile {
  private var lines: [String]

  /// Replaces the first paragraph, which tells the reader how to use an example.
  init(_ template: String) {
    let all = template.split(separator: "\n", omittingEmptySubsequences: false).map { String($0) }
    lines = [
      "# Written by 'holdfast generate'. The server records its state in this file, so never copy",
      "# it between running hosts, and never put an earlier version back.",
    ]
    lines += all.drop { !$0.isEmpty }
  }

  var text: String { lines.map { "\($0)\n" }.joined() }

  /// Replaces a directive's line in the template, or appends one if the template lacks it.
  mutating func set(_ directive: String, _ value: String) {
    let line = "\(directive) \(value)"
    if let index = index(of: directive) { lines[index] = line } else { lines += ["", line] }
  }

  /// Enables one of the template's ACL users, with its rules.
  mutating func enable(user: String, password: String = "", adding rules: [String] = []) {
    guard let index = index(of: "user \(user)") else { preconditionFailure("no user \(user)") }
    let words = lines[index].dropFirst().split(separator: " ")
      .map { $0.hasPrefix(">") ? ">\(password)" : String($0) }
    lines[index] = (words + rules).joined(separator: " ")
  }

  private func index(of directive: String) -> Int? {
    lines.firstIndex { $0.hasPrefix("\(directive) ") || $0.hasPrefix("#\(directive) ") }
  }
}
