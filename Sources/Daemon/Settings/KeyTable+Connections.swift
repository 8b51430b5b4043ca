// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Monitor

// Settings for listeners, connections to Redis and failovers.
extension KeyTable {
  static let listen: [Field<Settings.Listen>] = [
    Field(
      "path", \.path, .path(bytesMax: 107),
      "Socket that apps connect to. Ignored under socket activation, where `ListenStream=` "
        + "applies.",
      details: "Give each daemon on a host its own path."),
    Field(
      "mode", \.mode, .mode,
      "Socket permissions. Avoid `0666`, which lets every local user access sessions."),
    Field(
      "group", \.group, .optional(.word("a group name", bytesMax: 32)),
      "Group that owns the socket, by default the daemon's. Add your app's user to it.",
      details: "Use a name or a number."),
    Field(
      "backlog", \.backlog, .integer(1...65535), unit: "connections",
      "Maximum pending connections, capped by `net.core.somaxconn`.",
      isAdvanced: true),
    Field(
      "passwordFile", \.passwordFile, .optional(.path()),
      "File with a password that clients must send with `AUTH`. Administrators need none for "
        + "`HOLDFAST.*` "
        + "commands.",
      details:
        "Session commands do need it, as in `holdfast sessions list USER --password-file FILE`."),
  ]

  static let tcp: [Field<Settings.TCP>] = [
    Field(
      "address", \.address, .optional(.loopback),
      "Loopback address to listen on. Startup fails if it is in use.",
      details:
        "The listener is for clients that cannot use a Unix socket. Every local user can reach "
        + "it, and `access.rules` do not apply."
    ),
    Field(
      "passwordFile", \.passwordFile, .optional(.path()),
      "File with the password that TCP clients must send. Required with `tcp.address`.",
      details:
        "Generate one with `openssl rand -base64 24`. Restrict the file with `chown "
        + "root:holdfastd` and `chmod 640`."
    ),
    Field(
      "tls", \.tls, .flag,
      "Require TLS. Needs a certificate and a key."),
    Field(
      "certificateFile", \.certificateFile, .optional(.path()),
      "Server certificate chain (PEM)."),
    Field(
      "keyFile", \.keyFile, .optional(.path()),
      "Private key for the certificate (PEM)."),
  ]

  static let sentinel: [Field<Settings.Sentinel>] = [
    Field(
      "addresses", \.addresses, .list(of: .address(port: 26379)),
      "Sentinels to contact. List at least two; the rest are discovered.",
      details: "Listed sentinels are never forgotten."),
    Field(
      "master", \.master, .word("a master name"),
      "Master name, as in `sentinel monitor NAME`."),
    Field(
      "username", \.username, .optional(.word("an ACL user name")),
      "ACL user on the sentinels (Redis 6.2 or later). Requires a password.",
      details: "Without it, Holdfast uses the default user."),
    Field(
      "passwordFile", \.passwordFile, .optional(.path()),
      "File with the sentinels' password. Defaults to the credential `sentinel-password`."),
    Field(
      "knowsRenamedCommands", \.knowsRenamedCommands, .flag,
      "Whether every sentinel has `sentinel rename-command` for the nodes' renamed commands.",
      details:
        "Holdfast cannot check that, and otherwise reports a renamed `CONFIG` or `SLAVEOF` as a risk.",
      isAdvanced: true),
  ]

  static let sentinelTimings: [Field<MonitorConfiguration.Timings>] = [
    Field(
      "connectTimeoutMilliseconds", \.connectTimeoutMilliseconds, .milliseconds(10...60_000),
      unit: "milliseconds",
      "Timeout for connecting to a sentinel.",
      details: "Increase it for distant sentinels.",
      isAdvanced: true),
    Field(
      "queryTimeoutMilliseconds", \.queryTimeoutMilliseconds, .milliseconds(10...60_000),
      unit: "milliseconds",
      "Timeout for a sentinel's reply.",
      details: "A slow sentinel never delays queries to the others.",
      isAdvanced: true),
    Field(
      "pollMilliseconds", \.pollMilliseconds, .milliseconds(100...60_000), unit: "milliseconds",
      "Poll interval outside failovers. It matters only if Sentinel's events are lost.",
      details: "Holdfast polls much faster during a failover.",
      isAdvanced: true),
  ]

