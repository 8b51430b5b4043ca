// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// One session: create, get, set, touch, bind, destroy.
@Suite(.needsRedis) struct SessionTests {
  @Test(arguments: [false, true])
  func createAndGet(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let created = try runner.run(
        "CREATE", "data", "meta", "{}", "user", "u1", "Idle", "100", "ABSOLUTE", "200", "ip", "::1")
      #expect(created["version"] == .integer(1))
      #expect(created["evicted"] == .array([]))
      let id = try created.id
      #expect(SessionID(id) != nil)

      let got = try runner.run([bytes("get"), id])
      #expect(got["data"] == .text("data"))
      #expect(got["version"] == .integer(1))
      #expect(got["user"] == .text("u1"))
      #expect(got["id"] == .null)
      #expect((99_000...100_000).contains(got["ttl"].integerValue ?? 0))
      #expect(runner.calls.allSatisfy { $0.script == nil }, "a usual read runs no script")
      #expect(try runner.run("TOUCH", text(id)).value?.integerValue ?? 0 > 99_000)

      let row = try #require(try runner.run("LIST", "u1").rows.first)
      #expect(row["ip"] == .text("::1"))
      #expect(row["meta"] == .text("{}"))
    }
  }

  /// What Redis costs most is a script: a usual read runs none, and asks for its user's epoch in
  /// the same write once this host knows whose session it is.
  @Test func typicalReadIsOneRoundTripWithoutScript() async throws {
    try await withSessions(replaying: false) { rig, runner in
      let id = try rig.connect().run("CREATE", "data", "USER", "u1").id
      let get = { try runner.run([bytes("GET"), id, bytes("REASON")]) }
      #expect(try get()["user"] == .text("u1"))
      #expect(
        runner.calls.count == 2 && runner.scripts.isEmpty, "whose session it is was not known")
      #expect(try get()["version"] == .integer(1))
      #expect(runner.calls.count == 1 && runner.calls[0].leadCount > 0 && runner.scripts.isEmpty)

      // What is no usual session is the script's to judge.
      try runner.run([bytes("BIND"), id, bytes("10.0.0.0/8")])
      #expect(
        try get()
          == .error(
            "BINDMISMATCH the session is bound to an address or network; pass the client's address with IP"
          ))
      try runner.run([bytes("BIND"), id, bytes("NONE")])
      #expect(try get()["data"] == .text("data"))
      try rig.connect().run("LOGOUTALL", "u1")
      let reason = "logout: the user was logged out everywhere, or on all other devices"
      #expect(try get() == .error("NOSESSION \(reason)"))
      #expect(try runner.run([bytes("GET"), id]) == .value(.null))
    }
  }

  /// How long a session lives is asked for once, and again when another host has changed it.
  @Test func cachedLifetimeIsNotFetchedAgain() async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("data", "USER", "u")
      /// Whether each call of a read asks for it.
      func asks() throws -> [Bool] {
        #expect(try runner.run([bytes("GET"), id])["data"] == .text("data"))
        return runner.calls.map { call in
          var text = ""
          call.forEachRequest { request, _ in text += String(decoding: request, as: UTF8.self) }
          return text.contains("absolute")
        }
      }
      #expect(try asks().first == true)
      try runner.eventually("it is known") { try asks() == [false] }
      try rig.connect().run([bytes("TOUCH"), id, bytes("IDLE"), bytes("50")])
      #expect(try asks() == [false, true])
      try runner.eventually("the new one is known") { try asks() == [false] }
      #expect(try runner.run([bytes("GET"), id])["ttl"].integerValue ?? 99_999 <= 50_000)
    }
  }

  /// An app may write to a session's key itself, and a number there must end nobody.
  @Test func externallyWrittenExtremeValuesDoNotCrashReads() async throws {
    try await withSessions { _, runner in
      let id = try runner.run("CREATE", "data").id
      let key = try runner.sessionKey(id)
      let most = "9007199254740992"
      for (idle, absolute, seen) in [("1", "0", most), (most, "0", most), ("1", most, "0")] {
        _ = try runner.redis(
          bytes("HSET"), key, bytes("idle"), bytes(idle), bytes("absolute"), bytes(absolute),
          bytes("seen"), bytes(seen))
        _ = try runner.redis(bytes("PEXPIREAT"), key, bytes("9223372036854775807"))
        let reply = try runner.run([bytes("GET"), id])
        #expect(reply == .value(.null) || reply["data"] == .text("data"), "\(reply)")
      }
      _ = try runner.redis(
        bytes("HSET"), key, bytes("user"), Array(repeating: 0x61, count: 100_000))
      _ = try runner.run([bytes("GET"), id])
      #expect(runner.hints[key] == nil)
      _ = try runner.redis(bytes("DEL"), key)
    }
  }

  /// Some frameworks write each session at the end of each request.
  @Test func unchangedDataIsNotRewritten() async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("a", "USER", "u")
      func set(_ data: String, _ more: String...) throws -> (reply: SessionReply, scripts: Int) {
        let reply = try runner.run([bytes("SET"), id, bytes(data)] + more.map { bytes($0) })
        return (reply, runner.scripts.count { $0 == "set" })
      }
      try runner.run([bytes("GET"), id, bytes("FULL")])
      #expect(try set("b") == (.value(.integer(2)), 0))
      #expect(try set("b") == (.value(.integer(2)), 0))
      #expect(runner.calls.allSatisfy { !$0.isWrite })
      #expect(try set("b", "VERSION", "2") == (.value(.integer(2)), 0))
      #expect(try set("b", "VERSION", "1").reply.word == "CONFLICT")

      // Others write too, at other hosts.
      let other = try rig.connect()
      try other.run([bytes("SET"), id, bytes("c")])
      #expect(try set("b") == (.value(.integer(4)), 1))
      _ = try runner.redis(
        bytes("HINCRBY"), runner.sessionKey(id), bytes("seen"), bytes("-7000000"))
      _ = try runner.redis(bytes("PEXPIRE"), runner.sessionKey(id), bytes("200000"))
      #expect(try set("b") == (.value(.integer(4)), 1), "it slides")
      #expect((try runner.run([bytes("GET"), id])["ttl"].integerValue ?? 0) > 7_000_000)
      try other.run("LOGOUTALL", "u")
      #expect(try set("b").reply.word == "NOSESSION")
    }
  }

  @Test(arguments: [SessionConfiguration.IDStorage.hashed, .plain])
  func idsAreStoredAsConfigured(storage: SessionConfiguration.IDStorage) async throws {
    try await withSessions({ $0.idStorage = storage }) { _, runner in
      let id = try runner.create("data", "USER", "u", "IP", "10.0.0.1", "BIND", "10.0.0.0/8")
      let next = try runner.run([bytes("REGENERATE"), id]).id
      #expect(
        try runner.run([bytes("GET"), next, bytes("IP"), bytes("10.1.1.1")])["data"]
          == .text("data"))
      #expect(
        try runner.run([bytes("GET"), id, bytes("IP"), bytes("10.1.1.1")])["id"] == .bulk(next))
      let handle = try #require(try runner.run("LIST", "u").rows.first?["handle"]?.text)
      #expect(!text(id + next).contains(handle))
      #expect(try runner.dump().contains(text(id)) == (storage == .plain))
      #expect(try runner.dump().contains(text(next)) == (storage == .plain))
      #expect(try runner.run("KILL", "u", handle)["count"] == .integer(1))
      #expect(try runner.run([bytes("GET"), next]).word == "nil")
    }
  }

  @Test(arguments: [false, true])
  func setChecksVersionAndNeverCreates(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let id = text(try runner.create("1"))
      #expect(try runner.run("SET", id, "2") == .value(.integer(2)))
      #expect(try runner.run("SET", id, "3", "VERSION", "2") == .value(.integer(3)))
      #expect(
        try runner.run("SET", id, "4", "version", "2")
          == .error("CONFLICT 3 is the current version; read the session and try again"))
      // The same data only touch.
      #expect(try runner.run("SET", id, "3", "VERSION", "3") == .value(.integer(3)))
      #expect(try runner.run("GET", id)["data"] == .text("3"))
      #expect(try runner.run("DESTROY", id)["count"] == .integer(1))
      #expect(try runner.run("SET", id, "5").word == "NOSESSION")
      #expect(try runner.run("GET", id).word == "nil")
      #expect(try runner.run("TOUCH", id).word == "nil")
      #expect(try runner.run("BIND", id, "NONE").word == "NOSESSION")
      #expect(try runner.run("REGENERATE", id).word == "NOSESSION")
      #expect(try runner.run("DESTROY", id)["count"] == .integer(0))
    }
  }

  @Test func unknownAndMalformedIDsAreNeverAdopted() async throws {
    try await withSessions { _, runner in
      let unknown = String(repeating: "ab", count: 32)
      for id in [unknown, unknown.uppercased(), "", "x", "../../etc", unknown + "0"] {
        #expect(try runner.run("GET", id).word == "nil")
        #expect(try runner.run("TOUCH", id).word == "nil")
        #expect(try runner.run("SET", id, "data").word == "NOSESSION")
        #expect(try runner.run("BIND", id, "NONE").word == "NOSESSION")
        #expect(try runner.run("REGENERATE", id, "USER", "u").word == "NOSESSION")
        #expect(try runner.run("DESTROY", id)["count"] == .integer(0))
        #expect(try runner.run("LOGOUTALL", "u", "EXCEPT", id)["count"] == .integer(0))
      }
      let keys = try runner.allKeys()
      #expect(keys.filter { $0.starts(with: runner.keys.session([])) } == [])
    }
  }

  @Test(arguments: [false, true])
  func setWithTokenNeedsTheLock(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let id = try runner.create("1")
      let lock = runner.keys.lock(try runner.stored(id))
      #expect(try runner.run("SET", text(id), "2", "TOKEN", "mine").word == "LOCKLOST")
      _ = try runner.redis(bytes("SET"), lock, bytes("mine"), bytes("PX"), bytes("60000"))
      #expect(try runner.run("SET", text(id), "2", "TOKEN", "mine") == .value(.integer(2)))
      #expect(try runner.run("SET", text(id), "3", "TOKEN", "min").word == "LOCKLOST")
      #expect(try runner.run("SET", text(id), "3", "TOKEN", "other").word == "LOCKLOST")
      // The lock was taken before the session got another id.
      let next = try runner.run([bytes("REGENERATE"), id]).id
      #expect(try runner.run("SET", text(next), "3", "TOKEN", "mine") == .value(.integer(3)))
      #expect(try runner.run("SET", text(next), "4", "TOKEN", "other").word == "LOCKLOST")
      _ = try runner.redis(bytes("DEL"), runner.keys.lock(try runner.stored(next)))
      #expect(try runner.run("SET", text(next), "4", "TOKEN", "mine").word == "LOCKLOST")
      #expect(try runner.run("GET", text(next))["data"] == .text("3"))
    }
  }

  @Test func idleTimeoutSlidesAndExpires() async throws {
    try await withSessions { _, runner in
      let left = text(try runner.create("left", "IDLE", "1"))
      let touched = text(try runner.create("touched", "IDLE", "1"))
      try runner.eventually("the session left alone is gone") {
        #expect(try runner.run("TOUCH", touched).word == "answer")
        return try runner.run("GET", left, "NOTOUCH").word == "nil"
      }
      #expect(try runner.run("GET", touched)["data"] == .text("touched"))
    }
  }

  @Test func absoluteLifetimeCapsIdleTimeout() async throws {
    try await withSessions { rig, runner in
      let id = text(try runner.create("data", "IDLE", "100", "ABSOLUTE", "1"))
      #expect(try runner.run("GET", id)["ttl"].integerValue ?? 9999 <= 1000)
      #expect(try runner.run("SET", id, "new").word == "answer")
      #expect(try runner.run("GET", id)["ttl"].integerValue ?? 9999 <= 1000)
      // Also where Redis would still have it: the deadline is what counts.
      let late = try rig.connect().create("data", "IDLE", "100", "USER", "u")
      _ = try runner.redis(
        bytes("HSET"), try runner.sessionKey(late), bytes("absolute"), bytes("9"))
      #expect(try runner.run([bytes("GET"), late]).word == "nil")
      #expect(try runner.run([bytes("SET"), late, bytes("x")]).word == "NOSESSION")
      #expect(try runner.run("LIST", "u").rows.isEmpty)
      try runner.eventually("the deadline passes in spite of use") {
        try runner.run("TOUCH", id).word == "nil"
      }
    }
  }

  @Test(arguments: [false, true])
  func readsAvoidUnneededWritesAndHonorNotouch(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let id = try runner.create("data", "IDLE", "100")
      let key = try runner.sessionKey(id)
      let seen = { try runner.redis(bytes("HGET"), key, bytes("seen")) }
      let first = try seen()
      try runner.run([bytes("GET"), id])
      #expect(try seen() == first)

      // Ten seconds of the hundred have passed.
      let back = try #require(first.integerValue) - 10_000
      let rewind = {
        _ = try runner.redis(bytes("HSET"), key, bytes("seen"), bytes("\(back)"))
        _ = try runner.redis(bytes("PEXPIRE"), key, bytes("90000"))
      }
      try rewind()
      let spared = try runner.run([bytes("GET"), id, bytes("NOTOUCH")])
      #expect(spared["ttl"].integerValue ?? 0 <= 90_000)
      #expect(runner.calls.allSatisfy { !$0.isWrite && $0.replay == .read })
      runner.isFenced = true
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("data"))
      #expect(runner.calls.allSatisfy { !$0.isWrite })
      #expect(try seen() == .text("\(back)"))
      runner.isFenced = false
      #expect(try runner.run([bytes("GET"), id])["ttl"].integerValue ?? 0 > 90_000)
      #expect(runner.calls.last?.isWrite == true)
      #expect(try seen() != .text("\(back)"))

      try rewind()
      try runner.run([bytes("GET"), id, bytes("NOTOUCH")])
      try runner.run([bytes("SET"), id, bytes("new"), bytes("KEEPTTL")])
      #expect(try runner.redis(bytes("PTTL"), key).integerValue ?? 0 <= 90_000)
      try runner.run([bytes("SET"), id, bytes("newer")])
      #expect(try runner.redis(bytes("PTTL"), key).integerValue ?? 0 > 90_000)
    }
  }

  /// As after a failover to a node whose clock is an hour behind.
  @Test func expirySlidesAfterClockMovesBackward() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("data", "IDLE", "100")
      let key = try runner.sessionKey(id)
      _ = try runner.redis(bytes("HINCRBY"), key, bytes("seen"), bytes("3600000"))
      _ = try runner.redis(bytes("PEXPIRE"), key, bytes("50000"))
      #expect(try runner.run([bytes("GET"), id])["ttl"].integerValue ?? 0 > 90_000)
    }
  }

  @Test(arguments: [false, true])
  func bindingIsCheckedBeforeTouching(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let id = try runner.create("data", "BIND", "192.168.0.0/22", "IDLE", "100")
      let key = try runner.sessionKey(id)
      _ = try runner.redis(bytes("HINCRBY"), key, bytes("seen"), bytes("-50000"))
      let before = try runner.redis(bytes("HGETALL"), key)
      for command in ["GET", "TOUCH"] {
        #expect(try runner.run(command, text(id)).word == "BINDMISMATCH")
        #expect(try runner.run(command, text(id), "IP", "192.168.4.1").word == "BINDMISMATCH")
        #expect(try runner.run(command, text(id), "IP", "::1").word == "BINDMISMATCH")
        #expect(runner.last?.notes.count == 1)
      }
      #expect(try runner.redis(bytes("HGETALL"), key) == before)
      #expect(try runner.run("GET", text(id), "IP", "::ffff:192.168.3.255").word == "answer")
      #expect(runner.last?.notes == [])

      #expect(try runner.run("BIND", text(id), "10.0.0.1", "REPORT") == .value(.simple("OK")))
      let mismatch = try runner.run("GET", text(id), "IP", "10.0.0.2")
      #expect(mismatch["data"] == .text("data") && mismatch["mismatch"] == .integer(1))
      let handle = IndexMember.handle(of: IndexMember.session(try runner.stored(id)))
      #expect(
        runner.last?.notes
          == [.bindingMismatch(handle: handle, address: "10.0.0.2", isEnforced: false)])
      #expect(try runner.run("GET", text(id), "IP", "10.0.0.1")["mismatch"] == .null)
      #expect(try runner.run("BIND", text(id), "NONE") == .value(.simple("OK")))
      #expect(try runner.run("GET", text(id)).word == "answer")
      #expect(runner.last?.notes == [])
    }
  }

  @Test(arguments: [false, true])
  func dataIsCompressedAndLimited(replaying: Bool) async throws {
    try await withSessions(replaying: replaying, { $0.dataBytesMax = 5000 }) { _, runner in
      let long = String(repeating: "abc", count: 1000)
      let id = try runner.create(long)
      let key = try runner.sessionKey(id)
      #expect(try runner.run([bytes("GET"), id])["data"] == .text(long))
      #expect(try runner.redis(bytes("HSTRLEN"), key, bytes("data")).integerValue ?? 0 < 100)
      #expect(try runner.redis(bytes("HGET"), key, bytes("size")) == .text("3000"))
      #expect(try runner.run([bytes("SET"), id, bytes(long)]) == .value(.integer(1)))
      #expect(try runner.run([bytes("SET"), id, bytes("x")]) == .value(.integer(2)))
      #expect(try runner.redis(bytes("HGET"), key, bytes("size")) == .null)
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("x"))

      let tooLong = [UInt8](repeating: 0, count: 5001)
      #expect(try runner.run([bytes("SET"), id, tooLong]).word == "TOOBIG")
      #expect(try runner.run([bytes("CREATE"), tooLong]).word == "TOOBIG")

      _ = try runner.redis(bytes("HSET"), key, bytes("size"), bytes("3000"))
      #expect(
        try runner.run([bytes("GET"), id])
          == .error("ERR the session data in Redis is corrupt; destroy the session"))
      _ = try runner.redis(bytes("HSET"), key, bytes("size"), bytes("999999999999"))
      #expect(try runner.run([bytes("GET"), id]).word == "TOOBIG")
    }
  }

  @Test func redisErrorsOmitScriptLocation() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("data")
      let key = try runner.sessionKey(id)
      _ = try runner.redis(bytes("SET"), key, bytes("no hash"), bytes("EX"), bytes("100"))
      guard case .error(let text) = try runner.run([bytes("GET"), id]) else {
        Issue.record("no error")
        return
      }
      #expect(text.contains("WRONGTYPE"))
      #expect(!text.contains("script"))
    }
  }
}

extension SessionReply {
  var value: RESPValue? {
    guard case .value(let value) = self else { return nil }
    return value
  }
}

extension Runner {
  /// All that Redis has of this test, as text.
  func dump() throws -> String {
    try allKeys().map { key in
      let type = try redis(bytes("TYPE"), key).text ?? ""
      let value: RESPValue
      switch type {
      case "hash": value = try redis(bytes("HGETALL"), key)
      case "zset": value = try redis(bytes("ZRANGE"), key, bytes("0"), bytes("-1"))
      default: value = try redis(bytes("GET"), key)
      }
      let parts = (value.elements ?? [value]).map { $0.text ?? "" }
      return text(key) + "=" + parts.joined(separator: " ")
    }.joined(separator: "\n")
  }
}
