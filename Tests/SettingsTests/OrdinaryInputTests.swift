// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import Sessions
import TestSupport
import Testing

@testable import Settings

/// Ordinary input gives the same result as clean input, and ambiguous input gets an explanation.
struct OrdinaryInputTests {
  private static let fixed = "redis:\n  address: 127.0.0.1:6379\n"

  /// The same text as different editors save it.
  private static func encodings(_ text: String) -> [[UInt8]] {
    let windows = text.replacing("\n", with: "\r\n")
    let units = Array(("\u{FEFF}" + windows).utf16).map { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
    return [
      Array(("\u{FEFF}" + text).utf8), Array(windows.utf8), units.flatMap { $0 },
      units.flatMap { $0.reversed() }, Array(text.dropLast().utf8),
    ]
  }

  private func value(_ path: String, _ settings: Settings) -> String? {
    KeyTable.byPath[path]?.text(settings)
  }

  @Test func settingsAndSecretsAreReadInEveryEncoding() throws {
    let folder = try TestDirectory()
    let yaml = Self.fixed + "# für\nlog:\n  level: debug\n"
    for bytes in Self.encodings(yaml) {
      let path = try folder.write("f.yaml", bytes: bytes)
      #expect(try Settings.load(file: path, environment: [:], flags: []) == load(yaml))
    }
    for bytes in Self.encodings("pässword\n") {
      #expect(try SecretFile(folder.write("password", bytes: bytes)).read() == "pässword")
    }
  }

  @Test func aPEMFileIsReadInEveryEncodingAndWithALatin1Comment() throws {
    let folder = try TestDirectory()
    let block = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
    for bytes in Self.encodings(block) {
      #expect(try PEMFile(folder.write("pem", bytes: bytes)).bytes == Array(block.utf8))
    }
    let commented = try folder.write("pem", bytes: [0x66, 0xFC, 0x0A] + Array(block.utf8))
    #expect(try PEMFile(commented).bytes == Array(("f\u{FFFD}\n" + block).utf8))
  }

  @Test func blanksAroundAnEncryptionKeyAreIgnored() throws {
    let folder = try TestDirectory()
    let digits = String(repeating: "0a", count: 32)
    func keys(_ bytes: [UInt8]) throws -> EncryptionKeys {
      let path = try folder.write("key", bytes: bytes)
      return try load(minimum + "sessions: {encryptionKeyFiles: [\(path)]}").gateway.proxy.sessions
        .encryptionKeys
    }
    for bytes in Self.encodings("\n \(digits) \t\n\n") {
      #expect(try keys(bytes) == keys(Array(digits.utf8)))
    }
  }

  @Test(arguments: [
    ("hunter2 ", "whitespace"), ("\thunter2", "whitespace"), ("hunter2\n", "empty lines"),
    ("hunter\u{200B}2", "invisible"), ("\"hunter2\"", "quotes"),
  ])
  func aSuspiciousPasswordIsKeptWithAWarning(password: String, cause: String) throws {
    let path = try TestDirectory().write("p", password + "\n")
    #expect(try SecretFile(path).read() == password)
    let warnings = try load(minimum + "redis: {passwordFile: \(path)}").warnings
    #expect(warnings.count == 1)
    #expect(warnings.allSatisfy { $0.contains(cause) && !$0.contains("hunter") })
  }

  @Test(arguments: [
    ("redis.tls.enabled", "True", "true"), ("redis.tls.enabled", "FALSE", "false"),
    ("redis.tls.enabled", "yes", "true"), ("redis.tls.enabled", "on", "true"),
    ("log.level", "INFO", "info"), ("log.level", "warn", "warning"),
    ("sessions.idleSeconds", "30m", "1800"), ("sessions.idleSeconds", "1h30m", "5400"),
    ("failover.waitMilliseconds", "1.5s", "1500"), ("limits.requestBytes", "1.5Mi", "1536KiB"),
    ("pool.workers", "\"2\"", "2"), ("pool.workers", " 2\r", "2"),
    ("rewrites.ttlPrefixes", "[sess:]", #"["sess:"]"#), ("locks.prefixes", "a b", "[a, b]"),
    ("locks.prefixes", "a; b,", "[a, b]"), ("locks.prefixes", "[]", "[]"),
    ("commands.allow", "flushdb config set keys", "[FLUSHDB, CONFIG|SET, KEYS]"),
    ("commands.allow", "FLUSHDB FLUSHALL", "[FLUSHDB, FLUSHALL]"),
    ("redis.address", "cache", "cache:6379"), ("redis.address", "[::1]", "[::1]:6379"),
    ("redis.address", "fd00::1", "[fd00::1]:6379"), ("redis.address", "valkey://h/", "h:6379"),
    ("sentinel.addresses", "a b:1;10.0.0.1", "[a:26379, b:1, 10.0.0.1:26379]"),
    ("sentinel.addresses", "redis://a, redis://b:1", "[a:26379, b:1]"),
    ("sentinel.addresses", "[::1],[::2]", #"["[::1]:26379", "[::2]:26379"]"#),
    ("metrics.listen", "localhost", "localhost:9736"),
  ])
  func commonSpellingsAreAccepted(path: String, text: String, expected: String) throws {
    let file = path.contains(".address") ? "sentinel: {master: m}" : minimum
    let variable = KeyTable.variable(of: path)
    #expect(value(path, try load(file, environment: [variable: text])) == expected)
    #expect(value(path, try load(file, flags: [(path, text)])) == expected)
  }

  @Test(arguments: [
    "6379", "10.0.0.1 6379", "10.0.0.1.6379", "::1:6379", "http://h", "redis://h/x", "redis://",
  ])
  func anAmbiguousAddressIsRejected(text: String) throws {
    #expect(try problems("", flags: [("redis.address", text)]).count == 1)
  }

  @Test func aURLSetsTheSettingsItStandsFor() throws {
    #expect(
      try load("redis: {address: 'rediss://h/2'}")
        == load("redis: {address: 'h:6379', database: 2, tls: {enabled: true}}"))
    let sentinel = try load(
      "sentinel: {addresses: [a:26379, b:1], master: m}\nredis: {database: 3}")
    for path in ["redis.address", "sentinel.addresses"] {
      #expect(try load("", flags: [(path, "redis+sentinel://a,b:1/m/3")]) == sentinel)
    }
    #expect(
      try load("redis: {address: 'rediss://h/2'}", flags: [("redis.address", "127.0.0.1:6379")])
        == load(Self.fixed))
    #expect(
      try problems("redis:\n  address: rediss://h\n  tls: {enabled: false}") == [
        "f.yaml:3: redis.tls.enabled: contradicts the URL (f.yaml:2); remove one of them"
      ])
  }

