// SPDX-License-Identifier: Apache-2.0

/// A setting, with everything that parsing, error messages and the reference need.
struct Key: Sendable {
  /// The sections and the name, joined by dots.
  let path: String
  /// The value's unit; nil for plain numbers, keywords and lists.
  let unit: String?
  /// A description that fits in a table cell.
  let doc: String
  /// Further advice for the man page.
  let details: String?
  /// A short name for the value's type.
  let type: String
  /// The valid values, phrased to follow "expected".
  let allowed: String
  let isList: Bool
  /// Whether the default suits nearly every site. Listings show such keys separately.
  let isAdvanced: Bool
  /// Sets the value. Returns the index of the first invalid text, or nil on success.
  let assign: @Sendable (_ texts: [String], inout Settings) -> Int?
  /// The value in the form that ``assign`` accepts; nil if the key is unset.
  let text: @Sendable (Settings) -> String?
  /// Copies the value from other settings.
  let copy: @Sendable (_ source: Settings, inout Settings) -> Void
  /// Whether the daemon reads the key only at startup.
  var needsRestart = false

  /// `HOLDFAST_` followed by the path in upper snake case.
  var variable: String { KeyTable.variable(of: path) }

  /// The command-line option as people type it.
  var flag: String { KeyTable.shortFlags[path] ?? path }
}

/// A key path that threads may share.
typealias Target<Root, Value> = any WritableKeyPath<Root, Value> & Sendable

/// A key within its section.
struct Field<Section>: Sendable {
  let name: String
  let make: @Sendable (_ section: String, Target<Settings, Section>) -> Key

  init<Value>(
    _ name: String, _ target: Target<Section, Value>, _ format: Format<Value>,
    unit: String? = nil, _ doc: String, details: String? = nil, isAdvanced: Bool = false
  ) {
    self.name = name
    self.make = { section, base in
      let path = section.isEmpty ? name : "\(section).\(name)"
      return Key(
        path: path, unit: unit, doc: doc, details: details, type: format.type,
        allowed: format.allowed, isList: format.isList, isAdvanced: isAdvanced,
        assign: { texts, settings in
          switch format.parse(texts) {
          case .wrong(let index): return index
          case .value(let value):
            settings[keyPath: base][keyPath: target] = value
            return nil
          }
        },
        text: { format.text($0[keyPath: base][keyPath: target]) },
        copy: { $1[keyPath: base][keyPath: target] = $0[keyPath: base][keyPath: target] })
    }
  }
}
