// SPDX-License-Identifier: Apache-2.0
import Wording

/// The ways in which people write values and lists in files, variables and flags.
///
/// A valid text is taken literally. Only an invalid one is trimmed, unquoted or split further, so
/// that tolerance cannot change the meaning of a working configuration.
enum Spelling {
  /// What `--check-config` prints for a key without a value.
  static let unset = "(none)"

  /// The texts to assign for a value that was given as one string.
  static func texts(of value: String, _ key: Key, isFromYAML: Bool = false) -> [String] {
    let clean = cleaned(value)
    guard key.isList else { return [key.accepts([value]) || !key.accepts([clean]) ? value : clean] }
    let literal = commaSeparated(value).flatMap { split($0, key) }
    let list = bracketed(clean, key)
    // YAML has its own list syntax, so brackets inside a YAML string are text if they can be.
    let candidates = isFromYAML ? [literal, list] : [list, literal]
    let unquoted = commaSeparated(clean).flatMap { split($0, key) }
    return (candidates.compactMap { $0 } + [unquoted]).first(where: key.accepts) ?? list ?? literal
  }

  /// Splits an unquoted list element at blanks and semicolons, if that yields valid elements.
  static func split(_ text: String, _ key: Key) -> [String] {
    let isCommand = key.path == "commands.allow"
    let isMissingFile = key.path.hasSuffix("Files") && !Files.exists(text)
    guard isCommand || isMissingFile || !key.accepts([text]) else { return [text] }
    let isRule = key.path == "access.rules"
    var parts = text.split { $0 == ";" || (isRule ? $0.isNewline : $0.isWhitespace) }
      .map { cleaned(String($0)) }.filter { !$0.isEmpty }
    if isCommand, parts.count <= 128 { parts = joiningSubcommands(parts) }
    return !parts.isEmpty && key.accepts(parts) ? parts : [text]
  }

  /// `CONFIG SET` is one command, and `FLUSHDB FLUSHALL` are two.
  private static func joiningSubcommands(_ words: [String]) -> [String] {
    let names = CommandNames.all
    var commands: [String] = []
    for word in words {
      if let last = commands.last?.uppercased(), !CommandNames.subcommands(of: last).isEmpty,
        !names.contains(word.uppercased()) || names.contains("\(last)|\(word.uppercased())")
      {
        commands[commands.count - 1] += "|\(word)"
      } else {
        commands.append(word)
      }
    }
    return commands
  }

  /// The text without surrounding blanks and quotes.
  static func cleaned(_ value: String) -> String {
    let text = FileText.trimmed(value)
    guard FileText.isQuoted(text), let node = try? YAMLReader.read(text) else { return text }
    return node.text ?? text
  }

  private static func commaSeparated(_ value: String) -> [String] {
    value.split(separator: ",").map { FileText.trimmed($0) }.filter { !$0.isEmpty }
  }

  /// The elements of `[a, b]`; nil if the text is not such a list.
  private static func bracketed(_ text: String, _ key: Key) -> [String]? {
    guard text.hasPrefix("["), text.hasSuffix("]") else { return nil }
    let inner = text.dropFirst().dropLast()
    if inner.contains(where: { $0 == "\"" || $0 == "'" }),
      let node = try? YAMLReader.read(text), case .sequence(let elements) = node.content,
      elements.allSatisfy({ $0.text != nil })
    {
      return elements.compactMap(\.text)
    }
    // `[a],[b]` is two elements. `[sess:]` is not valid YAML, but its meaning is clear.
    guard inner.first(where: { $0 == "[" || $0 == "]" }) != "]" else { return nil }
    return commaSeparated(String(inner)).flatMap { split(cleaned($0), key) }
  }

  /// A list element as YAML, in quotes unless every parser reads it back without them.
  static func element(_ text: String) -> String {
    let isPlain = text.unicodeScalars.allSatisfy {
      "a"..."z" ~= $0 || "A"..."Z" ~= $0 || "0"..."9" ~= $0
        || "_-./:|=+* ".unicodeScalars.contains($0)
    }
    let isSafe =
      isPlain && text.first.map { !"-:|* ".contains($0) } == true && !text.hasSuffix(":")
      && !text.hasSuffix(" ") && !text.contains(": ") && text.lowercased() != "null"
      && (!text.contains(" ") || text.contains("="))
    return isSafe ? text : quoted(text)
  }

  /// The text as a double-quoted YAML string on one line.
  static func quoted(_ text: String) -> String {
    let escaped = text.unicodeScalars.map { (scalar: Unicode.Scalar) -> String in
      if scalar == "\"" || scalar == "\\" { return "\\\(scalar)" }
      guard FileText.isInvisible(scalar) else { return String(scalar) }
      let digits = String(scalar.value, radix: 16, uppercase: true)
      let (mark, width) = digits.count > 4 ? ("\\U", 8) : ("\\u", 4)
      return mark + leftPadded(digits, to: width, with: "0")
    }
    return "\"" + escaped.joined() + "\""
  }
}

extension Key {
  /// Whether the texts are a valid value for this key.
  func accepts(_ texts: [String]) -> Bool {
    var scratch = Settings()
    return assign(texts, &scratch) == nil
  }
}
