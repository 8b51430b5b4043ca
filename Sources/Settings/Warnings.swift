// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Glibc
import Proxy

extension Settings {
  /// What the unit allows (`systemd/holdfastd.service`); other service managers have their own
  /// bounds.
  static let unitStopMilliseconds: Int64 = 20_000
  static let unitMemoryBytes = 1 << 30
  static let unitFiles = 65_536

  /// What the daemon takes without clients, and some room.
  private static let idleBytes = 64 << 20

  /// The memory that the daemon takes where clients hold all that they may, in bytes.
  public var memoryBytesNeeded: Int {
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

  /// Those that every user of this host can read.
  public var readableSecrets: [(key: String, path: String)] {
    secretFiles.filter { _, path in
      (try? Files.stamp(path)).map { $0.mode & S_IROTH != 0 } ?? false
    }
  }

  /// What is allowed and seldom meant.
  public var warnings: [String] {
    var warnings: [String] = []
    if drainMilliseconds >= Self.unitStopMilliseconds {
      warnings.append(
        "shutdown.drainMilliseconds: \(drainMilliseconds), but the unit ends the daemon after "
          + "\(Self.unitStopMilliseconds) ms: raise TimeoutStopSec= too")
    }
    if memoryBytesNeeded > Self.unitMemoryBytes {
      warnings.append(
        "limits.inFlightBytesTotal: with limits.outputBytesTotal the daemon may take "
          + "\(memoryBytesNeeded >> 20) MiB, and the unit's MemoryMax= is "
          + "\(Self.unitMemoryBytes >> 20) MiB: the kernel would end it first; raise that too")
    }
    if gateway.proxy.clientsMax >= Self.unitFiles {
      warnings.append(
        "limits.clients: the unit allows \(Self.unitFiles) open files, and each client is one: raise "
          + "LimitNOFILE= too")
    }
    for (section, tls) in [("redis", redis.tls), ("sentinel", sentinel.tls)]
    where tls.enabled && tls.verify == .none {
      warnings.append("\(section).tls.verify: none: whoever is in between reads everything")
    }
    for name in commands.open
    where CommandTable.standard.specs.contains(where: { $0.name.hasPrefix("\(name)|") }) {
      warnings.append(
        "commands.open: \(name) opens none of its subcommands: name those, as in CONFIG|SET")
    }
    return warnings + inputWarnings + secretWarnings + portWarnings + idleWarnings
      + entranceWarnings
  }

  private var secretWarnings: [String] {
    readableSecrets.map { key, path in
      "\(key): every user of this host can read \(path): chmod o= \(path)"
    }
  }

  /// Redis and Sentinel have ports of their own, which are easily taken for each other.
  private var portWarnings: [String] {
    let (redisPort, sentinelPort) = (6379, 26379)
    let sentinels = sentinel.addresses.first { $0.port == redisPort }.map {
      "sentinel.addresses: \($0) has Redis' usual port; sentinels usually listen on \(sentinelPort)"
    }
    let node = redis.address.flatMap { $0.port == sentinelPort ? $0 : nil }.map {
      "redis.address: \($0) has Sentinel's usual port; Redis usually listens on \(redisPort)"
    }
    return [sentinels, node].compactMap { $0 }
  }

  /// Keys that were set, and do nothing without another one.
  private var idleWarnings: [String] {
    let rows: [(keys: [String], need: String, isThere: Bool)] = [
      (
        ["sentinel.tls.serverName", "sentinel.tls.verify"], "sentinel.tls.enabled",
        sentinel.tls.enabled
      ),
      (["redis.tls.serverName", "redis.tls.verify"], "redis.tls.enabled", redis.tls.enabled),
      (["locks.scope", "locks.holdMilliseconds"], "locks.prefixes", !locks.prefixes.isEmpty),
      (["repairs.ttlSeconds"], "repairs.ttlPrefixes", !repairs.ttlPrefixes.isEmpty),
      (
        ["repairs.tombstoneSeconds"], "repairs.tombstonePrefixes",
        !repairs.tombstonePrefixes.isEmpty
      ),
    ]
    return rows.filter { !$0.isThere }.flatMap { keys, need, _ in
      keys.filter { sources[$0] != nil }.map { "\($0): has no effect without \(need)" }
    }
  }

  /// Who may connect, and who may not.
  private var entranceWarnings: [String] {
    var warnings: [String] = []
    let restriction = "only a daemon that gets its socket from systemd starts"
    if let group = listen.group, UnixListener.groupID(of: group) == nil {
      warnings.append("listen.group: there is no group \(group) on this host: \(restriction)")
    }
    // The unit makes the default's folder.
    let folder = "/" + listen.path.split(separator: "/").dropLast().joined(separator: "/")
    if listen.path != Listen().path, !Files.exists(folder) {
      warnings.append("listen.path: there is no folder \(folder) on this host: \(restriction)")
    }
    // To connect, a socket must be writable.
    if let group = listen.group, listen.mode & S_IWGRP == 0 {
      warnings.append("listen.mode: it keeps the members of \(group) out; use 0660")
    }
    if listen.mode & S_IWOTH != 0, listen.passwordFile == nil {
      warnings.append(
        "listen.mode: every user of this host may read and end sessions; use listen.group, or "
          + "listen.passwordFile")
    }
    // The default one may be missing where nobody but root administers.
    if let group = access.adminGroup, group != Access().adminGroup,
      UnixListener.groupID(of: group) == nil
    {
      warnings.append(
        "access.adminGroup: there is no group \(group) on this host: only root and the daemon's own "
          + "user may administer")
    }
    return warnings
  }
}
