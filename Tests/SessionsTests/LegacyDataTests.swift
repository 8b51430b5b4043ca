// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Data in key format 1: attached keys in the session index, and data that looks encrypted.
/// `Tests/Integration/Compatibility/stored` loads recorded data of each release.
@Suite(.needsRedis) struct LegacyDataTests {
  /// How a Redis with data in key format 1 can look to this daemon.
  enum Situation: CaseIterable {
    /// The conversion has renamed the indexes.
    case upgraded
    /// Redis had no native session, so the daemon chose hash tags and renamed nothing.
    case stranded
  }

  private static func legacyIndex(_ runner: Runner, user: String = "u") -> [UInt8] {
    runner.keys.prefix + bytes("user:\(user):sessions")
  }

  private static func frameworkKey(_ runner: Runner, _ name: String) throws -> [UInt8] {
    let key = runner.keys.prefix + bytes("fw:\(name)")
    _ = try runner.redis(bytes("SETEX"), key, bytes(1000), bytes("x"))
    return key
  }

  private static func existing(_ keys: [[UInt8]], _ runner: Runner) throws -> Int64? {
    try runner.client.command([bytes("EXISTS")] + keys).integerValue
  }

  /// Gives user `u` native sessions (unless stranded) and attached keys that sort after them.
  private func withAttached(
    _ situation: Situation, keys count: Int = 1, sessions: Int = 1,
    _ body: @Sendable (Runner, _ keys: [[UInt8]], _ sessions: Int) throws -> Void
  ) async throws {
    try await withSessions { rig, runner in
      let (old, sessions) = (try rig.connect(), situation == .stranded ? 0 : sessions)
      for _ in 0..<sessions { _ = try old.create("d", "USER", "u") }
      try runner.revertToFormat1()
      let keys = try (0..<count).map { try Self.frameworkKey(runner, "\($0)") }
      let entries = keys.flatMap { [bytes(1 << 45), bytes("k1:") + $0] }
      _ = try runner.client.command([bytes("ZADD"), Self.legacyIndex(runner)] + entries)
      _ = try runner.redis(bytes("EXPIRE"), Self.legacyIndex(runner), bytes(1000))
      try runner.convertKeys()
      try body(try rig.connect(), keys, sessions)
    }
  }

  @Test(arguments: Situation.allCases)
  func anAttachedKeyIsListedOnceAndCanBeKilled(situation: Situation) async throws {
    try await withAttached(situation, keys: 2) { host, keys, sessions in
      try host.run([bytes("ATTACH"), bytes("u"), keys[1]])
      let rows = try host.run("LIST", "u").rows
      #expect(rows.count == sessions + 2)
      let handle = IndexMember.handle(of: bytes("k1:") + keys[0])
      #expect(rows.first { $0["handle"] == .text(handle) }?["created"] == .null)
      #expect(try host.run("KILL", "u", handle)["count"] == .integer(1))
      #expect(try keys.map { try Self.existing([$0], host) } == [0, 1])
    }
  }

  @Test(arguments: Situation.allCases)
  func cursorsReachEveryAttachedKey(situation: Situation) async throws {
    try await withAttached(situation, keys: 7) { host, _, sessions in
      var (cursor, handles) = ("0", [String?]())
      for _ in 0..<10 {
        let page = try host.run("LIST", "u", "COUNT", "3", "CURSOR", cursor)
        guard case .rows(let next, let rows) = page else { throw LabError.failed(page.word) }
        #expect(rows.count <= 3)
        handles += rows.map { $0[0].value.text }
        cursor = next
        if cursor == "0" { break }
      }
      #expect(handles.count == sessions + 7 && Set(handles).count == handles.count)
    }
  }

  @Test(arguments: Situation.allCases, [1, 150])
  func aLogoutDeletesAllButTheSparedKey(situation: Situation, count: Int) async throws {
    try await withAttached(situation, keys: count + 1, sessions: count) { host, keys, sessions in
      let reply = try host.run(["LOGOUTALL", "u", "EXCEPT", "KEY"].map { bytes($0) } + [keys[0]])
      #expect(reply["count"] == .integer(Int64(sessions + count)))
      #expect(try Self.existing(keys, host) == 1 && Self.existing([keys[0]], host) == 1)
    }
  }

  @Test(arguments: Situation.allCases)
  func aLogoutOfEverybodyDeletesAttachedKeys(situation: Situation) async throws {
    try await withAttached(situation, keys: 300) { host, keys, sessions in
      let reply = try host.run("LOGOUTALL", "*")
      #expect(reply["count"] == .integer(Int64(sessions + 300)))
      #expect(try Self.existing(keys, host) == 0)
    }
  }

