// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// What `INFO` and `CONFIG GET` tell is the master's, and what an operator opens works as at Redis
/// itself.
@Suite("INFO, CONFIG GET and administrative commands on a real master", .faultTest)
struct MasterInfoTests {
  private static let evicting = ["maxmemory 200mb", "maxmemory-policy allkeys-lru"]

  private static func fields(_ reply: RESPValue) -> [String: String] {
    var fields: [String: String] = [:]
    for line in (reply.text ?? "").split(separator: "\r\n") {
      let parts = line.split(separator: ":", maxSplits: 1)
      if parts.count == 2 { fields[String(parts[0])] = String(parts[1]) }
    }
    return fields
  }

  /// Sidekiq, BullMQ and Horizon warn of lost jobs by these.
  @Test("INFO and CONFIG GET show the master's eviction policy")
  func eviction() async throws {
    try await withFixed({ $0.extraRedis = Self.evicting }) { lab, daemon in
      let client = try await daemon.connect()
      let info = Self.fields(try await client.command("INFO"))
      #expect(info["maxmemory_policy"] == "allkeys-lru" && info["maxmemory"] == "209715200")
      let direct = Self.fields(try await lab.initialMaster.query(["INFO"]))
      for name in direct.keys where !name.hasPrefix("cmdstat") && !name.hasPrefix("errorstat") {
        #expect(info[name] != nil, "\(name)")
      }
      for name in [
        "run_id", "arch_bits", "rdb_changes_since_last_save", "executable", "mem_allocator",
      ] {
        #expect(info[name] == direct[name], "\(name)")
      }
      let settings = try await client.command("CONFIG", "GET", "maxmemory*").dictionary
      #expect(settings?["maxmemory-policy"] == .text("allkeys-lru"))
      #expect(settings?["maxmemory"] == .text("209715200"))
      let all = try await client.command("INFO", "everything").text ?? ""
      #expect(all.contains("\r\ncmdstat_info:") && all.contains("# Latencystats"))
    }
  }

  @Test("Redis' passwords are not given to apps, which need none")
  func secrets() async throws {
    try await withDirectory { folder in
      let file = try folder.write("password", "redis-secret")
      try await withFixed(
        { $0.password = "redis-secret" }, arguments: setting("redis.passwordFile=\(file)")
      ) { _, daemon in
        try await daemon.waitUntilServing()
        let client = try await daemon.connect()
        let all = "\(try await client.command("CONFIG", "GET", "*"))"
        #expect(all.contains("\(RESPValue.text("maxmemory-policy"))"))
        #expect(!all.contains("\(RESPValue.text("redis-secret"))"))
        for name in ["requirepass", "masterauth", "REQUIREPASS", "require????"] {
          #expect(try await client.command("CONFIG", "GET", name) == .array([]), "\(name)")
        }
      }
    }
  }

  @Test("Client and command counts cover all workers")
  func counts() async throws {
    try await withFixed(arguments: setting("pool.workers=3")) { _, daemon in
      try await daemon.waitUntilServing()
      var clients: [LabClient] = []
      for _ in 0..<9 { clients.append(try await daemon.connect()) }
      for client in clients { try await client.command("PING") }
      for client in clients[..<4] { try await client.send(["BLPOP", "queue", "0"]) }
      let asker = clients[8]
      try await eventually("all shards' counts", every: 50) {
        let info = Self.fields(try await asker.command("INFO"))
        return info["connected_clients"] == "9" && info["blocked_clients"] == "4"
      }
      let before = Self.fields(try await asker.command("INFO", "stats"))
      for client in clients[4...] { for _ in 0..<10 { try await client.command("GET", "a") } }
      try await daemon.connect().command("PING")
      try await eventually("what was done is counted", every: 50) {
        let info = Self.fields(try await asker.command("INFO", "stats"))
        func grown(_ name: String) -> Int {
          (Int(info[name] ?? "") ?? 0) - (Int(before[name] ?? "") ?? 0)
        }
        return grown("total_commands_processed") >= 51 && grown("total_connections_received") == 1
      }
      for _ in 0..<4 { try await asker.command("RPUSH", "queue", "x") }
      for client in clients[..<4] { _ = try await client.receive() }
      try await eventually("nobody waits", every: 50) {
        Self.fields(try await asker.command("INFO", "clients"))["blocked_clients"] == "0"
      }
    }
  }

  @Test("Without a master, INFO replies immediately and omits unknown fields")
  func withoutMaster() async throws {
    try await withFixed { lab, daemon in
      try await daemon.waitUntilServing()
      let client = try await daemon.connect()
      // What is known of the master is known from a connection to it.
      try await client.command("GET", "x")
      await lab.initialMaster.kill()
      try await eventually("the loss is seen", every: 20) {
        try await daemon.info()["holdfast_state"] == "waiting"
      }
      let start = ContinuousClock.now
      let info = Self.fields(try await client.command("INFO"))
      #expect(start.duration(to: .now) < .seconds(2))
      #expect(info["holdfast_state"] == "waiting" && info["redis_version"] == "7.0.15")
      #expect(info["role"] == "master" && info["maxmemory_policy"] == nil)
    }
  }

