// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP
import Systemd

// Settings for limits, access control, monitoring and shutdown.
extension KeyTable {
  static let limits: [Field<ProxyConfiguration>] = [
    Field(
      "clients", \.clientsMax, .integer(1...1_000_000), unit: "connections",
      "Maximum client connections. Further clients get `ERR max number of clients reached`.",
      details:
        "Each needs a file descriptor (`LimitNOFILE=`). Unauthenticated clients are closed first, "
        + "and administrators can always connect."
    ),
    Field(
      "requestBytes", \.requestBytesMax, .bytes(kibibyte...512 * mebibyte), unit: "bytes",
      "Maximum request size. A larger request gets `ERR Protocol error`, is logged, and closes "
        + "the connection.",
      details:
        "Redis itself rejects values above 512 MiB. Lower this limit if your sessions are small."),
    Field(
      "requestArguments", \.requestLimits.elementsMax, .integer(1...1_048_576), unit: "arguments",
      "Maximum arguments per request, including the command name. Enforced like "
        + "`limits.requestBytes`.",
      isAdvanced: true),
    Field(
      "inFlightPerClient", \.inFlightPerClientMax, .integer(1...1_000_000), unit: "requests",
      "Maximum pipeline depth. Holdfast stops reading from the client until replies arrive.",
      details: "On a shared connection to Redis, the limit is at most 128.",
      isAdvanced: true),
    Field(
      "inFlightBytesPerClient", \.inFlightBytesPerClientMax, .bytes(kibibyte...4 * gibibyte),
      unit: "bytes",
      "Maximum size of one client's unanswered requests. Must be at least `limits.requestBytes`.",
      details:
        "On a shared connection to Redis, the limit is at most 256 KiB. A single request is "
        + "allowed regardless of its size.",
      isAdvanced: true),
    Field(
      "inFlightTotal", \.inFlightMax, .integer(1...10_000_000), unit: "requests",
      "Maximum unanswered requests, including those waiting for a failover. Further requests get "
        + "`OVERLOADED` immediately.",
      isAdvanced: true),
    Field(
      "inFlightBytesTotal", \.inFlightBytesMax, .bytes(kibibyte...64 * gibibyte), unit: "bytes",
      "Maximum size of all unanswered requests. If partial requests exceed it, the largest sender "
        + "gets `OVERLOADED` and is disconnected.",
      details:
        "This bounds memory use during a failover; compare it with `MemoryMax=`. Each worker "
        + "always has room for one request."
    ),
    Field(
      "outputBytesPerClient", \.outputBytesPerClientMax, .bytes(kibibyte...4 * gibibyte),
      unit: "bytes",
      "Maximum unread replies before a client is disconnected. A single larger reply is replaced "
        + "by `TOOBIG`.",
      isAdvanced: true),
    Field(
      "outputBytesTotal", \.outputBytesMax, .bytes(kibibyte...64 * gibibyte), unit: "bytes",
      "Maximum unread replies of all clients. The client with the most is disconnected."),
    Field(
      "largeReadBytesPerSecond", \.largeReadBytesPerSecond, .bytes(0...64 * gibibyte),
      unit: "bytes",
      "Rate limit, per worker, for repeating a read that returns 16 MiB or more. 0 disables it.",
      details:
        "Redis blocks while it builds such a reply. Repeats are spaced at most 5 s apart, and get "
        + "`OVERLOADED` once their connection has waited 6 s.",
      isAdvanced: true),
    Field(
      "idleClientSeconds", \.idleClientMilliseconds, .secondsKeptInMilliseconds(0...2_592_000),
      unit: "seconds",
      "Disconnect clients that are idle this long and hold no lock. 0 disables it.",
      details:
        "Connection pools keep idle connections on purpose, so set this only for apps that leak "
        + "them.",
      isAdvanced: true),
  ]

