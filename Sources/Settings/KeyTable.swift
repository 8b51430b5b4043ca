// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import RESP
import SentinelMonitor
import Sessions
import Systemd

/// The one list of keys. A key's default is the initial value of the property that its row names.
enum KeyTable {
  static let all: [Key] = [
    section("listen", \.listen, listen, needsRestart: true),
    section("tcp", \.tcp, tcp, needsRestart: true),
    section("sentinel", \.sentinel, sentinel, needsRestart: true),
    section("sentinel", \.timings, sentinelTimings, needsRestart: true),
    section("sentinel.tls", \.sentinel.tls, tls, needsRestart: true),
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
    section("locks", \.locks, locks), section("repairs", \.repairs, repairs),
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

  /// The paths of all sections, `sentinel.tls` and ``advanced`` among them.
  static let sections: Set<String> = Set(
    all.flatMap { key -> [String] in
      let parts = key.path.split(separator: ".").dropLast()
      return parts.indices.map { parts[...$0].joined(separator: ".") }
    } + [advanced])

  /// The section of a file that has the others once more, for the keys that are seldom set. It is
  /// no part of a key's path, and any key may stand there: one that becomes common stays valid.
  static let advanced = "advanced"

  /// Options of the command line that stand for a key.
  static let shortFlags = [
    "listen.path": "--listen", "sentinel.addresses": "--sentinels", "sentinel.master": "--master",
  ]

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

extension KeyTable {
  private static let kibibyte = 1 << 10
  private static let mebibyte = 1 << 20
  private static let gibibyte = 1 << 30

  private static let listen: [Field<Settings.Listen>] = [
    Field("path", \.path, .path(bytesMax: 107), "the socket that apps connect to"),
    Field("mode", \.mode, .mode, "the socket's permission bits"),
    Field("group", \.group, .optional(.word("a group's name", bytesMax: 32)), "the socket's group"),
    Field(
      "backlog", \.backlog, .integer(1...65535), unit: "connections",
      "connections that may wait to be accepted", isAdvanced: true),
    Field("passwordFile", \.passwordFile, .optional(.path()), "file with its clients' password"),
  ]

  private static let tcp: [Field<Settings.TCP>] = [
    Field("address", \.address, .optional(.loopback), "where clients without Unix sockets connect"),
    Field("passwordFile", \.passwordFile, .optional(.path()), "file with its clients' password"),
    Field("tls", \.tls, .flag, "whether its clients speak TLS"),
    Field(
      "certificateFile", \.certificateFile, .optional(.path()),
      "the certificate chain it shows, PEM"),
    Field("keyFile", \.keyFile, .optional(.path()), "the certificate's key, PEM"),
  ]

  private static let sentinel: [Field<Settings.Sentinel>] = [
    Field("addresses", \.addresses, .list(of: .address(port: 26379)), "sentinels to begin with"),
    Field("master", \.master, .word("the name in `sentinel monitor`"), "the master's name"),
    Field(
      "username", \.username, .optional(.word("an ACL user's name")), "ACL user at the sentinels"),
    Field("passwordFile", \.passwordFile, .optional(.path()), "file with the sentinels' password"),
  ]

  private static let sentinelTimings: [Field<MonitorConfiguration.Timings>] = [
    Field(
      "connectTimeoutMilliseconds", \.connectTimeoutMilliseconds, .milliseconds(10...60_000),
      unit: "milliseconds", "how long to connect may take", isAdvanced: true),
    Field(
      "queryTimeoutMilliseconds", \.queryTimeoutMilliseconds, .milliseconds(10...60_000),
      unit: "milliseconds", "how long an answer may take", isAdvanced: true),
    Field(
      "pollMilliseconds", \.pollMilliseconds, .milliseconds(100...60_000), unit: "milliseconds",
      "the pause between queries while nothing happens", isAdvanced: true),
  ]

  private static let redis: [Field<Settings.Redis>] = [
    Field(
      "address", \.address, .optional(.address(port: 6379)),
      "a single fixed Redis, instead of Sentinel"),
    Field("username", \.username, .optional(.word("an ACL user's name")), "ACL user at Redis"),
    Field("passwordFile", \.passwordFile, .optional(.path()), "file with Redis' password"),
  ]

  private static let redisConnections: [Field<GatewayConfiguration>] = [
    Field(
      "database", \.proxy.database, .integer(0...65535),
      "the database of connections without SELECT"),
    Field(
      "connectTimeoutMilliseconds", \.connectTimeoutMilliseconds, .milliseconds(10...60_000),
      unit: "milliseconds", "how long to connect may take, authentication included",
      isAdvanced: true),
    Field(
      "commandTimeoutMilliseconds", \.proxy.commandTimeoutMilliseconds,
      .milliseconds(100...600_000),
      unit: "milliseconds", "how long a reply may take"),
  ]

  private static let tls: [Field<Settings.TLS>] = [
    Field("enabled", \.enabled, .flag, "whether TLS is used"),
    Field("caFile", \.caFile, .optional(.path()), "authorities to trust, PEM"),
    Field(
      "certificateFile", \.certificateFile, .optional(.path()), "client certificate chain, PEM"),
    Field("keyFile", \.keyFile, .optional(.path()), "the client certificate's key, PEM"),
    Field(
      "serverName", \.serverName, .optional(.word("a host name", bytesMax: 253)),
      "the name that certificates must carry"),
    Field("verify", \.verify, .choice, "what of the server's certificate is checked"),
  ]

  private static let pool: [Field<GatewayConfiguration>] = [
    Field("shards", \.shards, .integer(1...64), unit: "event loops", "event loops"),
    Field(
      "linksPerShard", \.proxy.linksPerGroup, .integer(1...64), unit: "connections",
      "shared connections per shard and database", isAdvanced: true),
    Field(
      "sparesPerShard", \.proxy.sparesMax, .integer(0...256), unit: "connections",
      "idle connections kept ready", isAdvanced: true),
    Field(
      "leasedPerShard", \.proxy.leasesMax, .integer(1...4096), unit: "connections",
      "the most connections leased at a time"),
    Field(
      "checkIdleMilliseconds", \.proxy.checkIdleMilliseconds, .milliseconds(100...600_000),
      unit: "milliseconds", "when an idle connection is checked", isAdvanced: true),
  ]

  private static let failover: [Field<Settings>] = [
    Field(
      "waitMilliseconds", \.gateway.proxy.waitMilliseconds, .milliseconds(0...600_000),
      unit: "milliseconds",
      "how long a request waits for a master"),
    Field(
      "lostPops", \.gateway.proxy.areLostPopsClosed,
      .one(of: [("close", true), ("uncertain", false)]),
      "what becomes of a worker whose reply is lost", isAdvanced: true),
  ]

  /// The control plane reads them once.
  private static let promotions: [Field<Settings>] = [
    Field(
      "earlyCutOver", \.earlyCutOver, .choice, "which promotions are followed at once",
      isAdvanced: true),
    Field("hasten", \.haste, .choice, "when Sentinel is told not to wait for a dead master"),
    Field("hopeless", \.whenHopeless, .choice, "what requests do while no failover can come"),
    Field(
      "provisionalMilliseconds", \.timings.provisionalMilliseconds, .milliseconds(100...60_000),
      unit: "milliseconds", "how long a promotion takes writes before a majority names it",
      isAdvanced: true),
  ]

  private static let durability: [Field<Settings.Durability>] = [
    Field("mode", \.mode, .choice, "when a write is acknowledged"),
    Field(
      "replicas", \.replicas, .allOr(1...1_000),
      "replicas that must have a write: all that can be promoted, or so many"),
    Field(
      "timeoutMilliseconds", \.timeoutMilliseconds, .milliseconds(1...600_000),
      unit: "milliseconds",
      "how long replicas may take"),
  ]

  private static let replay: Field<ProxyConfiguration> =
    Field("replay", \.replay, .choice, "which commands are sent again", isAdvanced: true)

  private static let sessions: [Field<SessionConfiguration>] = [
    Field("database", \.database, .integer(0...1_000_000), "where native sessions live"),
    Field(
      "prefix", \.prefix, .word("a prefix", bytesMax: 64),
      "what all keys of native sessions begin with"),
    Field("idStorage", \.idStorage, .choice, "how ids appear in Redis' keys", isAdvanced: true),
    Field(
      "idleSeconds", \.idleSeconds, .seconds(1...31_536_000), unit: "seconds",
      "how long a session lives without being used"),
    Field(
      "absoluteSeconds", \.absoluteSeconds, .seconds(1...315_360_000), unit: "seconds",
      "how long a session lives at most"),
    Field(
      "slidingPercent", \.slidingPercent, .integer(0...50), unit: "percent of the idle time",
      "what must have passed before a read writes the new expiry", isAdvanced: true),
    Field(
      "graceMilliseconds", \.graceMilliseconds, .milliseconds(0...60_000), unit: "milliseconds",
      "how long the old id of a regenerated session leads to its successor", isAdvanced: true),
    Field(
      "confirmationMilliseconds", \.confirmationMilliseconds, .milliseconds(0...10_000),
      unit: "milliseconds", "how long destroy, regenerate and logout wait for a replica",
      isAdvanced: true),
    Field(
      "compressionBytes", \.compressionBytesMin, .bytes(1...gibibyte), unit: "bytes",
      "data from this size on is compressed", isAdvanced: true),
    Field(
      "compressionLevel", \.compressionLevel, .integer(1...9),
      "how hard it is compressed: 1 is fastest, 9 smallest", isAdvanced: true),
    Field(
      "dataBytes", \.dataBytesMax, .bytes(1...64 * mebibyte), unit: "bytes",
      "the size of one session's data"),
    Field(
      "perUserMax", \.perUserMax, .integer(1...1_000_000), unit: "sessions",
      "how many a user may have"),
    Field(
      "statisticsDays", \.statisticsDays, .integer(1...366), unit: "days",
      "how long the statistics of a day are kept", isAdvanced: true),
    Field(
      "scanKeysPerSecond", \.scanKeysPerSecond, .integer(1...1_000_000), unit: "keys a second",
      "what scans look at", isAdvanced: true),
  ]

  private static let sessionLocks: [Field<LockConfiguration>] = [
    Field(
      "lockMilliseconds", \.ttlMilliseconds, .milliseconds(100...3_600_000), unit: "milliseconds",
      "how long a lock is held where its taker does not say")
  ]

  private static let sessionKeys: [Field<Settings>] = [
    Field(
      "encryptionKeyFiles", \.encryptionKeyFiles, .list(of: .keyFile, most: 8),
      "files with the keys of sessions' data in Redis")
  ]

  private static let locks: [Field<DriverLocks>] = [
    Field(
      "prefixes", \.prefixes, .list(of: .prefix),
      "keys that frameworks' drivers lock by themselves"),
    Field(
      "scope", \.isConnectionScope, .one(of: [("process", false), ("connection", true)]),
      "what such a lock ends with"),
    Field(
      "holdMilliseconds", \.waitMilliseconds, .milliseconds(0...60_000), unit: "milliseconds",
      "how long a refused one is asked for again"),
  ]

  private static let repairs: [Field<Repairs>] = [
    Field(
      "ttlPrefixes", \.ttlPrefixes, .list(of: .prefix),
      "keys whose SET gets a time where it has none"),
    Field(
      "ttlSeconds", \.ttlSeconds, .seconds(1...31_536_000), unit: "seconds",
      "the time that such a key gets"),
    Field(
      "tombstonePrefixes", \.tombstonePrefixes, .list(of: .prefix),
      "keys that a late write must not bring back after DEL"),
    Field(
      "tombstoneSeconds", \.tombstoneSeconds, .seconds(1...3_600), unit: "seconds",
      "how long late writes are ignored"),
  ]

  private static let limits: [Field<ProxyConfiguration>] = [
    Field(
      "clients", \.clientsMax, .integer(1...1_000_000), unit: "connections", "app connections"),
    Field(
      "requestBytes", \.requestBytesMax, .bytes(kibibyte...512 * mebibyte), unit: "bytes",
      "the size of one request"),
    Field(
      "requestArguments", \.requestLimits.elementsMax, .integer(1...1_048_576), unit: "arguments",
      "the arguments of one request", isAdvanced: true),
    Field(
      "inFlightPerClient", \.inFlightPerClientMax, .integer(1...1_000_000), unit: "requests",
      "unanswered requests of one client", isAdvanced: true),
    Field(
      "inFlightBytesPerClient", \.inFlightBytesPerClientMax, .bytes(kibibyte...4 * gibibyte),
      unit: "bytes", "bytes of one client's unanswered requests", isAdvanced: true),
    Field(
      "inFlightTotal", \.inFlightMax, .integer(1...10_000_000), unit: "requests",
      "unanswered requests of all clients", isAdvanced: true),
    Field(
      "inFlightBytesTotal", \.inFlightBytesMax, .bytes(kibibyte...64 * gibibyte), unit: "bytes",
      "bytes of all clients' unanswered requests"),
    Field(
      "outputBytesPerClient", \.outputBytesPerClientMax, .bytes(kibibyte...4 * gibibyte),
      unit: "bytes", "replies that one client has not read", isAdvanced: true),
    Field(
      "outputBytesTotal", \.outputBytesMax, .bytes(kibibyte...64 * gibibyte), unit: "bytes",
      "replies that all clients together have not read"),
    Field(
      "largeReadBytesPerSecond", \.largeReadBytesPerSecond, .bytes(0...64 * gibibyte),
      unit: "bytes", "what a repeated read of 16 MiB or more gets in a second; 0: any amount",
      isAdvanced: true),
    Field(
      "idleClientSeconds", \.idleClientMilliseconds, .secondsKeptInMilliseconds(0...2_592_000),
      unit: "seconds",
      "when an idle client is disconnected; 0: never", isAdvanced: true),
  ]

  private static let commands: [Field<Settings.Commands>] = [
    Field("profile", \.profile, .choice, "how much is let through", isAdvanced: true),
    Field("open", \.open, .list(of: .command), "refused commands that are let through"),
  ]

  private static let openCommands: [Field<ProxyConfiguration>] = [
    Field(
      "keysMax", \.keysMax, .integer(0...1_000_000), unit: "keys", "the most KEYS returns",
      isAdvanced: true),
    Field(
      "keyspaceEvents", \.areKeyspaceEventsOpen, .flag,
      "whether apps may set notify-keyspace-events"),
  ]

  private static let access: [Field<Settings.Access>] = [
    Field(
      "adminGroup", \.adminGroup, .optional(.word("a group's name", bytesMax: 32)),
      "whose members may administer"),
    Field("rules", \.rules, .list(of: .accessRule), "what the clients of some users may do"),
  ]

  private static let metrics: [Field<Settings.Metrics>] = [
    Field(
      "listen", \.listen, .optional(.metricsAddress), "where Prometheus finds the daemon's figures"),
    Field(
      "passwordFile", \.passwordFile, .optional(.path()), "file with the password of who asks there"
    ),
    Field(
      "certificateFile", \.certificateFile, .optional(.path()),
      "the certificate chain it shows, PEM"),
    Field("keyFile", \.keyFile, .optional(.path()), "the certificate's key, PEM"),
    Field(
      "legacyLabels", \.hasLegacyLabels, .flag,
      "whether link and lock metrics use the label values of release 1d1f191"),
  ]

  private static let shutdown: [Field<Settings>] = [
    Field(
      "drainMilliseconds", \.drainMilliseconds, .milliseconds(0...600_000), unit: "milliseconds",
      "how long requests in flight may take to finish")
  ]

  private static let logFormat: Field<Settings> =
    Field("format", \.logFormat, .choice, "how it is written where there is no journal")

  private static let log: [Field<Settings>] = [
    Field(
      "level", \.leastPriority,
      .one(of: [
        ("debug", .debug), ("info", .info), ("notice", .notice), ("warning", .warning),
        ("error", .error),
      ]), "the least important level that is logged")
  ]
}