  @Test(arguments: [1, 150])
  func attachedKeysDoNotCountTowardALimit(count: Int) async throws {
    try await withAttached(.upgraded, keys: count) { host, keys, _ in
      let login = ["CREATE", "d", "USER", "u", "LIMIT", "2"].map { bytes($0) }
      let second = try host.run(login + [bytes("REJECT")])
      #expect(second.word == "answer")
      #expect(try host.run(login + [bytes("REJECT")]).word == "SESSIONLIMIT")
      #expect(try host.run(login + [bytes("EVICT")])["evicted"].elements?.count == 1)
      #expect(try Self.existing(keys, host) == Int64(count))
    }
  }

  /// A framework may reuse a key for another user's session.
  @Test(arguments: Situation.allCases, [false, true])
  func aKilledKeyLeavesEveryIndex(situation: Situation, isLegacy: Bool) async throws {
    try await withAttached(situation) { host, keys, _ in
      let name = isLegacy ? "0" : "new"
      let key = try Self.frameworkKey(host, name)
      try host.run([bytes("ATTACH"), bytes("u"), key])
      let handle = IndexMember.handle(of: bytes("k1:") + key)
      #expect(try host.run("KILL", "u", handle)["count"] == .integer(1))
      try host.run([bytes("ATTACH"), bytes("v"), Self.frameworkKey(host, name)])
      try host.run("LOGOUTALL", "u")
      #expect(try Self.existing([key], host) == 1)
    }
  }

  /// More attached keys than one script may read.
  @Test func noSessionIsEvictedForAttachedKeys() async throws {
    try await withAttached(.upgraded, keys: 2010) { host, _, _ in
      let login = ["CREATE", "d", "USER", "u", "LIMIT", "5"].map { bytes($0) }
      let rejecting = try host.run(login + [bytes("REJECT")])
      let evicting = try host.run(login + [bytes("EVICT")])
      #expect(rejecting.word == "answer")
      #expect(evicting["evicted"].elements?.count == 0)
    }
  }

  @Test func otherKeysWithAnIndexNameAreLeftAlone() async throws {
    try await withAttached(.upgraded) { host, keys, _ in
      let foreign = Self.legacyIndex(host, user: "app")
      _ = try host.redis(bytes("SETEX"), foreign, bytes(600), bytes("x"))
      // Without a hash tag, the index of `{u}` has the name of the present index of `u`.
      for user in ["app", "{u}"] {
        #expect(try host.run("LIST", user) == .rows(cursor: "0", []))
        #expect(try host.run("LOGOUTALL", user)["count"] == .integer(0))
      }
      #expect(try Self.existing(keys + [foreign], host) == 2)
      #expect(try host.run("LOGOUTALL", "*").word == "answer")
      #expect(try Self.existing([foreign], host) == 1)
    }
  }

  /// The state file names an attached key only by its handle, and a failover restored the key.
  @Test(arguments: Situation.allCases, ["LOGOUTALL", "KILL"])
  func aPendingRevocationSurvivesARestart(situation: Situation, command: String) async throws {
    try await withAttached(situation) { host, keys, _ in
      let key = try Self.frameworkKey(host, "new")
      try host.run([bytes("ATTACH"), bytes("u"), key])
      for victim in [keys[0], key] {
        let backup = try host.allKeys().map { ($0, try host.redis(bytes("DUMP"), $0).bulk ?? []) }
        let handle = command == "KILL" ? [IndexMember.handle(of: bytes("k1:") + victim)] : []
        host.isConfirming = false
        try host.run(([command, "u"] + handle).map { bytes($0) })
        let saved = try #require(host.last?.pendingRevocations.first).withoutIDs
        for (name, value) in backup {
          _ = try host.redis(bytes("RESTORE"), name, bytes(600_000), value, bytes("REPLACE"))
        }
        let later = try Self.frameworkKey(host, "later")
        try host.run([bytes("ATTACH"), bytes("u"), later])
        #expect(saved.isRetryable)
        try host.run(.retry(saved, SessionContext(host.configuration)))
        #expect(try [victim, later].map { try Self.existing([$0], host) } == [0, 1])
        if command == "LOGOUTALL" { return #expect(try Self.existing([key], host) == 0) }
      }
    }
  }

  @Test(arguments: [0, 31], [false, true])
  func shortDataWithTheEncryptionMarkIsReadAsIs(padding: Int, hasKey: Bool) async throws {
    let key = try #require(EncryptionKeys.Key(hexadecimal: String(repeating: "a", count: 64)))
    try await withSessions({ $0.encryptionKeys = EncryptionKeys(hasKey ? [key] : []) }) { _, host in
      let (id, data) = (
        try host.create("a"), EncryptionKeys.mark + repeatElement(7, count: padding)
      )
      _ = try host.redis(bytes("HSET"), host.sessionKey(id), bytes("data"), data)
      #expect(try host.run([bytes("GET"), id])["data"] == .bulk(data))
      let rekey = ["SWEEP", "REKEY"] + (hasKey ? [] : ["PLAIN"]) + ["RATE", "1000000"]
      #expect(try host.run(rekey.map { bytes($0) })["unreadable"] == .integer(0))
      #expect(try host.run([bytes("GET"), id])["data"] == .bulk(data))
    }
  }
}
