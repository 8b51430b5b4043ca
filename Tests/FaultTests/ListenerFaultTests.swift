// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Synchronization
import TestSupport
import Testing

/// Set once, seen by other threads.
private final class Latch: Sendable {
  private let value = Atomic(false)
  var isSet: Bool { value.load(ordering: .relaxed) }
  func set() { value.store(true, ordering: .relaxed) }
}

extension Daemon {
  /// How many lines of the log hold a text.
  func logCount(_ text: String) -> Int {
    log.split(separator: "\n").reduce(0) { $0 + ($1.contains(text) ? 1 : 0) }
  }

  /// A figure of `HOLDFAST.METRICS`.
  func metric(_ name: String) async throws -> Double? {
    let text = try await connect().command("HOLDFAST.METRICS").text ?? ""
    return text.split(separator: "\n").first { $0.hasPrefix("\(name) ") }
      .flatMap { Double($0.dropFirst(name.count + 1)) }
  }
}

@Suite("Missing and forbidden databases", .faultTest)
struct DatabaseFaultTests {
  private static let outOfRange = RESPValue.error("ERR DB index is out of range")

  /// How many connections the node has been made.
  private func connections(to node: Node) async throws -> Int {
    Int(try await node.info("stats")["total_connections_received"] ?? "") ?? 0
  }

  @Test("A missing redis.database is logged once, without a reconnect storm, and others work")
  func missingDefaultDatabase() async throws {
    try await withFixed(
      { $0.extraRedis = ["databases 2"] }, arguments: setting("redis.database=5")
    ) { lab, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("GET", "k") == Self.outOfRange)
      try await daemon.waitForLog("Redis rejects database 5")
      let before = try await connections(to: lab.initialMaster)
      let deadline = ContinuousClock.now + .seconds(4)
      while ContinuousClock.now < deadline {
        #expect(try await client.command("GET", "k") == Self.outOfRange)
        usleep(20_000)
      }
      let made = try await connections(to: lab.initialMaster) - before
      // The lab's own question is one of them; the daemon looks after the node as well.
      #expect(made < 12, "\(made) connections in 4 s")
      #expect(daemon.logCount("database 5") == 1)

      #expect(try await client.command("HOLDFAST.PING") == .simple("WAITING"))
      let status = try await client.command("HOLDFAST.STATUS").dictionary
      let refused = status?["refused-databases"]?.elements?.first?.dictionary
      #expect(refused?["database"] == .integer(5))
      let findings = try await client.command("HOLDFAST.DOCTOR").elements ?? []
      #expect(findings.contains { $0.dictionary?["code"]?.text == "database-refused" })
      #expect(try await client.command("SELECT", "1") == .simple("OK"))
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
    }
  }

  @Test("Session commands fail while sessions.database is missing or SELECT is forbidden")
  func missingSessions() async throws {
    try await withFixed({ $0.extraRedis = ["databases 1"] }) { _, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("SELECT", "1") == Self.outOfRange)
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      #expect(try await client.command("SESSION.CREATE", "data") == Self.outOfRange)
      try await daemon.waitForLog("Redis rejects database 1")
    }
    try await withDirectory { folder in
      let file = try folder.write("secret", "acl-secret")
      let user = "user web on >acl-secret ~* &* +@all -select"
      try await withFixed(
        { $0.extraRedis = [user] },
        arguments: setting("redis.username=web", "redis.passwordFile=\(file)")
      ) { lab, daemon in
        let client = try await daemon.connect()
        #expect(try await client.command("SET", "k", "v") == .simple("OK"))
        #expect(try await client.command("SESSION.CREATE", "data").errorWord == "NOPERM")
        try await daemon.waitForLog("Redis rejects database 1")
        try await lab.initialMaster.query(["ACL", "SETUSER", "web", "+select"])
        try await daemon.waitForLog("Redis accepts database 1 again")
        let created = try await client.command("SESSION.CREATE", "data")
        #expect(created.elements?.isEmpty == false, "\(created)")
      }
    }
  }

  @Test("Any database can be selected, but one client cannot open connections to all of them")
  func manyDatabases() async throws {
    try await withFixed({ $0.extraRedis = ["databases 1000"] }) { lab, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("SELECT", "999") == .simple("OK"))
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      #expect(try await client.command("SELECT", "1000") == Self.outOfRange)
      #expect(try await client.command("GET", "k") == .text("v"))
      var refused = 0
      for number in 1..<200 {
        let reply = try await client.command("SELECT", "\(number)")
        if reply.errorWord == "OVERLOADED" { refused += 1 } else { #expect(reply == .simple("OK")) }
      }
      #expect(refused > 0)
      let clients = try await lab.initialMaster.info("clients")["connected_clients"] ?? ""
      #expect((Int(clients) ?? .max) < 100)
    }
  }
}

