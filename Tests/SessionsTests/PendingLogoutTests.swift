// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

@Suite(.needsRedis) struct PendingLogoutTests {
  /// A failover lost both logouts, and the second one's retry runs first.
  @Test(arguments: ["u", "*"]) func retriesAreAppliedInOrder(user: String) async throws {
    try await withSessions { _, runner in
      _ = try runner.create("a", "USER", "u")
      if user == "*" { try runner.run("LOGOUTALL", "*") }
      let key = user == "*" ? runner.keys.globalEpoch : runner.keys.epoch(ofUser: bytes(user))
      let original = try #require(try runner.redis(bytes("GET"), key).bulk)
      runner.isConfirming = false
      var pending = PendingEpochs()
      let revocations = try (0..<2).map { _ in
        try runner.run("LOGOUTALL", user)
        let revocation = try #require(runner.last?.pendingRevocations.first)
        pending.add(try #require(revocation.epoch))
        return revocation
      }
      runner.isConfirming = true
      let latest = try runner.redis(bytes("GET"), key)
      _ = try runner.redis(bytes("SET"), key, original, bytes("KEEPTTL"))
      let context = SessionContext(runner.configuration, pendingEpochs: pending)
      let outcomes = try [1, 0, 1].map {
        SessionOperation.isConfirmed(try runner.run(.retry(revocations[$0], context)))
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
      let revocation = try #require(runner.last?.pendingRevocations.first)
      runner.isConfirming = true
      for (key, dump) in zip(keys, dumps) {
        _ = try runner.redis(bytes("RESTORE"), key, bytes(600_000), dump, bytes("REPLACE"))
      }
      runner.pendingEpochs.add(try #require(revocation.epoch))
      switch command {
      case "STATS": #expect(try runner.run("STATS", "USER", "u")["sessions"] == .integer(1))
      case "LOGOUTALL": try runner.run(logout)
      default: try runner.run("CREATE", "b", "USER", "u", "LIMIT", "1", "REJECT")
      }
      _ = try runner.run(.retry(revocation, SessionContext(runner.configuration)))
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
      let revocation = try #require(runner.last?.pendingRevocations.first)
      let outcomes = try (0..<4).map { _ in
        SessionOperation.isConfirmed(
          try runner.run(.retry(revocation, SessionContext(runner.configuration))))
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

  /// The new master has the first logout's change to the spared session, but not its epoch.
  @Test(arguments: [false, true])
  func aSecondLogoutRevokesALoginSinceTheFirst(sparesTheLogin: Bool) async throws {
    try await withSessions { _, runner in
      let first = try runner.create("a", "USER", "u")
      let keys = [runner.keys.epoch(ofUser: bytes("u")), try runner.sessionKey(first)]
      var dumps: [[UInt8]] = []
      runner.beforeCall = { call in
        guard call.script?.name == "logoutall" else { return }
        dumps = try keys.compactMap { try runner.redis(bytes("DUMP"), $0).bulk }
      }
      runner.isConfirming = false
      try runner.run("LOGOUTALL", "u", "EXCEPT", text(first))
      let revocation = try #require(runner.last?.pendingRevocations.first)
      (runner.isConfirming, runner.beforeCall) = (true, nil)
      for (key, dump) in zip(keys, dumps) {
        _ = try runner.redis(bytes("RESTORE"), key, bytes(600_000), dump, bytes("REPLACE"))
      }
      runner.pendingEpochs.add(try #require(revocation.epoch))
      let login = try runner.create("b", "USER", "u")
      let (spared, revoked) = sparesTheLogin ? (login, first) : (first, login)
      #expect(try runner.run("LOGOUTALL", "u", "EXCEPT", text(spared))["count"] == .integer(1))
      for _ in 0..<2 {
        #expect(try runner.run("GET", text(spared)).word == "answer")
        #expect(try runner.run("GET", text(revoked)).word == "nil")
        try runner.run(.retry(revocation, SessionContext(runner.configuration)))
        runner.pendingEpochs = PendingEpochs()
      }
    }
  }

  @Test func interruptedScansAreNeverAbandoned() async throws {
    try await withSessions { _, runner in
      let key = runner.configuration.prefix + "framework"
      _ = try runner.client.command(["SETEX", key, "600", "x"])
      try runner.run("ATTACH", "u", key)
      runner.beforeCall = { call in
        guard case .command(let arguments) = call.body else { return }
        runner.hasNoMaster = arguments[0] == bytes("SCAN")
      }
      try runner.run("LOGOUTALL", "*")
      let revocation = try #require(runner.last?.pendingRevocations.first)
      let retry = SessionOperation.retry(revocation, SessionContext(runner.configuration))
      for _ in 0..<4 {
        runner.hasNoMaster = false
        #expect(SessionOperation.isConfirmed(try runner.run(retry)) == nil)
      }
      (runner.hasNoMaster, runner.beforeCall) = (false, nil)
      #expect(SessionOperation.isConfirmed(try runner.run(retry)) == true)
      #expect(try runner.client.command(["EXISTS", key]) == .integer(0))
    }
  }

  @Test func onlyALogoutThatRevokesNothingCarriesOnlyTheMarker() async throws {
    try await withSessions { _, runner in
      let key = runner.configuration.prefix + "framework"
      _ = try runner.client.command(["SETEX", key, "600", "x"])
      try runner.run("ATTACH", "attached", key)
      _ = try runner.create("a", "USER", "native")
      runner.isConfirming = false
      for user in ["unknown", "attached", "native", "*"] {
        try runner.run("LOGOUTALL", user)
        #expect(runner.last?.pendingRevocations.map(\.carriesOnlyMarker) == [user == "unknown"])
      }
    }
  }
}
