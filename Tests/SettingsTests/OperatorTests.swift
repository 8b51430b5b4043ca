// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Glibc
import Proxy
import TestSupport
import Testing

@testable import Settings

/// Rules of access, and what a reload may change.
struct OperatorSettingsTests {
  @Test func parsesRuleWithEveryField() throws {
    let rule = try #require(
      AccessRule(
        "uid=www-data+33 gid=web allow=read+admin commands=eval keys=a:+b: databases=0+2 "
          + "connections=5 requests=6 bytes=7KiB"))
    #expect(rule.users == ["www-data", "33"] && rule.groups == ["web"])
    #expect(rule.kinds == [.read, .admin] && rule.commands == ["EVAL"])
    #expect(rule.keys == ["a:", "b:"] && rule.databases == [0, 2])
    #expect(rule.connections == 5 && rule.requests == 6 && rule.bytes == 7168)
  }

  @Test(arguments: [
    "", "allow=read", "uid", "uid=", "uid=1 allow=everything", "uid=1 connections=0",
    "uid=1 connections=9223372036854775807",
    "uid=1 databases=x", "uid=1 namespaces=a{b", "uid=1 nonsense=1", "uid=1 bytes=1+2",
  ]) func rejectsInvalidRule(text: String) { #expect(AccessRule(text) == nil) }

  /// A client that no rule names is unrestricted, so a dropped name would fail open.
  @Test func aRuleKeepsEveryUserAndGroup() throws {
    let rule = try #require(AccessRule("uid=a uid=b gid=c gid=d keys=k:\tallow=read"))
    #expect(rule.users == ["a", "b"] && rule.groups == ["c", "d"] && rule.kinds == [.read])
  }

  @Test func warnsAboutLikelyMistakes() throws {
    #expect(Settings().warnings.isEmpty)
    let folder = try TestDirectory()
    let open = try folder.write("open", "secret", mode: 0o644)
    let closed = try folder.write("closed", "secret\n", mode: 0o640)
    let lines = try folder.write("lines", "first\nsecond\n")
    let rows: [(String, (inout Settings) -> Void)] = [
      ("shutdown.drainMilliseconds", { $0.drainMilliseconds = 600_000 }),
      ("limits.inFlightBytesTotal", { $0.gateway.proxy.inFlightBytesMax = 60 << 30 }),
      (
        "limits.inFlightBytesTotal",
        { settings in
          settings.gateway.proxy.inFlightBytesMax = 600 << 20
          settings.gateway.proxy.outputBytesMax = 600 << 20
        }
      ),
      (
        "redis.passwordFile",
        { settings in
          settings.redis.passwordFile = open
          settings.sentinel.passwordFile = closed
        }
      ),
      ("metrics.keyFile", { $0.metrics.keyFile = open }),
      ("tcp.passwordFile", { $0.tcp.passwordFile = lines }),
      ("commands.allow", { $0.commands.open = ["FLUSHDB", "CONFIG", "CONFIG|SET"] }),
      (
        "listen.mode",
        { settings in
          settings.listen.group = "\(getgid())"
          settings.listen.mode = 0o600
        }
      ),
      ("sessions.encryptionKeyFiles", { $0.encryptionKeyFiles = ["plain", open] }),
      ("limits.clients", { $0.gateway.proxy.clientsMax = 100_000 }),
      ("sentinel.addresses", { $0.sentinel.addresses = [NodeAddress(host: "a", port: 6379)] }),
      ("redis.address", { $0.redis.address = NodeAddress(host: "a", port: 26379) }),
      ("listen.group", { $0.listen.group = "no-such-group" }),
      ("listen.path", { $0.listen.path = "/no/such/folder/x.sock" }),
      ("access.adminGroup", { $0.access.adminGroup = "no-such-group" }),
      (
        "sentinel.tls.verify",
        { settings in
          settings.sentinel.tls.enabled = true
          settings.sentinel.tls.verify = .none
        }
      ),
      ("listen.mode", { $0.listen.mode = 0o666 }),
    ]
    for (key, change) in rows {
      var settings = Settings()
      change(&settings)
      #expect(settings.warnings.count == 1, "\(settings.warnings)")
      #expect(settings.warnings.first?.hasPrefix(key + ": ") == true, "\(settings.warnings)")
    }
  }

  @Test func warnsAboutSettingsWithoutEffect() throws {
    let idle =
      "redis: {tls: {verify: full}}\nlocks: {scope: connection}\n"
      + "rewrites: {ttlSeconds: 60, tombstoneSeconds: 60}\n"
    #expect(
      try load(minimum + idle).warnings == [
        "redis.tls.verify: has no effect without redis.tls.enabled",
        "locks.scope: has no effect without locks.prefixes",
        "rewrites.ttlSeconds: has no effect without rewrites.ttlPrefixes",
        "rewrites.tombstoneSeconds: has no effect without rewrites.tombstonePrefixes",
      ])
    #expect(try load(minimum + "locks: {scope: connection, prefixes: [a]}\n").warnings == [])
  }

  /// Who may read a socket's file and not write it cannot connect.
  @Test func worldReadableSocketGetsNoWarning() {
    var settings = Settings()
    settings.listen.mode = 0o664
    #expect(settings.warnings.isEmpty)
  }

  @Test(arguments: ["systemd/holdfastd.service", "systemd/holdfastd@.service"])
  func warningsKnowWhatTheUnitAllows(unit: String) throws {
    let text = try Project.text(unit)
    #expect(text.contains("\nTimeoutStopSec=\(Settings.unitStopMilliseconds / 1000)s\n"))
    #expect(text.contains("\nMemoryMax=\(Settings.unitMemoryBytes >> 30)G\n"))
    #expect(text.contains("\nLimitNOFILE=\(Settings.unitFiles)\n"))
  }

  @Test func separatesLiveChangesFromThoseNeedingRestart() {
    var old = Settings()
    old.sentinel.master = "main"
    var new = old
    new.gateway.proxy.waitMilliseconds = 1
    new.gateway.workerCount = 3
    new.sentinel.master = "other"
    let change = old.difference(to: new)
    #expect(change.live == ["failover.waitMilliseconds"])
    #expect(change.restart == ["sentinel.master", "pool.workers"])
    #expect(change.effective.gateway.proxy.waitMilliseconds == 1)
    #expect(change.effective.gateway.workerCount == old.gateway.workerCount)
    #expect(old.difference(to: old).live.isEmpty)
  }
}
