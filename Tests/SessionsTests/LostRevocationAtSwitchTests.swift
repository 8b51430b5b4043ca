// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The rule: if a failover loses a revocation around an app's switch to a name, the retry ends
/// exactly the sessions that the revocation had ended, whichever were adopted in between.
@Suite(.needsRedis) struct LostRevocationAtSwitchTests {
  private let switchSeconds = Int64(time(nil) + 3600)

  private func shop(_ rig: Rig, secondsEarly: Int64 = 0) throws -> Runner {
    let runner = try rig.connect()
    (runner.selector, runner.unixSeconds) = ("shop@\(switchSeconds)", switchSeconds - secondsEarly)
    return runner
  }

  /// Returns a function that undoes all later writes.
  private func snapshot(_ runner: Runner) throws -> () throws -> Void {
    let dumps = try runner.allKeys().map { ($0, try runner.redis(bytes("DUMP"), $0).bulk ?? []) }
    return {
      _ = try runner.client.command([bytes("DEL")] + runner.allKeys())
      for (key, dump) in dumps { _ = try runner.redis(bytes("RESTORE"), key, bytes(600_000), dump) }
    }
  }

  private func retry(_ revocations: [PendingRevocation], _ rig: Rig) throws {
    for revocation in revocations + revocations {
      try rig.connect().run(.retry(revocation, SessionContext(rig.configuration)))
    }
  }

  @Test(arguments: TestRun.seeds(1...24))
  func theRetryEndsTheSameSessions(seed: UInt64) async throws {
    try await withSessions { rig, unnamed in
      var random = SeededGenerator(seed: seed)
      let (revoker, other) = (
        try shop(rig, secondsEarly: [0, 1, 3600][Int(seed % 3)]), try shop(rig)
      )
      var ids = try (0..<4).map { _ in text(try unnamed.create("cart", "USER", "ann")) }
      let handle = try #require(try unnamed.run("GET", ids[0], "FULL")["handle"].text)
      let commands: [(arguments: [String], survivors: [Int])] = [
        (["LOGOUTALL", "ann"], []), (["LOGOUTALL", "ann", "EXCEPT", ids[0]], [0]),
        (["KILL", "ann", handle], [1, 2, 3]), (["DESTROY", ids[0]], [1, 2, 3]),
      ]
      let (arguments, survivors) = commands[Int(seed % 4)]
      let failOver = try snapshot(unnamed)
      revoker.isConfirming = false
      try revoker.run(arguments.map { bytes($0) })
      let pending = try #require(revoker.last?.pendingRevocations)
      try failOver()
      if (seed / 12).isMultiple(of: 2) { try other.run("GET", ids[0]) }
      for index in 1..<4 where Bool.random(using: &random) {
        let reply = try other.run("REGENERATE", ids[index])
        ids[index] = try #require(reply["id"].text)
      }
      // A logout by an unnamed app must not hide the loss from the retry.
      if survivors.isEmpty, seed.isMultiple(of: 8) { try unnamed.run("LOGOUTALL", "ann") }
      try retry(pending, rig)
      #expect(
        try ids.indices.filter { try other.run("GET", ids[$0]).word == "answer" } == survivors)
    }
  }

  @Test func theRetryEndsSessionsThatAwaitedAdoption() async throws {
    try await withSessions { rig, unnamed in
      let (shop, id) = (try shop(rig), text(try unnamed.create("cart", "USER", "ann")))
      let failOver = try snapshot(unnamed)
      shop.isConfirming = false
      try shop.run("LOGOUTALL", "ann")
      let pending = try #require(shop.last?.pendingRevocations)
      try failOver()
      try retry(pending, rig)
      #expect(try unnamed.run("GET", id).word == "nil")
    }
  }

  @Test func theRetryOfALogoutThatSurvivedSparesLaterLogins() async throws {
    try await withSessions { rig, _ in
      let (early, other) = (try shop(rig, secondsEarly: 3600), try shop(rig))
      _ = try early.create("cart", "USER", "ann")
      early.isConfirming = false
      try early.run("LOGOUTALL", "ann")
      let pending = try #require(early.last?.pendingRevocations)
      try early.run("LOGOUTALL", "ann")
      let ids = try [early, other].map { text(try $0.create("cart", "USER", "ann")) }
      try retry(pending, rig)
      for id in ids { #expect(try other.run("GET", id).word == "answer") }
    }
  }

  @Test func aFailoverAtAnyStepKeepsTheSparedSession() async throws {
    try await withSessions { rig, unnamed in
      let shop = try shop(rig)
      for step in 1...60 {
        let ids = try (0..<2).map { _ in text(try unnamed.create("cart", "USER", "ann")) }
        let failOver = try snapshot(unnamed)
        var isReached = false
        shop.beforeCall = { [unowned shop] _ in
          guard shop.calls.count == step else { return }
          try failOver()
          (isReached, shop.hasMasterChanged) = (true, true)
        }
        try shop.run("LOGOUTALL", "ann", "EXCEPT", ids[0])
        shop.beforeCall = nil
        #expect(try unnamed.run("GET", ids[1]).word == "nil", "step \(step)")
        #expect(try ids.map { try shop.run("GET", $0).word } == ["answer", "nil"], "step \(step)")
        guard isReached else { return #expect(step > 16) }
        _ = try unnamed.client.command([bytes("DEL")] + unnamed.allKeys())
      }
      Issue.record("the command has too many steps")
    }
  }

  @Test func retriesInReverseOrderDoNotSpareARevokedSession() async throws {
    try await withSessions { rig, unnamed in
      let (shop, id) = (try shop(rig), text(try unnamed.create("cart", "USER", "ann")))
      let failOver = try snapshot(unnamed)
      shop.isConfirming = false
      try shop.run("LOGOUTALL", "ann")
      let first = try #require(shop.last?.pendingRevocations)
      try shop.run("LOGOUTALL", "ann", "EXCEPT", id)
      let second = try #require(shop.last?.pendingRevocations)
      try failOver()
      #expect(try shop.run("GET", id).word == "answer")
      try retry(second + first, rig)
      #expect(try shop.run("GET", id).word == "nil")
    }
  }

  /// A failover loses the second logout, and with it the refused adoption.
  @Test func sparingASessionDoesNotUndoAnEarlierLogout() async throws {
    try await withSessions { rig, unnamed in
      let (shop, id) = (try shop(rig), text(try unnamed.create("cart", "USER", "ann")))
      try shop.run("LOGOUTALL", "ann")
      let failOver = try snapshot(unnamed)
      shop.isConfirming = false
      try shop.run("LOGOUTALL", "ann", "EXCEPT", id)
      let pending = try #require(shop.last?.pendingRevocations)
      #expect(try shop.run("GET", id).word == "nil")
      try failOver()
      try retry(pending, rig)
      #expect(try shop.run("GET", id).word == "nil")
    }
  }
}
