// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// A Redis whose memory is full, and which evicts nothing.
@Suite(.needsRedis) struct FullMemoryTests {
  /// One of its own: others need theirs.
  private func withRedis(_ body: @Sendable (Runner) throws -> Void) async throws {
    try await Topology.with(
      TopologyOptions {
        $0.replicas = 0
        $0.sentinels = 0
      }
    ) { lab in
      try body(
        try Rig(
          node: lab.initialMaster, configuration: SessionConfiguration(), isReplaying: false
        ).connect())
    }
  }

  private static func fill(_ runner: Runner) throws {
    _ = try runner.redis(bytes("CONFIG"), bytes("SET"), bytes("maxmemory"), bytes("1"))
  }

  @Test func existingSessionIsReadableAndSlidesAtMaxmemory() async throws {
    try await withRedis { runner in
      let id = try runner.create("a", "USER", "u")
      let key = try runner.sessionKey(id)
      _ = try runner.redis(bytes("HINCRBY"), key, bytes("seen"), bytes("-7000000"))
      _ = try runner.redis(bytes("PEXPIRE"), key, bytes("200000"))
      try Self.fill(runner)
      #expect(try runner.run("CREATE", "b", "USER", "v").word != "answer")
      #expect(try runner.run("CREATE", "b").word != "answer")
      #expect(try runner.run([bytes("SET"), id, bytes("b")]).word != "answer")
      let found = try runner.run([bytes("GET"), id])
      #expect(found["data"] == .text("a"))
      #expect(found["ttl"].integerValue ?? 0 > 7_000_000, "its expiry slides")
    }
  }

  @Test func logoutsWorkAtMaxmemory() async throws {
    try await withRedis { runner in
      let ids = try ["u", "u", "v", "v", "w"].map { try runner.create("a", "USER", $0) }
      try Self.fill(runner)
      #expect(try runner.run([bytes("DESTROY"), ids[0]])["count"] == .integer(1))
      for count in [Int64(1), 0] {
        #expect(try runner.run("LOGOUTALL", "u")["count"] == .integer(count))
      }
      #expect(try runner.run("LOGOUTALL", "*")["count"] == .integer(3))
      for id in ids { #expect(try runner.run([bytes("GET"), id]).word == "nil") }
    }
  }
}
