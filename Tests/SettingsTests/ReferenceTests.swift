// SPDX-License-Identifier: Apache-2.0
import Foundation
import TestSupport
import Testing

@testable import Settings
@testable import Wording

/// The table of keys, and the configuration file that is shipped.
struct ReferenceTests {
  /// The shipped file with each key's line uncommented, and what stands above each key.
  private struct Shipped {
    var text = ""
    /// By path: the key's value there, the comment above it, and whether it stands at the end.
    var keys: [String: (value: String, comment: String, isAdvanced: Bool)] = [:]

    init() throws {
      var comment = ""
      var sections: [(indent: Int, name: String)] = []
      for line in try Project.text("config/holdfastd.yaml").split(
        separator: "\n", omittingEmptySubsequences: false)
      {
        let indent = line.prefix { $0 == " " }.count
        var content = line.dropFirst(indent)
        if content.hasPrefix("# ") || content == "#" {
          comment += content.dropFirst() + "\n"
          continue
        }
        if content.hasPrefix("#") { content = content.dropFirst() }
        text += String(repeating: " ", count: indent) + content + "\n"
        guard !content.hasPrefix(" "), let colon = content.firstIndex(of: ":"), !content.isEmpty
        else {
          if content.isEmpty { comment = "" }
          continue
        }
        sections.removeAll { $0.indent >= indent }
        let name = String(content[..<colon])
        let isAdvanced = sections.first?.name == KeyTable.advanced
        let path = (sections.dropFirst(isAdvanced ? 1 : 0).map(\.name) + [name])
          .joined(separator: ".")
        if KeyTable.sections.contains(path) {
          sections.append((indent, name))
        } else {
          let value = content[content.index(after: colon)...].drop { $0 == " " }
          keys[path] = (String(value), comment, isAdvanced)
        }
        comment = ""
      }
    }
  }

