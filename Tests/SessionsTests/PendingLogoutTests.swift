// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@testable import Sessions

@Suite struct PendingLogoutTests {
  /// A failover lost both logouts, and the second one's retry runs first.
  @Test(arguments: ["u", "*"]) func retriesAreAppliedInOrder(user: String) async throws {
    try await withSessions { _, runner in
      _ = try runner.create("a", "USER", "u")
      if user == "*" { try runner.run("LOGOUTALL", "*") }
      let key = user == "*" ? runner.keys.globalEpoch : runner.keys.epoch(ofUser: bytes(user))
      let original = try #require(try runner.redis(bytes("GET"), key).bulk)
      runner.isConfirming = false
      var pending = PendingEpochs()
      let denials = try (0..<2).map { _ in
        try runner.run("LOGOUTALL", user)
        let denial = try #require(runner.last?.pendingDenials.first)
        pending.add(try #require(denial.epoch))
        return denial
      }
      runner.isConfirming = true
      let latest = try runner.redis(bytes("GET"), key)
      _ = try runner.redis(bytes("SET"), key, original, bytes("KEEPTTL"))
      let context = SessionContext(runner.configuration, pendingEpochs: pending)
      let outcomes = try [1, 0, 1].map {
        SessionOperation.isConfirmed(try runner.run(.retry(denials[$0], context)))
      }
      #expect(outcomes == [nil, true, true])
      #expect(try runner.redis(bytes("GET"), key) == latest)
    }
  }

  /// A failover lost a logout of the user's other sessions, and its retry has not run yet.
  @Test(arguments: ["STATS", "LOGOUTALL", "CREATE"])
  func theSparedSessionSurvivesOtherCommands(command: String) async throws {
    try await withSessions { _, runner in
      let id = try runner.create("a", "USER", "u")
      let logout = [bytes("LOGOUTALL"), bytes("u"), bytes("EXCEPT"), id]
      let stored = try #require(SessionID(id)).stored(as: runner.configuration.idStorage)
      let keys = [runner.keys.epoch(ofUser: bytes("u")), runner.keys.session(stored)]
      let dumps = try keys.map { try #require(try runner.redis(bytes("DUMP"), $0).bulk) }
      runner.isConfirming = false
      try runner.run(logout)
      let denial = try #require(runner.last?.pendingDenials.first)
      runner.isConfirming = true
      for (key, dump) in zip(keys, dumps) {
        _ = try runner.redis(bytes("RESTORE"), key, bytes(600_000), dump, bytes("REPLACE"))
      }
      runner.pendingEpochs.add(try #require(denial.epoch))
      switch command {
      case "STATS": #expect(try runner.run("STATS", "USER", "u")["sessions"] == .integer(1))
      case "LOGOUTALL": try runner.run(logout)
      default: try runner.run("CREATE", "b", "USER", "u", "LIMIT", "1", "REJECT")
      }
      _ = try runner.run(.retry(denial, SessionContext(runner.configuration)))
      runner.pendingEpochs = PendingEpochs()
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("a"))
    }
  }

  @Test func aScanThatKeepsFailingIsAbandoned() async throws {
    try await withSessions { _, runner in
      _ = try runner.create("a", "USER", "u")
      let rules = ["on", "nopass", "~*", "+@all", "-scan"]
      _ = try runner.client.command(["ACL", "SETUSER", "noscan"] + rules)
      _ = try runner.client.command(["AUTH", "noscan", "any"])
      try runner.run("LOGOUTALL", "*")
      let denial = try #require(runner.last?.pendingDenials.first)
      let outcomes = try (0..<4).map { _ in
        SessionOperation.isConfirmed(
          try runner.run(.retry(denial, SessionContext(runner.configuration))))
      }
      _ = try runner.client.command(["AUTH", "default", "any"])
      #expect(outcomes == [nil, nil, nil, true])
    }
  }

  @Test func anEntryOfAMissingDatabaseDoesNotFailTheLogout() async throws {
    try await withSessions { _, runner in
      let index = runner.keys.attached(toUser: bytes("u"))
      _ = try runner.redis(bytes("ZADD"), index, bytes(1), bytes("k999:gone"))
      #expect(try runner.run("LOGOUTALL", "*")["state"] == .text("confirmed"))
    }
  }
}
