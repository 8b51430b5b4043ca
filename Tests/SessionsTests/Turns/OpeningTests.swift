// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing

@testable import Sessions

/// An opening against a model of its session, while saves, a login and failovers interleave with
/// its reads and its wait.
struct OpeningTests {
  private static let id = String(repeating: "ab", count: 32)

  private struct World {
    var random: SeededGenerator
    var now: Int64 = 0
    var masterChangeCount = 0
    var version: Int64 = 1
    /// When a login replaced the id, and the version that the old id had last.
    var replaced: (milliseconds: Int64, version: Int64)?
    var isLoggedOut = false

    var moment: SessionOpening.Moment {
      .init(milliseconds: now, masterChangeCount: masterChangeCount)
    }

    var read: SessionReply {
      if let replaced {
        return EndReason.regenerated.reply(ageMilliseconds: now - replaced.milliseconds)
      }
      if isLoggedOut { return EndReason.destroyed.reply }
      return .fields([
        .init("data", .text("guest")), .init("version", .integer(version)), .init("user", .null),
        .init("ttl", .integer(1)), .init("id", .null),
      ])
    }

    /// What the requests ahead do.
    mutating func change() {
      now +=
        Int.random(in: 0..<100, using: &random) < 90 ? .random(in: 0...200, using: &random) : 12_000
      if Int.random(in: 0..<100, using: &random) < 50 { version += 1 }
      if Int.random(in: 0..<100, using: &random) < 10 { masterChangeCount += 1 }
      if Int.random(in: 0..<100, using: &random) < 15, replaced == nil, !isLoggedOut {
        replaced = (now, version)
      }
      if Int.random(in: 0..<100, using: &random) < 5, replaced == nil { isLoggedOut = true }
    }
  }

  private static func opening(locks: Bool, _ world: inout World) throws -> SessionOpening {
    let line = locks ? "SESSION.LOCK \(id) WAIT 5000 OPEN" : "SESSION.GET \(id) TURN /"
    let words = line.split(separator: " ").map { Array($0.utf8) }
    let lock = RequestArguments.withView(of: words) {
      SessionRequest($0).flatMap(LockWithRead.init)
    }
    let context = SessionContext(SessionConfiguration())
    let parsed = RequestArguments.withView(of: lock?.read ?? words) {
      SessionOperation.parse($0, context, random: &world.random)
    }
    guard case .operation(let read) = parsed else { throw CommandError("\(parsed)") }
    if let lock {
      return SessionOpening(lock, read: read, failoverMilliseconds: 15_000, at: world.moment)
    }
    return SessionOpening(
      try #require(read.turnOption), read: read, context.keys, at: world.moment,
      random: &world.random)
  }

  @Test(arguments: [false, true]) func anOldIDNeverSeesWhatFollowedItsReplacement(locks: Bool)
    throws
  {
    var outcomes: Set<String> = []
    for seed in TestRun.seeds(1...3000) {
      var world = World(random: SeededGenerator(seed: seed))
      var opening = try Self.opening(locks: locks, &world)
      var (pending, result) = (opening.firstActions, SessionOpening.Action?.none)
      var (readReply, granted) = (SessionReply?.none, World?.none)
      for _ in 0..<400 where result == nil {
        if granted == nil { world.change() }
        let index = Int.random(in: pending.indices, using: &world.random)
        var next: SessionOpening.Action?
        switch (pending[index], readReply) {
        case (.read, nil):
          readReply = world.read
          continue
        case (.read, let reply?):
          (next, readReply) = (opening.readFinished(reply, at: world.moment), nil)
        case (.ask, _) where Int.random(in: 0..<100, using: &world.random) < 20:
          next = opening.answered(.error("NOMASTER none"), at: world.moment)
        case (.ask, _):
          granted = world
          next = opening.answered(Self.grant(locks: locks, world), at: world.moment)
        case (.reply, _): result = pending[index]
        }
        pending.replaceSubrange(index...index, with: next.map { [$0] } ?? [])
      }
      guard case .reply(let reply, let release)? = result else {
        Issue.record("no reply with seed \(seed)")
        continue
      }
      outcomes.insert(Self.check(reply, isReleased: release != nil, granted, seed))
    }
    if TestRun.seed == nil { #expect(outcomes.isSuperset(of: ["current", "former", "missing"])) }
  }

  private static func grant(locks: Bool, _ world: World) -> SessionReply {
    let isLive = world.replaced == nil && !world.isLoggedOut
    guard locks else { return .value(.integer(isLive ? world.version : .max)) }
    let version = SessionReply.Field(LockOutcome.versionField, .integer(world.version))
    return .fields(
      [.init("token", .text("t:1")), .init("fencing", .integer(1))] + (isLive ? [version] : []))
  }

  private static func check(
    _ reply: SessionReply, isReleased: Bool, _ granted: World?, _ seed: UInt64
  ) -> String {
    guard let granted else { return "not granted" }
    guard case .fields = reply else {
      #expect(isReleased && granted.read.errorWord == .noSession, "seed \(seed)")
      return "missing"
    }
    guard let replaced = granted.replaced else {
      #expect(reply["version"] == granted.read["version"] && !isReleased, "seed \(seed)")
      #expect(reply["token"] != .null && reply["former"] == .integer(0), "seed \(seed)")
      return "current"
    }
    #expect(reply["former"] == .integer(1) && reply["token"] == .null && isReleased, "seed \(seed)")
    #expect(reply["version"].integerValue ?? .max <= replaced.version, "seed \(seed)")
    #expect(granted.now - replaced.milliseconds < 10_000, "seed \(seed)")
    return "former"
  }
}
