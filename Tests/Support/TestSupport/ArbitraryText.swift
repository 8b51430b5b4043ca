// SPDX-License-Identifier: Apache-2.0

extension SeededGenerator {
  /// Syntax of the output formats, control characters, and scalars that form one grapheme cluster
  /// with the scalar before (U+0301, U+200D) or after them (U+0600).
  private static let fragments = [
    "<", ">", "&", "\"", "'", "\\", "=", " ", "<i ", "\n", "\r\n", "\u{1B}[31m", "\u{7}", "\u{9B}",
    "\u{2028}", "\u{202E}", "\u{301}", "\u{200D}", "\u{600}", "é", "x",
  ]

  /// Arbitrary bytes decoded as UTF-8, weighted toward sequences that break naive escaping.
  package mutating func arbitraryText() -> String {
    var bytes = Array("x".utf8)
    for _ in 0..<number(in: 1..<12) {
      bytes += oneIn(4) ? [UInt8(number(in: 0..<256))] : Array(pick(Self.fragments).utf8)
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}

extension StringProtocol {
  /// The code points that can start a line, control a terminal or reverse the text's direction.
  package var controlCodes: [UInt32] {
    unicodeScalars.map(\.value).filter {
      $0 < 0x20 || 0x7F..<0xA0 ~= $0 || 0x2028...0x202E ~= $0 || 0x2066...0x2069 ~= $0
    }
  }
}