  @Test func theShippedFileNamesEveryKeyWithDefaultAndUnit() throws {
    let shipped = try Shipped()
    #expect(Set(shipped.keys.keys) == Set(Settings.reference.map(\.path)))
    for key in Settings.reference {
      let (value, comment, isAdvanced) = try #require(shipped.keys[key.path])
      #expect(isAdvanced == key.isAdvanced, "\(key.path)")
      if let text = key.defaultText, text != "[]" || key.path == "commands.open" {
        #expect(value == text, "\(key.path)")
        let isNamed = ["]", ":"].contains { comment.contains("; default \(text)\($0)") }
        #expect(isNamed, "\(key.path)")
      } else {
        #expect(comment.contains("; no default"), "\(key.path)")
      }
      if let unit = key.unit { #expect(comment.hasPrefix(" [\(unit)"), "\(key.path)") }
    }
  }

  @Test func theShippedFileParsesAsItIsAndAllUncommented() throws {
    let shipped = try Shipped()
    var reader = Reader()
    reader.read(yaml: shipped.text, path: "f.yaml")
    #expect(reader.problems == [])
    #expect(Set(reader.sources.keys) == Set(Settings.reference.map(\.path)))
    #expect(reader.settings.sentinel.addresses.count == 3)
    for key in KeyTable.all where key.path.hasPrefix("limits.") {
      #expect(key.text(reader.settings) == key.text(Settings()))
    }

    let settings = try Settings.load(
      file: Project.path("config/holdfastd.yaml"), environment: [:],
      flags: [("sentinel.addresses", "a:1"), ("sentinel.master", "m")])
    #expect(settings.listen == Settings.Listen())
  }

  /// The page is made of the shipped file, and has the seldom set keys in a chapter of their own.
  @Test func theManualNamesEveryKeyWhereItBelongs() throws {
    let (page, output) = (Process(), Pipe())
    page.executableURL = URL(filePath: Project.path("systemd/man/settings-page"))
    page.standardInput = FileHandle(forReadingAtPath: Project.path("config/holdfastd.yaml"))
    page.standardOutput = output
    try page.run()
    let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    page.waitUntilExit()
    #expect(page.terminationStatus == 0)
    var chapter: Substring = ""
    var chapters: [String: Substring] = [:]
    for line in text.split(separator: "\n") {
      if line.hasPrefix(".SH ") { chapter = line.dropFirst(4) }
      if line.hasPrefix(".B ") { chapters[String(line.dropFirst(3))] = chapter }
    }
    for key in Settings.reference {
      let section = key.path.prefix { $0 != "." }.uppercased()
      #expect(chapters[key.path] == Substring(key.isAdvanced ? "ADVANCED" : section), "\(key.path)")
    }
  }

  @Test(arguments: ["Sources/Documentation/guides/monitoring.md", "systemd/man/settings-page"])
  func whatNeedsARestartIsToldTruly(file: String) throws {
    func section(_ key: KeyReference) -> String { String(key.path.prefix { $0 != "." }) }
    let live = Set(Settings.reference.filter { !$0.needsRestart }.map(section))
    var sections: [String] = []
    var singles: [String] = []
    for key in Settings.reference where key.needsRestart {
      if live.contains(section(key)) {
        singles.append(key.path)
      } else if !sections.contains(section(key)) {
        sections.append(section(key))
      }
    }
    func list(_ names: [String]) -> String {
      names.dropLast().joined(separator: ", ") + " and " + (names.last ?? "")
    }
    let words = try Project.text(file).split { $0.isWhitespace }.joined(separator: " ")
      .filter { $0 != "`" }
    #expect(words.contains(list(sections)))
    #expect(words.contains(list(singles)), "\(singles)")
  }

  @Test func variablesAreThePathInUpperSnakeCase() {
    #expect(KeyTable.variable(of: "sentinel.master") == "HOLDFAST_SENTINEL_MASTER")
    #expect(KeyTable.variable(of: "replay") == "HOLDFAST_REPLAY")
    #expect(
      KeyTable.variable(of: "redis.tls.caFile") == "HOLDFAST_REDIS_TLS_CA_FILE")
    #expect(
      KeyTable.variable(of: "sentinel.connectTimeoutMilliseconds")
        == "HOLDFAST_SENTINEL_CONNECT_TIMEOUT_MILLISECONDS")
    #expect(Set(Settings.reference.map(\.variable)).count == Settings.reference.count)
  }

  /// A value that differs from the default, for every key.
  private static let others = [
    "listen.path": "/x/y", "listen.mode": "0600", "listen.group": "g", "listen.backlog": "7",
    "sentinel.addresses": "[a:1, b:2]", "sentinel.master": "other", "sentinel.username": "u",
    "sentinel.passwordFile": "/p", "sentinel.connectTimeoutMilliseconds": "77",
    "sentinel.queryTimeoutMilliseconds": "77", "sentinel.pollMilliseconds": "777",
    "redis.address": "h:6379", "redis.database": "7", "redis.username": "u",
    "redis.passwordFile": "/p", "redis.connectTimeoutMilliseconds": "77",
    "redis.commandTimeoutMilliseconds": "777", "pool.shards": "7", "pool.linksPerShard": "7",
    "pool.sparesPerShard": "7", "pool.leasedPerShard": "7", "pool.checkIdleMilliseconds": "777",
    "failover.waitMilliseconds": "7", "failover.earlyCutOver": "crash",
    "failover.provisionalMilliseconds": "777", "failover.hasten": "refused",
    "failover.hopeless": "wait",
    "failover.lostPops": "uncertain",
    "durability.mode": "replicated",
    "durability.replicas": "7", "durability.timeoutMilliseconds": "77", "replay": "strict",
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
    "locks.holdMilliseconds": "7", "limits.clients": "7",
    "limits.requestBytes": "7MiB", "limits.requestArguments": "7", "limits.inFlightPerClient": "7",
    "limits.inFlightBytesPerClient": "7MiB", "limits.inFlightTotal": "7",
    "limits.inFlightBytesTotal": "7GiB", "limits.outputBytesPerClient": "7MiB",
    "limits.outputBytesTotal": "7GiB", "limits.largeReadBytesPerSecond": "7MiB",
    "limits.idleClientSeconds": "7", "commands.open": "[KEYS, CONFIG|SET]",
    "listen.passwordFile": "/p", "tcp.address": "127.0.0.1:6390", "tcp.passwordFile": "/p",
    "tcp.tls": "true", "tcp.certificateFile": "/c", "tcp.keyFile": "/k",
    "repairs.ttlPrefixes": "[a_, b_]", "repairs.ttlSeconds": "7",
    "repairs.tombstonePrefixes": "[a_]", "repairs.tombstoneSeconds": "7",
    "commands.keyspaceEvents": "true",
    "commands.keysMax": "7", "shutdown.drainMilliseconds": "7", "log.level": "debug",
    "log.format": "json", "metrics.legacyLabels": "true",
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

  @Test func everyKeyRefusesWhatDoesNotFit() {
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
  func distance(left: String, right: String, expected: Int) {
    #expect(Nearest.distance(left, right) == expected)
    #expect(Nearest.distance(right, left) == expected)
  }
}