  @Test("redis-cli --stat shows correct statistics")
  func stat() async throws {
    try await withDirectory { folder in
      try await withFixed { _, daemon in
        try await daemon.waitUntilServing()
        let client = try await daemon.connect()
        for index in 0..<7 { try await client.command("SET", "k\(index)", "v") }
        guard case .unix(let path) = daemon.endpoint else { throw LabError.failed("no socket") }
        let cli = try ChildProcess.start(
          "/usr/bin/redis-cli",
          arguments: ["redis-cli", "-s", path, "--stat", "-i", "0.02"],
          logFile: "\(folder.path)/stat")
        // keys mem clients blocked requests connections; written in blocks of a few kilobytes.
        let line = await Result {
          try await eventually("a line of figures", every: 50) {
            folder.read("stat").split(separator: "\n").first { $0.hasPrefix("7 ") }
          }
        }
        await cli.kill()
        let words = try line.get().split(separator: " ")
        try #require(words.count == 7, "\(line)")
        #expect(words[1].hasSuffix("K") || words[1].hasSuffix("M"))
        #expect(words[2] == "2" && words[3] == "0", "\(line)")
        #expect((Int(words[4]) ?? 0) >= 7 && (Int(words[6]) ?? 0) >= 2, "\(line)")
      }
    }
  }

  @Test(
    "SCRIPT KILL and FUNCTION KILL, once opened, end a script that loops", arguments: [true, false])
  func kill(isFunction: Bool) async throws {
    try await withFixed(
      { $0.extraRedis = ["lua-time-limit 100"] },
      arguments: setting("commands.allow=SCRIPT|KILL,FUNCTION|KILL")
    ) { lab, daemon in
      try await daemon.waitUntilServing()
      let (app, other, operatorClient) = (
        try await daemon.connect(), try await daemon.connect(), try await daemon.connect()
      )
      let loop = "while true do end"
      let library = "#!lua name=lib\nredis.register_function('loop', function() \(loop) end)"
      #expect(try await app.command("FUNCTION", "LOAD", library) == .text("lib"))
      try await app.command("SELECT", "3")
      // Its own database and protocol are not asked for on the way.
      try await operatorClient.command("HELLO", "3")
      try await operatorClient.command("SELECT", "7")
      try await app.send(isFunction ? ["FCALL", "loop", "0"] : ["EVAL", loop, "0"])
      try await eventually("Redis is busy") {
        try await lab.initialMaster.query(["GET", "a"]).errorWord == "BUSY"
      }
      try await other.send(["SET", "a", "1"])
      let wrong = try await operatorClient.command([isFunction ? "SCRIPT" : "FUNCTION", "KILL"])
      #expect(wrong.errorWord == "BUSY", "\(wrong)")
      let right = try await operatorClient.command([isFunction ? "FUNCTION" : "SCRIPT", "KILL"])
      #expect(right == .simple("OK"))
      #expect("\(try await app.receive())".contains("killed by user"))
      #expect(try await other.receive() == .simple("OK"))
      let late = try await operatorClient.command("SCRIPT", "KILL")
      #expect(late.errorWord == "NOTBUSY")
      #expect(try await operatorClient.command("SET", "b", "1") == .simple("OK"))
      #expect(try await app.command("GET", "b") == .null, "each in its own database")
    }
  }

  @Test("The permissive profile passes INFO and CONFIG through to Redis")
  func permissive() async throws {
    try await withFixed(
      { $0.extraRedis = Self.evicting }, arguments: setting("commands.profile=permissive")
    ) { lab, daemon in
      try await daemon.waitUntilServing()
      let (one, other) = (try await daemon.connect(), try await daemon.connect())
      for value in ["1048576", "2097152", "0"] {
        #expect(try await one.command("CONFIG", "SET", "maxmemory", value) == .simple("OK"))
        #expect(
          try await other.command("CONFIG", "GET", "maxmemory")
            == .array([.text("maxmemory"), .text(value)]))
        #expect(Self.fields(try await other.command("INFO"))["maxmemory"] == value)
      }
      let text = try await other.command("INFO").text ?? ""
      #expect(
        !text.contains("holdfast_") && text.contains("tcp_port:\(lab.initialMaster.port)\r\n"))
      #expect(try await one.command("CONFIG", "RESETSTAT") == .simple("OK"))
      #expect(try await daemon.info()["holdfast_state"] == "serving")
    }
  }

  @Test("With profile permissive MONITOR and SCRIPT FLUSH work as at Redis")
  func permissiveTools() async throws {
    try await withFixed(arguments: setting("commands.profile=permissive")) { _, daemon in
      try await daemon.waitUntilServing()
      let (watcher, client) = (try await daemon.connect(), try await daemon.connect())
      #expect(try await watcher.command("MONITOR") == .simple("OK"))
      _ = try await client.command("SET", "seen", "1")
      // What the daemon asks on other connections is seen too; on this one it sends nothing that
      // shows.
      var line = ""
      repeat {
        line = try await watcher.receive().text ?? ""
        #expect(!line.contains("holdfast:marker"), "\(line)")
      } while !line.hasSuffix("\"SET\" \"seen\" \"1\"")

      let digest = try await client.command("SCRIPT", "LOAD", "return 1").text ?? ""
      #expect(try await client.command("EVALSHA", digest, "0") == .integer(1))
      #expect(try await client.command("SCRIPT", "FLUSH") == .simple("OK"))
      #expect(try await client.command("EVALSHA", digest, "0").errorWord == "NOSCRIPT")
      // What a script calls a number must not end the connection that others use.
      _ = try await client.command("HELLO", "3")
      let odd = "redis.setresp(3); return {big_number='12x'}"
      #expect(try await client.command("EVAL", odd, "0") == .bigNumber("12x"))
    }
  }
}

extension Result where Failure == any Error {
  /// What the body returns, or throws.
  fileprivate init(_ body: () async throws -> Success) async {
    do {
      self = .success(try await body())
    } catch {
      self = .failure(error)
    }
  }
}
