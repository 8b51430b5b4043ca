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
  /// Every key, always in the same order.
  package var lines: [SettingLine] { KeyTable.all.map(line) }

  func line(of key: Key) -> SettingLine {
    SettingLine(
      key: key.path, value: key.text(self), source: "\(sources[key.path] ?? .unset)",
      needsRestart: key.needsRestart, isAdvanced: key.isAdvanced)
  }
}