  static let commands: [Field<Settings.Commands>] = [
    Field(
      "profile", \.profile, .choice,
      "`permissive` allows dangerous commands, and forwards `INFO`, `CONFIG GET`, `COMMAND`, "
        + "`KEYS`, `ROLE` and `TIME`. For tests only.",
      isAdvanced: true),
    Field(
      "allow", \.open, .list(of: .command),
      "Dangerous commands to allow, such as `FLUSHALL`, `MONITOR` or `CONFIG|SET`.",
      details:
        "`SCRIPT|KILL` and `FUNCTION|KILL` work even while a script keeps Redis busy. Commands "
        + "that would break shared connections, such as `CLIENT|KILL`, cannot be allowed."
    ),
  ]

  static let openCommands: [Field<ProxyConfiguration>] = [
    Field(
      "keysMax", \.keysMax, .integer(0...1_000_000), unit: "keys",
      "Maximum results of `KEYS`, which runs as `SCAN`. With more matches, the command fails.",
      isAdvanced: true),
    Field(
      "keyspaceEvents", \.areKeyspaceEventsOpen, .flag,
      "Allow `CONFIG SET notify-keyspace-events`, which Spring Session sends, and repeat it on "
        + "each new master.",
      details: "It is better to set `notify-keyspace-events` in `redis.conf` on every node."),
    Field(
      "countCrossSlot", \.countsCrossSlot, .flag,
      "Count the commands whose keys are in several hash slots, to check apps before moving them "
        + "to a cluster.",
      details:
        "The counts are in the metric `holdfast_cross_slot_commands_total`. Pipelines cost more "
        + "CPU time while this is on."),
  ]

  static let access: [Field<Settings.Access>] = [
    Field(
      "adminGroup", \.adminGroup, .optional(.word("a group name", bytesMax: 32)),
      "Group that may use `holdfast` and `HOLDFAST.*`, in addition to root and the daemon's user.",
      details: "If the group does not exist, it grants access to no one."),
    Field(
      "rules", \.rules, .list(of: .accessRule),
      "Restrictions by user or group. The first match applies. Unmatched clients may do "
        + "everything except administer.",
      details:
        "Example: `[\"uid=www-data allow=read+session connections=200\"]`. See "
        + "reference/configuration.md in the manual for the fields."
    ),
  ]

  static let metrics: [Field<Settings.Metrics>] = [
    Field(
      "listen", \.listen, .optional(.metricsAddress),
      "Address or socket path for `GET /metrics`. A non-loopback address requires a password and "
        + "TLS.",
      details:
        "The output is that of `HOLDFAST.METRICS`. While this is set, Holdfast counts sessions "
        + "every 15 s and scans hourly for keys without an expiry. If the address is in use, it "
        + "keeps serving clients and retries every 3 s."
    ),
    Field(
      "passwordFile", \.passwordFile, .optional(.path()),
      "File with the password, sent by HTTP basic authentication (any user name) or as a bearer "
        + "token."
    ),
    Field(
      "certificateFile", \.certificateFile, .optional(.path()),
      "Server certificate chain (PEM). Enables HTTPS."),
    Field(
      "keyFile", \.keyFile, .optional(.path()),
      "Private key for the certificate (PEM)."),
  ]

  static let shutdown: [Field<Settings>] = [
    Field(
      "drainMilliseconds", \.drainMilliseconds, .milliseconds(0...600_000), unit: "milliseconds",
      "How long in-flight requests may take to finish at shutdown. Keep it below `TimeoutStopSec=`."
    )
  ]

  static let logFormat: Field<Settings> =
    Field(
      "format", \.logFormat, .choice,
      "Format outside the systemd journal: timestamped lines, or one JSON object per line.",
      details: "The journal always receives all fields.")

  static let log: [Field<Settings>] = [
    Field(
      "level", \.minimumPriority,
      .one(of: [
        ("debug", .debug), ("info", .info), ("notice", .notice), ("warning", .warning),
        ("error", .error),
      ]),
      "Minimum severity to log.")
  ]
}
