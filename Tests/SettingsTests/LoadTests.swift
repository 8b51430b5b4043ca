// SPDX-License-Identifier: Apache-2.0

import Failover
import Gateway
import Glibc
import Proxy
import Sessions
import TestSupport
import Testing

@testable import Settings

struct LoadTests {
  @Test func flagsAloneSuffice() throws {
    let settings = try Settings.resolve(
      file: nil, environment: [:],
      flags: [
        ("sentinel.addresses", "10.0.0.1:26379, redis-2.example.net:26380,[fd00::1]:26379"),
        ("sentinel.master", "mymaster"), ("listen.path", "/tmp/x.sock"),
      ], defaultFile: "/nonexistent"
    ).settings
    #expect(
      settings.sentinel.addresses == [
        NodeAddress(host: "10.0.0.1", port: 26379),
        NodeAddress(host: "redis-2.example.net", port: 26380),
        NodeAddress(host: "fd00::1", port: 26379),
      ])
    #expect(settings.sentinel.addresses.map(\.description).last == "[fd00::1]:26379")
    #expect(settings.sentinel.master == "mymaster")
    #expect(settings.listen.path == "/tmp/x.sock")
    #expect(settings.gateway.workerCount == 1)
  }

  @Test func flagsBeforeEnvironmentBeforeFileBeforeDefaults() throws {
    let file = minimum + "pool: {workers: 2, linksPerWorker: 3, sparesPerWorker: 5}\n"
    let settings = try load(
      file,
      environment: ["HOLDFAST_POOL_LINKS_PER_WORKER": "7", "HOLDFAST_POOL_SPARES_PER_WORKER": "8"],
      flags: [("pool.sparesPerWorker", "9"), ("pool.sparesPerWorker", "10")])
    #expect(settings.gateway.workerCount == 2)
    #expect(settings.gateway.proxy.linksPerGroup == 7)
    #expect(settings.gateway.proxy.sparesMax == 10)
    #expect(settings.gateway.proxy.dedicatedMax == 64)
  }

  @Test func theDefaultFileIsReadIfItExists() throws {
    let folder = try TestDirectory()
    let path = try folder.write("default.yaml", minimum)
    let reader = try Settings.resolve(file: nil, environment: [:], flags: [], defaultFile: path)
    #expect(reader.settings.sentinel.master == "mymaster")
  }

  @Test func anotherFileReplacesTheDefaultOne() throws {
    let folder = try TestDirectory()
    let other = try folder.write("default.yaml", "pool: {workers: 3}\n")
    let path = try folder.write("f.yaml", minimum)
    let reader = try Settings.resolve(file: path, environment: [:], flags: [], defaultFile: other)
    #expect(reader.settings.gateway.workerCount == 1)
  }

  @Test(
    arguments: [
      ("0660", 0o660), ("660", 0o660), ("0o660", nil), ("0777", 0o777), ("0577", nil),
      ("1777", nil),
    ] as [(String, UInt32?)])
  func mode(text: String, mode: UInt32?) throws {
    let settings = try? load(minimum + "listen: {mode: \(text)}\n")
    #expect(settings?.listen.mode == mode)
  }

  @Test(
    arguments: [
      ("3000", 3000), ("3000ms", 3000), ("3s", 3000), ("3 s", 3000), ("2min", 120_000), ("0", 0),
      ("1.5s", 1500), ("1.5ms", nil), ("1h", nil), ("s", nil), ("-1s", nil), ("3S", nil),
      ("9223372036854775807d", nil),
    ] as [(String, Int?)])
  func time(text: String, milliseconds: Int?) throws {
    let settings = try? load(minimum + "failover: {waitMilliseconds: \(text)}\n")
    #expect((settings?.gateway.proxy.waitMilliseconds).map { Int($0) } == milliseconds)
  }

  @Test func keysOfSessionsAreReadFromTheirFiles() throws {
    let folder = try TestDirectory()
    let key = try folder.write("key", String(repeating: "0a", count: 32) + "\n")
    let bad = try folder.write("bad", "0a\n")
    func sessions(_ list: String) throws -> EncryptionKeys {
      try load(minimum + "sessions: {encryptionKeyFiles: [\(list)]}\n").gateway.proxy.sessions
        .encryptionKeys
    }
    #expect("\(try sessions(key))" == "1 keys")
    #expect(try sessions(key) != sessions("plain, \(key)"))
    for list in [bad, "/nonexistent/key", "\(key), plain"] {
      #expect(throws: SettingsError.self) { try sessions(list) }
    }
  }

  /// What is kept in seconds takes whole ones alone.
  @Test(
    arguments: [("90", 90), ("90s", 90), ("90000ms", 90), ("2h", 7200), ("1500ms", nil)]
      as [(String, Int?)])
  func timeInSeconds(text: String, seconds: Int?) throws {
    let settings = try? load(minimum + "sessions: {idleSeconds: \(text)}\n")
    #expect((settings?.gateway.proxy.sessions.idleSeconds).map { Int($0) } == seconds)
    let limits = try? load(minimum + "limits: {idleClientSeconds: \(text)}\n")
    #expect(
      (limits?.gateway.proxy.idleClientMilliseconds).map { Int($0) } == seconds.map { $0 * 1000 })
  }

  @Test(
    arguments: [
      ("1024", 1024), ("64KiB", 65536), ("64 KiB", 65536), ("2MiB", 2_097_152), ("1GiB", nil),
      ("64kb", nil), ("KiB", nil), ("-1KiB", nil), ("1023", nil),
    ] as [(String, Int?)])
  func size(text: String, bytes: Int?) throws {
    let settings = try? load(minimum + "limits: {requestBytes: \(text)}\n")
    #expect(settings?.gateway.proxy.requestBytesMax == bytes)
  }

  @Test(arguments: [
    ("h:1", true), ("h.example.net:65535", true), ("127.0.0.1:6379", true), ("[::1]:6379", true),
    ("[fe80::1%eth0]:6379", true), ("h", false), ("h:", false), (":1", false), ("h:0", false),
    ("h:65536", false), ("::1:6379", false), ("[h]:1", false), ("[]:1", false), ("h:+1", false),
    ("h h:1", false), ("h:1 ", false), ("h/x:1", false), ("u@h:1", false), ("", false),
  ])
  func address(text: String, isValid: Bool) {
    let address = NodeAddress(written: text)
    #expect((address != nil) == isValid)
    if let address { #expect(address.description == text) }
  }

  @Test func commandsAreNormalised() throws {
    let settings = try load(minimum + "commands:\n  allow: [flushall, config set, Config|Get]\n")
    #expect(settings.commands.open == ["FLUSHALL", "CONFIG|SET", "CONFIG|GET"])
  }

  @Test func sectionsWithEverythingCommentedOutAreEmpty() throws {
    #expect(try load(minimum + "pool:\nredis:\n  tls:\n") == load(minimum))
  }

  @Test func anEmptyVariableEmptiesAList() throws {
    let settings = try load(
      minimum + "commands: {allow: [KEYS]}\n", environment: ["HOLDFAST_COMMANDS_ALLOW": ""])
    #expect(settings.commands.open == [])
  }

  @Test func aSingleRedisNeedsNoSentinels() throws {
    let settings = try load("redis: {address: '127.0.0.1:6379', database: 3}\n")
    #expect(settings.redis.address == NodeAddress(host: "127.0.0.1", port: 6379))
    #expect(settings.gateway.proxy.database == 3)
  }

  @Test func credentialsStandInForFilesNotNamed() throws {
    let folder = try TestDirectory()
    let own = try folder.write("own", "x")
    for name in ["redis-password", "sentinel-password", "tls-ca", "tls-cert", "tls-key"] {
      try folder.write(name, "secret\n")
    }
    let credentials = ["CREDENTIALS_DIRECTORY": folder.path]
    let settings = try load(
      minimum + "redis: {passwordFile: \(own), tls: {enabled: true}}\n", environment: credentials)
    #expect(settings.redis.passwordFile == own)
    #expect(settings.sentinel.passwordFile == "\(folder.path)/sentinel-password")
    #expect(settings.redis.tls.caFile == "\(folder.path)/tls-ca")
    #expect(settings.redis.tls.certificateFile == "\(folder.path)/tls-cert")
    #expect(settings.redis.tls.keyFile == "\(folder.path)/tls-key")
    #expect(settings.sentinel.tls == Settings.TLS())
  }

  @Test func emptyCredentialGetsSpecificError() throws {
    let folder = try TestDirectory()
    let path = try folder.write("redis-password", "\n")
    #expect(
      try problems(minimum, environment: ["CREDENTIALS_DIRECTORY": folder.path]) == [
        "credential redis-password: redis.passwordFile: cannot use \(path): File is empty"
      ])
  }

  @Test func explainNamesValueAndSourceOfEveryKey() throws {
    let folder = try TestDirectory()
    let path = try folder.write("f.yaml", minimum)
    let text = try Settings.explain(
      file: path, environment: ["HOLDFAST_REPLAY": "strict"], flags: [("listen.path", "/x/y")])
    let lines = text.split(separator: "\n")
    let split = try #require(lines.firstIndex(of: "# advanced"))
    #expect(lines[..<split].count == KeyTable.all.count { !$0.isAdvanced })
    #expect(lines[(split + 1)...].count == KeyTable.all.count { $0.isAdvanced })
    #expect(lines.contains("listen.path: /x/y  # flag --listen"))
    #expect(lines.contains("replay: strict  # environment variable HOLDFAST_REPLAY"))
    #expect(lines.contains("sentinel.addresses: [10.0.0.1:26379]  # \(path):2"))
    #expect(lines.contains("limits.requestBytes: 64MiB  # default"))
    #expect(lines.contains("redis.passwordFile: (none)  # default"))
  }
}

