// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// A write whose cached version is stale needs only the short script, and has the same outcome as
/// with the full one.
@Suite(.needsRedis) struct ContendedWriteTests {
  /// Runs the body with a session at version 2 that `own` has cached at version 1.
  private func withStaleCache(
    user: String? = "u", _ body: @Sendable (_ own: Runner, _ other: Runner, String) throws -> Void
  ) async throws {
    try await withSessions { rig, other in
      let options = user.map { ["USER", $0] } ?? []
      let id = text(try other.run((["CREATE", "first"] + options).map { bytes($0) }).id)
      let own = try rig.connect()
      try own.run("GET", id)
      try other.run("SET", id, "theirs")
      try body(own, other, id)
    }
  }

  private static func write(_ count: Int, to id: String, _ runner: Runner) throws {
    for number in 1...count { try runner.run("SET", id, "other \(number)") }
  }

  @Test(arguments: [nil, "u"], [false, true])
  func hostsThatTakeTurnsNeedOneCallEach(user: String?, hasGlobalEpoch: Bool) async throws {
    try await withSessions { rig, runner in
      if hasGlobalEpoch { try runner.run("LOGOUTALL", "*") }
      let options = user.map { ["USER", $0] } ?? []
      let id = text(try runner.run((["CREATE", "first"] + options).map { bytes($0) }).id)
      let hosts = try (0..<10).map { _ in try rig.connect() }
      // If there is a global epoch, a host's first read only learns that epoch.
      for host in hosts + hosts { try host.run("GET", id) }
      for version in 2...31 {
        let host = hosts[version % hosts.count]
        #expect(try host.run("SET", id, "\(version)") == .value(.integer(Int64(version))))
        #expect(host.calls.map { $0.script?.name } == ["write"])
      }
      let session = try runner.run("GET", id)
      #expect(session["data"] == .text("31") && session["version"] == .integer(31))
    }
  }

  /// Daemons of earlier releases read and write the same fields.
  @Test func bothScriptsStoreTheSameFields() async throws {
    try await withSessions { rig, other in
      let long = String(repeating: "long ", count: 1000)
      for (theirs, mine) in [("a", "b"), ("a", "a"), ("a", long), (long, "b"), (long, long)] {
        let stored = try [true, false].map { isCached in
          let id = text(try other.create("first"))
          let own = try rig.connect()
          if isCached { try own.run("GET", id) }
          try other.run("SET", id, theirs)
          #expect(try own.run("SET", id, mine) == .value(.integer(theirs == mine ? 2 : 3)))
          #expect(own.scripts.last == (isCached ? "write" : "set"))
          #expect(try other.run("GET", id)["data"] == .text(mine))
          let key = try other.sessionKey(bytes(id))
          let fields = try #require(try other.redis(bytes("HGETALL"), key).dictionary)
          return fields.filter { !["created", "seen", "absolute"].contains($0.key) }.map {
            name, value -> [UInt8] in
            let value = value.bulk ?? []
            // The nonces are random.
            let start = name == "writes" ? 1 : 0
            let nonce = name.hasPrefix("w") ? start..<start + SessionSet.nonceLength : 0..<0
            return bytes(name) + value.enumerated().map { nonce.contains($0) ? 0 : $1 }
          }
        }
        #expect(Set(stored[0]) == Set(stored[1]))
      }
    }
  }

  @Test func conditionsStillHold() async throws {
    try await withStaleCache { own, other, id in
      #expect(try own.run("SET", id, "mine", "VERSION", "1") == .conflict(2))
      let lock = own.keys.lock(try own.stored(bytes(id)))
      _ = try own.redis(bytes("SETEX"), lock, bytes(600), bytes("ab:1"))
      #expect(try own.run("SET", id, "mine", "TOKEN", "cd:2").word == "LOCKLOST")
      #expect(try other.run("GET", id)["data"] == .text("theirs"))
      #expect(try own.run("SET", id, "mine", "TOKEN", "ab:1") == .value(.integer(3)))
      #expect(own.scripts == ["write"])
    }
  }