@Suite("The state directory", .faultTest)
struct StateDirectoryTests {
  private struct Kept {
    let lines: [Substring]
    init(_ folder: TestDirectory) {
      lines = folder.read("denials").split(separator: "\n").dropFirst().map { $0 }
    }
  }

  @Test("The state file has the latest pending revocations under load, and no session IDs")
  func revocations() async throws {
    let options = TopologyOptions.recommended { $0.replicas = 1 }
    try await withDirectory { folder in
      try await Topology.with(options) { lab in
        let daemon = try await Daemon.start(
          for: lab, arguments: setting("sessions.idStorage=plain", "pool.workers=2"),
          environment: ["STATE_DIRECTORY": folder.path])
        try await withDaemon(daemon) { daemon in
          try await daemon.waitUntilServing(lab.initialMaster)
          lab.nodes[1].freeze()
          let ids = try await endMany(daemon)
          #expect(ids.count == 200)
          try await eventually("all in the file") { Kept(folder).lines.count == ids.count }
          let text = folder.read("denials")
          #expect(text.hasPrefix("holdfast-denials 2\n"))
          let hex = ids.map { id in id.utf8.map { String($0, radix: 16) }.joined() }
          #expect(!(ids + hex).contains { text.contains($0) }, "an id opens a session")
          #expect(!daemon.log.contains("cannot save unreplicated session revocations"))

          lab.nodes[1].thaw()
          try await eventually("no end is pending", within: 180_000) {
            Kept(folder).lines.isEmpty
          }
          lab.nodes[1].freeze()
          let more = try await endMany(daemon)
          daemon.terminate()
          #expect(try await daemon.wait() == .exited(0))
          #expect(Kept(folder).lines.count == more.count, "the newest list is what stays")
          lab.nodes[1].thaw()
        }
      }
    }
  }

  /// Sessions that were made and ended; their ids.
  private func endMany(_ daemon: Daemon) async throws -> [String] {
    try await withThrowingTaskGroup(of: [String].self) { tasks in
      for _ in 0..<20 {
        tasks.addTask {
          let client = try await daemon.connect()
          var ids: [String] = []
          for _ in 0..<10 {
            let id = try await client.command("SESSION.CREATE", "d").elements?.first?.text ?? ""
            let ended = try await client.command("SESSION.DESTROY", id)
            #expect(ended.elements?.last == .text("pending"), "\(ended)")
            ids.append(id)
          }
          return ids
        }
      }
      return try await tasks.reduce(into: []) { $0 += $1 }
    }
  }

