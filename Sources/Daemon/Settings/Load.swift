// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy

extension Settings {
  /// The file that is read when no other file is named, if it exists.
  package static let defaultFile = "/etc/holdfast/holdfastd.yaml"

  /// Reads and checks all settings. Flags override the environment, which overrides the file, which
  /// overrides the defaults.
  ///
  /// `file` must exist; without one, ``defaultFile`` is read if it exists. Flags are named by their
  /// key's path. The error lists all problems.
  package static func load(
    file: String?, environment: [String: String], flags: [(key: String, value: String)]
  ) throws(SettingsError) -> Settings {
    try resolve(file: file, environment: environment, flags: flags).settings
  }

  /// The output of `--check-config`: each key with its value and source, one per line.
  package static func explain(
    file: String?, environment: [String: String], flags: [(key: String, value: String)]
  ) throws(SettingsError) -> String {
    let settings = try load(file: file, environment: environment, flags: flags)
    func text(_ keys: [Key]) -> String {
      keys.map { Listing.text(of: settings.line(of: $0)) }.joined(separator: "\n")
    }
    return [
      text(KeyTable.all.filter { !$0.isAdvanced }), "# advanced",
      text(KeyTable.all.filter(\.isAdvanced)),
    ].joined(separator: "\n")
  }

  static func resolve(
    file: String?, environment: [String: String], flags: [(key: String, value: String)],
    defaultFile: String = Settings.defaultFile
  ) throws(SettingsError) -> Reader {
    var reader = Reader()
    if let file = file ?? (Files.exists(defaultFile) ? defaultFile : nil) {
      reader.read(file: file)
    }
    reader.read(environment: environment)
    reader.read(flags: flags)
    reader.applyImplied()
    reader.applyTopologyDefaults()
    if let directory = environment["CREDENTIALS_DIRECTORY"] {
      reader.read(credentials: directory)
    }
    if !reader.hasTooManyProblems { reader.validate() }
    reader.settings.sources = reader.sources
    guard reader.problems.isEmpty else {
      var problems = Array(reader.problems.prefix(Reader.problemsMax))
      if reader.hasTooManyProblems {
        problems.append(.init("stopped after \(Reader.problemsMax) problems; fix these first"))
      }
      // An ignored variable may be the reason why a setting is missing.
      throw SettingsError(problems + reader.settings.readerWarnings.map { .init($0) })
    }
    return reader
  }
}

extension Reader {
  /// Gives each key that no source has set its default for the servers in use.
  mutating func applyTopologyDefaults() {
    let (usual, defaults) = (Settings(), settings.defaults)
    for key in KeyTable.all where sources[key.path] == nil && key.text(usual) != key.text(defaults)
    {
      key.copy(defaults, &settings)
    }
  }

  /// Uses systemd credentials for files that the settings do not name.
  mutating func read(credentials directory: String) {
    var wanted = [
      ("sentinel.passwordFile", "sentinel-password"), ("redis.passwordFile", "redis-password"),
    ]
    for (section, isEnabled) in [
      ("sentinel.tls", settings.sentinel.tls.enabled), ("redis.tls", settings.redis.tls.enabled),
    ] where isEnabled {
      wanted += [
        ("\(section).caFile", "tls-ca"), ("\(section).certificateFile", "tls-cert"),
        ("\(section).keyFile", "tls-key"),
      ]
    }
    for (path, name) in wanted where sources[path] == nil {
      let file = "\(directory)/\(name)"
      guard Files.exists(file) else { continue }
      apply(Assignment(path: path, texts: [file], source: .credential(name: name)))
    }
  }
}
