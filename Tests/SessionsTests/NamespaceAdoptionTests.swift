// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The rule: after the switch to a name, live sessions stay valid and revoked ones stay revoked.
@Suite(.needsRedis) struct NamespaceAdoptionTests {
  private struct Killed: Error {}

  /// An app at the moment of its switch. By default, that is after the test's unnamed sessions.
  private static func shop(_ rig: Rig, switchingIn seconds: Int = 3600) throws -> Runner {
    let runner = try rig.connect()
    runner.unixSeconds = Int64(time(nil) + seconds)
    runner.selector = "shop@\(runner.unixSeconds)"
    return runner
  }

  private static func words(_ line: String, id: String, user: String = "ann") -> [[UInt8]] {
    line.split(separator: " ").map { bytes(["$id": id, "$user": user][$0] ?? String($0)) }
  }

  private static func namedKey(_ id: String, _ runner: Runner) throws -> [UInt8] {
    runner.keys.session(try runner.stored(bytes(id)) + bytes(" shop"))
  }

  @Test(arguments: [
    "GET $id", "GET $id REASON", "SET $id cart VERSION 1", "TOUCH $id", "BIND $id NONE",
    "REGENERATE $id GRACE 600000", "LOGOUTALL ann EXCEPT $id",
  ])
  func theFirstUseMovesTheSession(_ line: String) async throws {
    try await withSessions(replaying: true) { rig, unnamed in
      let shop = try Self.shop(rig)
      let id = text(try unnamed.create("cart", "USER", "ann", "META", "phone"))
      let before = try unnamed.run("GET", id, "FULL")
      #expect(try shop.run(Self.words(line, id: id)).word == "answer")
      #expect(try shop.run("LIST", "ann").rows.count == 1)
      let after = try shop.run("GET", id, "FULL")
      #expect(!shop.scripts.contains("command"))
      for field in ["data", "version", "user", "created", "absolute", "meta"] {
        #expect(after[field] == before[field], "\(field)")
      }
      #expect(try unnamed.run("GET", id).word == "nil")
      #expect(try unnamed.run("STATS", "ACTIVE")["active"] == .integer(0))
      #expect(try unnamed.run("LOGOUTALL", "ann")["count"] == .integer(0))
      #expect(try shop.run("LOGOUTALL", "ann")["count"] == .integer(1))
    }
  }

