// SPDX-License-Identifier: Apache-2.0
import Foundation
import TestSupport
import Testing

@testable import Settings
@testable import Wording

/// The key table, the pages that are generated from it, and the example file.
struct ReferenceTests {
  @Test func theReferenceIsCurrent() throws {
    for (name, text) in ReferenceTables.all {
      #expect(try GeneratedSection(name, of: "reference/configuration.md").matches(text), "\(name)")
    }
  }

  @Test func theManPageIsCurrent() throws {
    if ProcessInfo.processInfo.environment["HOLDFAST_UPDATE_DOCS"] == "1" {
      try ManPage.text.write(toFile: Project.path(ManPage.path), atomically: true, encoding: .utf8)
    }
    let isCurrent = try Project.text(ManPage.path) == ManPage.text
    #expect(isCurrent, "run this test with HOLDFAST_UPDATE_DOCS=1 to regenerate \(ManPage.path)")
  }

  @Test func theReferenceHasEveryKeyWithItsDefaultAndReloadBehavior() throws {
    let rows = try Project.text("Sources/Documentation/reference/configuration.md")
      .split(separator: "\n")
    for key in KeyTable.all {
      let path = key.path.replacing("sentinel.tls.", with: "redis.tls.")
      let row = try #require(rows.first { $0.hasPrefix("| `\(path)` |") }, "\(path)")
      let initial = key.text(Settings()).map { "`\($0)`" } ?? ""
      #expect(row.contains("| \(initial) | \(key.needsRestart ? "no" : "yes") |"), "\(path)")
    }
  }

  @Test func theManPageHasEveryKeyWithItsDefaultUnitAndReloadBehavior() throws {
    var entries: [String: (chapter: Substring, text: Substring)] = [:]
    for chapter in try Project.text(ManPage.path).split(separator: "\n.SH ") {
      for entry in chapter.split(separator: "\n.TP\n.B ").dropFirst() {
        entries[String(entry.prefix { $0 != "\n" })] = (chapter.prefix { $0 != "\n" }, entry)
      }
    }
    #expect(Set(entries.keys) == Set(KeyTable.all.map(\.path)))
    for key in KeyTable.all {
      let (chapter, text) = try #require(entries[key.path])
      let section = key.path.prefix { $0 != "." }.uppercased()
      #expect(chapter == (key.isAdvanced ? "ADVANCED" : section), "\(key.path)")
      #expect(text.contains(key.text(Settings()).map { "Default: \($0)." } ?? "No default."))
      #expect(text.contains("Needs a restart.") == key.needsRestart, "\(key.path)")
      if let unit = key.unit, ["milliseconds", "seconds", "bytes"].contains(unit) {
        #expect(text.contains(" \(unit)"), "\(key.path)")
      }
    }
  }

  @Test func theShippedFileParsesAsItIsAndAllUncommented() throws {
    let shipped = try Project.text("config/holdfastd.yaml")
    var reader = Reader()
    reader.read(yaml: shipped.replacing(/#(\w+:)/) { $0.1 }, path: "f.yaml")
    #expect(reader.problems == [])
    #expect(reader.sources.count == shipped.matches(of: /#\w+:/).count)
    #expect(reader.settings.sentinel.addresses.count == 3)

    let flags = [(key: "sentinel.addresses", value: "a:1"), (key: "sentinel.master", value: "m")]
    #expect(try load(shipped, flags: flags) == load("", flags: flags))
  }

  @Test func variablesAreThePathInUpperSnakeCase() {
    #expect(KeyTable.variable(of: "sentinel.master") == "HOLDFAST_SENTINEL_MASTER")
    #expect(KeyTable.variable(of: "replay") == "HOLDFAST_REPLAY")
    #expect(
      KeyTable.variable(of: "redis.tls.caFile") == "HOLDFAST_REDIS_TLS_CA_FILE")
    #expect(
      KeyTable.variable(of: "sentinel.connectTimeoutMilliseconds")
        == "HOLDFAST_SENTINEL_CONNECT_TIMEOUT_MILLISECONDS")
    #expect(Set(KeyTable.all.map(\.variable)).count == KeyTable.all.count)
  }