  @Test("A state directory serves one daemon, and an unusable one is logged but not fatal")
  func directory() async throws {
    try await withDirectory { folder in
      let environment = ["STATE_DIRECTORY": folder.path]
      let arguments = ["--redis", "127.0.0.1:1"]
      let first = try await Daemon.start(arguments: arguments, environment: environment)
      try await withDaemon(first) { first in
        let error = await #expect(throws: LabError.self) {
          try await Daemon.start(arguments: arguments, environment: environment)
        }
        let text = error.map { "\($0)" } ?? ""
        #expect(text.contains("state directory \(folder.path) is in use by another holdfastd"))
        #expect(text.contains("pid \(first.pid)"))
        await first.kill()
      }
      // Also behind a crash the next one finds it free.
      let next = try await Daemon.start(arguments: arguments, environment: environment)
      await next.stop()
      let unusable = try await Daemon.start(
        arguments: arguments, environment: ["STATE_DIRECTORY": "\(folder.path)/none"])
      try await withDaemon(unusable) { daemon in
        try await daemon.waitForLog("to the state directory: cannot open \(folder.path)/none/lock")
      }
    }
  }

  @Test("Two daemons on one host stop and start independently")
  func twoDaemons() async throws {
    try await withDirectory { folder in
      try await withFixed { lab, _ in
        @Sendable func start(_ name: String, database: Int) async throws -> Daemon {
          mkdir("\(folder.path)/\(name)", 0o700)
          return try await Daemon.start(
            arguments: ["--redis", "\(lab.initialMaster.endpoint)"]
              + setting("redis.database=\(database)", "sessions.prefix=\(name)_"),
            environment: ["STATE_DIRECTORY": "\(folder.path)/\(name)"])
        }
        let (shop, blog) = (
          try await start("shop", database: 2), try await start("blog", database: 3)
        )
        try await withDaemon(blog) { blog in
          let client = try await blog.connect()
          #expect(try await client.command("SET", "k", "blog") == .simple("OK"))
          #expect(try await shop.connect().command("SET", "k", "shop") == .simple("OK"))
          let session = try await client.command("SESSION.CREATE", "d").elements?.first?.text ?? ""
          await shop.stop()
          #expect(try await client.command("GET", "k") == .text("blog"))
          let again = try await start("shop", database: 2)
          try await withDaemon(again) { again in
            let other = try await again.connect()
            #expect(try await other.command("GET", "k") == .text("shop"))
            #expect(try await other.command("SESSION.GET", session) == .null, "prefixes differ")
          }
          #expect(try await client.command("SESSION.GET", session).elements?.first == .text("d"))
        }
      }
    }
  }
}

