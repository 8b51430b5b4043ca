// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Frameworks' own session keys among a user's sessions.
@Suite(.needsRedis) struct AttachedTests {
  private func attach(_ runner: Runner, _ names: [String], _ more: String...) throws -> [[UInt8]] {
    try names.map { name in
      let key = bytes(runner.configuration.prefix + name)
      _ = try runner.redis(bytes("SET"), key, bytes("x"), bytes("EX"), bytes("1000"))
      let words = [bytes("ATTACH"), bytes("u"), key] + more.map { bytes($0) }
      #expect(try runner.run(words) == .value(.simple("OK")))
      return key
    }
  }

  /// A framework's session slides for ever, and is ended however old it is.
  @Test func anEntryStaysAsLongAsItsKey() async throws {
    try await withSessions({ $0.absoluteSeconds = 1 }) { _, runner in
      let keys = try attach(runner, ["a"], "META", "{\n}", "IP", "10.0.0.1")
      let index = runner.keys.attached(toUser: bytes("u"))
      _ = try runner.redis(
        bytes("ZINCRBY"), index, bytes("-9000000000"), bytes("k1:") + keys[0])
      // Another login drops what is over.
      _ = try runner.create("1", "USER", "u")
      let row = try #require(try runner.run("LIST", "u").rows.last)
      #expect(row["meta"] == .text("{\n}"))
      #expect(row["ip"] == .text("10.0.0.1"))
      #expect(row["created"]?.integerValue ?? 0 > 0)
      #expect(try runner.run("LOGOUTALL", "u")["count"].integerValue ?? 0 >= 1)
      #expect(try runner.redis(bytes("EXISTS"), keys[0]) == .integer(0))
    }
  }

  /// More than a thousand steps: no epoch ends a framework's key that the logout does not reach.
  @Test func logoutReachesLastKeyOfHugeIndex() async throws {
    try await withSessions { _, runner in
      let keys = try attach(runner, ["last"])
      let index = runner.keys.attached(toUser: bytes("u"))
      let older = (0..<275 * Fragment.pageEntries).flatMap { [bytes(1), bytes("k1:gone\($0)")] }
      _ = try runner.client.command([bytes("ZADD"), index] + older)
      #expect(try runner.run("LOGOUTALL", "u")["count"] == .integer(1))
      #expect(try runner.redis(bytes("EXISTS"), keys[0]) == .integer(0))
    }
  }

  @Test func unconfirmedLogoutIsRetriedInPages() async throws {
    try await withSessions { _, runner in
      let keys = try attach(runner, (0..<250).map { "key\($0)" })
      let revocation = PendingRevocation(members: keys.map { bytes("k1:") + $0 })
      try runner.run(.retry(revocation, SessionContext(runner.configuration)))
      #expect(runner.calls.allSatisfy { $0.leadCount < Fragment.pageEntries })
      #expect(try runner.client.command([bytes("EXISTS")] + keys) == .integer(0))
    }
  }

  @Test(arguments: [false, true])
  func logoutCanSpareOneAttachedKey(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let keys = try attach(runner, ["a", "b", "c"])
      let logout = try runner.run(
        [bytes("LOGOUTALL"), bytes("u"), bytes("EXCEPT"), bytes("KEY"), keys[1]])
      #expect(logout["count"] == .integer(2))
      #expect(
        try keys.map { try runner.redis(bytes("EXISTS"), $0) } == [0, 1, 0].map { .integer($0) })
      #expect(try runner.run("LIST", "u").rows.count == 1)
    }
  }

  /// A slow request writes its session after the logout: the mark tells the daemon to ignore it.
  @Test func revokedKeysGetTombstones() async throws {
    try await withSessions({ $0.erasedMilliseconds = 30_000 }) { _, runner in
      let keys = try attach(runner, ["a", "b"])
      let row = try #require(try runner.run("LIST", "u").rows.first)
      try runner.run("KILL", "u", row["handle"]?.text ?? "")
      try runner.run("LOGOUTALL", "u")
      for key in keys {
        let mark = bytes("holdfast:deleted:") + key
        #expect(try runner.redis(bytes("PTTL"), mark).integerValue ?? 0 > 20_000)
        _ = try runner.redis(bytes("DEL"), mark)
      }
    }
  }

  /// A service that logs in each hour must not log out the user's devices, nor does who attaches a
  /// key again.
  @Test(arguments: [false, true])
  func evictsLiveKeysOnlyAboveUserLimit(replaying: Bool) async throws {
    try await withSessions(replaying: replaying, { $0.perUserMax = 12 }) { _, runner in
      let living = try attach(runner, (0..<11).map { "\($0)" })
      for number in 0..<3 {
        let keys = try attach(runner, ["x\(number)", "x\(number)"])
        _ = try runner.redis(bytes("DEL"), keys[0])
      }
      for key in living { #expect(try runner.redis(bytes("EXISTS"), key) == .integer(1)) }
      // Beyond that the oldest ends.
      _ = try attach(runner, ["y", "z"])
      let left = try living.prefix(2).map { try runner.redis(bytes("EXISTS"), $0) }
      #expect(left == [.integer(0), .integer(1)])
    }
  }

  @Test func logoutDeletesAllAttachedKeysBeforeReplying() async throws {
    try await withSessions { _, runner in
      let keys = try attach(runner, (0..<250).map { "\($0)" })
      // What is gone by itself is forgotten at later logins.
      for key in keys[..<20] { _ = try runner.redis(bytes("DEL"), key) }
      _ = try attach(runner, ["x", "y"])
      let index = runner.keys.attached(toUser: bytes("u"))
      #expect(try runner.redis(bytes("ZCARD"), index) == .integer(232))
      #expect(try runner.run("LOGOUTALL", "u")["count"] == .integer(232))
      #expect(try runner.redis(bytes("ZCARD"), index) == .integer(0))
      for key in keys { #expect(try runner.redis(bytes("EXISTS"), key) == .integer(0)) }
    }
  }
}
