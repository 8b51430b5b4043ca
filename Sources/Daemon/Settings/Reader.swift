// SPDX-License-Identifier: Apache-2.0
import Wording

/// Applies file, environment and flags to the defaults, and remembers the source of each value.
struct Reader {
  var settings = Settings()
  /// The source of each value, by ``Key/path``.
  var sources: [String: Source] = [:]
  var problems: [SettingsError.Problem] = []
  /// The values that a URL stands for, by the key that has the URL.
  var implied: [String: [Assignment]] = [:]

  /// Reading stops after this many problems, because each suggestion is expensive.
  static let problemsMax = 40
  var hasTooManyProblems: Bool { problems.count >= Self.problemsMax }

  /// The texts that one source gives for a key.
  struct Assignment {
    let path: String
    let texts: [String]
    let source: Source
    /// The line of each text in a file; empty for other sources.
    var lines: [Int] = []
  }

  mutating func apply(_ assignment: Assignment) {
    guard let key = KeyTable.byPath[assignment.path] else { return }
    sources[key.path] = assignment.source
    if applyURLs(assignment) { return }
    guard let index = key.assign(assignment.texts, &settings) else { return }
    var source = assignment.source
    if case .file(let path, _) = source, assignment.lines.indices.contains(index) {
      source = .file(path: path, line: assignment.lines[index])
    }
    let value = assignment.texts.indices.contains(index) ? assignment.texts[index] : ""
    if key.path == "cluster.addresses", value.contains("://") {
      complain(
        at: source, key.path,
        "expected host:port, not a URL (the value is hidden); remove redis:// or rediss://, and "
          + "use redis.tls.enabled, redis.username and redis.passwordFile if needed")
      return
    }
    // People paste a secret where its file's path belongs.
    let isHidden = ["passwordFile", "keyFile", "KeyFiles"].contains { key.path.hasSuffix($0) }
    let what = isHidden ? "(hidden because it may be a secret)" : shown(value)
    complain(at: source, key.path, "invalid value \(what); expected \(key.allowed)")
  }

  /// Applies a value from a variable, a flag or a listing.
  mutating func apply(_ value: String, to key: Key, from source: Source) {
    if unset(key, ifMeantBy: value) { return }
    apply(Assignment(path: key.path, texts: Spelling.texts(of: value, key), source: source))
  }

  /// Removes a key's value if the text is `(none)` and the key has no default.
  mutating func unset(_ key: Key, ifMeantBy text: String) -> Bool {
    guard text == Spelling.unset, key.text(Settings()) == nil else { return false }
    key.copy(Settings(), &settings)
    sources[key.path] = nil
    implied[key.path] = nil
    return true
  }

  mutating func complain(at source: Source, _ path: String, _ text: String) {
    problems.append(.init("\(source): \(path): \(text)", key: path))
  }

  // MARK: Environment and flags

  mutating func read(environment: [String: String]) {
    for key in KeyTable.all {
      guard let value = environment[key.variable] else { continue }
      apply(value, to: key, from: .environment(variable: key.variable))
    }
    // Other programs may have variables that begin with `HOLDFAST_`, but not with one of our
    // sections.
    let prefixes = KeyTable.sections.map { KeyTable.variable(of: $0) + "_" }
    let known = Set(KeyTable.all.map(\.variable))
    for variable in environment.keys.sorted() where !known.contains(variable) {
      guard !hasTooManyProblems, !Self.isOfKubernetes(variable, environment[variable] ?? "")
      else { continue }
      let removal = RemovedKeys.hint(for: variable, spelling: KeyTable.variable)
      guard removal != nil || prefixes.contains(where: variable.hasPrefix) else {
        warn(ifMisspelled: variable)
        continue
      }
      let prefix = KeyTable.variable(of: "\(KeyTable.advanced).")
      let name =
        variable.hasPrefix(prefix)
        ? KeyTable.variable(of: "") + variable.dropFirst(prefix.count) : variable
      let hint =
        removal ?? (Self.isSecret(name) ? Self.secretHint : Self.suggestion(name, among: known))
      problems.append(
        .init("\(Source.environment(variable: variable)): unknown key\(hint)", key: variable))
    }
  }

  /// Kubernetes sets variables for every service in the namespace. One named `holdfast-redis`
  /// yields `HOLDFAST_REDIS_SERVICE_HOST`, `HOLDFAST_REDIS_PORT_6379_TCP` and more.
  private static func isOfKubernetes(_ variable: String, _ value: String) -> Bool {
    variable.hasSuffix("_SERVICE_HOST") || variable.contains("_SERVICE_PORT")
      || variable.contains("_PORT_") || variable.hasSuffix("_PORT") && value.contains("://")
  }

  mutating func read(flags: [(key: String, value: String)]) {
    for (name, value) in flags where !hasTooManyProblems {
      let path = FileText.trimmed(name)
      guard let key = KeyTable.byPath[path] else {
        let source = Source.flag(name: Self.name(path))
        problems.append(.init("\(source): unknown key\(Self.hint(for: path))", key: path))
        continue
      }
      let source = Source.flag(name: key.flag)
      if key.isList, sources[key.path] == source {
        settings.readerWarnings.append(
          "\(path): only the last \(source) is used; pass a single comma-separated list")
      }
      apply(value, to: key, from: source)
    }
  }

  // MARK: Hints

  /// A hint for the error about an unknown key at `path`.
  static func hint(for path: String) -> String {
    if isSecret(path) { return secretHint }
    // That section exists only in files.
    let prefix = "\(KeyTable.advanced)."
    let name = path.hasPrefix(prefix) ? String(path.dropFirst(prefix.count)) : path
    if let removal = RemovedKeys.hint(for: name) { return removal }
    if KeyTable.sections.contains(name) { return keys(of: name) }
    return suggestion(name, among: KeyTable.sections.union(KeyTable.byPath.keys))
  }

  private static func suggestion(_ name: String, among known: Set<String>) -> String {
    if let near = Nearest.candidate(to: name, among: known.sorted()) {
      return "; did you mean \(near)?"
    }
    return keys(of: name.split(separator: ".").dropLast().joined(separator: "."))
  }

  /// A hint that lists a section's keys; empty if there is no such section.
  private static func keys(of section: String) -> String {
    let keys = KeyTable.all.map(\.path).filter { $0.hasPrefix(section + ".") }
    return keys.isEmpty ? "" : "; valid keys: \(keys.joined(separator: ", "))"
  }

  private static func isSecret(_ name: String) -> Bool {
    let lowered = name.lowercased()
    return ["password", "passwd", "secret"].contains { lowered.hasSuffix($0) }
  }

  private static let secretHint =
    "; secrets are read from files only, so save it in a file and set passwordFile"
}