@Suite("The TCP listener and the socket file", .faultTest)
struct ListenerFaultTests {
  @Test("Password guesses are throttled and logged, on one connection or many")
  func guesses() async throws {
    try await withDirectory { folder in
      let port = try Listener.freePort()
      let file = try folder.write("secret", "tcp-secret")
      let settings = setting("tcp.address=127.0.0.1:\(port)", "tcp.passwordFile=\(file)")
      try await withFixed(arguments: settings) { _, daemon in
        let endpoint = Endpoint.tcp("127.0.0.1", port)
        let guesser = try await LabClient.connect(endpoint)
        let began = ContinuousClock.now
        for number in 0..<50 { try await guesser.send(["AUTH", "guess\(number)"]) }
        for _ in 0..<3 { #expect(try await guesser.receive().errorWord == "WRONGPASS") }
        #expect(ContinuousClock.now - began >= .milliseconds(650), "0.1, 0.2 and 0.4 s")
        // Others log in meanwhile.
        let app = try await LabClient.connect(endpoint)
        #expect(try await app.command("AUTH", "tcp-secret") == .simple("OK"))

        var crowd: [LabClient] = []
        for number in 0..<100 {
          let client = try await LabClient.connect(endpoint)
          try await client.send(["AUTH", "other\(number)"])
          crowd.append(client)
        }
        try await eventually("some were answered") {
          try await daemon.metric("holdfast_wrong_passwords_total") ?? 0 >= 20
        }
        #expect(try await app.command("SET", "k", "v") == .simple("OK"))
        #expect(daemon.logCount("sent a wrong password") == 1)
        #expect(!daemon.log.contains("guess1") && !daemon.log.contains("tcp-secret"))
        withExtendedLifetime(crowd) {}
      }
    }
  }

  @Test("Unauthenticated connections cannot exhaust the connection limit")
  func unauthenticated() async throws {
    try await withDirectory { folder in
      let port = try Listener.freePort()
      let file = try folder.write("secret", "tcp-secret")
      let settings = setting(
        "tcp.address=127.0.0.1:\(port)", "tcp.passwordFile=\(file)", "limits.clients=200",
        "pool.workers=2")
      try await withFixed(arguments: settings) { _, daemon in
        let endpoint = Endpoint.tcp("127.0.0.1", port)
        let known = try await LabClient.connect(endpoint)
        #expect(try await known.command("AUTH", "tcp-secret") == .simple("OK"))
        var silent: [LabClient] = []
        for _ in 0..<1000 { silent.append(try await LabClient.connect(endpoint)) }
        var apps: [LabClient] = []
        for _ in 0..<150 {
          let app = try await daemon.connect()
          #expect(try await app.command("PING") == .simple("PONG"))
          apps.append(app)
        }
        #expect(try await known.command("PING") == .simple("PONG"))
        withExtendedLifetime(silent) {}

        // At the limit operators and health checks get in all the same.
        for _ in 0..<60 { apps.append(try await daemon.connect()) }
        for app in apps { try? await app.send(["PING"]) }
        for command in [["ping"], ["status"]] {
          let run = try await runProgram(
            try Program.find("holdfast"), command + ["--socket", daemon.socketPath], in: folder)
          #expect(run.status == .exited(0), "\(command): \(run.output)")
        }
      }
    }
  }

  @Test("A deleted socket file is logged once and restored by SIGHUP, and connections stay open")
  func removedSocket() async throws {
    try await withFixed { _, daemon in
      let client = try await daemon.connect()
      unlink(daemon.socketPath)
      try await daemon.waitForLog("the socket file \(daemon.socketPath) is gone")
      await #expect(throws: LabError.self) { try await daemon.connect() }
      daemon.signal(SIGHUP)
      try await daemon.waitForLog("the socket \(daemon.socketPath) has been restored")
      #expect(try await daemon.connect().command("SET", "k", "v") == .simple("OK"))
      #expect(try await client.command("GET", "k") == .text("v"))
      #expect(daemon.logCount("is gone") == 1)
    }
  }

  @Test("A renewed certificate is used without a restart, and an invalid one is logged once")
  func renewedCertificate() async throws {
    try await withDirectory { folder in
      let certificates = try await Certificates(in: folder)
      let port = try Listener.freePort()
      let secret = try folder.write("secret", "tcp-secret")
      try folder.write("front.pem", folder.read("addressed.pem"))
      try folder.write("front.key", folder.read("addressed.key"))
      let settings = setting(
        "tcp.address=127.0.0.1:\(port)", "tcp.passwordFile=\(secret)", "tcp.tls=true",
        "tcp.certificateFile=\(folder.path)/front.pem", "tcp.keyFile=\(folder.path)/front.key")
      try await withFixed(arguments: settings) { _, daemon in
        @Sendable func shown() async throws -> String {
          let run = try await runProgram(
            "/usr/bin/openssl", ["s_client", "-connect", "127.0.0.1:\(port)"], in: folder)
          let subject = run.output.split(separator: "\n").first { $0.hasPrefix("subject=") }
          return subject.map { $0.filter { $0 != " " } } ?? run.output
        }
        #expect(try await shown() == "subject=CN=addressed")
        #expect(daemon.log.contains("127.0.0.1:\(port) (TLS)"), "the start line")

        // By itself.
        try folder.write("front.pem", folder.read("named.pem"))
        try folder.write("front.key", folder.read("named.key"))
        try await eventually("the new one") { try await shown() == "subject=CN=named" }
        try await daemon.waitForLog("tcp.tls: reloaded")

        // A key that is another's.
        try folder.write("front.key", folder.read("addressed.key"))
        try await daemon.waitForLog("tcp.tls: reload failed, keeping the previous contents")
        #expect(try await shown() == "subject=CN=named")

        // By reload.
        try folder.write("front.pem", folder.read("addressed.pem"))
        daemon.signal(SIGHUP)
        try await eventually("the first one again") { try await shown() == "subject=CN=addressed" }
        #expect(daemon.logCount("tcp.tls: reload failed, keeping the previous contents") == 1)
        #expect(!daemon.log.contains("tcp-secret"))
        withExtendedLifetime(certificates) {}
      }
    }
  }

  @Test("TLS handshake failures are logged once per cause, not once per attempt")
  func closingServer() async throws {
    let listener = try Listener()
    let isOver = Latch()
    try LabThread.start {
      while !isOver.isSet {
        let client = accept(listener.descriptor, nil, nil)
        if client >= 0 { close(client) } else { usleep(1_000) }
      }
    }
    defer { isOver.set() }
    let daemon = try await Daemon.start(
      arguments: ["--redis", "127.0.0.1:\(listener.port)"]
        + setting("redis.tls.enabled=true", "failover.waitMilliseconds=200"))
    try await withDaemon(daemon) { daemon in
      try await daemon.waitForLog("127.0.0.1:\(listener.port)")
      let client = try await daemon.connect()
      for _ in 0..<10 {
        #expect(try await client.command("GET", "k").errorWord == "NOMASTER")
      }
      #expect(daemon.logCount("<3>") + daemon.logCount(" ERROR ") <= 3, "\(daemon.log)")
    }
  }
}
