// SPDX-License-Identifier: Apache-2.0

/// Splits a JSON object into its top-level members without decoding their values.
///
/// The input must follow the grammar of RFC 8259; its UTF-8 is not validated. Time and memory are
/// linear in the input, whatever its nesting depth.
struct JSONMembers {
  /// The object has more than ``countMax`` members.
  struct TooMany: Error {}

  /// Merging runs on the event loop, and each member costs several dictionary operations.
  static let countMax = 4096

  struct Member: Sendable, Equatable {
    /// The name with its escapes resolved, because serializers escape different characters.
    let name: ArraySlice<UInt8>
    /// The original text, from the name's opening quote to the end of the value.
    let text: ArraySlice<UInt8>
    let value: ArraySlice<UInt8>
  }

  /// Returns the members in their order, including duplicates, or nil if `json` is not an object.
  static func split(_ json: [UInt8]) throws(TooMany) -> [Member]? {
    var parser = JSONMembers(json: json)
    return try parser.readObject()
  }

  private let json: [UInt8]
  private var position = 0
  /// One entry per open container of the current value, in place of recursion.
  private var isObject: [Bool] = []

  private init(json: [UInt8]) { self.json = json }

  private var current: UInt8? { position < json.count ? json[position] : nil }

  private mutating func readObject() throws(TooMany) -> [Member]? {
    guard skipToken("{") else { return nil }
    var members: [Member] = []
    while !skipToken("}") {
      guard members.isEmpty || skipToken(",") else { return nil }
      skipWhitespace()
      let start = position
      guard let name = readName() else { return nil }
      skipWhitespace()
      let valueStart = position
      guard skipValue() else { return nil }
      guard members.count < Self.countMax else { throw TooMany() }
      members.append(
        Member(name: name, text: json[start..<position], value: json[valueStart..<position]))
    }
    skipWhitespace()
    return current == nil ? members : nil
  }

  private mutating func skipValue() -> Bool {
    while true {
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

  /// Reads a member's name and the colon after it. Only a name with escapes is copied.
  private mutating func readName() -> ArraySlice<UInt8>? {
    guard skip("\"") else { return nil }
    let start = position
    while let byte = current, byte >= 0x20, byte != UInt8(ascii: "\""), byte != UInt8(ascii: "\\") {
      position += 1
    }
    var name = json[start..<position]
    while let byte = current, byte >= 0x20 {
      position += 1
      if byte == UInt8(ascii: "\"") { return skipToken(":") ? name : nil }
      guard byte == UInt8(ascii: "\\") else {
        name.append(byte)
        continue
      }
      guard let code = readEscape() else { return nil }
      if let scalar = Unicode.Scalar(combiningSurrogate(code)) {
        name += scalar.utf8
      } else {
        // An unpaired surrogate has no UTF-8 form, so it gets the bytes that WTF-8 assigns.
        name += [0xED, UInt8(0x80 | code >> 6 & 0x3F), UInt8(0x80 | code & 0x3F)]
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

  private mutating func skipWhitespace() {
    while let byte = current, byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09 {
      position += 1
    }
  }
}
