// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The option `IFNOTREVOKED` of `SESSION.CREATE`.
@Suite(.needsRedis) struct AdoptionTests {
  private static let id = "the-digest-of-a-signed-cookie"

  @Test func anIDIsAdoptedOnceEvenAfterItsTombstoneHasExpired() async throws {
    try await withSessions { _, runner in
      #expect(try runner.run("CREATE", "{}", "IFNOTREVOKED").word == "ERR")
      let command = ["CREATE", "{}", "ID", Self.id, "USER", "ann", "IFNOTREVOKED"].map { bytes($0) }
      #expect(try runner.run(command).id == bytes(Self.id))
      #expect(try runner.run(command).word == "IDTAKEN")
      #expect(try runner.run("DESTROY", Self.id)["count"] == .integer(1))
      _ = try runner.redis(bytes("DEL"), runner.sessionKey(bytes(Self.id)))
      #expect(try runner.run(command).word == "IDTAKEN")
      #expect(try runner.run("LIST", "ann").rows.isEmpty)
    }
  }

  @Test func aRetriedLogoutBlocksAnAdoptionThatAFailoverHasLost() async throws {
    try await withSessions { rig, shop in
      (shop.selector, shop.isConfirming) = ("shop", false)
      _ = try shop.create("{}", "ID", Self.id, "IFNOTREVOKED")
      try shop.run("DESTROY", Self.id)
      let pending = try #require(shop.last?.pendingRevocations.first)
      _ = try shop.client.command([bytes("DEL")] + shop.allKeys())
      try shop.run(.retry(pending, SessionContext(rig.configuration)))
      #expect(try shop.run("CREATE", "{}", "ID", Self.id, "IFNOTREVOKED").word == "IDTAKEN")
    }
  }

  @Test func aRejectedAdoptionCanBeRepeated() async throws {
    try await withSessions { _, runner in
      let other = text(try runner.create("{}", "USER", "ann"))
      let command = ["CREATE", "{}", "ID", Self.id, "USER", "ann", "IFNOTREVOKED"].map { bytes($0) }
      let limited = command + ["LIMIT", "1", "REJECT"].map { bytes($0) }
      #expect(try runner.run(limited).word == "SESSIONLIMIT")
      _ = try runner.run("DESTROY", other)
      #expect(try runner.run(limited).id == bytes(Self.id))
    }
  }

  @Test(arguments: ["ann", "*"])
  func aLogoutRefusesTheSession(_ user: String) async throws {
    try await withSessions { _, runner in
      _ = try runner.run("LOGOUTALL", user)
      let reply = try runner.run("CREATE", "{}", "ID", Self.id, "USER", "ann", "IFNOTREVOKED")
      #expect(reply.word == "NOSESSION")
      #expect(try runner.run("GET", Self.id).word == "nil")
    }
  }
}