struct FileSetTests {
  @Test func detectsChangeToAnyFile() throws {
    let folder = try TestDirectory()
    let (first, second) = (try folder.write("a", "1"), try folder.write("b", "2"))
    let files = FileSet([first, second])
    var states = [files.state]
    func expectNews(_ change: () throws -> Void) rethrows {
      #expect(files.state == states.last)
      try change()
      #expect(!states.contains(files.state))
      states.append(files.state)
    }
    try expectNews { try folder.write("b", "longer") }
    let next = try folder.write("next", "0")
    expectNews { #expect(rename(next, first) == 0) }
    expectNews { #expect(unlink(second) == 0) }
    try expectNews { try folder.write("b", "again") }
    // Whoever may read it now could not before.
    expectNews { #expect(chmod(second, 0o604) == 0) }
  }
}

struct SecretFileTests {
  @Test(arguments: [
    ("a", "a"), ("a\n", "a"), ("a\r\n", "a"), ("a\n\n", "a\n"), (" a ", " a "),
  ])
  func oneLineEndIsTrimmed(text: String, secret: String) throws {
    let folder = try TestDirectory()
    #expect(try SecretFile(try folder.write("s", text)).read() == secret)
  }

  @Test func rereadsChangedFile() throws {
    let folder = try TestDirectory()
    let file = SecretFile(try folder.write("s", "first"))
    #expect(try file.read() == "first")
    // Replaced as careful editors and deployments do: another inode.
    let next = try folder.write("next", "other")
    #expect(rename(next, file.path) == 0)
    #expect(try file.read() == "other")
    try folder.write("s", "longer than before")
    #expect(try file.read() == "longer than before")
    #expect(unlink(file.path) == 0)
    #expect(throws: SecretFileError(path: file.path, reason: "No such file or directory")) {
      try file.read()
    }
  }

  @Test(
    arguments: [
      ([], "File is empty"), ([10], "File is empty"),
      ([0x68, 0xff, 0x75], "File is not UTF-8 text"),
      // UTF-16 that ends within a character.
      ([0xff, 0xfe, 0x68, 0x00, 0x75], "File is not UTF-8 text"),
    ] as [([UInt8], String)])
  func errorsNameTheFileAndNeverTheContent(bytes: [UInt8], reason: String) throws {
    let folder = try TestDirectory()
    let file = SecretFile(try folder.write("s", bytes: bytes))
    #expect(throws: SecretFileError(path: file.path, reason: reason)) { try file.read() }
  }

  @Test func aHugeFileIsRefused() throws {
    let folder = try TestDirectory()
    let bytes = [UInt8](repeating: 0x68, count: 65_537)
    let file = SecretFile(try folder.write("s", bytes: bytes))
    #expect(throws: SecretFileError(path: file.path, reason: "File is larger than 65536 bytes")) {
      try file.read()
    }
  }
}
