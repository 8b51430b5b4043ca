// SPDX-License-Identifier: Apache-2.0

/// A key with its value and source.
package struct SettingLine: Sendable, Equatable {
  /// Sections and name, joined by dots.
  package let key: String
  /// The value as written in a file; `nil` if it is unset. For secrets, this is the file's path.
  package let value: String?
  /// Where the value comes from: `default`, a file and line, a variable or a flag.
  package let source: String
  /// Whether the daemon reads the key only at startup.
  package let needsRestart: Bool
  /// Whether the default suits nearly every site.
  package let isAdvanced: Bool
}

extension Settings {
  /// Every key under its current name, followed by the older names of renamed keys.
  package var linesOfAllNames: [SettingLine] { (KeyTable.current + KeyTable.renamed).map(line) }

  /// The current name of a renamed key; nil if `key` is not an older name.
  package static func newName(of key: String) -> String? {
    let name = KeyTable.currentName(of: key)
    return name == key ? nil : name
  }

  func line(of key: Key) -> SettingLine {
    var source = sources[key.id] ?? .unset
    // If one source uses both names, each name shows its own line or variable.
    if Self.newName(of: key.id) != nil, let own = sourcesByName[key.path],
      own.precedence == source.precedence
    {
      source = own
    }
    return SettingLine(
      key: key.path, value: key.text(self), source: "\(source)", needsRestart: key.needsRestart,
      isAdvanced: key.isAdvanced)
  }
}
