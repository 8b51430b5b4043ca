// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Glibc
import Proxy

extension Settings {
  /// The limits in `systemd/holdfastd.service`.
  static let unitStopMilliseconds: Int64 = 20_000
  static let unitMemoryBytes = 1 << 30
  static let unitFiles = 65_536

  /// The daemon's memory use without clients, plus a margin.
  private static let idleBytes = 64 << 20

  /// The daemon's memory use in bytes when all client buffers are full.
  package var memoryBytesNeeded: Int {
    gateway.proxy.inFlightBytesMax + gateway.proxy.outputBytesMax + Self.idleBytes
  }

  /// Files of passwords and private keys, with the settings that name them.
  private var secretFiles: [(key: String, path: String)] {
    let named = KeyTable.all.compactMap { key in
      let isSecret = [".passwordFile", ".keyFile"].contains { key.path.hasSuffix($0) }
      return isSecret ? key.text(self).map { (key.path, $0) } : nil
    }
    let sessionKeys = encryptionKeyFiles.filter { $0 != Format<String>.plainKey }
      .map { ("sessions.encryptionKeyFiles", $0) }
    return named + sessionKeys
  }

  /// Secret files that are world-readable.
  package var readableSecrets: [(key: String, path: String)] {
    secretFiles.filter { _, path in
      (try? Files.stamp(path)).map { $0.mode & S_IROTH != 0 } ?? false
    }
  }

  /// Warnings about settings that are valid but probably unintended.
  package var warnings: [String] {
    var warnings: [String] = []
    if drainMilliseconds >= Self.unitStopMilliseconds {
      warnings.append(
        "shutdown.drainMilliseconds: is \(drainMilliseconds) ms, but the shipped systemd unit "
          + "kills the daemon after \(Self.unitStopMilliseconds) ms; raise TimeoutStopSec= too"
      )
    }
    if memoryBytesNeeded > Self.unitMemoryBytes {
      warnings.append(
        "limits.inFlightBytesTotal: together with limits.outputBytesTotal, the daemon may use "
          + "\(memoryBytesNeeded >> 20) MiB, but the shipped systemd unit kills it at "
          + "\(Self.unitMemoryBytes >> 20) MiB; raise MemoryMax= too"
      )
    }
    if gateway.proxy.clientsMax >= Self.unitFiles {
      warnings.append(
        "limits.clients: each client needs a file descriptor, but the shipped systemd unit allows "
          + "only \(Self.unitFiles); raise LimitNOFILE= too"
      )
    }
    for (section, tls) in [("redis", redis.tls), ("sentinel", sentinel.tls)]
    where tls.enabled && tls.verify == .none {
      warnings.append(
        "\(section).tls.verify: none lets anyone on the network path intercept the traffic; use "
          + "full"
      )
    }
    return warnings + inputWarnings + secretWarnings + portWarnings + idleWarnings
      + listenerWarnings
  }

  private var secretWarnings: [String] {
    readableSecrets.map { key, path in
      "\(key): \(path) is world-readable; run chmod o= \(path)"
    }
  }

  /// The default ports of Redis and Sentinel are easily confused.
  private var portWarnings: [String] {
    let (redisPort, sentinelPort) = (6379, 26379)
    let sentinels = sentinel.addresses.first { $0.port == redisPort }.map {
      "sentinel.addresses: \($0) uses the default Redis port; sentinels usually listen on "
        + "\(sentinelPort)"
    }
    let node = redis.address.flatMap { $0.port == sentinelPort ? $0 : nil }.map {
      "redis.address: \($0) uses the default Sentinel port; Redis usually listens on \(redisPort)"
    }
    return [sentinels, node].compactMap { $0 }
  }

  /// Keys that are set but have no effect without another key.
  private var idleWarnings: [String] {
    let rows: [(keys: [String], need: String, isThere: Bool)] = [
      (
        ["sentinel.tls.serverName", "sentinel.tls.verify"], "sentinel.tls.enabled",
        sentinel.tls.enabled
      ),
      (["redis.tls.serverName", "redis.tls.verify"], "redis.tls.enabled", redis.tls.enabled),
      (["locks.scope", "locks.maxWaitMilliseconds"], "locks.prefixes", !locks.prefixes.isEmpty),
      (["rewrites.ttlSeconds"], "rewrites.ttlPrefixes", !rewrites.ttlPrefixes.isEmpty),
      (
        ["rewrites.tombstoneSeconds"], "rewrites.tombstonePrefixes",
        !rewrites.tombstonePrefixes.isEmpty
      ),
    ]
    return rows.filter { !$0.isThere }.flatMap { keys, need, _ in
      keys.filter { sources[$0] != nil }.map { "\($0): has no effect without \(need)" }
    }
  }

  private var listenerWarnings: [String] {
    var warnings: [String] = []
    let restriction = "create it, unless systemd provides the socket"
    if let group = listen.group, UnixListener.groupID(of: group) == nil {
      warnings.append("listen.group: group \(group) does not exist; \(restriction)")
    }
    // The package creates the default directory.
    let directory = "/" + listen.path.split(separator: "/").dropLast().joined(separator: "/")
    if listen.path != Listen().path, !Files.exists(directory) {
      warnings.append("listen.path: directory \(directory) does not exist; \(restriction)")
    }
    // To connect, a socket must be writable.
    if let group = listen.group, listen.mode & S_IWGRP == 0 {
      warnings.append("listen.mode: members of \(group) cannot connect; use 0660")
    }
    if listen.mode & S_IWOTH != 0, listen.passwordFile == nil {
      warnings.append(
        "listen.mode: every local user can read and revoke sessions; use 0660 with listen.group, "
          + "or set listen.passwordFile"
      )
    }
    // The default group may be missing on hosts that only root administers.
    if let group = access.adminGroup, group != Access().adminGroup,
      UnixListener.groupID(of: group) == nil
    {
      warnings.append(
        "access.adminGroup: group \(group) does not exist, so only root and the daemon's user can "
          + "administer Holdfast"
      )
    }
    return warnings
  }
}
