// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Start and stop, the socket file, the command line", .faultTest)
struct LifecycleTests {
  @Test("The socket gets its mode and group, and replaces only a dead daemon's socket")
  func socketFile() async throws {
    try await withDirectory { folder in
      let path = "\(folder.path)/app.sock"
      let group = try #require(Self.anotherGroup())
      let arguments =
        ["--redis", "127.0.0.1:1", "--listen", path]
        + setting("listen.mode=0620", "listen.group=\(group.name)")
      let first = try await Self.start(arguments, folder, "first.log", path)
      let status = try #require(Self.status(path))
      #expect(status.st_mode & 0o7777 == 0o620)
      #expect(status.st_gid == group.id)

      let daemon = try Daemon.find()
      let second = try await runProgram(daemon, arguments, in: folder)
      #expect(second.status == .exited(78))
      #expect(second.output.contains("\(path) is in use"))
      #expect(try await Self.answers(path), "the live daemon's socket is still its own")

      await first.kill()
      #expect(Self.status(path) != nil, "kill -9 leaves the file behind")
      let third = try await Self.start(arguments, folder, "third.log", path)
      await third.kill()

      try folder.write("app.sock", "precious")
      let fourth = try await runProgram(daemon, arguments, in: folder)
      #expect(fourth.status == .exited(78))
      #expect(fourth.output.contains("is not a socket"))
      #expect(folder.read("app.sock") == "precious")
    }
  }

  @Test("A disconnected client's blocking pop consumes no later element")
  func abandonedPop() async throws {
    try await withFixed { lab, daemon in
      let worker = try await daemon.connect()
      for number in 0..<100 {
        let popper = try await daemon.connect()
        try await popper.send(["BLPOP", "queue", "0"])
        try await eventually("a blocked client") {
          try await lab.initialMaster.info("clients")["blocked_clients"] == "1"
        }
        popper.close()
        #expect(try await worker.command("RPUSH", "queue", "\(number)") == .integer(1))
        #expect(try await worker.command("LPOP", "queue") == .bulk(Array("\(number)".utf8)))
      }
    }
  }

