// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing

@testable import Sessions

/// A user's session that was read here before is read by two commands, and no change is missed.
@Suite(.needsRedis) struct CachedReadTests {
  /// The commands of the last operation.
  private static func commands(_ runner: Runner) -> Int {
    runner.calls.reduce(0) { $0 + 1 + $1.leadCount }
  }

  private static func known(_ runner: Runner) throws -> String {
    let id = text(try runner.create("a", "USER", "u", "IDLE", "1000"))
    try runner.eventually("a brief read") {
      try runner.run("GET", id)
      guard runner.calls.count == 1, case .command(let words) = runner.calls[0].body else {
        return false
      }
      return words[0] != bytes("PTTL")
    }
    return id
  }

  @Test func cachedReadMatchesFullRead() async throws {
    try await withSessions { rig, runner in
      let id = try Self.known(runner)
      try rig.connect().run("SET", id, "b")
      let brief = try runner.run("GET", id)
      #expect(Self.commands(runner) == 2)
      let whole = try rig.connect().run("GET", id)
      for name in ["data", "version", "user"] { #expect(brief[name] == whole[name]) }
      let ttl = try #require(whole["ttl"].integerValue)
      #expect((ttl - 5...ttl + 60_000).contains(brief["ttl"].integerValue ?? 0))
    }
  }

  @Test(arguments: [
    ("TOUCH ID IDLE 50", "50 s"), ("TOUCH ID ABSOLUTE 50", "50 s"), ("DESTROY ID", "nil"),
    ("LOGOUTALL u", "nil"), ("LOGOUTALL *", "nil"), ("BIND ID 10.0.0.0/8", "BINDMISMATCH"),
    ("REGENERATE ID USER v", "nil"),
  ])
  func seesChangesFromAnotherHost(command: String, outcome: String) async throws {
    try await withSessions { rig, runner in
      let id = try Self.known(runner)
      let words = command.split(separator: " ").map { bytes($0 == "ID" ? id : String($0)) }
      #expect(try rig.connect().run(words).word == "answer")
      let reply = try runner.run("GET", id)
      if let ttl = reply["ttl"].integerValue {
        #expect(outcome == "50 s" && ttl <= 50_000)
      } else {
        #expect(reply.word == outcome)
      }
    }
  }

  /// `seen` would not tell of a change in the same millisecond, and a late reply is an old one.
  @Test(arguments: [(0, 0, false), (1, 0, false), (2, 0, true), (2, 100, true), (2, 101, false)])
  func cachesExpiryOnlyIfReliable(
    unseenMilliseconds: Int64, delayMilliseconds: Int64, isKnown: Bool
  ) {
    let read = PlainRead(
      slides: true, slidingPercent: 5, known: nil, globalEpoch: GlobalEpoch(), nowMilliseconds: 0)
    let living = SessionRecord(
      data: StoredData(bytes: [], expandedBytes: nil), version: 1, user: bytes("u"),
      times: .init(absoluteMilliseconds: 9000, idleMilliseconds: 1000, seenMilliseconds: 7))
    let hint = read.hint(
      bytes("id"), living, ttlMilliseconds: 1000 - unseenMilliseconds,
      nowMilliseconds: delayMilliseconds,
      known: nil, GlobalEpoch())
    #expect((hint?.content?.end != nil) == isKnown)
  }

  @Test func cacheKeepsTwoCollidingSessions() {
    var hints = SessionHints()
    let ids = ["a", "b", "c"].map { bytes("the same beginning " + $0) }
    for id in [ids[0], ids[1], ids[1]] {
      hints.learn(SessionHint(stored: id, user: id, globalEpoch: GlobalEpoch()))
    }
    #expect(ids.map { hints[$0]?.user } == [ids[0], ids[1], nil])
    hints.learn(SessionHint(stored: ids[2], user: ids[2], globalEpoch: GlobalEpoch()))
    #expect(ids.map { hints[$0]?.user } == [nil, ids[1], ids[2]])
  }
}
