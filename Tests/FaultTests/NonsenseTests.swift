// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Glibc
import ProxyTestKit
import RESP
import RedisLab
import Testing

@Suite("Nonsense from all sides: the daemon lives, and answers", .faultTest(.cpuBound))
struct NonsenseTests {
  /// `HOLDFAST_SEED` has the same nonsense again, as far as the order of things is the same.
  private static let seed = TestRun.seed ?? UInt64.random(in: 1...1 << 48)
  private static let seconds = TestRun.isLong ? 600 : 6

  @Test("A Redis and sentinels that answer nonsense")
  func servers() async throws {
    try await withServers(seed: Self.seed) { servers in
      let arguments = ["--sentinels", servers.sentinelList, "--master", "mymaster"]
      try await withDaemon(try await Daemon.start(arguments: arguments)) { daemon in
        try await Self.fuzz(daemon, seed: Self.seed)
        try await Self.expectAlive(daemon, seed: Self.seed)
      }
    }
  }

  @Test("A fixed Redis that answers nonsense, and then the truth: it is served again")
  func fixedServer() async throws {
    try await withServers(seed: Self.seed) { servers in
      let arguments = ["--redis", "127.0.0.1:\(servers.redisPort)"]
      try await withDaemon(try await Daemon.start(arguments: arguments)) { daemon in
        try await Self.fuzz(daemon, seed: Self.seed)
        try await Self.expectAlive(daemon, seed: Self.seed)
        servers.beHonest()
        try await eventually("a write, HOLDFAST_SEED=\(Self.seed)", within: 40_000) {
          let client = try await daemon.connect()
          return try await client.command("SET", "healed", "yes") == .simple("OK")
        }
      }
    }
  }

  @Test("Clients that send anything, to an honest Redis")
  func clients() async throws {
    try await withFixed { _, daemon in
      try await Self.fuzz(daemon, seed: Self.seed)
      try await Self.expectAlive(daemon, seed: Self.seed)
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
    }
  }

  private func withServers(
    seed: UInt64, _ body: @Sendable (NonsenseServers) async throws -> Void
  ) async throws {
    let servers = try NonsenseServers(seed: seed)
    defer { servers.stop() }
    try await body(servers)
  }

  // MARK: Clients

  /// Sessions and operators' questions on two connections, anything on two more.
  private static func fuzz(_ daemon: Daemon, seed: UInt64) async throws {
    let endpoint = daemon.endpoint
    let deadline = ContinuousClock.now + .seconds(seconds)
    try await withThrowingTaskGroup(of: Int.self) { tasks in
      for number in 0..<4 {
        tasks.addTask {
          try await LabThread.run {
            var random = SimulationRandom(state: seed &+ UInt64(number))
            var count = 0
            while ContinuousClock.now < deadline {
              count += (try? talk(endpoint, &random, ofOurs: number < 2, until: deadline)) ?? 0
            }
            return count
          }
        }
      }
      var count = 0
      for try await sent in tasks { count += sent }
      print("fuzz process: \(count) requests, HOLDFAST_SEED=\(seed)")
      #expect(count > 0)
    }
  }

  /// One connection's life; ends with an error where the daemon closes it.
  private static func talk(
    _ endpoint: Endpoint, _ random: inout SimulationRandom, ofOurs isOurs: Bool,
    until deadline: ContinuousClock.Instant
  ) throws -> Int {
    let client = try BlockingClient(endpoint)
    var count = 0
    for _ in 0..<random.number(1...60) where ContinuousClock.now < deadline {
      var bytes: [UInt8] = []
      for _ in 0..<random.pick([1, 1, 3, 40]) {
        let request = isOurs ? random.requestOfOurs() : random.request()
        if isStorm(request) { continue }
        count += 1
        bytes.writeCommand(request)
      }
      if !isOurs, random.chance(3) { bytes = random.harmed(bytes) }
      try client.write(bytes, timeoutMilliseconds: 1000)
      // Some answers take long, some never come.
      while (try? client.read(timeoutMilliseconds: random.pick([0, 1, 20]))).map({ !$0.isEmpty })
        ?? false
      {}
    }
    if random.chance(30) { client.resetOnClose() }
    return count
  }

  /// What would stop or reload the daemon again and again, or begin failovers.
  private static func isStorm(_ request: [[UInt8]]) -> Bool {
    let name = String(decoding: request.first ?? [], as: UTF8.self).uppercased()
    return name == "HOLDFAST.DRILL" || name == "HOLDFAST.RELOAD"
  }

  // MARK: The end

  private static func expectAlive(_ daemon: Daemon, seed: UInt64) async throws {
    guard daemon.isRunning else {
      let end = daemon.exitStatus.map { "\($0)" } ?? "?"
      throw LabError.failed(
        "HOLDFAST_SEED=\(seed): the daemon ended (\(end)); its log ends:\n\(daemon.log.suffix(3000))"
      )
    }
    let client = try await daemon.connect()
    #expect(try await client.command(["PING"], timeoutMilliseconds: 5000) == .simple("PONG"))
    for name in ["HOLDFAST.STATUS", "HOLDFAST.DOCTOR", "HOLDFAST.METRICS", "HOLDFAST.LOCKS"] {
      let reply = try await client.command([name], timeoutMilliseconds: 20_000)
      #expect(reply.errorWord == nil, "HOLDFAST_SEED=\(seed): \(name): \(reply)")
    }
  }
}
