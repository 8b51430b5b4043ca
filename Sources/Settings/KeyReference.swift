// SPDX-License-Identifier: Apache-2.0

/// The documentation of a key.
public struct KeyReference: Sendable, Equatable {
  /// Sections and name, joined by dots.
  public let path: String
  /// The environment variable that overrides the file.
  public let variable: String
  /// The default, as written in a file; `nil` if there is none.
  public let defaultText: String?
  /// The value's unit; `nil` if it has none.
  public let unit: String?
  /// The valid values, phrased to follow "expected".
  public let allowed: String
  /// What the key is for.
  public let doc: String
  /// Whether the daemon reads the key only at startup.
  public let needsRestart: Bool
  /// Whether the default suits nearly every site.
  public let isAdvanced: Bool
}

extension Settings {
  /// Every key, under its released name.
  public static var reference: [KeyReference] {
    let defaults = Settings()
    return KeyTable.all.map { key in
      KeyReference(
        path: key.path, variable: key.variable, defaultText: key.text(defaults), unit: key.unit,
        allowed: key.allowed, doc: key.doc, needsRestart: key.needsRestart,
        isAdvanced: key.isAdvanced)
    }
  }
}

/// A key with its value and source.
public struct SettingLine: Sendable, Equatable {
  /// Sections and name, joined by dots.
  public let key: String
  /// The value as written in a file; `nil` if it is unset. For secrets, this is the file's path.
  public let value: String?
  /// Where the value comes from: `default`, a file and line, a variable or a flag.
  public let source: String
  /// Whether the daemon reads the key only at startup.
  public let needsRestart: Bool
  /// Whether the default suits nearly every site.
  public let isAdvanced: Bool
}

extension Settings {
  /// Every key under its released name, always in the same order.
  public var lines: [SettingLine] { KeyTable.all.map(line) }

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
