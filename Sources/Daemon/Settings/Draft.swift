// SPDX-License-Identifier: Apache-2.0
import Failover

/// Gives `holdfast init` the daemon's own parsers, without the checks for a complete configuration.
package enum Draft {
  /// A setting that a file contains.
  package struct Entry: Sendable, Equatable {
    package let key: String
    /// The value as YAML on one line.
    package let value: String
    package let isDefault: Bool
  }

  /// A file's valid settings and its problems, whether or not it is a complete configuration.
  package static func read(file: String) -> (
    settings: Settings, entries: [Entry], problems: [String]
  ) {
    var reader = Reader()
    if Files.exists(file) { reader.read(file: file) }
    reader.applyImplied()
    reader.applyTopologyDefaults()
    let defaults = reader.settings.defaults
    let entries = KeyTable.all.compactMap { key -> Entry? in
      guard reader.sources[key.path] != nil, let text = key.text(reader.settings) else {
        return nil
      }
      let isDefault = text == key.text(defaults)
      // An invalid value leaves the default in place.
      if isDefault, reader.problems.contains(where: { $0.key == key.path }) { return nil }
      return Entry(key: key.path, value: key.isList ? text : scalar(text), isDefault: isDefault)
    }
    return (reader.settings, entries, reader.problems.map(\.text))
  }

  /// Parses `host` or `host:port`.
  package static func address(_ text: String, defaultPort: Int) -> NodeAddress? {
    NodeAddress(written: text, defaultPort: defaultPort)
  }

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
