// SPDX-License-Identifier: Apache-2.0

/// Gives `holdfast init` the daemon's own parsers, without the checks for a complete configuration.
package enum Draft {
  /// The settings that one value implies, such as a URL's master name. Nil if the value is invalid.
  package static func settings(key: String, value: String) -> Settings? {
    var reader = Reader()
    reader.read(flags: [(key, value)])
    reader.applyImplied()
    return reader.problems.isEmpty ? reader.settings : nil
  }

  /// Whether a file is readable, valid and sets nothing, like the packaged example.
  package static func isBlank(file: String) -> Bool {
    var reader = Reader()
    reader.read(file: file)
    return reader.problems.isEmpty && reader.sources.isEmpty && reader.implied.isEmpty
  }

  /// A string as a YAML scalar, quoted if necessary.
  package static func scalar(_ text: String) -> String { Spelling.element(text) }
}
