// SPDX-License-Identifier: Apache-2.0

/// The settings for sessions.
package struct SessionConfiguration: Sendable, Equatable {
  /// How a session's id appears in Redis' keys.
  package enum IDStorage: String, Sendable, CaseIterable {
    /// As its SHA-256, so that a dump, `MONITOR` or the slow log reveals no valid cookie.
    case hashed
    /// Unchanged, for sites that look up a cookie's session manually.
    case plain
  }

  /// The database that holds sessions.
  package var database: Int64 = 1
  /// The prefix of all keys, which may be empty.
  package var prefix = ""
  /// See ``IDStorage``.
  package var idStorage = IDStorage.hashed
  /// The idle timeout.
  package var idleSeconds: Int64 = 7200
  /// The absolute lifetime.
  package var absoluteSeconds: Int64 = 86_400
  /// How much of the idle time must have passed before a read writes the new expiry, in percent.
  package var slidingPercent: Int64 = 5
  /// How long the old id of a regenerated session still leads to its successor.
  package var graceMilliseconds: Int64 = 5000
  /// How long a revocation or regeneration waits for a replica.
  package var confirmationMilliseconds: Int64 = 100
  /// The minimum lifetime of a tombstone, which must outlast any request in flight.
  package var tombstoneSeconds: Int64 = 300
  /// Data of this size or more is compressed.
  package var compressionBytesMin = 1024
  /// The zlib compression level: 1 is fastest, 9 smallest. Unchanged data is recognized by its
  /// compressed bytes, so with another default, saving it would raise a stored session's version.
  package var compressionLevel = 6
  /// The keys that encrypt data in Redis.
  package var encryptionKeys = EncryptionKeys()
  /// Maximum size of the data before compression.
  /// Django's form wizards keep a form in the session, and Django accepts 2.5 MiB of form data.
  package var dataBytesMax = 4 << 20
  /// Maximum size of `META`.
  package var metaBytesMax = 4096
  /// Maximum length of a user ID.
  package var userBytesMax = 256
  /// Maximum sessions per user. A new session evicts the oldest.
  package var perUserMax: Int64 = 1000
  /// How long writes to a framework's revoked session are refused. 0 disables this.
  package var erasedMilliseconds: Int64 = 0
  /// How long daily statistics are kept.
  package var statisticsDays: Int64 = 7
  /// Maximum previously unknown users counted by name per day, and half as many for names that only
  /// fail. The rest share one counter.
  package var countedUsersMax = 100_000
  /// Keys per second that a scan examines without `RATE`.
  package var scanKeysPerSecond: Int64 = 5000
  /// Whether sessions are stored in a cluster, where a command's keys may be on several shards.
  package var isCluster = false

  /// The defaults.
  package init() {}
}
