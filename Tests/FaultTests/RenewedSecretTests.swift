// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

/// Certificates run out and are renewed in place, by another authority at times: at Redis, at the
/// sentinel, and here. Passwords likewise.
@Suite("Renewed certificates and passwords", .faultTest)
struct RenewedSecretTests {
  @Test(
    "All are replaced under load and connections are lost: no error; a broken file changes nothing")
  func renewal() async throws {
    try await Self.withTLS { lab, sentinel, authority, daemon in
      let console = try await daemon.connect()
      let history = try await Load.on(daemon) { load in
        try await authority.renew()
        try await Self.useRenewed(lab.initialMaster, authority)
        try await sentinel.restart()
        try await load.waitForProgress(50)
        try await Self.loseConnections(lab.initialMaster)
        try await load.waitForProgress()
        try await daemon.waitForLog("redis.tls: reloaded")
        try await daemon.waitForLog("sentinel.tls: reloaded")
        try await Self.waitForSentinel(console)
        #expect(try await Self.readAgain(console) == ["redis.tls", "sentinel.tls"])
        #expect(try await Self.readAgain(console) == [])

        // Half of a renewal: connections go on with what was read before.
        try authority.spoil("client.pem")
        try await daemon.waitForLog("redis.tls: reload failed, keeping the previous contents")
        try await Self.loseConnections(lab.initialMaster)
        try await load.waitForProgress()
        let refused = try await console.command("HOLDFAST.RELOAD")
        #expect(
          "\(refused)".contains("client.pem contains no PEM certificate"), "\(refused)")
        #expect(try await daemon.troubles().contains("redis.tls"))

        try await authority.renew()
        try await Self.useRenewed(lab.initialMaster, authority)
        try await sentinel.restart()
        try await Self.loseConnections(lab.initialMaster)
        try await load.waitForProgress()
        try await Self.waitForSentinel(console)
        try await eventually("no trouble") { try await daemon.troubles().isEmpty }
      }
      history.expectWork()
      #expect(history.errors == [] && history.wrongReads.isEmpty)
      #expect(history.errorCounts.keys.allSatisfy { $0 == "UNCERTAIN" })
      let told = daemon.log.split(separator: "\n").filter { $0.contains(".tls: reload failed") }
      #expect(told.count == 2, "once for each: \(told)")
    }
  }

  @Test("New connections use the last password if its file is emptied or deleted")
  func password() async throws {
    try await withDirectory { folder in
      let file = try folder.write("password", "redis-secret-1")
      let arguments = setting("redis.passwordFile=\(file)")
      try await withFixed({ $0.password = "redis-secret-1" }, arguments: arguments) { lab, daemon in
        let history = try await Load.on(daemon) { load in
          try folder.write("password", "")
          try await daemon.waitForLog(
            "redis.passwordFile: reload failed, keeping the previous contents")
          try await Self.loseConnections(lab.initialMaster)
          try await load.waitForProgress()
          try #require(unlink(file) == 0)
          try await Self.loseConnections(lab.initialMaster)
          try await load.waitForProgress()
          try folder.write("password", "redis-secret-1")
          try await daemon.waitForLog("redis.passwordFile: reloaded")
        }
        #expect(history.errors == [] && history.wrongReads.isEmpty)
        #expect(history.errorCounts.keys.allSatisfy { $0 == "UNCERTAIN" })
        #expect(!daemon.log.contains("-secret-"))
      }
    }
  }

  /// New connections show and check what is in the files now; those that stand are not asked again.
  private static func useRenewed(_ node: Node, _ authority: Authority) async throws {
    let files = authority.redis(port: 0).filter { $0.contains("file") }
    let reply = try await node.query(
      ["CONFIG", "SET"] + files.flatMap { $0.split(separator: " ").map(String.init) })
    try #require(reply == .simple("OK"))
  }

  private static func loseConnections(_ node: Node) async throws {
    try await node.query(["CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"])
  }

  private static func readAgain(_ console: LabClient) async throws -> [String] {
    let reply = try await console.command("HOLDFAST.RELOAD")
    return reply.dictionary?["read-again"]?.elements?.compactMap(\.text) ?? ["\(reply)"]
  }

  private static func waitForSentinel(_ console: LabClient) async throws {
    try await eventually("an answer of the sentinel", within: 30_000) {
      let status = try await console.command("HOLDFAST.STATUS").dictionary ?? [:]
      return status["sentinels-reachable"] == .integer(1)
    }
  }

  private static func withTLS(
    _ body: @Sendable (Topology, TLSSentinel, Authority, Daemon) async throws -> Void
  ) async throws {
    try await withDirectory { folder in
      let authority = Authority(folder: folder)
      try await authority.renew()
      let port = try Listener.freePort()
      let options = TopologyOptions {
        $0.replicas = 0
        $0.sentinels = 0
        $0.extraRedis = authority.redis(port: port)
      }
      try await Topology.with(options) { lab in
        let sentinel = try await TLSSentinel(watching: port, authority, folder)
        let result: Result<Void, any Error>
        do {
          let daemon = try await Daemon.start(arguments: sentinel.arguments + authority.settings)
          result = .success(
            try await withDaemon(daemon) { try await body(lab, sentinel, authority, $0) })
        } catch {
          result = .failure(error)
        }
        await sentinel.stop()
        try result.get()
      }
    }
  }
}