  @Test(arguments: [
    ("redis.address", "redis://:hunter2@h"), ("redis.address", "redis://h?password=hunter2"),
    ("sentinel.addresses", "redis+sentinel://:hunter2,x@a,b/m"),
    ("redis.passwordFile", "hunter2"), ("redis.password:hunter2", ""),
  ])
  func aMisplacedPasswordIsNotShown(path: String, text: String) throws {
    let found = try problems(minimum, flags: [(path, text)]).joined()
    #expect(found.contains("password") && !found.contains("hunter2"), "\(found)")
    if path.contains(".address") { #expect(found.contains("passwordFile")) }
  }

  @Test(arguments: ["---\n", "---\n# end\n", "...\n"])
  func anEmptyDocumentIsIgnored(end: String) throws {
    #expect(try load("---\n" + Self.fixed + end) == load(Self.fixed))
  }

  @Test func mergeKeysCopyASection() throws {
    let first = minimum + "  tls: &tls {enabled: true, verify: ca}\n"
    #expect(
      try load(first + "redis: {tls: {<<: *tls, verify: full}}")
        == load(first + "redis: {tls: {enabled: true}}"))
    #expect(try problems(first + "redis: {<<: 1}").joined().contains(":5: invalid YAML: << merges"))
    #expect(try problems(first + "redis: {tls: *tsl2, a: *x}").joined().contains(":5: "))
    #expect(try problems(first + "redis: {tls: *tlss}").joined().contains("anchor on line 4"))
  }