  static let redis: [Field<Settings.Redis>] = [
    Field(
      "address", \.address, .optional(.address(port: 6379)),
      "Fixed Redis address, instead of `sentinel.addresses`. Holdfast follows it when it moves.",
      details:
        "Use it for a single server, a managed service or a Kubernetes service. See "
        + "guides/managed-redis.md in the manual."
    ),
    Field(
      "username", \.username, .optional(.word("an ACL user name")),
      "ACL user on Redis. Requires a password.",
      details:
        "Without it, Holdfast uses the default user. `redis.conf.example` lists the permissions "
        + "it needs."
    ),
    Field(
      "passwordFile", \.passwordFile, .optional(.path()),
      "File with the Redis password. Defaults to the credential `redis-password`."),
    Field(
      "addressMap", \.addressMap, .list(of: .addressMapping, most: 1024),
      "Where to connect for addresses that sentinels or cluster nodes announce, as "
        + "`ANNOUNCED=REACHABLE`.",
      details:
        "Use it behind NAT or with published container ports. See guides/discovery.md in the "
        + "manual.",
      isAdvanced: true),
  ]

  static let redisConnections: [Field<GatewayConfiguration>] = [
    Field(
      "database", \.proxy.database, .integer(0...65535),
      "Database for clients that send no `SELECT`.",
      details:
        "It must exist in Redis, and an ACL user needs `+select` for any database but 0. Most "
        + "drivers send no `SELECT` for database 0."
    ),
    Field(
      "connectTimeoutMilliseconds", \.connectTimeoutMilliseconds, .milliseconds(10...60_000),
      unit: "milliseconds",
      "Timeout for connecting to Redis, including TLS and authentication.",
      isAdvanced: true),
    Field(
      "commandTimeoutMilliseconds", \.proxy.commandTimeoutMilliseconds,
      .milliseconds(100...600_000), unit: "milliseconds",
      "Close a connection if a reply takes longer. Keep it above your slowest command. Blocking "
        + "commands add their own timeout."
    ),
  ]

  static let tls: [Field<Settings.TLS>] = [
    Field(
      "enabled", \.enabled, .flag,
      "Connect with TLS.",
      details:
        "The servers need `tls-port`, and `tls-replication yes` so that Sentinel announces the "
        + "TLS port."
    ),
    Field(
      "caFile", \.caFile, .optional(.path()),
      "Trusted CAs (PEM). Defaults to the credential `tls-ca`, then the system's CAs."),
    Field(
      "certificateFile", \.certificateFile, .optional(.path()),
      "Client certificate chain (PEM), for `tls-auth-clients`. Defaults to the credential "
        + "`tls-cert`."
    ),
    Field(
      "keyFile", \.keyFile, .optional(.path()),
      "Private key for the client certificate (PEM). Defaults to the credential `tls-key`."),
    Field(
      "serverName", \.serverName, .optional(.word("a host name", bytesMax: 253)),
      "Name or IP address expected in server certificates, by default the host being connected to.",
      details:
        "Sentinel reports IP addresses, so certificates that list only names need this setting or "
        + "`resolve-hostnames yes` on the sentinels. An IP address, or a name with an underscore, "
        + "must equal a subject alternative name; wildcards do not match it."
    ),
    Field(
      "verify", \.verify, .choice,
      "`full` checks the chain and the name; `ca` only the chain. `none` is insecure.",
      details:
        "Use `none` only in tests: it lets anyone on the network path read and modify the "
        + "traffic."),
  ]

  static let pool: [Field<GatewayConfiguration>] = [
    Field(
      "workers", \.workerCount, .integer(1...64), unit: "workers",
      "Number of event-loop threads, each with its own connections.",
      details:
        "One worker handles tens of thousands of requests per second. Add more, up to the number "
        + "of cores, if a worker uses 100% CPU."
    ),
    Field(
      "linksPerWorker", \.proxy.linksPerGroup, .integer(1...64), unit: "connections",
      "Shared connections per database and protocol version in use.",
      details:
        "With the spares and one monitoring connection, the defaults give 7 to 13 connections per "
        + "host for one or two databases.",
      isAdvanced: true),
    Field(
      "sparesPerWorker", \.proxy.sparesMax, .integer(0...256), unit: "connections",
      "Idle connections kept ready for transactions, blocking commands and subscriptions.",
      details:
        "Increase it if many clients use `MULTI` or `BLPOP` at the same time. After a failover, "
        + "Holdfast opens one immediately, then another about every 2 s or on demand.",
      isAdvanced: true),
    Field(
      "leasedPerWorker", \.proxy.dedicatedMax, .integer(1...4096), unit: "connections",
      "Maximum dedicated connections, other than those of `pool.blockingPerWorker`. Further "
        + "clients wait up to `failover.waitMilliseconds`, then get `OVERLOADED`.",
      details: "Redis's `maxclients` must cover the total for all hosts."),
    Field(
      "blockingPerWorker", \.proxy.blockingMax, .integer(0...16_384), unit: "connections",
      "Maximum dedicated connections for blocking commands and subscriptions. With 0, they count "
        + "toward `pool.leasedPerWorker`.",
      details: "Allow one for each subscriber and for each idle job worker."),
    Field(
      "checkIdleMilliseconds", \.proxy.checkIdleMilliseconds, .milliseconds(100...600_000),
      unit: "milliseconds",
      "Idle time before a connection is checked with `PING`.",
      details:
        "A shorter time detects dead connections sooner. Keep it below your firewall's idle "
        + "timeout.",
      isAdvanced: true),
  ]

