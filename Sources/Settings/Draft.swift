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

  /// A file's `redis.addressMap`, whether or not the rest of the file is complete and valid.
  package static func addressMap(file: String) -> (map: [Settings.AddressMapping], problem: String?)
  {
    var reader = Reader()
    reader.read(file: file)
    let problem = reader.problems.first { $0.key == "redis.addressMap" }
    return (reader.settings.redis.addressMap, problem?.text)
  }

  /// A string as a YAML scalar, quoted if necessary.
  package static func scalar(_ text: String) -> String { Spelling.element(text) }
}
