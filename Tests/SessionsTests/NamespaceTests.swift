// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The rule: an app gets the same replies as if no other app used its Redis.
@Suite(.needsRedis) struct NamespaceTests {
  private static let apps: [String?] = [nil, "shop", "shop.eu"]
  private static let users = ["1", "1", "__holdfast__:shop:1", "__holdfast__::1"]
  private static let commands = [
    "CREATE $data ID $id", "CREATE $data ID $id USER $user LOGIN", "GET $id REASON", "GET $id",
    "CREATE $data ID $id USER $user LIMIT 1 EVICT", "CREATE $data ID $id USER $user LIMIT 2 REJECT",
    "CREATE $data ID $id USER $user IFNOTREVOKED", "SET $id $data", "DESTROY $id", "LIST $user",
    "REGENERATE $id ID $id GRACE 600000", "REGENERATE $id ID $id USER $user", "LOGOUTALL $user",
    "LOGOUTALL $user EXCEPT $id", "LOGIN $user FAIL", "STATS ACTIVE", "STATS USER $user",
  ]

  /// The parts of a reply that depend on neither the clock nor handles.
  private static func outcome(_ reply: SessionReply) -> [RESPValue] {
    let fields = ["id", "data", "version", "user", "count", "fail", "ok", "active", "sessions"]
    let counts = [reply.rows.count, reply["evicted"].elements?.count ?? 0]
    return [.text(reply.word)] + fields.map { reply[$0] } + counts.map { .integer(Int64($0)) }
  }

  @Test(arguments: TestRun.seeds([1, 2]))
  func appsBehaveAsIfEachHadItsOwnRedis(seed: UInt64) async throws {
    try await withSessions({ $0.idStorage = seed % 2 == 0 ? .plain : .hashed }) { rig, shared in
      var random = SeededGenerator(seed: seed)
      let separate = try Self.apps.indices.map { app in
        let runner = try rig.connect()
        runner.configuration.prefix += "alone\(app):"
        try runner.warmUp()
        return runner
      }
      var reads = 0
      for step in 0..<900 {
        let template = try #require(Self.commands.randomElement(using: &random))
        let words: [String] = template.split(separator: " ").map { word in
          switch word {
          case "$id": "a-session-of-number-\(step / 20 + Int.random(in: 0...2, using: &random))"
          case "$user": Self.users.randomElement(using: &random) ?? ""
          case "$data": "\(step)"
          default: String(word)
          }
        }
        let app = Int.random(in: Self.apps.indices, using: &random)
        shared.selector = Self.apps[app]
        let replies = try [shared, separate[app]].map { try $0.run(words.map { bytes($0) }) }
        try #require(Self.outcome(replies[0]) == Self.outcome(replies[1]), "step \(step): \(words)")
        if replies[0]["data"] != .null { reads += 1 }
      }
      #expect(reads > 5)
    }
  }

  @Test(arguments: ["", "-", "a b", "a{b}", "a:b", "ü", "a@1", "a,b"])
  func rejectsInvalidNames(_ text: String) { #expect(Namespace(text.utf8) == nil) }

  @Test(arguments: ["shop@1767225600", "shop@1,flask:1"])
  func aSwitchTimeIsRefusedWithTheUpgradeStep(_ selector: String) async throws {
    try await withSessions { _, app in
      app.selector = selector
      guard case .error(let error) = try app.run("LIST", "ann") else {
        throw LabError.failed("the command was accepted")
      }
      #expect(error.hasPrefix("ERR") && error.contains("remove the driver's namespace_since"))
    }
  }

  @Test func aPostponedCommandWithASwitchTimeRunsInItsNamespace() {
    let user = bytes("__holdfast__:shop@1,flask 1:a: b")
    let words = SessionRequest.rebuild(.logoutAll, storedUser: user, [])
    #expect(words.map { text($0) } == ["SESSION.IN", "shop", "SESSION.LOGOUTALL", "a: b"])
  }

  @Test func aDriversMarkerUserHasNoEvent() {
    let events = RevocationEvents(SessionConfiguration())
    #expect(events.concerns(events.user(bytes("ann"), sparing: []), .unnamed))
    #expect(!events.concerns(events.user(bytes("holdfast-logout:1f"), sparing: []), .unnamed))
  }

  /// In a namespace, 1.3 stored the spared session's handle in the logout marker.
  @Test func aRetryDoesNotUndoALaterLogoutIfTheMarkerHasAHandle() async throws {
    try await withSessions { rig, shop in
      (shop.selector, shop.isConfirming) = ("shop", false)
      _ = try shop.create("a", "USER", "ann")
      try shop.run("LOGOUTALL", "ann")
      let pending = try #require(shop.last?.pendingRevocations.first)
      let between = try shop.create("b", "USER", "ann")
      let user = bytes("__holdfast__:shop:ann")
      // Without an index, only the epoch revokes the session.
      _ = try shop.redis(bytes("DEL"), shop.keys.index(ofUser: user))
      try shop.run("LOGOUTALL", "ann")
      let handle = bytes(String(repeating: "a", count: 24))
      _ = try shop.redis(bytes("SETEX"), shop.keys.logoutMarker(ofUser: user), bytes(600), handle)
      try shop.run(.retry(pending, SessionContext(rig.configuration)))
      #expect(try shop.run("GET", text(between)).word == "nil")
    }
  }

  @Test(arguments: ["__holdfast__::admin", "__holdfast__:shop:admin"])
  func anEarlierReleasesUserDoesNotBecomeAnother(_ user: String) {
    #expect(Namespace.unnamed.user(stored: bytes(user)) == bytes(user))
  }

  @Test func administrationCoversAllNamespaces() async throws {
    try await withSessions { rig, administrator in
      let shop = try rig.connect()
      shop.selector = "shop"
      let id = text(try shop.create("cart", "USER", "1"))
      _ = try administrator.create("{}")
      #expect(try shop.run("STATS", "DURATION")["count"] == .integer(1))
      let totals = try administrator.run("STATS", "ACTIVE", "ALL")
      #expect(totals["active"] == .integer(2))
      #expect(totals["namespaces"].dictionary == ["shop": .integer(1)])

      let key = try #require(EncryptionKeys.Key(hexadecimal: String(repeating: "a", count: 64)))
      for runner in [shop, administrator] { runner.configuration.encryptionKeys = .init([key]) }
      #expect(try administrator.run("SWEEP", "REKEY")["rewritten"] == .integer(2))
      for command in [["LOGOUTALL", "*"], ["SWEEP"], ["STATS", "ACTIVE", "ALL"]] {
        #expect(try shop.run(command.map { bytes($0) }).word == "ERR")
      }
      #expect(try shop.run("GET", id)["data"].text == "cart")

      #expect(try administrator.run("LOGOUTALL", "*")["count"] == .integer(2))
      #expect(try shop.run("GET", id).word == "nil")
      #expect(try shop.run("STATS", "ACTIVE")["active"] == .integer(0))
    }
  }
}
