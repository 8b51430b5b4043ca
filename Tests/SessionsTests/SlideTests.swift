// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// `SESSION.GET … SLIDE`. With this idle timeout, `sessions.slidingPercent` waits for over an hour.
@Suite(.needsRedis) struct SlideTests {
  private static func session(_ runner: Runner, unseenSeconds: Int) throws -> String {
    let id = try runner.create("a", "USER", "u", "IDLE", "80000", "IP", "10.0.0.1")
    let key = try runner.sessionKey(id)
    _ = try runner.redis(bytes("HINCRBY"), key, bytes("seen"), bytes(-1000 * unseenSeconds))
    _ = try runner.redis(bytes("EXPIRE"), key, bytes(80_000 - unseenSeconds))
    return text(id)
  }

  @Test(arguments: [[], ["REASON"], ["FULL"]], [false, true])
  func slidesOnceTheIntervalHasPassed(options: [String], isCached: Bool) async throws {
    try await withSessions { _, runner in
      let id = try Self.session(runner, unseenSeconds: 1000)
      func read(_ interval: String, from address: String) throws -> RESPValue {
        if isCached { for _ in 0..<2 { try runner.run("GET", id) } }
        try runner.run((["GET", id, "IP", address, "SLIDE", interval] + options).map { bytes($0) })
        return try runner.run("GET", id, "NOTOUCH", "FULL")["ip"]
      }
      #expect(try read("2000", from: "10.0.0.2") == .text("10.0.0.1"))
      #expect(try read("1000", from: "10.0.0.3") == .text("10.0.0.3"))
      #expect(try runner.run("GET", id)["ttl"].integerValue ?? 0 > 79_500_000)
      #expect(try read("1000", from: "10.0.0.4") == .text("10.0.0.3"))
      #expect(try read("0", from: "10.0.0.5") == .text("10.0.0.5"))
    }
  }

  @Test func needsNoScriptUntilItIsDueOrWhileFenced() async throws {
    try await withSessions { _, runner in
      let id = try Self.session(runner, unseenSeconds: 1000)
      for _ in 0..<2 { try runner.run("GET", id, "SLIDE", "2000") }
      #expect(runner.scripts.isEmpty)
      runner.isFenced = true
      #expect(try runner.run("GET", id, "SLIDE", "1").word == "answer")
      #expect(runner.calls.allSatisfy { !$0.isWrite })
    }
  }

  @Test func aLongIntervalDoesNotDelayTheRegularSlide() async throws {
    try await withSessions { _, runner in
      let id = try Self.session(runner, unseenSeconds: 10_000)
      #expect(try runner.run("GET", id, "SLIDE", "50000")["ttl"] == .integer(80_000_000))
    }
  }
}
