// SPDX-License-Identifier: Apache-2.0
import Wording

/// Explains common YAML mistakes. Explanations use fixed examples, as a line may hold a secret.
enum YAMLMistakes {
  private static let names = Set(
    KeyTable.byPath.keys.flatMap { $0.split(separator: ".").map(String.init) } + ["password"])

  /// The mistake in a line and its correct form; nil if the line has no known mistake.
  static func explain(_ line: String) -> String? {
    let code = line.firstRange(of: " #").map { line[..<$0.lowerBound] } ?? line[...]
    let text = FileText.trimmed(code)
    if text.isEmpty || text.hasPrefix("#") { return nil }
    if text.hasPrefix("```") { return "found a Markdown code fence; remove this line" }
    if line.first(where: { $0 != " " }) == "\t" { return "found a tab; indent with spaces" }
    if let odd = code.unicodeScalars.first(where: { $0.value > 0x7F && FileText.isInvisible($0) }) {
      return "found the invisible character \(Spelling.quoted(String(odd))); retype the line with "
        + "ordinary spaces"
    }
    let name = String(text.prefix { $0.isLetter })
    let rest = text.dropFirst(name.count)
    if text.hasPrefix("- ") { return explain(value: FileText.trimmed(text.dropFirst())) }
    guard names.contains(name), !rest.hasPrefix("://") else { return nil }
    if rest.hasPrefix(": ") { return explain(value: FileText.trimmed(rest.dropFirst())) }
    if FileText.trimmed(rest) == ":" { return nil }
    return "\(name) must be followed by a colon and a space, as in `address: 127.0.0.1:6379`"
  }

  private static func explain(value: String) -> String? {
    guard !value.contains("\""), !value.contains("'") else { return nil }
    if value.hasPrefix("["), value.contains("::") || value.contains("]:") {
      return "YAML reads [ as the start of a list; put an IPv6 address in quotes, as in "
        + "\"[::1]:6379\""
    }
    if value.hasSuffix(":") || value.contains(":]") || value.contains(":,") {
      return "a value that ends with a colon needs quotes, as in `prefix: \"shop:\"` or "
        + "`ttlPrefixes: [\"sess:\"]`"
    }
    if let first = value.first, "@%`*".contains(first) || first == "{" && !value.contains(": ") {
      return
        "a value that begins with a special character needs quotes, as in `prefix: \"{shop}:\"`"
    }
    return nil
  }

  /// Improves a libyaml error. `line` is where the parser stopped, and `context` where the
  /// unfinished construct began; both count from 0.
  static func error(_ problem: String, line: Int, context: Int?, in text: String) -> YAMLError {
    let lines = FileText.lines(text).prefix(line + 1)
    // The parser often notices a mistake only in the next line.
    let previous = lines.prefix(line).lastIndex {
      let text = FileText.trimmed($0)
      return !text.isEmpty && !text.hasPrefix("#")
    }
    for index in [line, previous, context].compactMap({ $0 }) where index < lines.count {
      if let mistake = explain(lines[index]) { return YAMLError(problem: mistake, line: index + 1) }
    }
    let unclosed = [
      "found unexpected end of stream", "did not find expected ',' or ']'",
      "did not find expected ',' or '}'",
    ]
    if let context, unclosed.contains(problem) {
      return YAMLError(
        problem: "a quote or bracket on this line is not closed, or a comma is missing",
        line: context + 1)
    }
    let name = lines.last.map { String(FileText.trimmed($0).prefix { $0.isLetter }) } ?? ""
    var advice = ""
    if problem == "found unexpected ':'" {
      advice = "; quote values that contain a colon"
    } else if names.contains(name) || problem == "did not find expected key" {
      advice = "; indent all keys of a section equally, and quote values with special characters"
    }
    return YAMLError(problem: problem + advice, line: line + 1)
  }
}
