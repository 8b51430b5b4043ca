// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The rule: `NOWAIT` revokes what a plain logout does, and waits whenever it revokes anything.
@Suite(.needsRedis) struct LogoutWithoutWaitTests {
  @Test func aUserWithoutSessionsCostsOneRoundTrip() async throws {
    try await withSessions { _, app in
      try app.run("LOGOUTALL", "bob", "NOWAIT")
      #expect(try app.run("LOGOUTALL", "ann", "NOWAIT")["state"].text == "confirmed")
      let held = app.calls.flatMap { [$0] + $0.separated }.filter { $0.acknowledgesWrite }
      #expect(held.isEmpty)
      #expect(app.calls.count == 1)
      #expect(app.confirmations == 0)
      #expect(app.last?.logouts.count == 1)
      let id = "the-digest-of-a-signed-cookie"
      #expect(try app.run("CREATE", "x", "ID", id, "USER", "ann", "IFNOTREVOKED").word != "answer")
    }
  }

  @Test(arguments: [false, true])
  func logoutWaitsForReplicasIfTheUserHasASessionOrAttachedKey(isAttached: Bool) async throws {
    try await withSessions { _, app in
      if isAttached {
        _ = try app.redis(bytes("SETEX"), bytes("app:1"), bytes(600), bytes("cart"))
        try app.run("ATTACH", "ann", "app:1")
      } else {
        _ = try app.create("cart", "USER", "ann")
      }
      app.isConfirming = false
      let reply = try app.run("LOGOUTALL", "ann", "NOWAIT")
      #expect(reply["count"] == .integer(1))
      #expect(reply["state"].text == "pending")
    }
  }

  @Test(arguments: [2, 3])
  func aLoginThatIsNotListedYetIsRevoked(step: Int) async throws {
    try await withSessions { rig, app in
      let job = try rig.connect()
      _ = try app.create("cart", "USER", "bob")
      app.beforeCall = { [unowned app] _ in
        guard app.calls.count == step else { return }
        #expect(try job.run("LIST", "ann").rows.isEmpty)
        try job.run("LOGOUTALL", "ann", "NOWAIT")
      }
      let id = text(try app.create("cart", "USER", "ann"))
      #expect(job.confirmations == 1)
      #expect(try job.run("GET", id).word == "nil")
    }
  }
}
