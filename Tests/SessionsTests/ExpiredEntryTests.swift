// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// An index entry outlives its session if the session expires by idle time.
@Suite(.needsRedis) struct ExpiredEntryTests {
  private static func addExpired(_ runner: Runner, to index: [UInt8], _ kind: String, score: String)
    throws
  {
    let entries = (0..<120).flatMap { [bytes(score), bytes("\(kind):expired\($0)")] }
    _ = try runner.client.command([bytes("ZADD"), index] + entries)
  }

  @Test func perUserMaxCountsOnlyLiveSessions() async throws {
    try await withSessions({ $0.perUserMax = 145 }) { _, runner in
      for _ in 0..<25 { _ = try runner.create("a", "USER", "u") }
      try Self.addExpired(runner, to: runner.keys.index(ofUser: bytes("u")), "s", score: "9e12")
      #expect(try runner.run("CREATE", "b", "USER", "u")["evicted"] == .array([]))
      #expect(try runner.run("LIST", "u").rows.count == 26)
    }
  }

  @Test func loginsAtPerUserMaxExamineAllSessionsOnlyOnce() async throws {
    try await withSessions({ $0.perUserMax = 150 }) { _, runner in
      for _ in 0..<152 { _ = try runner.create("a", "USER", "u") }
      #expect(try runner.run("CREATE", "b", "USER", "u")["evicted"].elements?.count == 1)
      #expect(runner.calls.reduce(0) { $0 + $1.leadCount + 1 } <= 20)
      #expect(try runner.run("STATS", "USER", "u")["sessions"] == .integer(150))
    }
  }

  /// The brief session is the one that causes the examination, or a later one.
  @Test(arguments: [150, 152])
  func aSessionThatExpiresAfterThatStillMakesRoom(count: Int) async throws {
    try await withSessions({ $0.perUserMax = 150 }) { _, runner in
      for _ in 0..<count { _ = try runner.create("a", "USER", "u") }
      let brief = try runner.sessionKey(runner.create("a", "USER", "u", "IDLE", "1"))
      try runner.eventually("it expires") {
        try runner.redis(bytes("EXISTS"), brief) == .integer(0)
      }
      #expect(try runner.run("CREATE", "b", "USER", "u")["evicted"] == .array([]))
    }
  }

  @Test func perUserMaxCountsOnlyLiveAttachedKeys() async throws {
    try await withSessions({ $0.perUserMax = 220 }) { _, runner in
      let keys = (0...100).map { bytes(runner.configuration.prefix + "framework\($0)") }
      let index = runner.keys.attached(toUser: bytes("u"))
      for key in keys {
        if key == keys.last { try Self.addExpired(runner, to: index, "k1", score: "9e12") }
        _ = try runner.redis(bytes("SETEX"), key, bytes(600), bytes("a"))
        try runner.run([bytes("ATTACH"), bytes("u"), key])
      }
      #expect(try runner.client.command([bytes("EXISTS")] + keys) == .integer(101))
    }
  }

  @Test(arguments: [3, 130]) func repliesCountOnlyLiveSessions(live: Int) async throws {
    try await withSessions { _, runner in
      for _ in 0..<live { _ = try runner.create("a", "USER", "u") }
      try Self.addExpired(runner, to: runner.keys.index(ofUser: bytes("u")), "s", score: "9e12")
      let kept = try runner.create("a", "USER", "u")
      let largest: RESPValue = live < 100 ? .null : .integer(Int64(live + 1))
      #expect(try runner.run("STATS", "ACTIVE")["largest_user"] == largest)
      let logout = try runner.run([bytes("LOGOUTALL"), bytes("u"), bytes("EXCEPT"), kept])
      #expect(logout["count"] == .integer(Int64(live)))
      #expect(try runner.run("LOGOUTALL", "u")["count"] == .integer(1), "before the cleanup")
    }
  }

  @Test func aVeryLargeIndexIsSampled() async throws {
    try await withSessions({ $0.perUserMax = 5000 }) { _, runner in
      for _ in 0..<1400 { _ = try runner.create("a", "USER", "u") }
      #expect(try runner.run("STATS", "ACTIVE")["largest_user"] == .integer(1400))
      #expect(runner.calls.reduce(0) { $0 + $1.leadCount + 1 } < 1400)
    }
  }

  @Test func listFillsItsPageWithLiveSessions() async throws {
    try await withSessions { _, runner in
      for _ in 0..<3 { _ = try runner.create("a", "USER", "u") }
      try Self.addExpired(runner, to: runner.keys.index(ofUser: bytes("u")), "s", score: "5")
      #expect(try runner.run("LIST", "u").rows.count == 3)
    }
  }
}
