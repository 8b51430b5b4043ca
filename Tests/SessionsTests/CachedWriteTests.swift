// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// A write to a session that is known costs Redis little, and does the same as the long script.
@Suite(.needsRedis) struct CachedWriteTests {
  private static func set(
    _ runner: Runner, _ id: [UInt8], _ data: String, _ more: String...
  ) throws -> (reply: SessionReply, scripts: [String]) {
    let reply = try runner.run([bytes("SET"), id, bytes(data)] + more.map { bytes($0) })
    // A script is run again where it has named a user whose epoch was not read.
    let scripts =
      runner.scripts.filter { $0 == "write" } + (runner.scripts.contains("set") ? ["set"] : [])
    return (reply, scripts)
  }

  @Test(arguments: [nil, "u"])
  func readEnablesFastPathForNextWrite(user: String?) async throws {
    try await withSessions { rig, runner in
      let id = try runner.run(
        (["CREATE", "a"] + (user.map { ["USER", $0] } ?? [])).map { bytes($0) }
      ).id
      let set = { try Self.set(runner, id, $0) }
      try runner.run([bytes("GET"), id])
      #expect(try set("b") == (.value(.integer(2)), ["write"]))
      #expect(try set("c") == (.value(.integer(3)), ["write"]))
      #expect(try set("c") == (.value(.integer(3)), []), "nothing has changed")
      #expect(try Self.set(runner, id, "d", "VERSION", "3") == (.value(.integer(4)), ["write"]))
      #expect(try Self.set(runner, id, "e", "VERSION", "3").reply.word == "CONFLICT")
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("d"))

      // Another host writes in between.
      let other = try rig.connect()
      #expect(try Self.set(other, id, "theirs").reply == .value(.integer(5)))
      #expect(try set("f") == (.value(.integer(6)), ["write"]))
      #expect(try set("g") == (.value(.integer(7)), ["write"]))
      try other.run([bytes("DESTROY"), id])
      #expect(try set("h").reply.word == "NOSESSION")
      #expect(try runner.run([bytes("GET"), id]).word == "nil")
    }
  }

  /// Frameworks choose ids themselves: one may come again once its session has expired.
  @Test func staleCacheEntryIsNotAppliedToReusedID() async throws {
    try await withSessions({ $0.compressionBytesMin = 1000 }) { rig, runner in
      let id = bytes("abcdefghijklmnop")
      let create = [bytes("CREATE"), bytes("small"), bytes("ID"), id]
      _ = try runner.run(create)
      let other = try rig.connect()
      try other.run([bytes("GET"), id])
      _ = try runner.redis(bytes("DEL"), runner.keys.session(try runner.stored(id)))
      let large = [UInt8](repeating: 120, count: 4000)
      _ = try runner.run([bytes("CREATE"), large, bytes("ID"), id])
      #expect(try Self.set(other, id, "next") == (.value(.integer(2)), ["write"]))
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("next"))

      // The cache says that the session has no user, whose logout a write would then miss.
      _ = try runner.redis(bytes("DEL"), runner.keys.session(try runner.stored(id)))
      _ = try runner.run(create)
      try other.run([bytes("GET"), id])
      _ = try runner.redis(bytes("DEL"), runner.keys.session(try runner.stored(id)))
      _ = try runner.run(create + [bytes("USER"), bytes("u")])
      _ = try runner.redis(bytes("DEL"), runner.keys.epoch(ofUser: bytes("u")))
      #expect(try Self.set(other, id, "revoked").reply.word == "NOSESSION")
    }
  }

  @Test func respectsLogouts() async throws {
    try await withSessions { rig, runner in
      let ids = try (0..<2).map { try runner.create("\($0)", "USER", "u") }
      let other = try rig.connect()
      for id in ids { try other.run([bytes("GET"), id]) }
      try runner.run([bytes("LOGOUTALL"), bytes("u"), bytes("EXCEPT"), ids[0]])
      #expect(try Self.set(other, ids[1], "back").reply.word == "NOSESSION")
      #expect(try Self.set(other, ids[0], "kept").reply == .value(.integer(2)))
      try other.run([bytes("GET"), ids[0]])
      #expect(try Self.set(other, ids[0], "kept on").scripts == ["write"], "its new epoch is known")
    }
  }

  @Test func respectsLocks() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("a")
      let lock = runner.keys.lock(try runner.stored(id))
      _ = try runner.redis(bytes("SET"), lock, bytes("mine"), bytes("PX"), bytes("60000"))
      try runner.run([bytes("GET"), id])
      #expect(
        try Self.set(runner, id, "b", "TOKEN", "mine") == (.value(.integer(2)), ["write"]))
      #expect(try Self.set(runner, id, "c", "TOKEN", "other").reply.word == "LOCKLOST")
      _ = try runner.redis(bytes("DEL"), lock)
      #expect(try Self.set(runner, id, "c", "TOKEN", "mine").reply.word == "LOCKLOST")
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("b"))
    }
  }

  @Test func compressedDataRoundTrips() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("a")
      try runner.run([bytes("GET"), id])
      let long = String(repeating: "long ", count: 1000)
      for (data, scripts) in [
        (long, ["write"]), (long + "er", ["write"]), ("short", ["set"]), ("shorter", ["write"]),
      ] {
        #expect(try Self.set(runner, id, data).scripts == scripts)
        #expect(try runner.run([bytes("GET"), id])["data"] == .text(data))
      }
    }
  }

  /// Another host gives it a shorter life: what is written must not end for that.
  /// A failover may give a version away twice.
  @Test func overwritesAnotherHostsCompressedDataOfSameVersion() async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("a")
      try runner.run([bytes("GET"), id])
      let long = String(repeating: "long ", count: 1000)
      #expect(try Self.set(try rig.connect(), id, long).reply == .value(.integer(2)))
      _ = try runner.redis(bytes("HSET"), try runner.sessionKey(id), bytes("version"), bytes("01"))
      #expect(try Self.set(runner, id, "short").reply == .value(.integer(2)))
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("short"))
    }
  }

  @Test func respectsChangedIdleTimeout() async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("a")
      try runner.run([bytes("GET"), id])
      try rig.connect().run([bytes("TOUCH"), id, bytes("IDLE"), bytes("2")])
      var number = 0
      let end = runner.now() + 3000
      while runner.now() < end {
        number += 1
        #expect(try Self.set(runner, id, "\(number)").reply.word == "answer")
        usleep(50_000)
      }
    }
  }

  /// The expiry slides though every write is short.
  @Test func fastPathWritesStillSlideExpiry() async throws {
    try await withSessions({ $0.slidingPercent = 1 }) { _, runner in
      let id = try runner.create("a", "IDLE", "5")
      let key = try runner.sessionKey(id)
      let first = try runner.redis(bytes("HGET"), key, bytes("seen"))
      var number = 0
      try runner.eventually("it slides") {
        number += 1
        #expect(try Self.set(runner, id, "\(number)").reply.word == "answer")
        return try runner.redis(bytes("HGET"), key, bytes("seen")) != first
      }
      let seen = try runner.redis(bytes("HGET"), key, bytes("seen"))
      #expect(
        try #require(seen.clampedInteger) - #require(first.clampedInteger) >= 50,
        "not with each write")
    }
  }

  /// The reply to a short write is lost, and others write before it is sent again.
  @Test func retryDetectsEarlierExecution() async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("a")
      let other = try rig.connect()
      try runner.run([bytes("GET"), id])
      var isFirst = true
      runner.beforeCall = { call in
        guard isFirst, call.script == SessionScript.write else { return }
        isFirst = false
        #expect(try runner.send(call) == .integer(1))
        for round in 0..<5 { try other.run([bytes("SET"), id, bytes("other \(round)")]) }
      }
      #expect(try Self.set(runner, id, "mine") == (.value(.integer(2)), ["write", "set"]))
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("other 4"))
      #expect(try runner.run([bytes("GET"), id])["version"] == .integer(7))
    }
  }
}
