// SPDX-License-Identifier: Apache-2.0
import Wording

/// All problems found in the settings.
package struct SettingsError: Error, Sendable, Equatable, CustomStringConvertible {
  /// A single problem.
  package struct Problem: Sendable, Equatable {
    /// The location, the key, the problem and the fix. It never contains a secret.
    package let text: String
    /// The key; `nil` if the whole file is unusable.
    package let key: String?

    static let noServers = Problem(
      "sentinel.addresses: nothing to connect to; set sentinel.addresses and "
        + "sentinel.master (--sentinels, --master), cluster.addresses (--cluster) or "
        + "redis.address (--redis), or run `holdfast init`",
      key: "sentinel.addresses")

    init(_ text: String, key: String? = nil) {
      self.text = text
      self.key = key
    }
  }

  /// The problems in the order they were found; never empty.
  package let problems: [Problem]

  init(_ problems: [Problem]) {
    self.problems = problems
  }

  /// Whether no server is named and nothing else is wrong, as in the package's own file.
  package var isUnconfigured: Bool { problems == [.noServers] }

  /// One problem per line.
  package var description: String { problems.map(\.text).joined(separator: "\n") }
}

/// Where a value comes from, as an operator would look for it.
enum Source: Sendable, Equatable, CustomStringConvertible {
  case unset
  case file(path: String, line: Int)
  case environment(variable: String)
  case flag(name: String)
  case credential(name: String)

  /// A source with a higher precedence overrides one with a lower precedence.
  var precedence: Int {
    switch self {
    case .unset, .credential: 0
    case .file: 1
    case .environment: 2
    case .flag: 3
    }
  }

  var description: String {
    switch self {
    case .unset: "default"
    case .file(let path, let line): "\(path):\(line)"
    case .environment(let variable): "environment variable \(variable)"
    case .flag(let name): "flag \(name)"
    case .credential(let name): "credential \(name)"
    }
  }
}

/// Items as in "a, b or c".
func listed(_ items: [String], joiner: String) -> String {
  guard items.count > 1, let last = items.last else { return items.joined() }
  return items.dropLast().joined(separator: ", ") + " \(joiner) \(last)"
}

/// A value as an error may show it: short, on one line, and hidden if it may contain a secret.
func shown(_ value: String) -> String {
  if value.contains("@") { return "(hidden because it contains @ and may be a password)" }
  let lowered = value.lowercased()
  if ["://", "password", "requirepass", "-----begin"].contains(where: { lowered.contains($0) }) {
    return "(hidden because it may contain a secret)"
  }
  let clean = value.unicodeScalars.prefix(81).map { (scalar: Unicode.Scalar) -> String in
    guard FileText.isInvisible(scalar) else { return String(scalar) }
    return scalar.value < 0xa0 ? "?" : "<U+\(String(scalar.value, radix: 16, uppercase: true))>"
  }
  return "\"" + (clean.count > 80 ? clean.prefix(80).joined() + "…" : clean.joined()) + "\""
}
