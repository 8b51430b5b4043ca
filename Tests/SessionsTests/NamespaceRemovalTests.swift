// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The manual's procedure for removing an app's name: a logout of all users comes first.
@Suite(.needsRedis) struct NamespaceRemovalTests {
  enum Leftover: CaseIterable { case unnamedSession, signedCookie, redisKey }

  /// Without the procedure, each case is a control in which the session comes back.
  @Test(arguments: Leftover.allCases, [true, false])
  func loggedOutSessionsStayRevokedOnlyIfTheRemovalProcedureIsFollowed(
    _ leftover: Leftover, followsProcedure: Bool
  ) async throws {
    try await withSessions { rig, unnamed in
      let (shop, id) = (try rig.connect(), "a-session-from-before-the-name")
      shop.selector = "shop"
      func isAdmitted(by app: Runner) throws -> Bool {
        if leftover == .signedCookie || leftover == .redisKey {
          let command = leftover == .redisKey ? "IMPORT" : "CREATE"
          try app.run(command, "app:1", "ID", id, "USER", "ann", "IFNOTREVOKED")
        }
        return try app.run("GET", id).word == "answer"
      }

      switch leftover {
      case .unnamedSession:
        try unnamed.run("CREATE", "cart", "ID", id, "USER", "ann")
        try shop.run("LOGOUTALL", "ann")
      case .signedCookie:
        #expect(try isAdmitted(by: shop))
        try shop.run("DESTROY", id)
      case .redisKey:
        _ = try unnamed.redis(bytes("SETEX"), bytes("app:1"), bytes(600), bytes("cart"))
        try shop.run("LOGOUTALL", "ann")
      }

      if followsProcedure {
        #expect(try unnamed.run("LOGOUTALL", "*")["state"].text == "confirmed")
      }
      #expect(try isAdmitted(by: rig.connect()) != followsProcedure)
    }
  }
}