/// A certificate authority with one certificate for servers and one for clients.
private struct Authority: Sendable {
  let folder: TestDirectory

  /// A new authority and new certificates, in the place of those before.
  func renew() async throws {
    let new = [
      "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
    ]
    let serial = UInt32.random(in: 1...UInt32.max)
    try await openssl(
      ["req", "-x509"] + new
        + ["-subj", "/CN=authority \(serial)", "-keyout", path("ca.key"), "-out", path("ca.pem")])
    for name in ["server", "client"] {
      try await openssl(
        ["req", "-x509"] + new + [
          "-CA", path("ca.pem"), "-CAkey", path("ca.key"), "-subj", "/CN=\(name)",
          "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE",
          "-keyout", path("\(name).key"), "-out", path("\(name).pem"),
        ])
    }
  }

  /// Writes nonsense over a file.
  func spoil(_ name: String) throws {
    let file = open(path(name), O_WRONLY | O_TRUNC | O_CLOEXEC)
    try #require(file >= 0)
    defer { close(file) }
    try #require(Glibc.write(file, "nonsense", 8) == 8)
  }

  func redis(port: Int) -> [String] {
    [
      "tls-port \(port)", "tls-cert-file \(path("server.pem"))",
      "tls-key-file \(path("server.key"))", "tls-ca-cert-file \(path("ca.pem"))",
      "tls-auth-clients yes",
    ]
  }

  var settings: [String] {
    ["redis", "sentinel"].flatMap { section in
      setting(
        "\(section).tls.enabled=true", "\(section).tls.caFile=\(path("ca.pem"))",
        "\(section).tls.certificateFile=\(path("client.pem"))",
        "\(section).tls.keyFile=\(path("client.key"))")
    }
  }

  private func path(_ name: String) -> String { "\(folder.path)/\(name)" }

  private func openssl(_ arguments: [String]) async throws {
    let run = try await runProgram("/usr/bin/openssl", arguments, in: folder)
    try #require(run.status == .exited(0), "openssl: \(run.output)")
  }
}

/// A sentinel that speaks nothing but TLS, to the master too.
private final class TLSSentinel: Sendable {
  let arguments: [String]
  private let file: String
  private let log: String
  private let process = Held<ChildProcess?>(nil)

  init(watching master: Int, _ authority: Authority, _ folder: TestDirectory) async throws {
    let port = try Listener.freePort()
    let lines =
      [
        "bind 127.0.0.1", "port 0", "dir \(folder.path)", "tls-replication yes",
        "sentinel monitor secure 127.0.0.1 \(master) 1",
        "sentinel down-after-milliseconds secure 60000",
      ] + authority.redis(port: port)
    file = try folder.write("sentinel.conf", lines.joined(separator: "\n") + "\n")
    log = "\(folder.path)/sentinel.log"
    arguments = ["--sentinels", "127.0.0.1:\(port)", "--master", "secure"]
    try start()
  }

  /// As new certificates of a sentinel are put to use.
  func restart() async throws {
    await stop()
    try start()
  }

  func stop() async { await process.value?.kill() }

  private func start() throws {
    let server = try RedisServer.find()
    process.value = try ChildProcess.start(
      server.executable, arguments: [server.name, file, "--sentinel"], logFile: log)
  }
}
