// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Settings

/// Renders the configuration file. It contains the connection settings and the chosen features.
struct ConfigurationText {
  let request: SetupRequest
  let target: Target
  var features: [Feature] = []

  var yaml: String {
    let addresses = target.addresses.map { Draft.scalar($0.description) }
    var sentinel: [String] = []
    var cluster: [String] = []
    var redis: [String] = []
    let list = ["addresses:"] + addresses.map { "  - \($0)" }
    switch target.kind {
    case .sentinel:
      sentinel = list + Self.lines([("master", target.master)]) + connection(.sentinel)
    case .cluster: cluster = list
    case .single:
      // A single Redis announces nothing, so it needs no map.
      let address = request.addressMap.reachable(target.addresses[0])
      redis = ["address: \(Draft.scalar(address.description))"]
    }
    if target.database != 0 { redis.append("database: \(target.database)") }
    if target.kind != .single {
      redis += Self.section(
        "addressMap", request.addressMap.entries.map { "- \(Draft.scalar($0))" })
    }
    var lines = ["# Written by 'holdfast init'. For all settings, see 'man holdfastd.yaml'."]
    lines += Self.section("sentinel", sentinel) + Self.section("cluster", cluster)
    lines += Self.section("redis", redis + connection(.redis))
    lines += featureSection("failover") + featureSection("durability")
    lines += Self.section("listen", Self.lines([("path", request.listen.map(absolutePath))]))
    return lines.map { "\($0)\n" }.joined()
  }

  private func featureSection(_ name: String) -> [String] {
    let settings = features.flatMap(\.settings).filter { $0.key.hasPrefix("\(name).") }
    return Self.section(name, settings.map { "\($0.key.dropFirst(name.count + 1)): \($0.value)" })
  }

  private func connection(_ role: SetupRequest.Role) -> [String] {
    let login = request.login(role)
    var lines = Self.lines([("username", login.username)])
    lines +=
      request.usesCredential(role)
      ? ["# The password is the systemd credential \(role.rawValue)-password."]
      : Self.lines([("passwordFile", login.passwordFile)])
    guard target.usesTLS else { return lines }
    let tls = Self.lines([
      ("caFile", request.tls.caFile), ("certificateFile", request.tls.certificateFile),
      ("keyFile", request.tls.keyFile), ("serverName", request.tls.serverName),
    ])
    return lines + Self.section("tls", ["enabled: true"] + tls)
  }

  private static func lines(_ pairs: [(String, String?)]) -> [String] {
    pairs.compactMap { key, value in value.map { "\(key): \(Draft.scalar($0))" } }
  }

  private static func section(_ name: String, _ lines: [String]) -> [String] {
    lines.isEmpty ? [] : ["\(name):"] + lines.map { "  \($0)" }
  }
}
