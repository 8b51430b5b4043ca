// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

extension Runner {
  /// Gives the test's keys the names of key format 1, and removes the layout.
  func revertToFormat1() throws {
    for key in try allKeys() {
      let name = text(Array(key.dropFirst(keys.prefix.count)))
      let isRenamed =
        name.hasPrefix("session:{") || name.hasPrefix("lock:session:{")
        || name.hasPrefix("user:{") && (name.hasSuffix("}:sessions") || name.hasSuffix("}:epoch"))
      guard isRenamed else { continue }
      let former = keys.prefix + bytes(name.filter { $0 != "{" && $0 != "}" })
      _ = try redis(bytes("RENAME"), key, former)
    }
    _ = try redis(bytes("DEL"), keys.layout)
  }

  /// Runs the daemon's check of a new master.
  @discardableResult
  func convertKeys() throws -> SessionReply {
    try run(.convertingKeys(SessionContext(configuration)))
  }
}

/// The conversion of key format 1, which logs no user out and undoes no logout.
@Suite(.needsRedis) struct LayoutTests {
  private static func set(_ layout: KeyLayout, _ runner: Runner) throws {
    _ = try runner.redis(bytes("SETEX"), runner.keys.layout, bytes(600), bytes(layout.rawValue))
  }

  private static func layout(_ runner: Runner) throws -> String? {
    try runner.redis(bytes("GET"), runner.keys.layout).text
  }

  /// The test's keys without their prefix, with `h` for a stored id.
  private static func names(_ runner: Runner) throws -> Set<String> {
    let names = try runner.allKeys().map { text(Array($0.dropFirst(runner.keys.prefix.count))) }
    return Set(
      names.map { $0.replacing(/[0-9a-f]{64}/, with: "h") }.filter { !$0.hasPrefix("once") })
  }