  @Test(arguments: [
    ("redis:\n  address: [::1]:6379\n", 2, #""[::1]:6379""#),
    ("sentinel:\n  addresses:\n    - [::1]:26379\n", 3, #""[::1]:6379""#),
    ("sessions:\n  prefix: shop:\n", 2, #"prefix: "shop:""#),
    ("redis:\n  address:127.0.0.1:6379\n", 2, "a colon and a space"),
    ("redis:\n  address:127.0.0.1:6379\n  database: 1\n", 2, "a colon and a space"),
    ("redis:\n  address = h:1\n", 2, "a colon and a space"),
    ("redis:\n  address:\u{A0}h:1\n", 2, "invisible character"),
    ("redis:\n  address: h:1\n\tdatabase: 1\n", 3, "indent with spaces"),
    ("redis:\n  address: \"h:1\n  database: 1\n", 2, "not closed"),
    ("```yaml\nredis:\n", 1, "code fence"),
  ])
  func aSyntaxErrorNamesLineAndCause(yaml: String, line: Int, advice: String) throws {
    let found = try #require(try problems(yaml).first)
    #expect(found.hasPrefix("f.yaml:\(line): ") && found.contains(advice), "\(found)")
  }

  @Test func aLatin1CommentIsLocated() throws {
    let path = try TestDirectory().write("f.yaml", bytes: Array((Self.fixed + "# f").utf8) + [0xFC])
    let error = #expect(throws: SettingsError.self) {
      try Settings.load(file: path, environment: [:], flags: [])
    }
    #expect(error?.description.hasPrefix("\(path):3: this line is not UTF-8") == true)
  }

  @Test(arguments: [
    ("HOLDFAST_REWRITES_TOMBSTONE_PREFIXES", "sess:*", "not a pattern"),
    ("HOLDFAST_LOCKS_PREFIXES", "a;b", "one literal prefix"),
    ("HOLDFAST_ACCESS_RULES", "uid=1 keys=a*", "not a pattern"),
    ("HOLDFAST_ACCESS_RULES", "uid=1 uid=2", "repeats a field"),
    ("HOLDFAST_SESSIONS_PREFIX", "\"shop:\"", "has quotes"),
    ("HOLDFAST_SESSION_PREFIX", "shop_", "did you mean HOLDFAST_SESSIONS_PREFIX?"),
    ("HOLDFAST_SENTINELS", "a:1", "did you mean HOLDFAST_SENTINEL_ADDRESSES?"),
  ])
  func aSilentMistakeGetsAWarning(variable: String, text: String, advice: String) throws {
    let warnings = try load(minimum, environment: [variable: text]).warnings
    #expect(warnings.count == 1 && warnings.allSatisfy { $0.contains(advice) }, "\(warnings)")
  }

  @Test func variablesOfOtherProgramsGetNoWarning() throws {
    let names = ["SOCKET", "PASSWORD_FILE", "SEED", "FULL", "DAEMON", "LAB_KEEP", "SERVICE_HOST"]
    let environment = Dictionary(uniqueKeysWithValues: names.map { ("HOLDFAST_\($0)", "1") })
    #expect(try load(minimum, environment: environment).warnings == [])
  }

  @Test func readingStopsAfterAFewDozenProblems() throws {
    let count = TestRun.isFull ? 80_000 : 100
    let found = try problems((0..<count).map { "k\($0): 1\n" }.joined())
    #expect(found.count == 41 && found.last == "stopped after 40 problems; fix these first")
  }
}
