// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials

/// Decodes text files as editors save them. Both executables read secrets through this type.
package enum FileText {
  /// The text without a byte order mark; nil unless it is UTF-8, or UTF-16 with that mark.
  package static func decode(_ bytes: [UInt8]) -> String? {
    // Foundation would silently drop the last byte of UTF-16 with an odd length.
    String(bytes: bytes, encoding: isUTF16(bytes) && bytes.count.isMultiple(of: 2) ? .utf16 : .utf8)
  }

  /// Whether the bytes begin with a UTF-16 byte order mark.
  package static func isUTF16(_ bytes: [UInt8]) -> Bool {
    bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF])
  }

  /// The lines of a text, which may end in LF, CRLF or CR.
  package static func lines(_ text: String) -> [String] {
    text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }
      .map(String.init)
  }

  /// A secret file's text without its final line ending; nil if the encoding is unknown.
  package static func secret(_ bytes: [UInt8]) -> String? {
    guard let text = decode(bytes) else { return nil }
    return text.last?.isNewline == true ? String(text.dropLast()) : text
  }

  /// Describes characters that are probably not meant as part of a password, without revealing it.
  package static func warning(aboutPassword password: String) -> String? {
    let core = trimmed(password)
    if core.contains(where: \.isNewline) {
      return "has several lines; all of them are used as the password"
    }
    if password.contains(where: \.isNewline) {
      return "has empty lines, which are part of the password; remove them unless that is intended"
    }
    if core.utf8.count != password.utf8.count {
      return "begins or ends with whitespace, which is part of the password; remove it unless that "
        + "is intended"
    }
    if core.unicodeScalars.contains(where: isInvisible) {
      return "has invisible characters, which are part of the password; save it as plain UTF-8"
    }
    return isQuoted(core) ? "has quotes, which are part of the password" : nil
  }

  /// Whether a scalar is a control character, a format character or a blank other than U+0020.
  package static func isInvisible(_ scalar: Unicode.Scalar) -> Bool {
    if scalar.isASCII { return scalar.value < 0x20 || scalar.value == 0x7F }
    return scalar.value < 0xA0 || scalar.properties.isWhitespace
      || scalar.properties.generalCategory == .format
  }

  /// The text without blanks and invisible characters at either end.
  package static func trimmed(_ text: some StringProtocol) -> String {
    var scalars = Array(text.unicodeScalars)[...]
    while let first = scalars.first, first == " " || isInvisible(first) { scalars.removeFirst() }
    while let last = scalars.last, last == " " || isInvisible(last) { scalars.removeLast() }
    return String(String.UnicodeScalarView(scalars))
  }

  /// Whether the text stands between a pair of straight quotes.
  package static func isQuoted(_ text: String) -> Bool {
    text.count >= 2 && text.first == text.last && (text.first == "\"" || text.first == "'")
  }
}