  /// A value that differs from the default, for every key.
  private static let others = [
    "listen.path": "/x/y", "listen.mode": "0600", "listen.group": "g", "listen.backlog": "7",
    "cluster.addresses": "[a:1, b:2]", "cluster.databases": "fold",
    "cluster.splitTransactions": "true", "cluster.renameAcrossSlots": "true",
    "sentinel.addresses": "[a:1, b:2]", "sentinel.master": "other", "sentinel.username": "u",
    "sentinel.passwordFile": "/p", "sentinel.connectTimeoutMilliseconds": "77",
    "sentinel.queryTimeoutMilliseconds": "77", "sentinel.pollMilliseconds": "777",
    "sentinel.knowsRenamedCommands": "true",
    "redis.addressMap": "[a:1=b:2, a:3=b:4]",
    "redis.address": "h:6379", "redis.database": "7", "redis.username": "u",
    "redis.passwordFile": "/p", "redis.connectTimeoutMilliseconds": "77",
    "redis.commandTimeoutMilliseconds": "777", "pool.workers": "7", "pool.linksPerWorker": "7",
    "pool.blockingPerWorker": "7", "pool.sparesPerWorker": "7", "pool.leasedPerWorker": "7",
    "pool.checkIdleMilliseconds": "777",
    "failover.waitMilliseconds": "7", "failover.earlyCutOver": "crash",
    "failover.provisionalMilliseconds": "777", "failover.fastFailover": "false",
    "failover.safeRestarts": "true",
    "failover.whenImpossible": "wait", "failover.repointReplicas": "false",
    "failover.avoidSlowNodes": "true", "failover.spreadMasters": "true",
    "failover.sessionLeaseMilliseconds": "7000", "failover.onLostSubscription": "restore",
    "failover.slowReads": "fail", "failover.onLostBlockingReply": "uncertain",
    "failover.hostLossMilliseconds": "777",
    "durability.exactlyOnce": "false", "durability.mode": "async",
    "durability.minReplicas": "2",
    "durability.replicas": "7", "durability.timeoutMilliseconds": "77", "replay": "standard",
    "sessions.database": "7", "sessions.prefix": "p_", "sessions.idStorage": "plain",
    "sessions.idleSeconds": "7", "sessions.absoluteSeconds": "7", "sessions.slidingPercent": "7",
    "sessions.graceMilliseconds": "7", "sessions.confirmationMilliseconds": "7",
    "sessions.compressionBytes": "7KiB", "sessions.compressionLevel": "7",
    "sessions.dataBytes": "7KiB", "sessions.encryptionKeyFiles": "[/k]",
    "sessions.lockMilliseconds": "777", "sessions.statisticsDays": "77",
    "sessions.perUserMax": "77",
    "sessions.scanKeysPerSecond": "7", "commands.profile": "permissive",
    "access.adminGroup": "wheel",
    "access.rules": "[uid=33 allow=read]",
    "metrics.listen": "127.0.0.1:9736", "metrics.passwordFile": "/p",
    "metrics.certificateFile": "/c", "metrics.keyFile": "/k", "locks.prefixes": "[a_, b_]",
    "locks.scope": "connection",
    "locks.maxWaitMilliseconds": "7", "limits.clients": "7",
    "limits.requestBytes": "7MiB", "limits.requestArguments": "7", "limits.inFlightPerClient": "7",
    "limits.inFlightBytesPerClient": "7MiB", "limits.inFlightTotal": "7",
    "limits.inFlightBytesTotal": "7GiB", "limits.outputBytesPerClient": "7MiB",
    "limits.outputBytesTotal": "7GiB", "limits.largeReadBytesPerSecond": "7MiB",
    "limits.idleClientSeconds": "7", "commands.allow": "[KEYS, CONFIG|SET]",
    "listen.passwordFile": "/p", "tcp.address": "127.0.0.1:6390", "tcp.passwordFile": "/p",
    "tcp.tls": "true", "tcp.certificateFile": "/c", "tcp.keyFile": "/k",
    "rewrites.ttlPrefixes": "[a_, b_]", "rewrites.ttlSeconds": "7",
    "rewrites.tombstonePrefixes": "[a_]", "rewrites.tombstoneSeconds": "7",
    "commands.keyspaceEvents": "true", "commands.countCrossSlot": "true",
    "commands.keysMax": "7", "shutdown.drainMilliseconds": "7", "log.level": "debug",
    "log.format": "json",
  ].merging(
    ["sentinel", "redis"].flatMap { section in
      [
        ("\(section).tls.enabled", "true"), ("\(section).tls.caFile", "/c"),
        ("\(section).tls.certificateFile", "/c"), ("\(section).tls.keyFile", "/k"),
        ("\(section).tls.serverName", "n"), ("\(section).tls.verify", "ca"),
      ]
    }, uniquingKeysWith: { first, _ in first })

  @Test func everyKeyWorksFromEverywhere() throws {
    #expect(Set(Self.others.keys) == Set(KeyTable.all.map(\.path)))
    for key in KeyTable.all {
      let value = try #require(Self.others[key.path])
      let plain = value.filter { $0 != "[" && $0 != "]" }
      #expect(key.text(Settings()) != value, "\(key.path)")

      var environment = Reader()
      environment.read(environment: [key.variable: plain])
      var flag = Reader()
      flag.read(flags: [(key.path, plain)])
      let parts = key.path.split(separator: ".")
      let nested =
        parts.map { "{\($0): " }.joined() + value + String(repeating: "}", count: parts.count)
      var file = Reader()
      file.read(yaml: nested, path: "f.yaml")
      // Whether it is seldom set or not: an older file may have it in either place.
      var advanced = Reader()
      advanced.read(yaml: "{advanced: \(nested)}", path: "f.yaml")
      for reader in [environment, flag, file, advanced] {
        #expect(reader.problems == [], "\(key.path)")
        #expect(key.text(reader.settings) == value, "\(key.path)")
        // And nothing else changed.
        for other in KeyTable.all where other.path != key.path {
          #expect(other.text(reader.settings) == other.text(Settings()), "\(key.path)")
        }
      }
    }
  }

  @Test func everyKeyRejectsInvalidValue() {
    for key in KeyTable.all {
      var settings = Settings()
      #expect(key.assign(["a b c"], &settings) == 0, "\(key.path)")
      #expect(settings == Settings(), "\(key.path)")
    }
  }

  @Test func everyDefaultIsAllowed() {
    for key in KeyTable.all where !key.isList {
      guard let text = key.text(Settings()) else { continue }
      var settings = Settings()
      #expect(key.assign([text], &settings) == nil, "\(key.path)")
      #expect(settings == Settings(), "\(key.path)")
    }
  }

  @Test(arguments: [
    ("", "", 0), ("a", "", 1), ("", "ab", 2), ("abc", "abc", 0), ("shard", "shards", 1),
    ("mastre", "master", 2), ("kitten", "sitting", 3),
  ])
  func computesSymmetricEditDistance(left: String, right: String, expected: Int) {
    #expect(Nearest.distance(left, right) == expected)
    #expect(Nearest.distance(right, left) == expected)
  }
}
