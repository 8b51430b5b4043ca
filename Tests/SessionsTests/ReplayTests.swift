// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// A call whose reply was lost is sent again, after others have written in between.
@Suite(.needsRedis) struct ReplayTests {
  /// The reply to the last call of a command, sent once more.
  private func again(_ call: RedisCall, _ runner: Runner) throws -> RESPValue {
    #expect(call.replay == .guarded)
    return try runner.send(call)
  }

  @Test func retriedSetReturnsOriginalResultAfterOtherWrites() async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create("1"))
      try runner.run("SET", id, "2", "VERSION", "1")
      let first = try runner.call(of: "set")
      for version in 3...7 { try runner.run("SET", id, "\(version)") }
      #expect(try again(first, runner) == .array([.text("OK"), .integer(2)]))
      #expect(try runner.run("GET", id)["data"] == .text("7"))
      try runner.run([bytes("REGENERATE"), bytes(id)])
      #expect(try again(first, runner) == .array([.text("OK"), .integer(2)]))
      // What it did not know is led to the successor.
      try runner.run("SET", id, "8")
      #expect(runner.scripts == ["write", "set", "set"])
      let calls = runner.calls.filter { $0.script?.name == "set" }
      #expect(try again(calls[0], runner).elements?.first?.text == "MOVED")
      #expect(try again(calls[1], runner) == .array([.text("OK"), .integer(8)]))
      try runner.run("DESTROY", id)
      #expect(try again(first, runner) == .array([.text("OK"), .integer(2)]))
    }
  }

  @Test func retriedRegenerateDetectsItsOwnCommit() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("1")
      try runner.run([bytes("REGENERATE"), id, bytes("GRACE"), bytes("0")])
      let commit = try runner.call(of: "commit")
      let winner = try #require(runner.last)
      #expect(winner.pendingRevocations.isEmpty)
      try runner.run([bytes("REGENERATE"), id])
      #expect(try again(commit, runner) == .array([.text("OK")]))
    }
  }

  @Test func createDestroyKillLogoutAndLoginCountOnce() async throws {
    try await withSessions { _, runner in
      let lived = RESPValue.array([.text("OK"), .text("lived")])
      _ = try runner.create("1", "USER", "u", "LIMIT", "1", "EVICT")
      let other = try runner.create("2", "USER", "u", "LIMIT", "1", "EVICT")
      #expect(try again(runner.call(of: "end"), runner) == lived)
      #expect(try runner.run("LIST", "u").rows.count == 1)

      try runner.run([bytes("DESTROY"), other])
      let destroyed = try #require(runner.calls.last { $0.script?.name == "destroy" })
      try runner.run([bytes("DESTROY"), other])
      #expect(try again(destroyed, runner) == .array([.text("OK")]))

      // Its user logs out everywhere before it is sent again.
      try runner.run("CREATE", "own", "USER", "w", "ID", "an-id-of-the-apps-own")
      let given = try runner.call(of: "create")
      try runner.run("LOGOUTALL", "w")
      #expect(try again(given, runner) == .array([.text("OK")]))

      let third = try runner.create("3", "USER", "u")
      try runner.run(
        "KILL", "u", IndexMember.handle(of: IndexMember.session(try runner.stored(third))))
      #expect(try again(runner.call(of: "end"), runner) == lived)

      _ = try runner.create("4", "USER", "u")
      try runner.run("LOGOUTALL", "u")
      let loggedOut = try runner.call(of: "logoutall")
      // A second run must not end what began after the first.
      let fifth = try runner.create("5", "USER", "u")
      #expect(try again(loggedOut, runner).elements?.last == .integer(1))
      #expect(try runner.run([bytes("GET"), fifth]).word == "answer")

      try runner.run("LOGIN", "u", "FAIL")
      let login = try runner.call(of: "login")
      try runner.run("LOGIN", "u", "FAIL")
      #expect(try again(login, runner) == .array([.text("OK"), .integer(0), .integer(1)]))
    }
  }
}
