// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Keys of earlier versions have no braces. They keep that spelling while such a daemon may run,
/// and are moved afterwards; nobody is logged out.
@Suite(.needsRedis) struct LayoutTests {
  private static func set(_ layout: KeyLayout?, _ runner: Runner) throws {
    _ = try runner.redis(bytes("DEL"), runner.keys.layout)
    guard let layout else { return }
    _ = try runner.redis(bytes("SETEX"), runner.keys.layout, bytes(600), bytes(layout.rawValue))
  }

  /// The test's keys without their prefix, with `h` for a stored id.
  private static func names(_ runner: Runner) throws -> Set<String> {
    let names = try runner.allKeys().map { text(Array($0.dropFirst(runner.keys.prefix.count))) }
    return Set(
      names.map { $0.replacing(/[0-9a-f]{64}/, with: "h") }.filter { !$0.hasPrefix("once") })
  }

  /// A session of the user `u` with a lock, as an earlier version has left them.
  private func withFormer(
    _ body: @Sendable (Rig, Runner, _ id: String) throws -> Void
  ) async throws {
    try await withSessions { rig, runner in
      try Self.set(.former, runner)
      let id = try rig.connect().create("a", "USER", "u")
      let lock = runner.keys.legacyLock(try runner.stored(id))
      _ = try runner.redis(bytes("SETEX"), lock, bytes(600), bytes("ab:1"))
      try Self.set(nil, runner)
      try body(rig, try rig.connect(), text(id))
    }
  }

  private static let former: Set = [
    "session:h", "lock:session:h", "user:u:sessions", "user:u:epoch", "sessions:active",
  ]
  private static let braced: Set = [
    "session:{h}", "lock:session:{h}", "user:{u}:sessions", "user:{u}:epoch", "sessions:active",
  ]

  /// It has the same name in both key formats.
  private static let logoutMarker = "user:{u}:revoked"

  @Test func redisWithoutSessionsUsesHashTags() async throws {
    try await withSessions { rig, runner in
      try Self.set(nil, runner)
      let host = try rig.connect()
      let id = try host.create("a", "USER", "u")
      #expect(try Self.names(host) == Self.braced.subtracting(["lock:session:{h}"]))
      #expect(try host.run("STATS", "ACTIVE")["layout"] == .text("braces"))
      try host.run([bytes("GET"), id])
      #expect(host.scripts.isEmpty)
    }
  }

  @Test func legacySessionsKeepTheirKeyFormatUntilUpgrade() async throws {
    try await withFormer { _, host, id in
      #expect(try host.run("GET", id)["data"] == .text("a"))
      #expect(try host.run("SET", id, "b", "TOKEN", "ab:1") == .value(.integer(2)))
      let new = text(try host.run("REGENERATE", id).id)
      _ = try host.create("c", "USER", "u")
      #expect(try host.run("LOGOUTALL", "u", "EXCEPT", new)["count"] == .integer(1))
      #expect(try Self.names(host) == Self.former.union([Self.logoutMarker]))
      #expect(try host.run("STATS", "ACTIVE")["layout"] == .text("former"))

      #expect(try host.run("SWEEP", "UPGRADE")["moved"] == .integer(7))
      #expect(try Self.names(host) == Self.braced.union([Self.logoutMarker]))
      #expect(try host.run("STATS", "ACTIVE")["layout"] == .text("braces"))
      #expect(try host.run("SET", id, "d", "TOKEN", "ab:1") == .value(.integer(3)))
      #expect(try host.run("LIST", "u").rows.count == 1)
    }
  }

  /// Redis may have evicted the sessions that it is asked about.
  @Test func keepsLegacyKeyFormatIfSampledSessionsWereEvicted() async throws {
    try await withFormer { _, host, id in
      let evicted = (1...40).flatMap { [bytes($0 % 2 == 0 ? 1 : 1 << 50), bytes("evicted\($0)")] }
      _ = try host.client.command([bytes("ZADD"), host.keys.active] + evicted)
      #expect(try host.run("STATS", "ACTIVE")["layout"] == .text("former"))
      #expect(try host.run("GET", id).word == "answer")
    }
  }

  @Test func aKeyIsMovedOnItsFirstUse() async throws {
    try await withFormer { _, host, id in
      try Self.set(.moving, host)
      #expect(try host.run("SET", id, "b", "TOKEN", "ab:1") == .value(.integer(2)))
      #expect(try host.run("LIST", "u").rows.count == 1)
      #expect(try Self.names(host) == Self.braced)
    }
  }

  @Test(arguments: ["GET ID", "SET ID b", "REGENERATE ID", "LOGOUTALL u EXCEPT ID"], 1...6)
  func anUpgradeMayComeInTheMiddleOfACommand(line: String, step: Int) async throws {
    try await withFormer { rig, host, id in
      let other = try rig.connect()
      host.beforeCall = { _ in if host.calls.count == step { try other.run("SWEEP", "UPGRADE") } }
      let words = line.split(separator: " ").map { bytes($0 == "ID" ? id : String($0)) }
      #expect(try host.run(words).word == "answer")
      try other.run("SWEEP", "UPGRADE")
      #expect(try other.run("GET", id).word == "answer")
      #expect(try other.run("LIST", "u").rows.count == 1)
      let markers = line.hasPrefix("LOGOUTALL") ? [Self.logoutMarker] : []
      #expect(try Self.names(host) == Self.braced.union(markers))
    }
  }

  @Test func anAppsKeysOfTheSameNamesStay() async throws {
    try await withFormer { _, host, _ in
      let own: Set = ["session:flask", "user:7:epoch", "user:7:sessions", "lock:session:x"]
      for name in own {
        _ = try host.redis(bytes("SETEX"), host.keys.prefix + bytes(name), bytes(600), bytes("x"))
      }
      try host.run("SWEEP", "UPGRADE")
      #expect(try Self.names(host) == Self.braced.union(own))
    }
  }

  /// Its former keys are spelt like the present ones of the user `u`.
  @Test func userIDInBracesDoesNotCollideWithHashTag() async throws {
    try await withFormer { _, host, id in
      _ = try host.create("b", "USER", "{u}")
      try Self.set(.moving, host)
      #expect(try host.run("GET", id).word == "answer")
      try host.run("LOGOUTALL", "{u}")
      #expect(try host.run("GET", id).word == "answer")
    }
  }

  /// An earlier daemon has run on after the upgrade, and made a session that no logout could reach.
  @Test func aSecondUpgradeBringsNoSessionBack() async throws {
    try await withFormer { _, host, id in
      try Self.set(.braces, host)
      try host.run("LOGOUTALL", "u")
      #expect(try host.run("SWEEP", "UPGRADE")["moved"] == .integer(0))
      #expect(try host.run("GET", id).word == "nil")
    }
  }

  @Test func unreplicatedUpgradeStaysInProgress() async throws {
    try await withFormer { _, host, id in
      host.isConfirming = false
      let reply = try host.run("SWEEP", "UPGRADE")
      #expect(reply.word == "UNREPLICATED")
      #expect(try host.run("STATS", "ACTIVE")["layout"] == .text("moving"))
      #expect(try host.run("GET", id).word == "answer")
    }
  }
}
