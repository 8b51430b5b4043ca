// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Redis 7.2.0 to 7.2.4 format the Lua number 100000000 as `1e+8`. `Runner` emulates that.
@Suite(.needsRedis) struct RoundNumberTests {
  @Test func roundLifetimesWork() async throws {
    try await withSessions({ $0.tombstoneSeconds = 100_000 }) { _, runner in
      let id = text(try runner.create("a", "USER", "u", "IDLE", "100000", "ABSOLUTE", "2592000"))
      #expect(try runner.run("TOUCH", id, "META", "m") == .value(.integer(100_000_000)))
      #expect(try runner.run("TOUCH", id, "IDLE", "200000") == .value(.integer(200_000_000)))
      let idle = try runner.redis(bytes("HGET"), runner.sessionKey(bytes(id)), bytes("idle"))
      #expect(idle == .text("200000000"))
      #expect(try runner.run("REGENERATE", id)["won"] == .integer(1))
    }
  }
}
