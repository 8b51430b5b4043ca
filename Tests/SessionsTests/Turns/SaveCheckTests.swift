// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// `SESSION.SET … CHECK`: a save never loses another request's change.
@Suite(.needsRedis) struct SaveCheckTests {
  /// The values of one key at the read, in the store and in the save. Nil is a missing key.
  typealias Values = (base: String?, theirs: String?, mine: String?)

  private static let conflicts: [Values] = [
    ("1", "2", "3"), ("1", "2", "2"), (nil, "1", "1"), ("[]", "[7]", "[7]"),
    (#""a""#, nil, #""b""#),
    (#""a""#, #""b""#, nil), (nil, #""a""#, #""b""#), ("{}", #"{"a":1}"#, #"{"a":1}"#),
    ("1799222000", nil, "1799222400"), ("1600000000", "1799215000", "1799222400"),
    ("[1799222000]", "[1799222000,1799222399]", "[1799222000,1799222400]"),
    (nil, "[1799222399]", "[1799222400]"), (nil, #"{"a":1799222399}"#, #"{"b":1799222400}"#),
    (#"{"n":1,"at":1600000000}"#, #"{"n":2,"at":1799222399}"#, #"{"n":2,"at":1799222400}"#),
    ("null", "1799224200", "1799225400"), ("false", "1799222399", "1799222400"),
    ("[1799222380,1799222390]", "[1799222390,1799222399]", "[1799222390,1799222400]"),
    (#""2020-01-01T00:00:00Z""#, #""2027-01-06T08:00:00+02:00""#, #""2027-01-06T08:00:01+02:00""#),
  ]

  private static let agreements: [Values] = [
    ("1", nil, nil), (nil, #""en""#, #""en""#), ("false", "true", "true"), ("[7]", "[]", "[]"),
    ("1600000000", "1799222399", "1799222400"), (nil, "1799222399.25", "1799222400.5"),
    ("1600000000000", "1799222399000", "1799222400000"), (nil, #""1799222399""#, #""1799222400""#),
    (#""2020-01-01T00:00:00Z""#, #""2027-01-06T07:59:59.120Z""#, #""2027-01-06 09:00:00.5+01:00""#),
    (#""2020-01-01T00:00:00Z""#, #""2027-01-06T08:00:00""#, #""2027-01-06T02:30:00-0530""#),
    (nil, #"{" d":"Wed, 06 Jan 2027 07:59:59 GMT"}"#, #"{" d":"Wed, 06 Jan 2027 08:00:00 GMT"}"#),
    (#"{"u":[1],"at":1600000000}"#, #"{"u":[1],"at":1799222399}"#, #"{"u":[1],"at":1799222400}"#),
  ]

  private static func object(_ value: String?, _ other: String) -> String {
    "{" + (value.map { "\"key\":\($0)," } ?? "") + other + "}"
  }

  /// Returns the reply to a save that another one has preceded, and the data afterward.
  private static func save(_ values: Values, _ runner: Runner, _ options: String...) throws
    -> (reply: SessionReply, data: String?)
  {
    let base = object(values.base, #""a":0"#)
    let id = text(try runner.create(base))
    try runner.run("SET", id, object(values.theirs, #""a":1"#))
    let words = ["SET", id, object(values.mine, #""a":0"#), "VERSION", "1", "MERGE", base, "CHECK"]
    let reply = try runner.run((words + options).map { bytes($0) })
    return (reply, try runner.run("GET", id)["data"].text)
  }

  @Test func refusesToOverwriteAChange() async throws {
    try await withSessions { _, runner in
      for values in Self.conflicts {
        let (reply, data) = try Self.save(values, runner)
        #expect(reply == .overlap(name: bytes("key")), "\(values)")
        #expect(data == Self.object(values.theirs, #""a":1"#))
        #expect(try Self.save(values, runner, "DRYRUN").reply == reply)
        #expect(
          try Self.save(values, runner, "LASTWINS", #"["x","k\u0065y"]"#).reply.errorWord == nil)
      }
    }
  }

  @Test func acceptsChangesThatAgree() async throws {
    try await withSessions { _, runner in
      for values in Self.agreements {
        let (reply, data) = try Self.save(values, runner)
        #expect(reply.errorWord == nil && data == Self.object(values.mine, #""a":1"#), "\(values)")
        #expect(
          try Self.save(values, runner, "DRYRUN").data == Self.object(values.theirs, #""a":1"#))
      }
    }
  }

  @Test func onlyARealChangeMakesItsRouteAWriter() async throws {
    try await withSessions { _, runner in
      let base = #"{"key":1600000000}"#
      for (mine, isChange) in [("1799222400", false), ("2", true), ("1600000000", false)] {
        let id = text(try runner.create(base))
        let saved = try runner.run(
          "SET", id, #"{"key":\#(mine)}"#, "VERSION", "1", "MERGE", base, "CHECK", "ROUTE",
          "GET /")
        #expect((runner.last?.outcome(of: saved).writingRoute != nil) == isChange)
      }
    }
  }

  @Test func aRetryDoesNotConflictWithItsFirstAttempt() async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create(#"{"n":1}"#))
      let increment = { (nonce: Character) in
        try runner.run(
          "SET", id, #"{"n":2}"#, "VERSION", "1", "MERGE", #"{"n":1}"#, "CHECK", "NONCE",
          String(repeating: nonce, count: 32))
      }
      #expect(try increment("a") == .value(.integer(2)))
      #expect(try increment("a") == .value(.integer(2)))
      #expect(try increment("b").errorWord == .lockBusy)
    }
  }

  @Test(arguments: [false, true]) func aChangeWaitsForTheLock(isCached: Bool) async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create("{}"))
      if isCached { try runner.run("GET", id) }
      let lock = runner.keys.lock(try runner.stored(bytes(id)))
      let hold = { (value: String) in
        _ = try runner.redis(bytes("SET"), lock, bytes(value), bytes("PX"), bytes("60000"))
      }
      let save = { (data: String, wait: String) in
        try runner.run("SET", id, data, "VERSION", "1", "MERGE", "{}", "CHECK", "WAIT", wait)
      }
      try hold("other:1")
      #expect(try save(#"{"a":1}"#, "30") == .stillLocked())
      #expect(try save(#"{"seen":1799222400}"#, "0") == .value(.integer(2)))
      runner.beforeCall = { _ in if runner.calls.count == 4 { try hold("freed:other:1") } }
      #expect(try save(#"{"a":1}"#, "60000") == .value(.integer(3)))
      runner.beforeCall = nil
    }
  }

  @Test func onlyARequestThatStillHoldsTheLockOverwrites() async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create("{}"))
      let lock = runner.keys.lock(try runner.stored(bytes(id)))
      try runner.run("SET", id, #"{"a":"x"}"#)
      let save = { (data: String) in
        try runner.run("SET", id, data, "VERSION", "1", "MERGE", "{}", "CHECK", "TOKEN", "own:1")
      }
      #expect(try save(#"{"a":"x"}"#).errorWord == .lockBusy)
      #expect(try save(#"{"b":1}"#) == .value(.integer(3)))
      _ = try runner.redis(bytes("SET"), lock, bytes("own:1"), bytes("PX"), bytes("60000"))
      #expect(try save(#"{"a":"y"}"#) == .value(.integer(4)))
    }
  }

  @Test func aChangeFailsAfterTheIDWasReplacedButNotAfterALogout() async throws {
    try await withSessions { _, runner in
      let (replaced, ended) = (text(try runner.create("{}")), text(try runner.create("{}")))
      try runner.run("REGENERATE", replaced, "GRACE", "0")
      try runner.run("DESTROY", ended)
      let save = { try runner.run("SET", $0, $1, "VERSION", "1", "MERGE", "{}", "CHECK") }
      #expect(try save(replaced, #"{"a":1}"#) == .idReplaced)
      #expect(try save(replaced, #"{"seen":1799222400}"#) == .noSession)
      #expect(try save(ended, #"{"a":1}"#) == .noSession)
    }
  }

  /// Requests read, increment one of a few counters and save, in any order.
  @Test(arguments: TestRun.seeds(1...10)) func noAcknowledgedChangeIsLost(seed: UInt64) async throws
  {
    try await withSessions { _, runner in
      var random = SeededGenerator(seed: seed)
      let json = { (counts: [Int]) in
        "{" + counts.enumerated().map { "\"k\($0)\":\($1)" }.joined(separator: ",") + "}"
      }
      var (acknowledged, refusals) = ([0, 0, 0], 0)
      let id = text(try runner.create(json(acknowledged)))
      var requests: [(counts: [Int], version: String)] = []
      for _ in 0..<150 {
        guard !requests.isEmpty, Int.random(in: 0..<100, using: &random) < 55 else {
          let read = try runner.run("GET", id)
          #expect(read["data"] == .text(json(acknowledged)), "seed \(seed)")
          requests.append((acknowledged, "\(read["version"].integerValue ?? 0)"))
          continue
        }
        let (base, version) = requests.remove(at: .random(in: requests.indices, using: &random))
        let key = Int.random(in: base.indices, using: &random)
        var counts = base
        counts[key] += 1
        let reply = try runner.run(
          "SET", id, json(counts), "VERSION", version, "MERGE", json(base), "CHECK", "WAIT", "0")
        #expect((reply.errorWord == nil) == (base[key] == acknowledged[key]), "seed \(seed)")
        if reply.errorWord == nil { acknowledged[key] += 1 } else { refusals += 1 }
      }
      #expect(refusals > 0)
    }
  }
}
