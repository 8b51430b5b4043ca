// SPDX-License-Identifier: Apache-2.0

/// Validates JSON text and finds its parts, without a dependency on Foundation.
struct JSONScanner {
  private struct Malformed: Error {}

  /// The nesting limit of Foundation's JSON coders. It also bounds the recursion.
  private static let depthMax = 512
  private static let escapes = Dictionary(
    uniqueKeysWithValues: zip("\"\\/bfnrt".utf8, "\"\\/\u{8}\u{c}\n\r\t".utf8))

  private let bytes: [UInt8]
  private var index = 0

  /// Returns the members of an object, or nil if `bytes` is anything else.
  static func members(_ bytes: [UInt8]) -> [JSONObject.Member]? {
    scan(bytes) { scanner in
      var members: [JSONObject.Member] = []
      try scanner.list("{", "}") { scanner in
        let start = scanner.index
        let name = try scanner.string()
        let quoted = Array(bytes[start..<scanner.index])
        try scanner.colon()
        let value = Array(bytes[try scanner.value(depth: 1)])
        members.append(JSONObject.Member(name: name, quotedName: quoted, value: value))
      }
      return members
    }
  }

  /// Returns a value without the whitespace around it, or nil if it is not valid as a member.
  static func value(_ bytes: [UInt8]) -> [UInt8]? {
    scan(bytes) { Array(bytes[try $0.value(depth: 1)]) }
  }

  /// Decodes a string, or returns nil if `bytes` is anything else.
  static func text(_ bytes: [UInt8]) -> String? {
    scan(bytes) { String(decoding: try $0.string(), as: UTF8.self) }
  }

  private static func scan<Result>(
    _ bytes: [UInt8], _ body: (inout JSONScanner) throws -> Result
  ) -> Result? {
    guard String(validating: bytes, as: UTF8.self) != nil else { return nil }
    var scanner = JSONScanner(bytes: bytes)
    scanner.skipWhitespace()
    let result = try? body(&scanner)
    scanner.skipWhitespace()
    return scanner.index == bytes.count ? result : nil
  }

  private var next: UInt8? { index < bytes.count ? bytes[index] : nil }

  private mutating func value(depth: Int) throws -> Range<Int> {
    guard depth <= Self.depthMax else { throw Malformed() }
    let start = index
    switch next {
    case UInt8(ascii: "\""): _ = try string()
    case UInt8(ascii: "["): try list("[", "]") { _ = try $0.value(depth: depth + 1) }
    case UInt8(ascii: "{"):
      try list("{", "}") { scanner in
        _ = try scanner.string()
        try scanner.colon()
        _ = try scanner.value(depth: depth + 1)
      }
    default: if !(accept("true") || accept("false") || accept("null")) { try number() }
    }
    return start..<index
  }

  private mutating func list(
    _ open: String, _ close: String, element: (inout JSONScanner) throws -> Void
  ) throws {
    try expect(open)
    skipWhitespace()
    if accept(close) { return }
    repeat {
      skipWhitespace()
      try element(&self)
      skipWhitespace()
    } while accept(",")
    try expect(close)
  }

  private mutating func colon() throws {
    skipWhitespace()
    try expect(":")
    skipWhitespace()
  }

  private mutating func number() throws {
    _ = accept("-")
    if !accept("0") { try digits() }
    if accept(".") { try digits() }
    if accept("e") || accept("E") {
      _ = accept("+") || accept("-")
      try digits()
    }
  }

  private mutating func digits() throws {
    let start = index
    while let byte = next, (0x30...0x39).contains(byte) { index += 1 }
    guard index > start else { throw Malformed() }
  }

  /// Returns the decoded UTF-8. An unpaired surrogate becomes U+FFFD.
  private mutating func string() throws -> [UInt8] {
    try expect("\"")
    var result: [UInt8] = []
    while let byte = next, byte >= 0x20, byte != UInt8(ascii: "\"") {
      if byte != UInt8(ascii: "\\") {
        result.append(byte)
        index += 1
      } else if index + 1 < bytes.count, let escaped = Self.escapes[bytes[index + 1]] {
        result.append(escaped)
        index += 2
      } else {
        var units: [UInt16] = []
        while accept("\\u") { units.append(try codeUnit()) }
        guard !units.isEmpty else { throw Malformed() }
        result += String(decoding: units, as: UTF16.self).utf8
      }
    }
    try expect("\"")
    return result
  }

  private mutating func codeUnit() throws -> UInt16 {
    let digits = String(decoding: bytes[index...].prefix(4), as: UTF8.self)
    guard digits.utf8.count == 4, digits.allSatisfy(\.isHexDigit),
      let unit = UInt16(digits, radix: 16)
    else { throw Malformed() }
    index += 4
    return unit
  }

  private mutating func skipWhitespace() {
    while let byte = next, " \t\r\n".utf8.contains(byte) { index += 1 }
  }

  private mutating func accept(_ text: String) -> Bool {
    guard bytes[index...].starts(with: text.utf8) else { return false }
    index += text.utf8.count
    return true
  }

  private mutating func expect(_ text: String) throws {
    guard accept(text) else { throw Malformed() }
  }
}
