// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import Wording

extension Settings {
  /// Warnings about input that is valid but probably does not mean what its author intended. The
  /// daemon logs them, because such a mistake silently disables a feature.
  package var inputWarnings: [String] {
    var warnings = readerWarnings
    func warn(_ path: String, _ text: String) {
      let place = sources[path].map { " (\($0))" } ?? ""
      warnings.append("\(path): \(text)\(place)")
    }
    for key in KeyTable.all where !key.isList {
      guard let text = key.text(self) else { continue }
      if key.path.hasSuffix(".passwordFile"), let password = try? SecretFile(text).read() {
        if let warning = FileText.warning(aboutPassword: password) {
          warn(key.path, "\(text) \(warning)")
        }
      } else if let warning = Self.warning(about: text) {
        warn(key.path, "the value \(warning)")
      }
    }
    let prefixes: [(String, [[UInt8]])] = [
      ("locks.prefixes", locks.prefixes), ("rewrites.ttlPrefixes", rewrites.ttlPrefixes),
      ("rewrites.tombstonePrefixes", rewrites.tombstonePrefixes),
      ("access.rules", access.rules.flatMap(\.keys).map { Array($0.utf8) }),
    ]
    for (path, list) in prefixes {
      for prefix in list.map({ String(decoding: $0, as: UTF8.self) }) {
        guard let warning = Self.warning(aboutPrefix: prefix, isInRule: path == "access.rules")
        else { continue }
        warn(path, "\(shown(prefix)) \(warning)")
      }
    }
    if durability.replicas == .inSync, durability.mode == .async,
      sources["durability.replicas"] != nil
    {
      warn("durability.replicas", "in-sync has no effect unless durability.mode is replicated")
    }
    for text in commands.open.compactMap(CommandNames.warning) { warn("commands.allow", text) }
    for rule in access.rules {
      let fields = rule.text.split(separator: " ").map { word in word.prefix { $0 != "=" } }
      guard Set(fields).count < fields.count else { continue }
      warn(
        "access.rules",
        "\(shown(rule.text)) repeats a field, and only uid and gid accumulate; join multiple "
          + "values with +"
      )
    }
    return warnings
  }

  private static func warning(about text: String) -> String? {
    if text.hasSuffix(" ") || text.unicodeScalars.contains(where: FileText.isInvisible) {
      return "has a trailing space or an invisible character, such as CR, which is used literally"
    }
    if [text.first, text.last].contains(where: { $0.map { "\"'“”‘’".contains($0) } ?? false }) {
      return "has quotes, which are used literally; remove them unless that is intended"
    }
    return text.contains("${")
      ? "contains ${, but variables are not expanded; write the value itself" : nil
  }

  private static func warning(aboutPrefix text: String, isInRule: Bool) -> String? {
    if text.contains("*") {
      // This form is valid in YAML, in a variable and with --set.
      let example = isInRule ? #"["uid=app keys=sess:"]"# : #"["sess:"]"#
      return "is a prefix, not a pattern, so * is matched literally; remove it, as in \(example)"
    }
    if text.contains(";") || text.contains(",") || text.hasPrefix("[") || text.hasSuffix("]") {
      return "is one literal prefix; write a list as [\"a:\", \"b:\"], or as keys=a:+b: in a rule"
    }
    return warning(about: text)
  }
}

extension Reader {
  /// Warns about a variable outside the known sections that resembles a setting. It is not an
  /// error, because other programs may use the same prefix.
  mutating func warn(ifMisspelled variable: String) {
    let upper = FileText.trimmed(variable).uppercased()
    guard let prefix = ["HOLDFAST_", "HOLDFASTD_"].first(where: { upper.hasPrefix($0) }),
      // The `holdfast` command reads this one.
      variable != "HOLDFAST_PASSWORD_FILE"
    else { return }
    let name = String(upper.dropFirst(prefix.count))
    let known = KeyTable.all.map { String($0.variable.dropFirst("HOLDFAST_".count)) }
    let flags = [
      "SENTINELS": "SENTINEL_ADDRESSES", "REDIS": "REDIS_ADDRESS", "LISTEN": "LISTEN_PATH",
      "CLUSTER": "CLUSTER_ADDRESSES",
    ]
    let endings = known.filter { $0.hasSuffix("_" + name) }
    let meant =
      flags[name] ?? Nearest.candidate(to: name, among: known)
      ?? (endings.count == 1 ? endings.first : nil)
    guard let meant else { return }
    settings.readerWarnings.append(
      "environment variable \(Self.name(variable)) is ignored; did you mean HOLDFAST_\(meant)?")
  }
}