  @Test func aRequestKeepsItsLockAndCompressedDataAcrossTheSwitch() async throws {
    try await withSessions { rig, unnamed in
      let (shop, data) = (try Self.shop(rig), String(repeating: "cart", count: 1000))
      let id = try unnamed.create(data)
      _ = try unnamed.redis(
        bytes("SETEX"), unnamed.keys.lock(unnamed.stored(id)), bytes(600), bytes("ab:1"))
      for _ in 0..<2 { #expect(try shop.run("GET", text(id))["data"].text == data) }
      #expect(try shop.run("SET", text(id), "new", "TOKEN", "ab:1") == .value(.integer(2)))
      #expect(try shop.run("GET", text(id))["data"].text == "new")
    }
  }

  @Test func aCommandFromJustBeforeTheSwitchFindsAnAdoptedSession() async throws {
    try await withSessions { rig, _ in
      let (slow, shop) = (try Self.shop(rig), try Self.shop(rig))
      slow.unixSeconds -= 1
      let id = text(try slow.create("cart", "USER", "ann"))
      #expect(try shop.run("GET", id).word == "answer")
      #expect(try slow.run("SET", id, "new") == .value(.integer(2)))
      #expect(try slow.run("GET", id)["data"].text == "new")
      #expect(try slow.run("DESTROY", id)["count"] == .integer(1))
      #expect(try shop.run("GET", id).word == "nil")
    }
  }

  @Test func adoptsOnlyEarlierSessionsAndOnlyFor30Days() async throws {
    try await withSessions { rig, unnamed in
      let shop = try Self.shop(rig)
      shop.unixSeconds -= 1
      let id = text(try shop.create("cart"))
      #expect(try Self.shop(rig, switchingIn: -3600).run("GET", id).word == "nil")
      shop.unixSeconds += 1 + 30 * 86_400
      #expect(try shop.run("GET", id).word == "nil")
      #expect(try unnamed.run("GET", id).word == "answer")
      shop.unixSeconds -= 1
      #expect(try shop.run("GET", id).word == "answer")
    }
  }

  @Test(arguments: ["DESTROY $id", "LOGOUTALL ann"], [false, true])
  func aLogoutOnEitherSideBlocksAdoption(_ line: String, isNamed: Bool) async throws {
    try await withSessions { rig, unnamed in
      let (shop, id) = (try Self.shop(rig), "the-digest-of-a-signed-cookie")
      let migration = Self.words("CREATE cart ID $id USER ann IFNOTREVOKED", id: id)
      #expect(try unnamed.run(migration).word == "answer")
      try (isNamed ? shop : unnamed).run(Self.words(line, id: id))
      #expect(try shop.run(migration).word != "answer")
      #expect(try shop.run("GET", id).word == "nil")
    }
  }

  /// Reading without the name afterward is what the other apps do, and the shop after a rollback.
  @Test(arguments: TestRun.seeds(1...8))
  func anAppAdoptsAndRevokesExactlyItsOwnSessions(seed: UInt64) async throws {
    try await withSessions(replaying: true) { rig, unnamed in
      var random = SeededGenerator(seed: seed)
      let shop = try Self.shop(rig)
      shop.selector = "shop@\(shop.unixSeconds),flask:new,flask:old"
      let metas = [#"{"app":"flask:new"}"#, #"{"app":"flask:old"}"#, "{}", #"{"app":"flask:ne"}"#]
      // The first seed's index has several pages.
      let ids = try (0..<(seed == 1 ? 240 : 12)).map {
        text(try unnamed.create("cart", "USER", "ann", "META", metas[$0 % 4]))
      }
      let handles = try ids.map { try #require(try unnamed.run("GET", $0, "FULL")["handle"].text) }
      let foreign = ids.indices.filter { $0 % 4 == 3 }
      for index in 0..<12 where Bool.random(using: &random) {
        #expect(try shop.run("GET", ids[index]).word == (index % 4 == 3 ? "nil" : "answer"))
      }
      switch seed % 4 {
      case 0: try shop.run("LOGOUTALL", "ann", "EXCEPT", ids[0])
      case 1:
        let count = Int64(ids.count - foreign.count)
        #expect(try shop.run("LOGOUTALL", "ann")["count"] == .integer(count))
      case 2: for id in ids { try shop.run("DESTROY", id) }
      default: for handle in handles { try shop.run("KILL", "ann", handle) }
      }
      func live(in app: Runner) throws -> [Int] {
        try ids.indices.filter { try app.run("GET", ids[$0]).word == "answer" }
      }
      #expect(try live(in: unnamed) == foreign)
      #expect(try live(in: shop) == (seed.isMultiple(of: 4) ? [0] : []))
    }
  }

  @Test func aLogoutWithoutLabelsSparesOtherApps() async throws {
    try await withSessions { rig, unnamed in
      let id = text(try unnamed.create("cart", "USER", "ann", "META", #"{"app":"blog"}"#))
      let shop = try Self.shop(rig)
      try shop.run("LOGOUTALL", "ann")
      #expect(try unnamed.run("GET", id).word == "answer")
      #expect(try shop.run("GET", id).word == "nil")
    }
  }

  /// Before each step, another host runs a command. The first host then continues or is killed.
  @Test(arguments: ["GET $id", "SET $id new", "DESTROY $id", "LOGOUTALL $user"], [false, true])
  func everyStepIsSafe(_ line: String, isKilled: Bool) async throws {
    try await withSessions { rig, unnamed in
      let (first, other) = (try Self.shop(rig), try Self.shop(rig))
      let expected = ["GET $id": "cart", "SET $id new": "new"][line]
      for step in 1...30 {
        let user = "user-\(step)"
        let id = text(try unnamed.create("cart", "USER", user))
        var isReached = false
        first.beforeCall = { [unowned first] _ in
          guard first.calls.count == step else { return }
          isReached = true
          #expect(try other.run(Self.words(line, id: id, user: user)).word == "answer")
          if isKilled { throw Killed() }
        }
        do {
          let reply = try first.run("GET", id)
          #expect(expected == nil || reply.word == "answer", "step \(step)")
        } catch is Killed {}
        guard isReached else { return #expect(step > 8) }
        #expect(try other.run("GET", id)["data"].text == expected, "step \(step)")
        #expect(try other.run("LIST", user).rows.count == (expected == nil ? 0 : 1), "step \(step)")
        #expect(try unnamed.run("GET", id).word == "nil", "step \(step)")
        // The session or its tombstone expires.
        _ = try other.redis(bytes("DEL"), Self.namedKey(id, other))
        #expect(try other.run("GET", id).word == "nil", "step \(step)")
      }
      Issue.record("the command has too many steps")
    }
  }

  /// Before each step, a host that has not switched writes, or another app tries to adopt.
  @Test(arguments: [false, true])
  func onlyOneAppHasTheSessionAtAnyStep(isOtherNamed: Bool) async throws {
    try await withSessions { rig, unnamed in
      let (shop, other) = (try Self.shop(rig), try Self.shop(rig))
      other.selector = isOtherNamed ? "blog@\(other.unixSeconds)" : nil
      var outcomes: Set<Bool> = []
      for step in 1...12 {
        let id = text(try unnamed.create("cart", "USER", "ann"))
        if !isOtherNamed { try other.run("GET", id) }
        var isWritten = false
        shop.beforeCall = { [unowned shop] _ in
          guard shop.calls.count == step else { return }
          let isRead = try other.run("GET", id).word == "answer"
          isWritten = try other.run("SET", id, "new").word == "answer"
          #expect(isRead == isWritten, "step \(step)")
        }
        let data = try shop.run("GET", id)["data"].text
        #expect(data == (isWritten ? (isOtherNamed ? nil : "new") : "cart"), "step \(step)")
        outcomes.insert(isWritten)
      }
      #expect(outcomes.count == 2)
    }
  }

  /// Before each step, a failover loses all of the command's writes.
  @Test(arguments: ["GET $id", "DESTROY $id"])
  func aFailoverAtAnyStepChangesNothing(_ line: String) async throws {
    try await withSessions { rig, unnamed in
      let shop = try Self.shop(rig)
      for step in 1...24 {
        let id = text(try unnamed.create("cart", "USER", "ann"))
        shop.beforeCall = { [unowned shop] _ in
          guard shop.calls.count == step else { return }
          _ = try unnamed.client.command([bytes("DEL")] + unnamed.allKeys())
          _ = try unnamed.create("cart", "ID", id, "USER", "ann")
          shop.hasMasterChanged = true
        }
        #expect(try shop.run(Self.words(line, id: id)).word == "answer", "step \(step)")
        shop.beforeCall = nil
        #expect(
          try shop.run("GET", id).word == (line == "GET $id" ? "answer" : "nil"), "step \(step)")
      }
    }
  }

  @Test(arguments: [true, false])
  func aRepeatedLogoutEndsASessionThatWasAdoptedAfterTheFailover(isNamed: Bool) async throws {
    try await withSessions { rig, unnamed in
      let shop = try isNamed ? Self.shop(rig) : rig.connect()
      _ = try shop.create("cart", "USER", "ann")
      shop.isConfirming = false
      try shop.run("LOGOUTALL", "ann")
      let pending = try #require(shop.last?.pendingRevocations.first)
      _ = try unnamed.client.command([bytes("DEL")] + unnamed.allKeys())
      let id = text(try unnamed.create("cart", "USER", "ann"))
      #expect(try shop.run("GET", id).word == "answer")
      try shop.run(.retry(pending, SessionContext(rig.configuration)))
      #expect(try shop.run("GET", id).word == "nil")
    }
  }

  @Test(arguments: [false, true])
  func aLoginOnASlowClockIsAdopted(regenerates: Bool) async throws {
    try await withSessions { rig, _ in
      let (slow, shop) = (try Self.shop(rig), try Self.shop(rig, switchingIn: -10))
      (slow.selector, slow.unixSeconds) = (shop.selector, shop.unixSeconds - 1)
      var id = text(try slow.create("cart"))
      if regenerates { id = try #require(try slow.run("REGENERATE", id, "USER", "ann")["id"].text) }
      #expect(try shop.run("GET", id)["data"].text == "cart")
    }
  }

  /// The logout runs before each step of the adoption, and after its last one.
  @Test func aLogoutOnASlowClockEndsAdoptedSessions() async throws {
    try await withSessions { rig, _ in
      let (slow, shop) = (try Self.shop(rig), try Self.shop(rig))
      (slow.selector, slow.unixSeconds) = (shop.selector, shop.unixSeconds - 1)
      for step in 1...24 {
        let id = text(try slow.create("cart", "USER", "user-\(step)"))
        var isLoggedOut = false
        shop.beforeCall = { [unowned shop] _ in
          guard shop.calls.count == step else { return }
          isLoggedOut = try slow.run("LOGOUTALL", "user-\(step)").word == "answer"
        }
        try shop.run("GET", id)
        shop.beforeCall = nil
        if !isLoggedOut {
          #expect(try slow.run("LOGOUTALL", "user-\(step)")["count"] == .integer(1))
        }
        #expect(try shop.run("GET", id).word == "nil", "step \(step)")
      }
      try slow.run("LOGOUTALL", "ann")
      let later = text(try slow.create("cart", "USER", "ann"))
      #expect(try shop.run("GET", later).word == "answer", "a later login is not affected")
    }
  }

  @Test(arguments: ["DESTROY $id", "LOGOUTALL ann"])
  func aPendingLogoutFromBeforeTheSwitchEndsTheAdoptedSession(_ line: String) async throws {
    try await withSessions { rig, unnamed in
      let (early, shop) = (try Self.shop(rig), try Self.shop(rig))
      early.unixSeconds -= 3600
      let id = text(try early.create("cart", "USER", "ann"))
      early.isConfirming = false
      try early.run(Self.words(line, id: id))
      let pending = try #require(early.last?.pendingRevocations)
      _ = try unnamed.client.command([bytes("DEL")] + unnamed.allKeys())
      _ = try unnamed.create("cart", "ID", id, "USER", "ann")
      #expect(try shop.run("GET", id).word == "answer")
      for revocation in pending {
        try shop.run(.retry(revocation, SessionContext(rig.configuration)))
      }
      #expect(try shop.run("GET", id).word == "nil")
    }
  }

  @Test func aLogoutDeletesKeysThatWereAttachedBeforeTheSwitch() async throws {
    try await withSessions { rig, unnamed in
      _ = try unnamed.redis(bytes("SETEX"), bytes("app:1"), bytes(600), bytes("cart"))
      try unnamed.run("ATTACH", "ann", "app:1")
      #expect(try Self.shop(rig, switchingIn: -10).run("LOGOUTALL", "ann")["count"] == .integer(0))
      #expect(try Self.shop(rig).run("LOGOUTALL", "ann")["count"] == .integer(1))
      #expect(try unnamed.redis(bytes("EXISTS"), bytes("app:1")) == .integer(0))
    }
  }

  @Test(arguments: [false, true], [0, 1])
  func aHandleFromBeforeTheSwitchStillKills(isAdopted: Bool, lagSeconds: Int64) async throws {
    try await withSessions { rig, unnamed in
      let (shop, killer) = (try Self.shop(rig), try Self.shop(rig))
      killer.unixSeconds -= lagSeconds
      let id = text(try unnamed.create("cart", "USER", "ann"))
      let handle = try #require(try unnamed.run("GET", id, "FULL")["handle"].text)
      if isAdopted { try shop.run("GET", id) }
      #expect(try killer.run("KILL", "ann", handle)["count"] == .integer(1))
      #expect(try shop.run("GET", id).word == "nil")
    }
  }

  @Test func killSparesAnUnnamedSessionFromAfterTheSwitch() async throws {
    try await withSessions { rig, unnamed in
      let shop = try Self.shop(rig, switchingIn: -10)
      let id = text(try unnamed.create("cart", "USER", "ann"))
      let handle = try #require(try unnamed.run("GET", id, "FULL")["handle"].text)
      #expect(try shop.run("KILL", "ann", handle)["count"] == .integer(0))
      #expect(try unnamed.run("KILL", "ann", handle)["count"] == .integer(1))
    }
  }

  @Test func anEarlierLogoutInTheNamespaceDoesNotBlockALaterLogin() async throws {
    try await withSessions { rig, unnamed in
      let shop = try Self.shop(rig)
      try shop.run("LOGOUTALL", "ann")
      let marker = shop.keys.logoutMarker(ofUser: bytes("__holdfast__:shop:ann"))
      #expect(try shop.redis(bytes("EXPIRE"), marker, bytes(29 * 86_400)) == .integer(1))
      #expect(try shop.run("GET", text(try unnamed.create("cart", "USER", "ann"))).word == "answer")
    }
  }

  @Test func aDriversMarkerUserHasNoEvent() {
    let events = RevocationEvents(SessionConfiguration())
    #expect(events.concerns(events.user(bytes("ann"), sparing: []), .unnamed))
    #expect(!events.concerns(events.user(bytes("holdfast-logout:1f"), sparing: []), .unnamed))
  }

  @Test func worksInKeyFormat1() async throws {
    try await withSessions { rig, setup in
      _ = try setup.redis(bytes("SETEX"), setup.keys.layout, bytes(600), bytes("former"))
      let id = text(try rig.connect().create("cart", "USER", "ann"))
      #expect(try Self.shop(rig).run("GET", id)["data"].text == "cart")
      _ = try setup.redis(bytes("DEL"), setup.keys.layout)
      #expect(try Self.shop(rig).run("STATS", "ACTIVE")["layout"].text == "former")
      try rig.connect().run("SWEEP", "UPGRADE", "RATE", "1000000")
      #expect(try Self.shop(rig).run("LIST", "ann").rows.count == 1)
    }
  }

  @Test func aPendingLogoutBlocksAnAdoptionThatAFailoverHasLost() async throws {
    try await withSessions { rig, unnamed in
      let (shop, id) = (try Self.shop(rig), "a-session-that-was-adopted")
      _ = try shop.create("cart", "ID", id)
      shop.isConfirming = false
      try shop.run("DESTROY", id)
      let pending = try #require(shop.last?.pendingRevocations.first)
      _ = try shop.redis(bytes("DEL"), Self.namedKey(id, shop))
      _ = try unnamed.create("cart", "ID", id)
      try shop.run(.retry(pending, SessionContext(rig.configuration)))
      #expect(try shop.run("GET", id).word == "nil")
    }
  }
}