  @Test("SIGTERM finishes in-flight requests, cancels blocking pops and exits with 0")
  func drain() async throws {
    try await withFixed(arguments: setting("shutdown.drainMilliseconds=20000")) { lab, daemon in
      let popper = try await daemon.connect()
      let slow = try await daemon.connect()
      let idle = try await daemon.connect()
      #expect(try await idle.command("SET", "k", "v") == .simple("OK"))
      try await popper.send(["BLPOP", "queue", "0"])
      try await eventually("a blocked client") {
        try await lab.initialMaster.info("clients")["blocked_clients"] == "1"
      }
      try await lab.initialMaster.pauseClients(milliseconds: 3000, writesOnly: true)
      try await slow.send(["INCR", "n"])
      try await eventually("the request in flight") {
        try await lab.initialMaster.info("clients")["blocked_clients"] == "2"
      }
      daemon.terminate()
      #expect(try await idle.isClosed(within: 30_000))
      await #expect(throws: LabError.self, "no new clients") {
        let late = try await daemon.connect()
        try await late.command(["PING"], timeoutMilliseconds: 30_000)
      }
      #expect(try await popper.isClosed(within: 30_000))
      #expect(daemon.isRunning)
      #expect(try await slow.receive() == .integer(1))
      #expect(try await daemon.wait() == .exited(0))
      #expect(try await lab.initialMaster.query(["RPUSH", "queue", "a"]) == .integer(1))
    }
  }

  @Test("SIGTERM closes unfinished requests at the drain deadline and still exits with 0")
  func drainDeadline() async throws {
    try await withFixed(arguments: setting("shutdown.drainMilliseconds=300")) { lab, daemon in
      let writer = try await daemon.connect()
      try await lab.initialMaster.pauseClients(milliseconds: 60_000, writesOnly: true)
      try await writer.send(["INCR", "n"])
      try await eventually("a request in flight") {
        try await lab.initialMaster.info("clients")["blocked_clients"] == "1"
      }
      let start = ContinuousClock.now
      daemon.terminate()
      #expect(try await daemon.wait() == .exited(0))
      #expect(ContinuousClock.now - start >= .milliseconds(300))
      #expect(try await writer.isClosed(within: 30_000))
    }
  }

  @Test("Blocked clients, subscribers and lock waiters do not delay a shutdown")
  func drainOfWaiters() async throws {
    try await withFixed(arguments: setting("shutdown.drainMilliseconds=60000")) { lab, daemon in
      try await daemon.waitUntilServing()
      var waiters: [LabClient] = []
      let id = String(repeating: "ab", count: 32)
      let holder = try await daemon.connect()
      #expect(try await holder.command("SESSION.LOCK", id, "TTL", "600000").errorWord == nil)
      for command in [
        ["BLPOP", "queue", "0"], ["BLMOVE", "queue", "other", "LEFT", "LEFT", "0"],
        ["BZPOPMIN", "set", "0"], ["XREAD", "BLOCK", "0", "STREAMS", "stream", "$"],
        ["WAIT", "9", "600000"], ["SUBSCRIBE", "channel"],
        // A lock belongs to a process: this one has it already, but its connection has not.
        ["SESSION.LOCK", id, "WAIT", "600000", "SCOPE", "CONNECTION"],
      ] {
        let client = try await daemon.connect()
        if command[0] == "WAIT" { try await client.command("SET", "k", "v") }
        try await client.send(command)
        waiters.append(client)
      }
      try await eventually("blocked clients") {
        try await lab.initialMaster.info("clients")["blocked_clients"] ?? "" >= "4"
      }
      daemon.terminate()
      #expect(try await daemon.wait(timeoutMilliseconds: 40_000) == .exited(0))
      await #expect(throws: LabError.self, "closed and not refused: its driver asks again") {
        try await waiters.last?.receive()
      }
      for client in waiters { #expect(try await client.isClosed(within: 30_000)) }
      #expect(try await lab.initialMaster.query(["RPUSH", "queue", "a"]) == .integer(1))
    }
  }

  struct Wrong: Sendable, CustomTestStringConvertible {
    let arguments: [String]
    let says: [String]
    var testDescription: String { arguments.joined(separator: " ") }
  }

  @Test(
    "Invalid settings exit with 78, and the error lists the allowed values",
    arguments: [
      Wrong(arguments: [], says: ["sentinel.addresses", "nothing to connect to"]),
      Wrong(
        arguments: ["--redis", "127.0.0.1:99999"], says: ["redis.address", "127.0.0.1:99999"]),
      Wrong(
        arguments: ["--redis", "127.0.0.1:1", "--sentinels", "127.0.0.1:2", "--master", "m"],
        says: ["redis.address", "conflicts with"]),
      Wrong(
        arguments: ["--redis", "127.0.0.1:1", "--set", "pool.workerz=2"],
        says: ["pool.workerz", "pool.workers"]),
      Wrong(
        arguments: ["--redis", "127.0.0.1:1", "--set", "limits.clients=many"],
        says: ["limits.clients", "many"]),
      Wrong(
        arguments: ["--redis", "127.0.0.1:1", "--config", "/nonexistent/holdfastd.yaml"],
        says: ["/nonexistent/holdfastd.yaml", "No such file"]),
      Wrong(
        arguments: ["--redis", "127.0.0.1:1", "--set", "redis.passwordFile=/nonexistent/secret"],
        says: ["redis.passwordFile", "/nonexistent/secret"]),
    ])
  func wrongSettings(row: Wrong) async throws {
    try await withDirectory { folder in
      let check = row.arguments + ["--check-config"]
      for arguments in [check, row.arguments + ["--listen", "\(folder.path)/app.sock"]] {
        let run = try await runProgram(try Daemon.find(), arguments, in: folder)
        #expect(run.status == .exited(78))
        for text in row.says { #expect(run.output.contains(text), "\(run.output)") }
      }
    }
  }

  @Test("--check-config validates and prints the settings, and --version prints the version")
  func checkConfig() async throws {
    try await withDirectory { folder in
      let file = try folder.write(
        "holdfastd.yaml", "redis:\n  address: 127.0.0.1:6379\npool:\n  workers: 2\n")
      let daemon = try Daemon.find()
      let check = try await runProgram(daemon, ["--config", file, "--check-config"], in: folder)
      #expect(check.status == .exited(0))
      #expect(check.output.contains("127.0.0.1:6379"))
      #expect(check.output.hasSuffix("these settings are ok\n"), "\(check.output.suffix(200))")

      try folder.write(
        "holdfastd.yaml", "redis:\n  address: 127.0.0.1:6379\npool:\n  workers: no\n")
      let wrong = try await runProgram(daemon, ["--config", file, "--check-config"], in: folder)
      #expect(wrong.status == .exited(78))
      #expect(wrong.output.contains("pool.workers") && wrong.output.contains(":4"))

      let version = try await runProgram(daemon, ["--version"], in: folder)
      #expect(version.status == .exited(0))
      #expect(version.output.wholeMatch(of: /holdfastd \d+\.\d+\.\d+ \(commit \w+\)\n/) != nil)
    }
  }

  private static func start(
    _ arguments: [String], _ folder: TestDirectory, _ log: String, _ path: String
  ) async throws -> ChildProcess {
    let program = try Daemon.find()
    let child = try ChildProcess.start(
      program, arguments: [program] + arguments, logFile: "\(folder.path)/\(log)")
    do {
      try await eventually("answer at \(path)", holds: { try await answers(path) })
    } catch {
      await child.kill()
      throw error
    }
    return child
  }

  private static func answers(_ path: String) async throws -> Bool {
    try await LabClient.connect(.unix(path)).command("PING") == .simple("PONG")
  }

  private static func status(_ path: String) -> stat? {
    var result = stat()
    return lstat(path, &result) == 0 ? result : nil
  }

  /// A group that this process may give a file to, another than its own where it can.
  private static func anotherGroup() -> (name: String, id: gid_t)? {
    if geteuid() == 0, let entry = getgrnam("daemon") { return ("daemon", entry.pointee.gr_gid) }
    var groups = [gid_t](repeating: 0, count: 256)
    let count = getgroups(Int32(groups.count), &groups)
    let candidates = groups.prefix(max(0, Int(count))) + [getegid()]
    for id in candidates {
      if let entry = getgrgid(id) { return (String(cString: entry.pointee.gr_name), id) }
    }
    return nil
  }
}