  /// A session of the user `u` with a lock, in key format 1.
  private func withFormer(_ body: @Sendable (Runner, _ id: String) throws -> Void) async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("a", "USER", "u")
      let lock = runner.keys.lock(try runner.stored(id))
      _ = try runner.redis(bytes("SETEX"), lock, bytes(600), bytes("ab:1"))
      try runner.revertToFormat1()
      try body(try rig.connect(), text(id))
    }
  }

  private static let braced: Set = [
    "session:{h}", "lock:session:{h}", "user:{u}:sessions", "user:{u}:epoch", "sessions:active",
  ]

  @Test(arguments: [0, 1])
  func format2NeedsNoScanAndNoReplica(sessions: Int) async throws {
    try await withSessions { _, host in
      for _ in 0..<sessions { _ = try host.create("a") }
      try host.convertKeys()
      #expect(host.scripts == ["layout"] && host.calls.count == 2 && host.confirmations == 0)
      #expect(try Self.layout(host) == "braces")
      try host.convertKeys()
      #expect(host.calls.map(\.isWrite) == [false])
    }
  }

  @Test(arguments: [nil, KeyLayout.former, .moving])
  func renamesEveryKindOfKey(layout: KeyLayout?) async throws {
    try await withFormer { host, id in
      if let layout { try Self.set(layout, host) }
      #expect(try host.run("SWEEP", "UPGRADE", "RATE", "1000000")["moved"] == .integer(4))
      #expect(try Self.names(host) == Self.braced && Self.layout(host) == "braces")
      #expect(try host.run("SET", id, "b", "TOKEN", "ab:1") == .value(.integer(2)))
      #expect(try host.run("LIST", "u").rows.count == 1)
    }
  }

  /// Redis may have evicted the sessions that it is asked about.
  @Test func detectsFormat1IfSampledSessionsWereEvicted() async throws {
    try await withFormer { host, id in
      let evicted = (1...40).flatMap { [bytes($0 % 2 == 0 ? 1 : 1 << 50), bytes("evicted\($0)")] }
      _ = try host.client.command([bytes("ZADD"), host.keys.active] + evicted)
      try host.convertKeys()
      #expect(try host.run("GET", id).word == "answer")
    }
  }

  @Test func detectsFormat1InANamespace() async throws {
    try await withSessions { _, shop in
      shop.selector = "shop"
      let id = text(try shop.create("cart", "USER", "ann"))
      try shop.revertToFormat1()
      try shop.convertKeys()
      #expect(try shop.run("GET", id)["data"].text == "cart")
    }
  }

  @Test func anAppsKeysOfTheSameNamesStay() async throws {
    try await withFormer { host, _ in
      let own: Set = ["session:flask", "user:7:epoch", "user:7:sessions", "lock:session:x"]
      for name in own {
        _ = try host.redis(bytes("SETEX"), host.keys.prefix + bytes(name), bytes(600), bytes("x"))
      }
      try host.convertKeys()
      #expect(try Self.names(host) == Self.braced.union(own))
    }
  }

  /// A holder of the new id's lock takes precedence.
  @Test(arguments: [false, true])
  func aLockUnderThePreviousIDMovesToTheSession(isLocked: Bool) async throws {
    try await withFormer { host, id in
      let stored = try host.stored(bytes(id))
      let session = host.keys.prefix + bytes("session:") + stored
      _ = try host.redis(bytes("HSET"), session, bytes("former"), bytes("before"))
      _ = try host.redis(
        bytes("SETEX"), host.keys.legacyLock(bytes("before")), bytes(600), bytes("cd:2"))
      if !isLocked { _ = try host.redis(bytes("DEL"), host.keys.legacyLock(stored)) }
      try host.convertKeys()
      let words = try ["ab:1", "cd:2"].map { try host.run("SET", id, "b", "TOKEN", $0).word }
      #expect(words == (isLocked ? ["answer", "LOCKLOST"] : ["LOCKLOST", "answer"]))
      let redirect = bytes("moved-until:0:") + host.keys.legacyLock(stored)
      let left = try host.redis(bytes("GET"), host.keys.lock(bytes("before"))).bulk
      #expect(left == (isLocked ? bytes("cd:2") : redirect))
    }
  }

  /// An old daemon has kept running after a conversion, and made a session that no logout reaches.
  @Test func aSecondConversionBringsNoSessionBack() async throws {
    try await withFormer { host, id in
      try Self.set(.braces, host)
      try host.run("LOGOUTALL", "u")
      #expect(try host.convertKeys()["moved"] == .integer(0))
      #expect(try host.run("GET", id).word == "nil")
    }
  }

  @Test func anUnreplicatedConversionStaysInProgress() async throws {
    try await withFormer { host, _ in
      host.isConfirming = false
      let reply = try host.convertKeys()
      #expect(reply.word == "UNREPLICATED")
      #expect(try Self.layout(host) == "moving")
    }
  }

  private static let workload = [
    "CREATE d ID $id", "CREATE d ID $id USER $user", "CREATE d ID $id USER $user",
    "REGENERATE $id ID $id GRACE 600000", "REGENERATE $id ID $id USER $user", "SET $id e",
    "DESTROY $id", "LOGOUTALL $user", "LOGOUTALL $user EXCEPT $id",
  ]

  /// Returns a function that undoes all later writes, as a failover to a stale replica does.
  private static func snapshot(_ runner: Runner) throws -> () throws -> Void {
    let names = try runner.allKeys() + [runner.keys.layout]
    let dumps = try names.map { ($0, try runner.redis(bytes("DUMP"), $0).bulk) }
    return {
      _ = try runner.client.command([bytes("DEL"), runner.keys.layout] + runner.allKeys())
      for case (let key, let dump?) in dumps {
        _ = try runner.redis(bytes("RESTORE"), key, bytes(600_000), dump)
      }
    }
  }

  /// Before any call, a failover may lose writes, the daemon may die, or another one may convert.
  @Test(arguments: TestRun.seeds(1...6))
  func interruptedConversionsKeepEverySessionAndLogout(seed: UInt64) async throws {
    try await withSessions { rig, app in
      var random = SeededGenerator(seed: seed)
      let (ids, users) = ((0..<30).map { "a-session-of-number-\($0)" }, ["ann", "a:b", "7"])
      app.selector = seed % 2 == 0 ? "shop" : nil
      for _ in 0..<80 {
        let template = try #require(Self.workload.randomElement(using: &random))
        let words: [String] = template.split(separator: " ").map { word in
          let choices = word == "$id" ? ids : word == "$user" ? users : [String(word)]
          return choices.randomElement(using: &random) ?? ""
        }
        try app.run(words.map { bytes($0) })
      }
      _ = try app.create("live")
      func view() throws -> [RESPValue] {
        let sessions = try ids.map { try app.run("GET", $0, "NOTOUCH", "FULL") }
        let lists = try users.flatMap { try app.run("LIST", $0).rows }
        return sessions.flatMap { [$0["data"], $0["user"]] } + lists.compactMap { $0["handle"] }
      }
      let (expected, names) = (try view(), Set(try app.allKeys()))
      try app.revertToFormat1()
      #expect(try view() != expected)

      let (host, other) = (try rig.connect(), try rig.connect())
      var (replicas, faults) = ([try Self.snapshot(other)], 0)
      host.beforeCall = { [unowned host] _ in
        guard faults < 8, Int.random(in: 0..<3, using: &random) == 0 else { return }
        faults += 1
        switch Int.random(in: 0..<8, using: &random) {
        case 0..<3: replicas.append(try Self.snapshot(other))
        case 3..<6:
          try replicas.randomElement(using: &random)?()
          host.hasMasterChanged = true
        case 6: host.hasNoMaster = true
        default: try other.convertKeys()
        }
      }
      for _ in 0...8 {
        host.hasNoMaster = false
        if try host.convertKeys().word == "answer" { break }
        // Other hosts trust the layout, so it must never be ahead of the keys.
        if try Self.layout(other) == "braces" { #expect(try view() == expected) }
      }
      #expect(try Self.layout(other) == "braces" && Set(other.allKeys()) == names)
      #expect(try view() == expected)
    }
  }
}
