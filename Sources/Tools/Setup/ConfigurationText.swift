// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Settings

/// Renders the configuration file: the connection settings, the chosen settings, and what is kept
/// of the previous file.
struct ConfigurationText {
  /// A setting or a comment, within its sections.
  private struct Item {
    let path: [Substring]
    let lines: [String]

    init(_ key: String, lines: (_ name: Substring) -> [String]) {
      path = key.split(separator: ".")
      self.lines = lines(path.last ?? "")
    }
  }

  let request: SetupRequest
  let target: Target
  var settings: [(key: String, value: String)] = []
  var command = "init"

  var yaml: String {
    let kept = request.previous.kept(for: target, request)
    let added = settings.map { setting in
      (key: setting.key, value: kept.first { $0.key == setting.key }?.value ?? setting.value)
    }
    let others = kept.filter { entry in !added.contains { $0.key == entry.key } }
    var items = servers + connection(.redis)
    for (key, value) in added + others.map({ (key: $0.key, value: $0.value) }) {
      items.append(Item(key) { ["\($0): \(value)"] })
    }
    items += Self.scalar("listen.path", request.listen.map(absolutePath))
    let header = "# Written by 'holdfast \(command)'. For all settings, see 'man holdfastd.yaml'."
    return ([header] + Self.lines(items, depth: 0)).map { "\($0)\n" }.joined()
  }

  private var servers: [Item] {
    let addresses = target.addresses.map(\.description)
    let database = Self.scalar("redis.database", target.database == 0 ? nil : "\(target.database)")
    let redis = database + Self.list("redis.addressMap", request.addressMap.entries)
    switch target.kind {
    case .sentinel:
      return Self.list("sentinel.addresses", addresses)
        + Self.scalar("sentinel.master", target.master) + connection(.sentinel) + redis
    case .cluster: return Self.list("cluster.addresses", addresses) + redis
    case .single:
      // A single Redis announces nothing, so it needs no map.
      let address = request.addressMap.reachable(target.addresses[0])
      return Self.scalar("redis.address", address.description) + database
    }
  }

  private func connection(_ role: SetupRequest.Role) -> [Item] {
    let (login, section) = (request.login(role), role.rawValue)
    var items = Self.scalar("\(section).username", login.username)
    if request.usesCredential(role) {
      let comment = "# The password is the systemd credential \(section)-password."
      items.append(Item("\(section).passwordFile") { _ in [comment] })
    } else {
      items += Self.scalar("\(section).passwordFile", login.passwordFile)
    }
    guard target.usesTLS else { return items }
    let tls: [(String, String?)] = [
      ("enabled", "true"), ("caFile", request.tls.caFile),
      ("certificateFile", request.tls.certificateFile), ("keyFile", request.tls.keyFile),
      ("serverName", request.tls.serverName),
    ]
    return items + tls.flatMap { Self.scalar("\(section).tls.\($0)", $1) }
  }

  private static func scalar(_ key: String, _ value: String?) -> [Item] {
    guard let value else { return [] }
    return [Item(key) { ["\($0): \(Draft.scalar(value))"] }]
  }

  private static func list(_ key: String, _ values: [String]) -> [Item] {
    let elements = values.map { "  - \(Draft.scalar($0))" }
    return values.isEmpty ? [] : [Item(key) { ["\($0):"] + elements }]
  }

  /// Groups the items into sections, in the order of their first appearance.
  private static func lines(_ items: [Item], depth: Int) -> [String] {
    items.map { $0.path[depth] }.withoutDuplicates.flatMap { name -> [String] in
      let members = items.filter { $0.path[depth] == name }
      if let leaf = members.first(where: { $0.path.count == depth + 1 }) { return leaf.lines }
      return ["\(name):"] + lines(members, depth: depth + 1).map { "  \($0)" }
    }
  }
}