  @Test(arguments: ["LOGOUTALL u", "DESTROY ID", "epoch"])
  func aRevokedSessionIsRefused(line: String) async throws {
    try await withStaleCache { own, other, id in
      if line == "epoch" {
        // Without an index entry, the logout leaves no tombstone.
        _ = try other.redis(bytes("DEL"), other.keys.index(ofUser: bytes("u")))
        try other.run("LOGOUTALL", "u")
      } else {
        try other.run(line.split(separator: " ").map { bytes($0 == "ID" ? id : String($0)) })
      }
      #expect(try own.run("SET", id, "mine").word == "NOSESSION")
      #expect(try other.run("GET", id).word == "nil")
    }
  }

  /// The session is another one with the same id, and the cached epochs say nothing about it.
  @Test(arguments: [nil, "u"], ["epoch", "all"])
  func aSessionWithOtherEpochsIsLeftToTheFullScript(user: String?, field: String) async throws {
    try await withStaleCache(user: user) { own, other, id in
      _ = try other.redis(bytes("HSET"), other.sessionKey(bytes(id)), bytes(field), bytes("other"))
      let isRevoked = user != nil && field == "epoch"
      #expect(try own.run("SET", id, "mine").word == (isRevoked ? "NOSESSION" : "answer"))
      #expect(own.scripts.contains("set"))
    }
  }

  /// The other host's write removes the mark that `TOUCH` leaves in the version.
  @Test(arguments: [false, true])
  func aNewIdleTimeoutIsLearned(isWrittenAgain: Bool) async throws {
    try await withStaleCache { own, other, id in
      try other.run("TOUCH", id, "IDLE", "600")
      if isWrittenAgain { try other.run("SET", id, "again") }
      #expect(try own.run("SET", id, "mine") == .value(.integer(isWrittenAgain ? 4 : 3)))
      #expect(try own.hints[own.stored(bytes(id))]?.content?.idleMilliseconds == 600_000)
    }
  }

  @Test(arguments: [1, 7, 8], ["mine", "theirs"])
  func aLostReplyNeverWritesTwice(laterWrites: Int, data: String) async throws {
    try await withStaleCache { own, other, id in
      let version: Int64 = data == "mine" ? 3 : 2
      own.beforeCall = { call in
        own.beforeCall = nil
        #expect(try own.execute(call).last == .text("\(version)"))
        try Self.write(laterWrites, to: id, other)
        own.hasLostConnection = true
      }
      let reply = try own.run("SET", id, data)
      let isForgotten = laterWrites == 8 && data == "mine"
      #expect(isForgotten ? reply.word == "UNCERTAIN" : reply == .value(.integer(version)))
      #expect(try other.run("GET", id)["data"] == .text("other \(laterWrites)"))
    }
  }

  @Test func aLostRequestIsWrittenOnce() async throws {
    try await withStaleCache { own, other, id in
      own.hasLostConnection = true
      let reply = try own.run("SET", id, "mine")
      #expect(reply == .value(.integer(3)))
      #expect(try other.run("GET", id)["version"] == .integer(3))
    }
  }

  /// The write is done but the epochs are unconfirmed, as after loading the script. Its nonce is
  /// overwritten before the full script checks them.
  @Test func aWriteWithUnconfirmedEpochsKeepsItsResult() async throws {
    try await withStaleCache { own, other, id in
      own.hasMasterChanged = true
      own.beforeCall = { _ in if own.calls.count == 2 { try Self.write(20, to: id, other) } }
      defer { own.beforeCall = nil }
      let reply = try own.run("SET", id, "mine")
      #expect(reply == .value(.integer(3)))
      #expect(try other.run("GET", id)["data"] == .text("other 20"))
    }
  }
}
