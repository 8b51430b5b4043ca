// SPDX-License-Identifier: Apache-2.0
import Proxy
import Sessions

// Settings for native sessions and for the sessions of frameworks' own drivers.
extension KeyTable {
  static let sessions: [Field<SessionConfiguration>] = [
    Field(
      "database", \.database, .integer(0...1_000_000),
      "Database for native sessions, regardless of `SELECT`.",
      details: "It must exist in Redis. On a cluster, sessions are in database 0."),
    Field(
      "prefix", \.prefix, .word("a prefix", bytesMax: 64),
      "Prefix for all keys of native sessions."),
    Field(
      "idStorage", \.idStorage, .choice,
      "`hashed` stores session IDs as SHA-256, so Redis never reveals a valid cookie.",
      details:
        "This covers dumps, `MONITOR` and the slow log. Use `plain` if you need to look up a "
        + "cookie's keys directly in Redis.",
      isAdvanced: true),
    Field(
      "idleSeconds", \.idleSeconds, .seconds(1...31_536_000), unit: "seconds",
      "Default idle timeout (`IDLE`)."),
    Field(
      "absoluteSeconds", \.absoluteSeconds, .seconds(1...315_360_000), unit: "seconds",
      "Default maximum lifetime (`ABSOLUTE`)."),
    Field(
      "slidingPercent", \.slidingPercent, .integer(0...50), unit: "percent of the idle timeout",
      "Percentage of the idle timeout that must pass before a read extends it. 0: every read.",
      isAdvanced: true),
    Field(
      "graceMilliseconds", \.graceMilliseconds, .milliseconds(0...60_000), unit: "milliseconds",
      "How long a regenerated session's old ID stays usable for in-flight requests. Always 0 at "
        + "login.",
      isAdvanced: true),
    Field(
      "confirmationMilliseconds", \.confirmationMilliseconds, .milliseconds(0...10_000),
      unit: "milliseconds",
      "How long destroy, regenerate and logout wait for a replica before replying `pending`.",
      details:
        "A pending revocation takes effect on this host immediately, and is retried until a "
        + "replica confirms it.",
      isAdvanced: true),
    Field(
      "compressionBytes", \.compressionBytesMin, .bytes(1...gibibyte), unit: "bytes",
      "Compress data of at least this size, if that makes it smaller.",
      isAdvanced: true),
    Field(
      "compressionLevel", \.compressionLevel, .integer(1...9),
      "Compression level, from 1 (fastest) to 9 (smallest).",
      details: "Compressing data larger than 16 KiB does not block other clients.",
      isAdvanced: true),
    Field(
      "dataBytes", \.dataBytesMax, .bytes(1...64 * mebibyte), unit: "bytes",
      "Maximum size of a session's data, before compression."),
    Field(
      "perUserMax", \.perUserMax, .integer(1...1_000_000), unit: "sessions",
      "Maximum sessions per user. A new session evicts the one closest to its absolute expiry.",
      details: "`CREATE` and `REGENERATE` can set a lower `LIMIT`."),
    Field(
      "statisticsDays", \.statisticsDays, .integer(1...366), unit: "days",
      "How long daily statistics are kept.",
      isAdvanced: true),
    Field(
      "scanKeysPerSecond", \.scanKeysPerSecond, .integer(1...1_000_000), unit: "keys per second",
      "Rate limit for sweeps and sampling, which keeps Redis responsive.",
      isAdvanced: true),
  ]

  static let sessionLocks: [Field<LockConfiguration>] = [
    Field(
      "lockMilliseconds", \.ttlMilliseconds, .milliseconds(100...3_600_000), unit: "milliseconds",
      "Default lock lifetime (`TTL`).")
  ]

  static let sessionKeys: [Field<Settings>] = [
    Field(
      "encryptionKeyFiles", \.encryptionKeyFiles, .list(of: .keyFile, most: 8),
      "Up to 8 key files for session data. The first encrypts, and all decrypt. List `plain` "
        + "first to only decrypt.",
      details:
        "Each file holds 64 hexadecimal digits (`openssl rand -hex 32`). Encrypted data is "
        + "unreadable in dumps and `MONITOR`. A reload reads the files again. See "
        + "guides/rotation.md in the manual."
    )
  ]

  static let locks: [Field<DriverLocks>] = [
    Field(
      "prefixes", \.prefixes, .list(of: .prefix),
      "Key prefixes of locks that drivers acquire with `SET NX PX`. Holdfast releases them when "
        + "their owner dies.",
      details:
        "Otherwise such a lock blocks its session until it expires. For phpredis with "
        + "`redis.session.locking_enabled`, use `PHPREDIS_SESSION`, which matches "
        + "`PHPREDIS_SESSION:id_LOCK`."
    ),
    Field(
      "scope", \.isConnectionScope, .one(of: [("process", false), ("connection", true)]),
      "Whether a process or a connection owns such a lock. Use `connection` for PHP-FPM with one "
        + "connection per request."
    ),
    Field(
      "maxWaitMilliseconds", \.waitMilliseconds, .milliseconds(0...60_000), unit: "milliseconds",
      "How long Holdfast retries a contended lock, in arrival order, before reporting failure to "
        + "the driver.",
      details: "With Debian's defaults, phpredis itself gives up after 22 ms."),
  ]

  static let rewrites: [Field<CommandRewrites>] = [
    Field(
      "ttlPrefixes", \.ttlPrefixes, .list(of: .prefix),
      "Key prefixes for which a `SET` without an expiry gets one.",
      details:
        "Quote a prefix that contains a colon: `[\"sess:\"]`. `SET` with `NX`, `XX` or `GET` is "
        + "never rewritten."
    ),
    Field(
      "ttlSeconds", \.ttlSeconds, .seconds(1...31_536_000), unit: "seconds",
      "The expiry that such a `SET` gets."),
    Field(
      "tombstonePrefixes", \.tombstonePrefixes, .list(of: .prefix),
      "Key prefixes for which writes after `DEL` or `UNLINK` are acknowledged but ignored.",
      details:
        "This stops a slow request from restoring a session after logout. Use it only for keys "
        + "that are never reused."
    ),
    Field(
      "tombstoneSeconds", \.tombstoneSeconds, .seconds(1...3_600), unit: "seconds",
      "How long such writes are ignored. Keep it above your slowest request."),
  ]
}