  static let failover: [Field<Settings>] = [
    Field(
      "waitMilliseconds", \.gateway.proxy.waitMilliseconds, .milliseconds(0...600_000),
      unit: "milliseconds",
      "How long a request waits for a master before failing with `NOMASTER`. 0 disables waiting.",
      details:
        "Keep it above `down-after-milliseconds` plus 3 s, and below your web server's timeout. "
        + "The reply to a write waits for at least 1 s while the master is being verified."),
    Field(
      "onLostBlockingReply", \.gateway.proxy.areLostPopsClosed,
      .one(of: [("close", true), ("uncertain", false)]),
      "When a crash makes a blocking client's command uncertain: close the connection, or reply "
        + "`UNCERTAIN`.",
      details:
        "This applies to connections that have used a command such as `BLPOP` or `XREADGROUP "
        + "BLOCK`. Queue workers already handle a closed connection. During a switchover, they "
        + "keep waiting on the new master and lose nothing.",
      isAdvanced: true),
    Field(
      "onLostSubscription", \.gateway.proxy.closesSubscribers,
      .one(of: [("restore", false), ("close", true)]),
      "When a subscriber may have missed messages: close its connection, or restore its "
        + "subscriptions silently.",
      details:
        "Celery needs `close`, because it rereads its results only after a closed connection. A "
        + "subscriber of `__holdfast__:gap` stays connected and gets a notice instead. See "
        + "guides/pubsub.md in the manual."),
    Field(
      "slowReads", \.gateway.proxy.retriesSlowReads, .one(of: [("retry", true), ("fail", false)]),
      "When the master hangs during a read that may be the cause: retry the read, or reply "
        + "`UNCERTAIN`.",
      details:
        "A retry can block the next master too. With `fail`, a hang from another cause can also "
        + "fail a few reads. Simple lookups such as `GET` and session commands are always retried."),
  ]

