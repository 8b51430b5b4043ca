// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// `SESSION.LOGOUTALL *`.
@Suite(.needsRedis) struct GlobalLogoutTests {
  @Test(arguments: [false, true])
  func revokesEverySessionOnEveryHost(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { rig, runner in
      let ids = try [runner.create("a", "USER", "u"), runner.create("b", "USER", "v")]
      let visitor = try runner.create("no user")
      let other = try rig.connect()
      for id in ids + [visitor] {
        #expect(try other.run([bytes("GET"), id]).word == "answer")
        #expect(try other.run([bytes("SET"), id, bytes("known there")]).word == "answer")
      }
      let reply = try runner.run("LOGOUTALL", "*")
      #expect(reply["count"] == .integer(3))
      #expect(reply["state"] == .text("confirmed"))
      for id in ids + [visitor] {
        #expect(try other.run([bytes("SET"), id, bytes("back")]).word == "NOSESSION")
        for host in [runner, other] {
          #expect(try host.run([bytes("GET"), id]).word == "nil")
          #expect(try host.run([bytes("TOUCH"), id]).word == "nil")
          #expect(try host.run([bytes("REGENERATE"), id]).word == "NOSESSION")
        }
      }
      #expect(try runner.run("LIST", "u").rows.isEmpty)

      // Whoever logs in again stays, also with another id, and others' logouts end nobody else.
      let new = try runner.create("new", "USER", "u")
      let next = try other.run([bytes("REGENERATE"), new]).id
      try runner.run("LOGOUTALL", "v")
      for host in [runner, other] {
        for _ in 0..<2 { #expect(try host.run([bytes("GET"), next])["data"] == .text("new")) }
      }
      #expect(try other.run([bytes("SET"), next, bytes("newer")]) == .value(.integer(2)))
      #expect(try runner.run("LOGOUTALL", "*")["count"] == .integer(1))
      #expect(try other.run([bytes("GET"), next]).word == "nil")
    }
  }

  /// Else each later read would cost Redis a script more.
  @Test func aReadLearnsTheNewEpoch() async throws {
    try await withSessions { rig, runner in
      let reader = try rig.connect()
      try reader.run([bytes("GET"), try runner.create("a")])
      try runner.run("LOGOUTALL", "*")
      let ids = try (0..<2).map { try runner.create("\($0)") }
      for (id, scripts) in [(ids[0], 1), (ids[0], 0), (ids[1], 0)] {
        #expect(try reader.run([bytes("GET"), id]).word == "answer")
        #expect(reader.calls.count { $0.script != nil } == scripts)
      }
    }
  }

  @Test func deletesAttachedKeys() async throws {
    try await withSessions { _, runner in
      let keys = try (0..<230).map { number in
        let key = bytes("\(runner.configuration.prefix)php:\(number)")
        _ = try runner.redis(bytes("SET"), key, bytes("x"), bytes("EX"), bytes("1000"))
        let user = bytes(number < 150 ? "one with many" : "user:\(number):keys")
        #expect(try runner.run([bytes("ATTACH"), user, key]).word == "answer")
        return key
      }
      #expect(try runner.run("LOGOUTALL", "*")["count"] == .integer(230))
      for key in keys { #expect(try runner.redis(bytes("EXISTS"), key) == .integer(0)) }
    }
  }

  /// The master that heard of it is lost before any replica heard of it.
  @Test func retryAppliesLogoutOnNewMaster() async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("a")
      for round in 0..<2 {
        let epoch = try runner.redis(bytes("GET"), runner.keys.globalEpoch)
        let session = try runner.sessionKey(id)
        let backup = try #require(try runner.redis(bytes("DUMP"), session).bulk)
        runner.isConfirming = false
        #expect(try runner.run("LOGOUTALL", "*")["state"] == .text("pending"))
        runner.isConfirming = true
        let revocation = try #require(runner.last?.pendingRevocations.first)
        #expect(revocation.isRetryable)
        _ = try runner.redis(bytes("RESTORE"), session, bytes(600_000), backup, bytes("REPLACE"))
        if case .bulk(let former) = epoch {
          _ = try runner.redis(
            bytes("SET"), runner.keys.globalEpoch, former, bytes("EX"), bytes("1000"))
        } else {
          _ = try runner.redis(bytes("DEL"), runner.keys.globalEpoch)
        }
        let other = try rig.connect()
        #expect(try other.run([bytes("GET"), id]).word == (round == 0 ? "answer" : "nil"))
        let retry = SessionOperation.retry(revocation, SessionContext(rig.configuration))
        #expect(SessionOperation.isConfirmed(try runner.run(retry)) == true)
        #expect(try rig.connect().run([bytes("GET"), id]).word == "nil")
      }
      // A later one must not be undone by the retry of an earlier one.
      let current = try runner.redis(bytes("GET"), runner.keys.globalEpoch)
      let late = PendingRevocation(
        members: [], epoch: .init(user: [], former: [], current: bytes("0123456789abcdef")))
      _ = try runner.run(SessionOperation.retry(late, SessionContext(rig.configuration)))
      #expect(try runner.redis(bytes("GET"), runner.keys.globalEpoch) == current)
    }
  }

  @Test func rejectsAsteriskAsUserID() async throws {
    try await withSessions { _, runner in
      for command in [
        ["CREATE", "x", "USER", "*"], ["LIST", "*"], ["LOGIN", "*", "OK"], ["STATS", "USER", "*"],
        ["LOGOUTALL", "*", "EXCEPT", "x"],
      ] {
        let reply = try runner.run(command.map { bytes($0) })
        #expect(reply.word == "ERR", "\(command): \(reply)")
      }
    }
  }
}
