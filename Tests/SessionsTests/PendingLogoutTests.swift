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

  @Test func anEntryOfAMissingDatabaseDoesNotFailTheLogout() async throws {
    try await withSessions { _, runner in
      let index = runner.keys.attached(toUser: bytes("u"))
      _ = try runner.redis(bytes("ZADD"), index, bytes(1), bytes("k999:gone"))
      #expect(try runner.run("LOGOUTALL", "*")["state"] == .text("confirmed"))
    }
  }
}