  /// The sentinel monitor reads these only at startup.
  static let promotions: [Field<Settings>] = [
    Field(
      "earlyCutOver", \.failover.earlyCutOver, .choice,
      "Use a promoted replica before Sentinel announces it. `crash`: only after a quorum marked "
        + "the master as down.",
      details:
        "This saves about a second. If the leading sentinel dies during that second, the others "
        + "keep the old master, and writes to the new one are lost. Holdfast counts and reports "
        + "them.",
      isAdvanced: true),
    Field(
      "fastFailover", \.failover.usesFastFailover, .flag,
      "Send `SENTINEL FAILOVER` as soon as the master refuses connections and the sentinels have "
        + "lost it too. On a cluster, send `CLUSTER FAILOVER FORCE` to the best replica. Also "
        + "replace a master that restarts with older data or cannot save to disk.",
      details:
        "It helps if `down-after-milliseconds` is 3000 or more. An ACL user on the sentinels "
        + "needs `+sentinel|failover`. See guides/failover.md in the manual."
    ),
    Field(
      "hostLossMilliseconds", \.failover.hostLossMilliseconds, .milliseconds(0...60_000),
      "Start a fast failover when the master's host has been silent for this long, and hold replies "
        + "to writes while this host may be cut off together with the master. 0 turns both off.",
      details:
        "600 is recommended, and is the minimum. It requires `fastFailover`, and an ACL user on "
        + "the nodes needs `+client|list` and `+client|kill`. Use the same value on every host. "
        + "See guides/failover.md in the manual."
    ),
    Field(
      "sessionLeaseMilliseconds", \.gateway.proxy.sessionLeaseMilliseconds,
      .milliseconds(0...3_600_000),
      "Stop serving native sessions when neither a replica nor a majority has confirmed the master "
        + "for this long, because it may lack recent logouts. 0 turns this off.",
      details:
        "The default is the recommended timeout of the servers. A value below twice "
        + "`hostLossMilliseconds` is raised to that. Logouts and plain reads continue. See "
        + "guides/failover.md in the manual."
    ),
    Field(
      "avoidSlowNodes", \.failover.avoidsSlowNodes, .flag,
      "Stop waiting for a slow replica while a healthy one has the write, and switch over from a "
        + "slow master.",
      details:
        "Use the same value on every host. Slow nodes are reported without it too. See "
        + "guides/failover.md in the manual."
    ),
    Field(
      "repointReplicas", \.failover.repointsReplicas, .flag,
      "Send `REPLICAOF` to replicas after a promotion, and to a node that restarts as a master.",
      details:
        "This removes about a second in which `min-replicas-to-write` rejects writes. It needs an "
        + "early cutover, and an ACL user on the nodes needs `+replicaof`. See "
        + "guides/failover.md in the manual."
    ),
    Field(
      "safeRestarts", \.failover.hasSafeRestarts, .flag,
      "Whether every Redis host has the guard, or delays restarts until after a failover. Holdfast "
        + "then no longer reports unguarded nodes.",
      details:
        "It changes only what `holdfast init`, status and doctor report. See "
        + "guides/redis-setup.md in the manual."
    ),
    Field(
      "spreadMasters", \.failover.spreadsMasters, .flag,
      "On a cluster, switch shards over until the masters are spread evenly over the hosts, as "
        + "after a reboot.",
      details:
        "An ACL user needs `+cluster|failover`. See "
        + "guides/switchover.md in the manual."
    ),
    Field(
      "whenImpossible", \.failover.whenImpossible, .choice,
      "When no failover is possible: fail immediately with `NOMASTER` and the reason, or wait as "
        + "usual.",
      details:
        "A failover is impossible if too few sentinels are alive, no replica is eligible, or "
        + "Sentinel has aborted it. If the sentinels are unreachable, Holdfast cannot tell, and "
        + "requests wait."
    ),
    Field(
      "provisionalMilliseconds", \.timings.provisionalMilliseconds, .milliseconds(100...60_000),
      unit: "milliseconds",
      "How long an early cutover allows writes without a sentinel majority. Then writes wait, and "
        + "reads continue.",
      details: "Writes wait immediately if the leading sentinel stops responding.",
      isAdvanced: true),
  ]

  static let durability: [Field<DurabilityPolicy>] = [
    Field(
      "mode", \.mode, .choice,
      "Acknowledge a write once the master has it (`async`), or once replicas have it too "
        + "(`replicated`).",
      details: "A connection can override this with `HOLDFAST.DURABILITY`, except for locks. "
        + "A reply that carries data, such as a popped element, is delivered even if the replicas "
        + "do not confirm it."),
    Field(
      "replicas", \.replicas, .replicas(1...1_000),
      "Replicas that must confirm a write. `in-sync` leaves out those that a failover would not "
        + "prefer; `all` includes dead ones.",
      details:
        "`in-sync` requires Sentinel or a cluster, and `connected` requires `redis.address`, where "
        + "it is the default: a short wait that never fails. With a number, a failover may promote "
        + "a replica that lacks the write."),
    Field(
      "minReplicas", \.minReplicas, .automatic(or: 0...1_000),
      "With `in-sync`, the fewest replicas that must have a write. With fewer, writes wait and "
        + "then fail before they are sent. `auto` is 1 if the servers list two or more replicas, "
        + "and otherwise 0.",
      details: "With 0, writes continue unprotected while no replica is in sync."),
    Field(
      "timeoutMilliseconds", \.timeoutMilliseconds, .milliseconds(1...600_000),
      unit: "milliseconds",
      "How long to wait for replicas before replying `UNREPLICATED`.",
      details:
        "After a switchover, the time starts when the replicas follow the new master. With "
        + "`in-sync`, it applies only if fewer than `minReplicas` confirm the write."),
    Field(
      "exactlyOnce", \.exactlyOnce, .flag,
      "After a lost connection, retry the writes that the master provably lacks, and no others.",
      details:
        "Applies to replicated writes, on Redis 7.0 or later, if every node is known to restore "
        + "transactions from its append-only file."),
  ]

  static let replay: Field<ProxyConfiguration> =
    Field(
      "replay", \.replay, .choice,
      "After a lost reply, `strict` retries only commands whose reply stays exact. `standard` also "
        + "retries `DEL`, `HSET` and the like, which may then reply 0.",
      details:
        "With `durability.exactlyOnce`, `standard` does not run these twice, but allows the reply "
        + "of a second run to replace the lost one. `strict` replies `UNCERTAIN` instead.",
      isAdvanced: true)
}
