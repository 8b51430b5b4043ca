// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("redis.address leads to another node", .faultTest)
struct AddressMoveTests {
  private static let (first, second) = ("127.0.1.1", "127.0.1.2")

  @Test(
    "A name that moves is followed while the old master stays up",
    .enabled(if: Namespace.isAllowed, Namespace.comment))
  func nameMoves() async throws {
    try await Self.withName(at: Self.first) { host, daemon, old, new in
      try await Self.expectWrites(by: daemon, at: old, notAt: new)
      try host.set(["redis.test": Self.second])
      let report = try await Self.waitForMove(daemon)
      #expect(report["old"]?.text?.hasPrefix(Self.first) == true)
      #expect(report["new"]?.text?.hasPrefix(Self.second) == true)
      #expect(report["history"]?.text == "broken", "the nodes share no replication history")
      try await Self.expectWrites(by: daemon, at: new, notAt: old)
      #expect(!daemon.log.contains("restarted"))
    }
  }

  @Test(
    "A new server at the last address of a deleted name is not used",
    .enabled(if: Namespace.isAllowed, Namespace.comment))
  func nameIsDeleted() async throws {
    try await Self.withName(at: Self.first, resolver: nil) { host, daemon, old, new in
      let port = try #require(
        try await old.command("INFO", "server").infoField("tcp_port").flatMap { Int($0) })
      try host.set([:])
      _ = try? await old.command("SHUTDOWN", "NOSAVE")
      try await Self.withRedis(Self.first, port) { foreign in
        try await daemon.waitForLog("another process answers at its last known address")
        try host.set(["redis.test": Self.second])
        try await Self.expectWrites(by: daemon, at: new, notAt: foreign)
      }
    }
  }

  @Test(
    "A name with several addresses stays with the node in use",
    .enabled(if: Namespace.isAllowed, Namespace.comment))
  func severalAddresses() async throws {
    try await Self.withName(at: Self.second) { host, daemon, other, used in
      try host.set(["redis.test": "\(Self.first) redis.test\n\(Self.second)"])
      for _ in 0..<3 {
        try await used.command("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
        try await eventually("the monitor's new connection", within: 20_000) {
          try await used.command("CLIENT", "LIST").text?.contains(":monitor ") == true
        }
        try await Self.expectWrites(by: daemon, at: used, notAt: other)
      }
      #expect(try await daemon.info()["holdfast_generation"] == "1")
      try await used.command("REPLICAOF", "127.0.0.1", "\(try Listener.freePort())")
      _ = try await Self.waitForMove(daemon)
      try await Self.expectWrites(by: daemon, at: other, notAt: used)
    }
  }

  @Test(
    "A name that moves back loses no write while its answer could still be stale",
    .enabled(if: Namespace.isAllowed, Namespace.comment))
  func nameMovesBack() async throws {
    try await Self.withName(at: Self.first) { host, daemon, first, second in
      try host.set(["redis.test": Self.second])
      _ = try await Self.waitForMove(daemon)
      let client = try await daemon.connect()
      @Sendable func connectionCount() async throws -> Int {
        let stats = try await first.command("INFO", "stats")
        return try #require(stats.infoField("total_connections_received").flatMap { Int($0) })
      }
      let before = try await connectionCount()
      try host.set(["redis.test": Self.first])
      // The second connection follows the report of what the first one found.
      try await eventually("two checks of the name", every: 10) {
        try await connectionCount() >= before + 2
      }
      #expect(try await client.command("SET", "late", "v") == .simple("OK"))
      #expect(try await first.command("GET", "late") == .text("v"))
      #expect(try await second.command("EXISTS", "late") == .integer(0))
    }
  }

  @Test(
    "A name that moves away from a silent node is followed",
    .enabled(if: Namespace.isAllowed, Namespace.comment))
  func nameLeavesSilentNode() async throws {
    try await Self.withName(at: Self.first) { host, daemon, old, _ in
      try await old.command("CLIENT", "PAUSE", "120000")
      try await daemon.waitForLog("timed out")
      try host.set(["redis.test": Self.second])
      #expect(try await Self.waitForMove(daemon)["new"]?.text?.hasPrefix(Self.second) == true)
    }
  }

  @Test("A new node behind the same address is followed while old connections stay open")
  func sameAddress() async throws {
    let port = try Listener.freePort()
    try await Self.withRedis(Self.first, port) { old in
      let daemon = try await Daemon.start(arguments: ["--redis", "\(Self.first):\(port)"])
      try await withDaemon(daemon) { daemon in
        try await daemon.waitUntilServing()
        // Redis stops listening there and keeps its clients, like the backend of a proxy.
        try #require(try await old.command("CONFIG", "SET", "bind", Self.second) == .simple("OK"))
        try await Self.withRedis(Self.first, port) { new in
          _ = try await Self.waitForMove(daemon)
          try await Self.expectWrites(by: daemon, at: new, notAt: old)
        }
      }
    }
  }

  private static func waitForMove(_ daemon: Daemon) async throws -> [String: RESPValue] {
    try await eventually("the report of a move", within: 30_000, every: 100) {
      () -> [String: RESPValue]? in
      let reports = try await daemon.connect().command("HOLDFAST.FAILOVERS").elements ?? []
      return reports.compactMap(\.dictionary).first { $0["kind"]?.text == "move" }
    }
  }

  private static func expectWrites(
    by daemon: Daemon, at node: LabClient, notAt other: LabClient
  ) async throws {
    try await node.command("DEL", "key")
    try await other.command("DEL", "key")
    let before = try await other.command("GET", "key")
    let value = "\(ContinuousClock.now)"
    #expect(try await daemon.connect().command("SET", "key", value) == .simple("OK"))
    #expect(try await node.command("GET", "key") == .text(value))
    #expect(try await other.command("GET", "key") == before)
  }

  /// Two independent masters on one port, and a daemon whose name leads to one of them.
  private static func withName(
    at address: String, resolver: String? = "127.0.0.1",
    _ body:
      @Sendable (Namespace, Daemon, _ first: LabClient, _ second: LabClient) async throws ->
      Void
  ) async throws {
    let port = try Listener.freePort()
    let host = try Namespace("web", in: TestDirectory(), resolver: resolver)
    try host.set(["redis.test": address])
    try await withRedis(first, port) { one in
      try await withRedis(second, port) { two in
        let daemon = try await Daemon.start(
          arguments: ["--redis", "redis.test:\(port)"], executable: try host.wrap(Daemon.find()))
        try await withDaemon(daemon) { daemon in
          try await daemon.waitUntilServing()
          try await body(host, daemon, one, two)
        }
      }
    }
  }

  static func withRedis(
    _ host: String, _ port: Int, _ body: @Sendable (LabClient) async throws -> Void
  ) async throws {
    let (server, folder) = (try RedisServer.find(), try TestDirectory())
    let file = try folder.write(
      "redis.conf",
      "bind \(host)\nport \(port)\ndir \(folder.path)\nsave \"\"\nprotected-mode no\n")
    let process = try ChildProcess.start(
      server.executable, arguments: [server.name, file], logFile: "\(folder.path)/redis.log")
    do {
      let client = try await eventually("Redis at \(host)") { () -> LabClient? in
        try await LabClient.connect(.tcp(host, port))
      }
      try await body(client)
    } catch {
      await process.kill()
      throw error
    }
    await process.kill()
  }
}
