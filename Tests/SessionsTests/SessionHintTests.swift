// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// A worker's cache saves round trips, and never changes a command's result.
@Suite(.needsRedis) struct SessionHintTests {
  @Test(arguments: [500, 20_000]) func nearlyAllActiveSessionsAreCached(count: Int) {
    var (hints, random) = (SessionHints(), SeededGenerator(seed: 1))
    let ids = (0..<count).map { _ in SessionID(random: &random).stored(as: .hashed) }
    for id in ids { hints.learn(SessionHint(stored: id, user: id, globalEpoch: GlobalEpoch())) }
    #expect(ids.count { hints[$0]?.user == $0 } > count * 8 / 10)
  }

  @Test func aRefusedLoginLeavesNoIndexEntry() async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create("a"))
      for (old, version) in [("no-such-session-id", "1"), (id, "7")] {
        let reply = try runner.run(
          "REGENERATE", old, "ID", "the-id-after-login", "USER", "u", "VERSION", version)
        #expect(reply.word == (old == id ? "CONFLICT" : "NOSESSION"))
        let index = runner.keys.index(ofUser: bytes("u"))
        #expect(try runner.redis(bytes("ZCARD"), index) == .integer(0))
      }
    }
  }

  private struct Killed: Error {}

  @Test func anInterruptedLoginLeavesKeysThatLastAsLongAsItsSession() async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create("a", "ABSOLUTE", "2592000"))
      runner.beforeCall = { if $0.script == RegenerationScript.commit { throw Killed() } }
      #expect(throws: Killed.self) {
        try runner.run("REGENERATE", id, "ID", "the-id-after-login", "USER", "u")
      }
      for key in [runner.keys.epoch(ofUser: bytes("u")), runner.keys.index(ofUser: bytes("u"))] {
        #expect(try runner.redis(bytes("PTTL"), key).integerValue ?? 0 > 2_591_000_000)
      }
    }
  }

  /// Drivers take `IDTAKEN` for the success of their first attempt.
  @Test func aRepeatedCreationCorrectsAGuessedEpoch() async throws {
    try await withSessions { rig, runner in
      try runner.run("LOGOUTALL", "*")
      let (killed, id) = (try rig.connect(), "the-id-of-a-guest")
      killed.beforeCall = { [unowned killed] _ in
        if try killed.redis(bytes("EXISTS"), killed.sessionKey(bytes(id))) == .integer(1) {
          throw Killed()
        }
      }
      #expect(throws: Killed.self) { try killed.run("CREATE", "a", "ID", id) }
      #expect(try rig.connect().run("CREATE", "other", "ID", id).word == "IDTAKEN")
      #expect(try rig.connect().run("GET", id).word == "nil")
      #expect(try rig.connect().run("CREATE", "a", "ID", id).word == "IDTAKEN")
      #expect(try rig.connect().run("GET", id)["data"] == .text("a"))
    }
  }

  /// Two hosts change one visitor's session. A third, without a cache, tells what a save must do.
  @Test func aSaveHasTheSameResultWithAnyCache() async throws {
    for seed in TestRun.seeds(1...(TestRun.isFull ? 12 : 3)) {
      try await withSessions({ $0.compressionBytesMin = 100 }) { rig, first in
        var random = SeededGenerator(seed: seed)
        let hosts = [first, try rig.connect()]
        var id = "no-session-so-far"
        for step in 0..<150 {
          let host = hosts[Int.random(in: 0...1, using: &random)]
          let data = String(repeating: "\(step),", count: Bool.random(using: &random) ? 1 : 100)
          let (next, user) = (
            "the-session-of-step-\(step)", "u\(Int.random(in: 0...1, using: &random))"
          )
          let found = try rig.connect().run("GET", id, "NOTOUCH")
          let version = found["version"].integerValue
          var command: [String]
          switch Int.random(in: 0..<100, using: &random) {
          case 0..<50:
            let condition = Bool.random(using: &random) ? ["VERSION", "\(version ?? 1)"] : []
            let reply = try host.run((["SET", id, data] + condition).map { bytes($0) })
            let place: Comment = "seed \(seed), step \(step)"
            guard let version else {
              #expect(reply.word == "NOSESSION", place)
              continue
            }
            #expect(reply == .value(.integer(version + 1)), place)
            #expect(try rig.connect().run("GET", id)["data"] == .text(data), place)
            continue
          case 50..<60: command = ["GET", id, "SLIDE", "0"]
          case 60..<65: command = ["TOUCH", id, "IDLE", "\(600 + step)"]
          case 65..<70: command = ["LOGOUTALL", user]
          case 70: command = ["LOGOUTALL", "*"]
          default:
            command = version == nil ? ["CREATE", data] : ["REGENERATE", id, "GRACE", "0"]
            if version != nil, Bool.random(using: &random) { command += ["DATA", data] }
            if Bool.random(using: &random) { command += ["ID", next] }
            if Bool.random(using: &random) { command += ["USER", user] }
          }
          id = try host.run(command.map { bytes($0) })["id"].text ?? id
        }
      }
    }
  }
}
