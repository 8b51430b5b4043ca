// SPDX-License-Identifier: Apache-2.0

/// Validates JSON text and finds its parts, without a dependency on Foundation.
///
/// The input must follow the grammar of RFC 8259; its UTF-8 is not validated. Time and memory are
/// linear in the input, whatever its nesting depth.
package struct JSONScanner {
  package struct Options: Sendable {
    let memberCountMax: Int
    /// A top-level member's value has depth 1.
    let depthMax: Int
    /// Whether an unpaired surrogate becomes U+FFFD. Otherwise it gets the bytes that WTF-8
    /// assigns, so that different names stay different.
    let repairsSurrogates: Bool

    package init(memberCountMax: Int = .max, depthMax: Int = .max, repairsSurrogates: Bool = false)
    {
      self.memberCountMax = memberCountMax
      self.depthMax = depthMax
      self.repairsSurrogates = repairsSurrogates
    }
  }

  package struct TooManyMembers: Error {}

  package struct Member: Sendable, Equatable {
    /// The name with its escapes resolved, because serializers escape different characters.
    package let name: ArraySlice<UInt8>
    /// The original text, from the name's opening quote to the end of the value.
    package let text: ArraySlice<UInt8>
    package let value: ArraySlice<UInt8>
    fileprivate let quotedNameLength: Int

    package var quotedName: ArraySlice<UInt8> { text.prefix(quotedNameLength) }
  }

  /// Returns the members in their order, including duplicates, or nil if `json` is not an object.
  package static func members(_ json: [UInt8], _ options: Options) throws(TooManyMembers)
    -> [Member]?
  {
    var scanner = JSONScanner(json, options)
    let members = try scanner.readObject()
    return scanner.skipToEnd() ? members : nil
  }

  /// Returns a value without the whitespace around it, or nil if it is not valid as a member.
  package static func value(_ json: [UInt8], _ options: Options) -> ArraySlice<UInt8>? {
    var scanner = JSONScanner(json, options)
    let value = scanner.readValue()
    return scanner.skipToEnd() ? value : nil
  }

  /// Returns a string with its escapes resolved, or nil if `json` is anything else.
  package static func string(_ json: [UInt8], _ options: Options) -> ArraySlice<UInt8>? {
    var scanner = JSONScanner(json, options)
    let string = scanner.readString()
    return scanner.skipToEnd() ? string : nil
  }

  /// Splits valid JSON into scalars, names with their colons, and single punctuation characters.
  package static func tokens(_ json: [UInt8]) -> some Sequence<ArraySlice<UInt8>> {
    sequence(state: JSONScanner(json, Options())) { scanner in
      guard !scanner.skipToEnd() else { return nil }
      let start = scanner.position
      if "{}[],".utf8.contains(json[start]) {
        scanner.position += 1
      } else {
        guard scanner.skipScalar() else { return nil }
        let end = scanner.position
        if !scanner.skipToken(":") { scanner.position = end }
      }
      return json[start..<scanner.position]
    }
  }

  private let json: [UInt8]
  private let options: Options
  private var position = 0
  /// One entry per open container of the current value, in place of recursion.
  private var isObject: [Bool] = []

  private init(_ json: [UInt8], _ options: Options) { (self.json, self.options) = (json, options) }

  private var current: UInt8? { position < json.count ? json[position] : nil }

  private mutating func readObject() throws(TooManyMembers) -> [Member]? {
    guard skipToken("{") else { return nil }
    var members: [Member] = []
    while !skipToken("}") {
      guard members.isEmpty || skipToken(",") else { return nil }
      skipWhitespace()
      let start = position
      guard let name = readString() else { return nil }
      let length = position - start
      guard skipToken(":"), let value = readValue() else { return nil }
      guard members.count < options.memberCountMax else { throw TooManyMembers() }
      members.append(
        Member(name: name, text: json[start..<position], value: value, quotedNameLength: length))
    }
    return members
  }

  private mutating func readValue() -> ArraySlice<UInt8>? {
    skipWhitespace()
    let start = position
    return skipValue() ? json[start..<position] : nil
  }

  private mutating func skipValue() -> Bool {
    while isObject.count < options.depthMax {
      if isObject.last == true, !(skipString() && skipToken(":")) { return false }
      if skipToken("{") {
        guard skipToken("}") else {
          isObject.append(true)
          continue
        }
      } else if skipToken("[") {
        guard skipToken("]") else {
          isObject.append(false)
          continue
        }
      } else if !skipScalar() {
        return false
      }
      while let innermost = isObject.last, !skipToken(",") {
        guard skipToken(innermost ? "}" : "]") else { return false }
        isObject.removeLast()
      }
      if isObject.isEmpty { return true }
    }
    return false
  }

  private mutating func skipScalar() -> Bool {
    if current == UInt8(ascii: "\"") { return skipString() }
    for word in Self.literals where json[position...].starts(with: word) {
      position += word.count
      return true
    }
    _ = skip("-")
    guard skip("0") || skipDigits(), !skip(".") || skipDigits() else { return false }
    guard skip("e") || skip("E") else { return true }
    _ = skip("+") || skip("-")
    return skipDigits()
  }

  private static let literals = ["true", "false", "null"].map { Array($0.utf8) }

  private mutating func skipDigits() -> Bool {
    let start = position
    while let byte = current, byte >= 0x30, byte <= 0x39 { position += 1 }
    return position > start
  }

  // MARK: Strings

  private mutating func skipString() -> Bool {
    guard skipToken("\"") else { return false }
    while let byte = current, byte >= 0x20 {
      position += 1
      if byte == UInt8(ascii: "\"") { return true }
      if byte == UInt8(ascii: "\\"), readEscape() == nil { return false }
    }
    return false
  }

  /// Only a string with escapes is copied.
  private mutating func readString() -> ArraySlice<UInt8>? {
    guard skipToken("\"") else { return nil }
    let start = position
    while let byte = current, byte >= 0x20, byte != UInt8(ascii: "\""), byte != UInt8(ascii: "\\") {
      position += 1
    }
    var string = json[start..<position]
    while let byte = current, byte >= 0x20 {
      position += 1
      if byte == UInt8(ascii: "\"") { return string }
      guard byte == UInt8(ascii: "\\") else {
        string.append(byte)
        continue
      }
      guard let code = readEscape() else { return nil }
      if let scalar = Unicode.Scalar(combiningSurrogate(code)) {
        string += scalar.utf8
      } else if options.repairsSurrogates {
        string += "\u{FFFD}".utf8
      } else {
        string += [0xED, UInt8(0x80 | code >> 6 & 0x3F), UInt8(0x80 | code & 0x3F)]
      }
    }
    return nil
  }

  /// Consumes a following low surrogate if `high` is a high surrogate, and returns the code point.
  private mutating func combiningSurrogate(_ high: UInt32) -> UInt32 {
    let start = position
    guard (0xD800...0xDBFF).contains(high), skip("\\"), let low = readEscape(),
      (0xDC00...0xDFFF).contains(low)
    else {
      position = start
      return high
    }
    return 0x10000 + (high - 0xD800) << 10 + (low - 0xDC00)
  }

  /// Reads what follows a backslash, and returns its UTF-16 code unit.
  private mutating func readEscape() -> UInt32? {
    guard let letter = current else { return nil }
    position += 1
    switch Unicode.Scalar(letter) {
    case "\"", "\\", "/": return UInt32(letter)
    case "b": return 0x08
    case "f": return 0x0C
    case "n": return 0x0A
    case "r": return 0x0D
    case "t": return 0x09
    case "u":
      var code: UInt32 = 0
      for _ in 0..<4 {
        guard let byte = current, let digit = Character(Unicode.Scalar(byte)).hexDigitValue else {
          return nil
        }
        code = code << 4 | UInt32(digit)
        position += 1
      }
      return code
    default: return nil
    }
  }

  // MARK: Tokens

  private mutating func skip(_ character: Unicode.Scalar) -> Bool {
    guard current == UInt8(ascii: character) else { return false }
    position += 1
    return true
  }

  private mutating func skipToken(_ character: Unicode.Scalar) -> Bool {
    skipWhitespace()
    return skip(character)
  }

  /// Returns whether only whitespace was left.
  private mutating func skipToEnd() -> Bool {
    skipWhitespace()
    return current == nil
  }

  private mutating func skipWhitespace() {
    while let byte = current, byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09 {
      position += 1
    }
  }
}
