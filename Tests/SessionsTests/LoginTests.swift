// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// What a login brings with it, and where a session's id and data may come from.
@Suite(.needsRedis) struct LoginTests {
  @Test(arguments: [false, true])
  func aLoginSetsAllThatItNeedsInOneStep(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let other = try runner.create("other", "USER", "u")
      let visit = text(try runner.create("cart", "IDLE", "50", "ABSOLUTE", "60"))
      let login = try runner.run(
        "REGENERATE", visit, "USER", "u", "LOGIN", "DATA", "basket", "IDLE", "500", "ABSOLUTE",
        "9000", "IP", "10.0.0.1", "META", "{}", "LIMIT", "1", "EVICT")
      #expect(login["won"] == .integer(1))
      #expect(login["evicted"].elements?.count == 1)
      #expect(try runner.run([bytes("GET"), other, bytes("REASON")]).reason == "evicted")
      let got = try runner.run([bytes("GET"), try login.id, bytes("FULL")])
      #expect(got["data"] == .text("basket"))
      #expect(got["version"] == .integer(2))
      #expect(got["user"] == .text("u"))
      #expect((490_000...500_000).contains(got["ttl"].integerValue ?? 0))
      let created = try #require(got["created"].integerValue)
      #expect(got["absolute"] == .integer(created + 9_000_000))
      #expect(got["authenticated"] == .integer(created))
      #expect(got["ip"] == .text("10.0.0.1"))
      #expect(got["meta"] == .text("{}"))
      #expect(got["handle"] == login["handle"])
      let rows = try runner.run("LIST", "u").rows
      #expect(rows.map { $0["handle"] } == [login["handle"]])
      #expect(try runner.run("STATS", "USER", "u")["logins_ok_today"] == .integer(1))
    }
  }

  @Test(arguments: [false, true])
  func aLoginBeyondTheLimitChangesNothing(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      _ = try runner.create("1", "USER", "u")
      let visit = text(try runner.create("cart"))
      let limited = ["LIMIT", "1", "REJECT"]
      let refused = try runner.run(
        (["REGENERATE", visit, "USER", "u"] + limited).map { bytes($0) })
      #expect(refused.word == "SESSIONLIMIT")
      #expect(try runner.run("GET", visit)["data"] == .text("cart"))
      // A session of the user's own is no further one.
      let own = try runner.run([bytes("LIST"), bytes("u")]).rows.count
      #expect(own == 1)
      let login = try runner.run(
        [bytes("REGENERATE"), bytes(visit), bytes("USER"), bytes("v")] + limited.map { bytes($0) })
      let again = try runner.run(
        [bytes("REGENERATE"), try login.id, bytes("USER"), bytes("v"), bytes("CLEAR")]
          + limited.map { bytes($0) })
      #expect(try runner.run([bytes("GET"), try again.id])["data"] == .text(""))
    }
  }

  /// A parallel request may have written since the login's page read the session.
  @Test(arguments: [false, true])
  func loginChecksVersionLockAndBinding(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let id = text(try runner.create("1", "BIND", "10.0.0.0/8", "ENFORCE"))
      try runner.run("SET", id, "2")
      let login = ["REGENERATE", id, "USER", "u", "DATA", "3"]
      for (condition, word) in [
        (["VERSION", "1"], "CONFLICT"), (["TOKEN", "none:1"], "LOCKLOST"),
        (["IP", "11.1.1.1"], "BINDMISMATCH"),
      ] {
        #expect(try runner.run((login + condition).map { bytes($0) }).word == word)
      }
      #expect(try runner.run("GET", id, "IP", "10.1.1.1")["data"] == .text("2"))
      let good = try runner.run((login + ["VERSION", "2", "IP", "10.1.1.1"]).map { bytes($0) })
      let got = try runner.run([bytes("GET"), try good.id, bytes("IP"), bytes("10.1.1.1")])
      #expect(got["data"] == .text("3") && got["version"] == .integer(3))
    }
  }

  /// The lifetime counts from the login on, not from when a visit began.
  @Test func aLoginKeepsTheLifetimeThatWasSetLast() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("1", "ABSOLUTE", "5000")
      _ = try runner.redis(
        bytes("HINCRBY"), try runner.sessionKey(id), bytes("created"), bytes("-3000000"))
      try runner.run([bytes("TOUCH"), id, bytes("ABSOLUTE"), bytes("600")])
      let login = try runner.run([bytes("REGENERATE"), id, bytes("USER"), bytes("u")])
      let got = try runner.run([bytes("GET"), try login.id, bytes("FULL")])
      #expect(got["absolute"].integerValue == (got["created"].integerValue ?? 0) + 600_000)
    }
  }

  @Test(arguments: [false, true])
  func touchChangesLifetimesAndMeta(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let id = text(try runner.create("1", "USER", "u", "IDLE", "50", "ABSOLUTE", "60"))
      let ttl = try runner.run("TOUCH", id, "IDLE", "5000", "ABSOLUTE", "9000", "META", "{1}")
      #expect((4_990_000...5_000_000).contains(ttl.value?.integerValue ?? 0))
      let got = try runner.run("GET", id, "FULL")
      #expect(got["meta"] == .text("{1}"))
      #expect(got["absolute"].integerValue ?? 0 > (got["created"].integerValue ?? 0) + 8_000_000)
      // The user's epoch and index live as long.
      for key in [runner.keys.epoch(ofUser: bytes("u")), runner.keys.index(ofUser: bytes("u"))] {
        #expect(try runner.redis(bytes("PTTL"), key).integerValue ?? 0 > 8_000_000)
      }
    }
  }

  @Test(arguments: [false, true])
  func createAcceptsClientSuppliedID(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let id = "Laravel-makes-40-letters-as-it-likes-0001"
      let created = try runner.run("CREATE", "1", "ID", id)
      #expect(try created.id == bytes(id))
      #expect(try runner.run("GET", id)["data"] == .text("1"))
      #expect(try runner.run("CREATE", "2", "ID", id).word == "IDTAKEN")
      #expect(try runner.run("DESTROY", id)["count"] == .integer(1))
      #expect(try runner.run("CREATE", "2", "ID", id).word == "IDTAKEN", "it has a tombstone")
      #expect(try runner.run("GET", id, "REASON").reason == "destroyed")
      #expect(try runner.run("GET", "never-seen-before-1", "REASON").reason == "unknown")
    }
  }

  @Test(arguments: [false, true])
  func importsFrameworkSession(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { rig, runner in
      let key = bytes(rig.configuration.prefix + "sess:abcdefghijklmnop")
      _ = try runner.redis(bytes("SET"), key, bytes("cart"), bytes("EX"), bytes("300"))
      let imported = try runner.run(
        [bytes("IMPORT"), key, bytes("ID"), bytes("abcdefghijklmnop"), bytes("USER"), bytes("u")])
      #expect(try imported.id == bytes("abcdefghijklmnop"))
      let got = try runner.run("GET", "abcdefghijklmnop")
      #expect(got["data"] == .text("cart"))
      #expect(got["ttl"].integerValue ?? 0 > 7_000_000, "as any session from now on")
      #expect(try runner.redis(bytes("EXISTS"), key) == .integer(0))
      #expect(try runner.run([bytes("IMPORT"), key]).word == "NOKEY")
      // One that would have lived for longer does so, unless something else is said.
      let month = "2592000"
      for (more, seconds) in [([], Int64(2_500_000)), (["IDLE", "50"], 40)] {
        _ = try runner.redis(bytes("SET"), key, bytes("cart"), bytes("EX"), bytes(month))
        let long = try runner.run([bytes("IMPORT"), key] + more.map { bytes($0) })
        let ttl = try runner.run([bytes("TOUCH"), try long.id]).value?.integerValue ?? 0
        #expect((seconds * 1000...seconds * 1500).contains(ttl))
      }
    }
  }

  @Test func rejectsOversizedImport() async throws {
    try await withSessions({ $0.dataBytesMax = 100 }) { rig, runner in
      let key = bytes(rig.configuration.prefix + "sess:abcdefghijklmnop")
      let value = [UInt8](repeating: 120, count: 101)
      _ = try runner.redis(bytes("SET"), key, value, bytes("EX"), bytes("300"))
      #expect(try runner.run([bytes("IMPORT"), key]).word == "TOOBIG")
      #expect(try runner.redis(bytes("EXISTS"), key) == .integer(1), "it is still there")
    }
  }

  @Test func reportsWhySessionIsMissing() async throws {
    try await withSessions { _, runner in
      let ids = try (0..<4).map { text(try runner.create("\($0)", "USER", "u")) }
      func why(_ id: String) throws -> String? { try runner.run("GET", id, "REASON").reason }
      #expect(try runner.run("GET", ids[0], "REASON")["data"] == .text("0"))
      try runner.run("REGENERATE", ids[0], "GRACE", "0")
      #expect(try why(ids[0]) == "regenerated")
      let handle = IndexMember.handle(of: IndexMember.session(try runner.stored(bytes(ids[1]))))
      try runner.run("KILL", "u", handle)
      #expect(try why(ids[1]) == "killed")
      try runner.run("LOGOUTALL", "u")
      #expect(try why(ids[3]) == "logout")
    }
  }

  @Test(arguments: [false, true]) func createCountsALogin(isReplaying: Bool) async throws {
    try await withSessions(replaying: isReplaying) { _, runner in
      try runner.run("CREATE", "a", "USER", "u")
      #expect(runner.last?.isLogin == false)
      let words = try ["3", "3", "3"].map {
        try runner.run("CREATE", "a", "USER", "u", "LOGIN", "LIMIT", $0, "REJECT").word
      }
      #expect(words == ["answer", "answer", "SESSIONLIMIT"])
      try runner.run("CREATE", "a", "LOGIN", "USER", "u")
      #expect(runner.last?.isLogin == true)
      #expect(try runner.run("STATS", "USER", "u")["logins_ok_today"] == .integer(3))
    }
  }
}

extension SessionReply {
  /// Why there is no session, as `REASON` tells it.
  fileprivate var reason: String? {
    guard case .error(let text) = self, text.hasPrefix("NOSESSION ") else { return nil }
    return String(text.dropFirst(10).prefix { $0 != ":" })
  }
}
