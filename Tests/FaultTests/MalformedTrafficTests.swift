// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Glibc
import ProxyTestKit
import RESP
import RedisLab
import Testing

/// A seed fixes what the clients send. What the servers answer also depends on the order in which
/// the daemon's requests arrive.
@Suite(
  "The daemon survives malformed traffic from clients and servers", .faultTest(.cpuBound),
  .fullTier)
struct MalformedTrafficTests {
  /// A fifth of the Redis replies are nonsense with this seed.
  private static let fixedSeed: UInt64 = 1
  private static let seeds = TestRun.seeds([fixedSeed], exploring: 100)
  /// How many connections each client makes, one after the other.
  private static let connections = 20

  /// The daemon dials the addresses that the sentinels name, and a garbled one may be any host.
  @Test(
    "A Redis and sentinels that answer nonsense", .serialized,
    .enabled(if: Namespace.hasOnlyLoopback, "needs a network namespace: run Tests/run as root"),
    arguments: seeds)
  func servers(seed: UInt64) async throws {
    try await withServers(seed: seed) { servers in
      let arguments = ["--sentinels", servers.sentinelList, "--master", "mymaster"]
      try await withDaemon(try await Daemon.start(arguments: arguments)) { daemon in
        var coverage = try await Self.fuzz(daemon, seed: seed)
        try await Self.expectAlive(daemon, seed: seed)
        coverage += servers.coverage
        Self.expect(
          coverage, seed, reached: ["sentinel asked", "sentinel event", "nonsense reply"])
      }
    }
  }

  @Test(
    "A fixed Redis that answers nonsense, and then the truth: it is served again", .serialized,
    arguments: seeds)
  func fixedServer(seed: UInt64) async throws {
    try await withServers(seed: seed) { servers in
      let arguments = ["--redis", "127.0.0.1:\(servers.redisPort)"]
      try await withDaemon(try await Daemon.start(arguments: arguments)) { daemon in
        var coverage = try await Self.fuzz(daemon, seed: seed)
        try await Self.expectAlive(daemon, seed: seed)
        coverage += servers.coverage
        Self.expect(coverage, seed, reached: ["nonsense reply", "nonsense reply to EVALSHA"])
        servers.beHonest()
        try await eventually("a write, HOLDFAST_SEED=\(seed)", within: 40_000) {
          let client = try await daemon.connect()
          return try await client.command("SET", "healed", "yes") == .simple("OK")
        }
      }
    }
  }

  @Test("Clients that send anything, to an honest Redis", .serialized, arguments: seeds)
  func clients(seed: UInt64) async throws {
    try await withFixed { lab, daemon in
      var coverage = try await Self.fuzz(daemon, seed: seed)
      try await Self.expectAlive(daemon, seed: seed)
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      let redis = try await LabClient.connect(lab.initialMaster.endpoint)
      if try await redis.command("INFO", "commandstats").text?.contains("cmdstat_evalsha:") == true
      {
        coverage.count("script run by Redis")
      }
      Self.expect(coverage, seed, reached: ["script run by Redis", "protocol error"])
    }
  }

  /// A new seed may draw so much nonsense that the daemon never finds a master, or so little that
  /// it meets none. Only the fixed seed must reach everything.
  private static func expect(
    _ coverage: Coverage, _ seed: UInt64, reached outcomes: [String],
    sourceLocation: SourceLocation = #_sourceLocation
  ) {
    coverage.expectReached(
      ["request sent"]
        + (seed == fixedSeed ? ["reply delivered", "error delivered"] + outcomes : []),
      by: "nonsense with HOLDFAST_SEED=\(seed)", sourceLocation: sourceLocation)
  }

  private func withServers(
    seed: UInt64, _ body: @Sendable (MalformedServers) async throws -> Void
  ) async throws {
    let servers = try MalformedServers(seed: seed)
    defer { servers.stop() }
    try await body(servers)
  }

  // MARK: Clients

  /// Sessions and operators' questions on two connections, anything on two more.
  private static func fuzz(_ daemon: Daemon, seed: UInt64) async throws -> Coverage {
    let endpoint = daemon.endpoint
    return try await withThrowingTaskGroup(of: Coverage.self) { tasks in
      for number in 0..<4 {
        tasks.addTask {
          try await LabThread.run {
            var seeds = SimulationRandom(state: seed &+ UInt64(number) << 56)
            var coverage = Coverage()
            for _ in 0..<connections {
              // A seed each: where the daemon closes one connection does not change the next one.
              try? talk(endpoint, seed: seeds.next(), ofOurs: number < 2, &coverage)
            }
            return coverage
          }
        }
      }
      return try await tasks.reduce(into: Coverage(), +=)
    }
  }

  /// One connection's life; ends with an error where the daemon closes it.
  private static func talk(
    _ endpoint: Endpoint, seed: UInt64, ofOurs isOurs: Bool, _ coverage: inout Coverage
  ) throws {
    var random = SimulationRandom(state: seed)
    let client = try BlockingClient(endpoint)
    var received: [UInt8] = []
    defer { count(received, &coverage) }
    for _ in 0..<random.number(1...60) {
      var bytes: [UInt8] = []
      for _ in 0..<random.pick([1, 1, 3, 40]) {
        let request = isOurs ? random.daemonRequest() : random.request()
        if isStorm(request) { continue }
        coverage.count("request sent")
        bytes.writeCommand(request)
      }
      if !isOurs, random.chance(3) { bytes = random.harmed(bytes) }
      try client.write(bytes, timeoutMilliseconds: 1000)
      // Some answers take long, some never come, and a subscription has no last one.
      let timeout = random.pick([0, 1, 20])
      for _ in 0..<100 {
        guard let more = try? client.read(timeoutMilliseconds: timeout), !more.isEmpty else {
          break
        }
        if received.count < 1 << 20 { received += more }
      }
    }
    if random.chance(30) { client.resetOnClose() }
  }

  private static func count(_ received: [UInt8], _ coverage: inout Coverage) {
    received.withUnsafeBytes { bytes in
      var start = 0
      while let (reply, size) = try? RESPValue.parse(bytes, from: start, limits: ScanLimits()) {
        start += size
        guard case .error(let text) = reply else {
          coverage.count("reply delivered")
          continue
        }
        coverage.count(text.hasPrefix("ERR Protocol error") ? "protocol error" : "error delivered")
      }
    }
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
