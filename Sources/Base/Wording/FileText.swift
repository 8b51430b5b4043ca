// SPDX-License-Identifier: Apache-2.0

/// Decodes text files as editors save them. Both executables read secrets through this type.
package enum FileText {
  /// The text in UTF-8, without a byte order mark. UTF-16 is recognized by its mark; other bytes
  /// are returned unvalidated.
  package static func utf8(_ bytes: [UInt8]) -> [UInt8] {
    if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { return Array(bytes.dropFirst(3)) }
    guard isUTF16(bytes), bytes.count.isMultiple(of: 2) else { return bytes }
    let (high, low) = bytes[0] == 0xFE ? (0, 1) : (1, 0)
    let units = stride(from: 2, to: bytes.count, by: 2).map { (index: Int) -> UInt16 in
      UInt16(bytes[index + high]) << 8 | UInt16(bytes[index + low])
    }
    guard let text = String(validating: units, as: UTF16.self) else { return bytes }
    return Array(text.utf8)
  }

  /// Whether the bytes begin with a UTF-16 byte order mark.
  package static func isUTF16(_ bytes: [UInt8]) -> Bool {
    bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF])
  }

  /// The lines of UTF-8 text, which may end in LF, CRLF or CR.
  package static func lines(_ bytes: some Sequence<UInt8>) -> [[UInt8]] {
    var lines: [[UInt8]] = [[]]
    var previous: UInt8 = 0
    for byte in bytes {
      if byte == 0x0D || (byte == 0x0A && previous != 0x0D) {
        lines.append([])
      } else if byte != 0x0A {
        lines[lines.count - 1].append(byte)
      }
      previous = byte
    }
    return lines
  }

  /// A secret file's text without its final line ending; nil if the encoding is unknown.
  package static func secret(_ bytes: [UInt8]) -> String? {
    guard let text = String(validating: utf8(bytes), as: UTF8.self) else { return nil }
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
