// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// A user with very many sessions (a bot that logs in for each call) holds up nobody: no step looks
/// at more than a page of them.
@Suite(.needsRedis) struct ManySessionsTests {
  private static let count = 450

  private func withMany(
    _ body: @Sendable (Runner, [[UInt8]]) throws -> Void
  ) async throws {
    try await withSessions { _, runner in
      let ids = try (0..<Self.count).map { try runner.create("\($0)", "USER", "u") }
      try body(runner, ids)
    }
  }

  @Test func logoutAllAppliesImmediatelyAndCleansUpLater() async throws {
    try await withMany { runner, ids in
      // Scripts that Redis has not cached yet would cost extra calls.
      _ = try runner.create("other", "USER", "v")
      try runner.run("STATS", "USER", "v")
      try runner.run("LOGOUTALL", "v")
      let kept = ids[Self.count / 2]
      let reply = try runner.run([bytes("LOGOUTALL"), bytes("u"), bytes("EXCEPT"), kept])
      #expect(reply["count"] == .integer(Int64(Self.count - 1)))
      #expect(runner.calls.count < 20, "one page is buried")
      let remainder = try #require(runner.last?.remainder)
      for id in ids where id != kept { #expect(try runner.run([bytes("GET"), id]).word == "nil") }
      #expect(try runner.run([bytes("GET"), kept]).word == "answer")
      let new = try runner.create("new", "USER", "u")
      try runner.run(remainder)
      let index = runner.keys.index(ofUser: bytes("u"))
      #expect(try runner.redis(bytes("ZCARD"), index) == .integer(2))
      #expect(try runner.redis(bytes("ZCARD"), runner.keys.active) == .integer(2))
      #expect(try runner.run([bytes("GET"), new]).word == "answer")
      #expect(try runner.run([bytes("GET"), kept]).word == "answer")
      try runner.run([bytes("LOGOUTALL"), bytes("u")])
      #expect(runner.last?.remainder == nil, "few are ended in one step")
    }
  }

  @Test func statsListAndKillCoverEverySession() async throws {
    try await withMany { runner, ids in
      #expect(
        try runner.run("STATS", "USER", "u")["sessions"] == .integer(Int64(Self.count)))
      #expect(runner.calls.count > 1)
      var handles: Set<String> = []
      var cursor = "0"
      repeat {
        guard
          case .rows(let next, let rows) = try runner.run(
            "LIST", "u", "COUNT", "1000", "CURSOR", cursor)
        else { throw LabError.failed("no rows") }
        #expect(rows.count == min(1000, Self.count - handles.count))
        #expect(runner.calls.allSatisfy { $0.leadCount < Fragment.pageEntries })
        for row in rows { handles.insert(row[0].value.text ?? "") }
        cursor = next
      } while cursor != "0"
      #expect(handles.count == Self.count)
      let handle = IndexMember.handle(of: IndexMember.session(try runner.stored(ids[7])))
      #expect(handles.contains(handle))
      #expect(try runner.run("KILL", "u", handle)["count"] == .integer(1))
      #expect(try runner.run([bytes("GET"), ids[7]]).word == "nil")
      #expect(try runner.run("KILL", "u", handle)["count"] == .integer(0))
    }
  }

  @Test(arguments: [1, 100, 101, 150]) func aListHasAsManyRowsAsCountAsks(count: Int) async throws {
    try await withMany { runner, _ in
      let first = try runner.run("LIST", "u", "COUNT", "\(count)")
      guard case .rows(let cursor, _) = first else { throw LabError.failed("no rows") }
      let rest = try runner.run("LIST", "u", "COUNT", "1000", "CURSOR", cursor)
      #expect(first.rows.count == count)
      #expect(Set((first.rows + rest.rows).map { $0["handle"]?.text }).count == Self.count)
    }
  }

  @Test func limitCountsOnlyLiveSessions() async throws {
    try await withMany { runner, ids in
      for id in ids.dropFirst(2) { _ = try runner.redis(bytes("DEL"), try runner.sessionKey(id)) }
      let third = try runner.run("CREATE", "x", "USER", "u", "LIMIT", "3", "REJECT")
      #expect(third.word == "answer")
      #expect(third["evicted"] == .array([]))
      #expect(
        try runner.run("CREATE", "x", "USER", "u", "LIMIT", "3", "REJECT").word == "SESSIONLIMIT")
    }
  }

  /// Redis ends a page at a time, and the answer comes when all are ended.
  @Test(arguments: [false, true]) func evictionCompletesBeforeReply(isLogin: Bool) async throws {
    try await withMany { runner, ids in
      let visit = text(try runner.create("x"))
      let words = isLogin ? ["REGENERATE", visit] : ["CREATE", "x"]
      let login = try runner.run(
        (words + ["USER", "u", "LIMIT", "5", "EVICT"]).map { bytes($0) })
      #expect(login["evicted"].elements?.count == ids.count - 4)
      #expect(try ids.count { try runner.run([bytes("GET"), $0]).word == "answer" } == 4)
      #expect(try runner.run("LIST", "u").rows.count == 5)
    }
  }

  /// A service that logs in for each call, and whose user has one session that lives.
  @Test func prunesExpiredEntriesBeforeEvictingLiveSessions() async throws {
    try await withSessions({ $0.perUserMax = 10 }) { _, runner in
      let living = try runner.create("1", "USER", "u", "ABSOLUTE", "5000")
      for _ in 0..<30 {
        let id = try runner.create("x", "USER", "u", "ABSOLUTE", "9000")
        _ = try runner.redis(bytes("DEL"), try runner.sessionKey(id))
      }
      #expect(try runner.run([bytes("GET"), living]).word == "answer")
    }
  }

  /// A day after a bot's busy hour the user logs in.
  @Test func prunesExpiredEntriesInPages() async throws {
    try await withSessions { _, runner in
      _ = try runner.create("a", "USER", "u")
      let index = runner.keys.index(ofUser: bytes("u"))
      let over = (1...250).flatMap { [bytes($0), bytes("s:\($0)")] }
      _ = try runner.client.command([bytes("ZADD"), index] + over)
      for left in [152, 53, 4] {
        _ = try runner.create("a", "USER", "u")
        #expect(try runner.redis(bytes("ZCARD"), index) == .integer(Int64(left)))
      }
    }
  }

  /// A cursor means nothing on another master.
  @Test func scanRestartsOnNewMaster() async throws {
    try await withMany { runner, ids in
      let handle = IndexMember.handle(of: IndexMember.session(try runner.stored(ids[0])))
      runner.beforeCall = { _ in runner.hasMasterChanged = runner.calls.count == 4 }
      #expect(try runner.run("STATS", "USER", "u")["sessions"] == .integer(Int64(Self.count)))
      let beginnings = runner.calls.count { call in
        guard case .command(let words) = call.body else { return false }
        return words[0] == bytes("ZSCAN") && words[2] == bytes(0)
      }
      #expect(beginnings == 2)
      runner.beforeCall = { _ in runner.hasMasterChanged = runner.calls.count == 2 }
      #expect(try runner.run("KILL", "u", handle)["count"] == .integer(1))
    }
  }

  @Test(arguments: [false, true])
  func enforcesPerUserMax(replaying: Bool) async throws {
    try await withSessions(replaying: replaying, { $0.perUserMax = 3 }) { _, runner in
      let ids = try (0..<6).map { try runner.create("\($0)", "USER", "u") }
      #expect(try runner.run("LIST", "u").rows.count == 3)
      #expect(try runner.run([bytes("GET"), ids[5]]).word == "answer")
    }
  }
}