@Suite("One fixed Redis", .faultTest)
struct FixedRedisTests {
  @Test("Requests wait through a quick or slow restart of Redis")
  func restart() async throws {
    try await withFixed {
      $0.appendOnly = true
    } _: { lab, daemon in
      let node = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        try await node.restart()
        try await load.waitForProgress()
        await node.kill()
        let client = try await daemon.connect()
        try await client.send(["SET", "k", "waited"])
        await #expect(throws: LabError.self) {
          try await client.receive(timeoutMilliseconds: 1000)
        }
        try await node.restart()
        #expect(try await client.receive() == .simple("OK"))
      }
      history.expectWork()
      try await history.verify(at: node)
      #expect(history.longestWait > .milliseconds(900))
    }
  }

  @Test("If Redis stays down, a request fails with NOMASTER and never runs later")
  func staysAway() async throws {
    try await withFixed(arguments: setting("failover.waitMilliseconds=500")) { lab, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("INCR", "n") == .integer(1))
      await lab.initialMaster.kill()
      try await eventually("the loss is seen") {
        try await daemon.info()["holdfast_state"] == "waiting"
      }
      let start = ContinuousClock.now
      let reply = try await client.command("INCR", "n")
      #expect(reply.errorWord == "NOMASTER")
      #expect((.milliseconds(400)...(.seconds(12))).contains(ContinuousClock.now - start))
      try await lab.initialMaster.restart()
      try await daemon.waitUntilServing()
      #expect(try await client.command("INCR", "n") == .integer(1))
    }
  }
}
