// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import Monitor
import Sessions
import Systemd

/// The table of settings. A key's default is the initial value of the property that its row names.
enum KeyTable {
  static let all: [Key] = [
    section("listen", \.listen, listen, needsRestart: true),
    section("tcp", \.tcp, tcp, needsRestart: true),
    section("sentinel", \.sentinel, sentinel, needsRestart: true),
    section("sentinel", \.timings, sentinelTimings, needsRestart: true),
    section("sentinel.tls", \.sentinel.tls, tls, needsRestart: true),
    section("cluster", \.cluster, cluster, needsRestart: true),
    section("redis", \.redis, redis, needsRestart: true),
    section("redis", \.gateway, redisConnections, needsRestart: true),
    section("redis.tls", \.redis.tls, tls, needsRestart: true),
    section("pool", \.gateway, pool, needsRestart: true),
    section("failover", \.self, failover),
    section("failover", \.self, promotions, needsRestart: true),
    section("", \.gateway.proxy, [replay]),
    section("durability", \.durability, durability),
    section("sessions", \.gateway.proxy.sessions, sessions),
    section("sessions", \.gateway.locks, sessionLocks), section("sessions", \.self, sessionKeys),
    section("locks", \.locks, locks), section("rewrites", \.rewrites, rewrites),
    section("limits", \.gateway.proxy, limits),
    section("commands", \.commands, commands),
    section("commands", \.gateway.proxy, openCommands),
    section("access", \.access, access),
    section("metrics", \.metrics, metrics, needsRestart: true),
    section("shutdown", \.self, shutdown), section("log", \.self, log),
    section("log", \.self, [logFormat], needsRestart: true),
  ].flatMap { $0 }

  static let byPath: [String: Key] = Dictionary(
    all.map { ($0.path, $0) }, uniquingKeysWith: { first, _ in first })

  /// The paths of all sections, including `sentinel.tls` and ``advanced``.
  static let sections = Set(
    all.flatMap { key -> [String] in
      let parts = key.path.split(separator: ".").dropLast()
      return parts.indices.map { parts[...$0].joined(separator: ".") }
    } + [advanced])

  /// An optional wrapper in files for rarely used keys. It is not part of a key's path, and it
  /// accepts every key.
  static let advanced = "advanced"

  /// Command-line options that set a key.
  static let shortFlags = [
    "listen.path": "--listen", "sentinel.addresses": "--sentinels", "sentinel.master": "--master",
    "cluster.addresses": "--cluster",
  ]

  static let kibibyte = 1 << 10
  static let mebibyte = 1 << 20
  static let gibibyte = 1 << 30

  static func variable(of path: String) -> String {
    path.unicodeScalars.reduce(into: "HOLDFAST_") { name, scalar in
      switch scalar {
      case ".": name += "_"
      case "A"..."Z": name += "_\(scalar)"
      default: name += String(scalar).uppercased()
      }
    }
  }

  private static func section<Section>(
    _ name: String, _ base: Target<Settings, Section>, _ fields: [Field<Section>],
    needsRestart: Bool = false
  ) -> [Key] {
    fields.map { field in
      var key = field.make(name, base)
      key.needsRestart = needsRestart
      return key
    }
  }
}
