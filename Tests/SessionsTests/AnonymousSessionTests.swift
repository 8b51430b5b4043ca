// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Where Redis' clock and the epoch of all users are known, a visitor's session costs Redis less,
/// and is the same.
@Suite(.needsRedis) struct AnonymousSessionTests {
  private static func operation(_ arguments: String) throws -> SessionOperation {
    var random = SystemRandomNumberGenerator()
    let parsed = SessionOperation.parse(
      arguments.split(separator: " ").map { bytes(String($0)) },
      SessionContext(SessionConfiguration()), random: &random)
    guard case .operation(let operation) = parsed else { throw LabError.failed("it is refused") }
    return operation
  }

  private static func call(_ step: SessionStep) throws -> RedisCall {
    guard case .call(let call) = step else { throw LabError.failed("no call: \(step)") }
    return call
  }

  /// The first one is asked for at 0, when Redis' clock is near 5000.
  @Test(arguments: [
    (100, 199, "", "visit"), (100, 200, "", "create"), (101, 150, "", "create"),
    (100, 150, " IDLE 3600 ABSOLUTE 3600", "visit"), (100, 150, " ABSOLUTE 3599", "create"),
    (100, 150, " IDLE 9000 ABSOLUTE 8000", "create"), (100, 150, " USER u", "epoch"),
  ])
  func usesCachedClockAndEpochWhileFresh(
    answered: Int64, next: Int64, options: String, script: String
  ) throws {
    var hints = SessionHints()
    var first = try Self.operation("SESSION.CREATE a")
    _ = first.start(nowMilliseconds: 0, hints: hints)
    Array("*1\r\n$5\r\nepoch\r\n".utf8).withUnsafeBytes { first.receivedLead($0) }
    let created = RESPValue.array([.text("OK")] + [5000, 9000, 5000].map { .integer($0) })
    // The epoch was not cached, so the session is written again.
    #expect(try Self.call(first.received(created, nowMilliseconds: 0)).script?.name == "create")
    _ = first.received(created, nowMilliseconds: answered)
    hints.learn(try #require(first.learned))

    var second = try Self.operation("SESSION.CREATE a" + options)
    let call = try Self.call(second.start(nowMilliseconds: next, hints: hints))
    #expect(call.script?.name == script)
    guard script == "visit", case .script(_, _, let arguments) = call.body else { return }
    #expect(arguments[1] == bytes("\(5000 + next - answered)"))
    #expect(arguments.suffix(2) == [bytes("all"), bytes("epoch")])
  }

  @Test func oneCallAddsManySessionsToActiveSet() async throws {
    try await withSessions { rig, runner in
      let active = runner.keys.active
      _ = try runner.redis(bytes("ZADD"), active, bytes(1), bytes("over"))
      let activations = (1...Activation.perCallMax).map {
        Activation(stored: bytes($0), nowMilliseconds: 5, expiryMilliseconds: Int64($0) * 60_000)
      }
      try runner.run(.activating(activations, SessionContext(rig.configuration)))
      #expect(try runner.redis(bytes("ZCARD"), active) == .integer(100))
      #expect(try runner.redis(bytes("ZSCORE"), active, bytes(7)) == .text("420000"))
      #expect(try runner.redis(bytes("PTTL"), active).integerValue ?? 0 > 5_900_000)
    }
  }

  @Test(arguments: [false, true], [false, true])
  func createAndVisitScriptsStoreSameFields(isAfterLogout: Bool, replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { rig, runner in
      if isAfterLogout { try runner.run("LOGOUTALL", "*") }
      let first = try runner.create("a", "META", "{}")
      #expect(runner.scripts == (isAfterLogout ? ["create", "create"] : ["create"]))
      var second = first
      var count: Int64 = 1
      try runner.eventually("Redis' clock is known") {
        second = try runner.create("a", "META", "{}")
        count += 1
        return runner.scripts.first == "visit"
      }
      let fields = try [first, second].map { id in
        let names = try runner.redis(bytes("HKEYS"), try runner.sessionKey(id)).elements ?? []
        return Set(names.compactMap(\.text))
      }
      #expect(fields[0] == fields[1])
      for id in [first, second] {
        let found = try rig.connect().run([bytes("GET"), id, bytes("FULL")])
        #expect(found["data"] == .text("a"))
        #expect(found["meta"] == .text("{}"))
        let times = ["created", "absolute"].map { found[$0].integerValue ?? 0 }
        #expect(times[1] - times[0] == rig.configuration.absoluteSeconds * 1000)
        #expect((1...7_200_000).contains(found["ttl"].integerValue ?? 0))
      }
      #expect(try runner.run("STATS", "ACTIVE")["active"] == .integer(count))
    }
  }
}
