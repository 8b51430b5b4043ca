// SPDX-License-Identifier: Apache-2.0
import Wording

/// The output of `--check-config`: one `path: value  # source` line for each setting. Values are
/// written as in a variable, and the output is itself accepted as a settings file.
enum Listing {
  static func text(of line: SettingLine) -> String {
    var value = line.value ?? Spelling.unset
    let hasOddBlanks =
      value.hasSuffix(" ") || value.unicodeScalars.contains(where: FileText.isInvisible)
    if value.utf8.first == UInt8(ascii: "/"), hasOddBlanks, line.key.hasSuffix("File") {
      value = Spelling.quoted(value)
    }
    return "\(line.key): \(value)  # \(line.source)"
  }

  /// The settings in a listing; nil if the text has any other kind of line.
  static func entries(_ text: String) -> [(path: String, value: String, line: Int)]? {
    var entries: [(path: String, value: String, line: Int)] = []
    for (index, line) in FileText.lines(text).enumerated() {
      let bytes = Array(line.utf8)
      let ignored = ["#", "warning: ", "these settings are ok"]
      if line.isEmpty || ignored.contains(where: { line.hasPrefix($0) }) { continue }
      let path = bytes.prefix { $0 != UInt8(ascii: ":") }
      let name = String(decoding: path, as: UTF8.self)
      guard KeyTable.byPath[name] != nil || RemovedKeys.hint(for: name) != nil,
        let comment = bytes.ranges(of: Array("  # ".utf8)).last,
        comment.lowerBound >= path.count + 2,
        isSource(String(decoding: bytes[comment.upperBound...], as: UTF8.self))
      else { return nil }
      let value = String(decoding: bytes[(path.count + 2)..<comment.lowerBound], as: UTF8.self)
      entries.append((name, value, index + 1))
    }
    return entries.contains { $0.path.contains(".") } ? entries : nil
  }

  private static func isSource(_ text: String) -> Bool {
    ["default", "flag ", "environment variable ", "credential "].contains { text.hasPrefix($0) }
      || text.contains(":") && text.last?.isNumber == true
  }
}
