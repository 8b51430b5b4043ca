// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Answers each write of `SESSION.CREATE` in turn with `UNREPLICATED`.
@Suite(.needsRedis) struct UnreplicatedCreateTests {
  /// Calls `verify` with the user and the given id, after each attempt that has failed.
  private func failEachCall(
    _ options: String, prepare: @Sendable (Runner, String, String) throws -> Void = { _, _, _ in },
    verify: @Sendable (Runner, _ user: String, _ id: String) throws -> Void
  ) async throws {
    try await withSessions { rig, own in
      let other = try rig.connect()
      var (step, failures) = (0, 0)
      repeat {
        step += 1
        let (user, id) = ("user-\(step)", "a-given-session-id-\(step)")
        try prepare(other, user, id)
        own.unreplicatedCall = step
        let line = "CREATE new USER \(user) \(options)".split(separator: " ")
        let reply = try own.run(line.map { bytes($0 == "N" ? id : String($0)) })
        guard reply.word == "UNREPLICATED" else { continue }
        failures += 1
        try verify(other, user, id)
      } while own.calls.count >= step
      #expect(failures > 0)
    }
  }

  @Test(arguments: ["EVICT", "REJECT"], ["", "ID N", "LOGIN ID N"])
  func aFailedLoginLeavesNoSession(policy: String, options: String) async throws {
    try await failEachCall("LIMIT 1 \(policy) \(options)") { runner, user, id throws in
      #expect(try runner.run("LIST", user).rows.isEmpty)
      #expect(try runner.run("GET", id).word == "nil")
    }
  }

  @Test func failedCreateKeepsTheExistingSessionWithTheSameID() async throws {
    try await failEachCall("LIMIT 2 EVICT ID N") { runner, user, id throws in
      try runner.run("CREATE", "old", "USER", user, "ID", id)
    } verify: { runner, _, id throws in
      #expect(try runner.run("GET", id)["data"] == .text("old"))
    }
  }

  /// An app may use its own id despite the error, and a browser has the id of an adopted session.
  @Test(arguments: ["ID N", "LIMIT 1 EVICT ID N IFNOTREVOKED"])
  func unreplicatedCreateKeepsASessionWithAnAppChosenOrAdoptedID(options: String) async throws {
    try await withSessions { _, runner in
      func create(_ id: String) throws -> SessionReply {
        let line = "CREATE new USER of-\(id) \(options)".split(separator: " ")
        return try runner.run(line.map { bytes($0 == "N" ? id : String($0)) })
      }
      _ = try create("a-confirmed-session")
      runner.unreplicatedCall = runner.calls.count
      #expect(try create("an-unconfirmed-session").word == "UNREPLICATED")
      runner.unreplicatedCall = nil
      #expect(try runner.run("GET", "an-unconfirmed-session")["data"] == .text("new"))
    }
  }
}
