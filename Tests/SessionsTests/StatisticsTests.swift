// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import RedisLab
import Testing

@testable import Sessions

@Suite(.needsRedis) struct StatisticsTests {
  private func today(_ runner: Runner) throws -> String {
    let seconds = try #require(runner.redis(bytes("TIME")).elements?.first?.integerValue)
    return Day(number: Int(seconds) / 86_400).text
  }

  @Test(arguments: [false, true])
  func loginsAreCountedByDayAndUser(replaying: Bool) async throws {
    try await withSessions(replaying: replaying, { $0.countedUsersMax = 2 }) { _, runner in
      #expect(
        try runner.run("LOGIN", "a", "ok") == .map([("ok", .integer(1)), ("fail", .integer(0))]))
      #expect(
        try runner.run("LOGIN", "a", "FAIL") == .map([("ok", .integer(1)), ("fail", .integer(1))]))
      try runner.run("LOGIN", "b", "OK")
      // Half as many names that only fail; beyond these nobody unknown is counted by name.
      #expect(
        try runner.run("LOGIN", "x", "FAIL") == .map([("ok", .integer(0)), ("fail", .integer(1))]))
      for outcome in ["FAIL", "OK"] {
        #expect(
          try runner.run("LOGIN", "c", outcome)
            == .map([("ok", .integer(0)), ("fail", .integer(0))]))
      }
      let day = try today(runner)
      let stats = try runner.run("STATS", "LOGINS", "2026-01-01", "2026-01-02")
      #expect(
        stats["2026-01-02"].dictionary == [
          "ok": .integer(0), "fail": .integer(0), "users": .integer(0),
        ])
      let now = try runner.run("STATS", "LOGINS", day, day)
      #expect(
        now[day].dictionary == ["ok": .integer(3), "fail": .integer(3), "users": .integer(3)])
      let key = runner.keys.logins(on: day)
      #expect(try runner.redis(bytes("HGET"), key, bytes("rest:fail")) == .text("1"))
      #expect(try runner.redis(bytes("HEXISTS"), key, bytes("fail:c")) == .integer(0))
    }
  }

  /// A lockout is built on the answer: a flood of made-up names must not switch it off.
  @Test(arguments: [false, true])
  func unknownNamesDoNotDisplaceKnownUsers(replaying: Bool) async throws {
    try await withSessions(replaying: replaying, { $0.countedUsersMax = 8 }) { _, runner in
      func fails(_ user: String) throws -> Int64? {
        try runner.run("LOGIN", user, "FAIL")["fail"].integerValue
      }
      // Known by a session, by an epoch, by a good login of another day, and by one of today.
      _ = try runner.create("x", "USER", "session")
      _ = try runner.redis(
        bytes("SET"), runner.keys.epoch(ofUser: bytes("epoch")), bytes("1"), bytes("EX"),
        bytes("100"))
      let today = try #require(Day(bytes(try today(runner))))
      for (user, back) in [("yesterday", 1), ("week", 7)] {
        let key = runner.keys.logins(on: Day(number: today.number - back).text)
        _ = try runner.redis(bytes("HSET"), key, bytes("ok:\(user)"), bytes("1"))
        _ = try runner.redis(bytes("PEXPIRE"), key, bytes("1000000"))
      }
      try runner.run("LOGIN", "today", "OK")

      for number in 0..<30 {
        #expect(try fails("made-up-\(number)") == (number < 4 ? 1 : 0))
      }
      for user in ["session", "epoch", "yesterday", "week", "today"] {
        for count: Int64 in 1...3 { #expect(try fails(user) == count, "\(user)") }
      }
      // Whoever logs in has a place of its own, and what failed before is none of a stranger's any
      // more.
      #expect(try runner.run("LOGIN", "new", "OK")["ok"] == .integer(1))
      #expect(try fails("new") == 1)
      #expect(
        try runner.run("LOGIN", "made-up-0", "OK")
          == .map([("ok", .integer(1)), ("fail", .integer(1))]))
      #expect(try fails("made-up-30") == 1)
      #expect(try fails("made-up-31") == 0)

      // All is counted, and what is kept is bounded.
      let key = runner.keys.logins(on: today.text)
      #expect(try runner.redis(bytes("HGET"), key, bytes("strangers")) == .text("4"))
      #expect(try runner.redis(bytes("HGET"), key, bytes("users")) == .text("11"))
      #expect(try runner.redis(bytes("HGET"), key, bytes("rest:fail")) == .text("27"))
      #expect(try runner.redis(bytes("HGET"), key, bytes("total:fail")) == .text("48"))
    }
  }

  /// Who guesses passwords is found by name and by address, whatever else fails.
  @Test(arguments: [false, true])
  func ranksUsersAndAddressesByFailedLogins(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      for (user, address, count) in [("ann", "10.0.0.7", 3), ("bob", "fd00::1", 2)] {
        for _ in 0..<count { try runner.run("LOGIN", user, "FAIL", "IP", address) }
      }
      try runner.run("LOGIN", "bob", "FAIL", "IP", "fd00::2")
      try runner.run("LOGIN", "bob", "FAIL")
      try runner.run("LOGIN", "ann", "OK", "IP", "10.0.0.7")
      let day = try today(runner)
      let all = try runner.run("STATS", "FAILURES", day)
      #expect(all["users"].dictionary == ["ann": .integer(3), "bob": .integer(4)])
      #expect(all["addresses"].dictionary == ["10.0.0.7": .integer(3), "fd00::/64": .integer(3)])
      let first = try runner.run("STATS", "FAILURES", day, "COUNT", "1")
      #expect(first["users"].dictionary == ["bob": .integer(4)])
      #expect(try runner.run("STATS", "FAILURES", "2026-01-01")["users"].dictionary == [:])

      // A flood of names that fail once each.
      let users = runner.keys.failures(of: "users", on: day)
      for number in 0..<StatisticsScript.rankedMax {
        _ = try runner.redis(bytes("ZADD"), users, bytes("1"), bytes("made-up-\(number)"))
      }
      for number in 0..<20 { try runner.run("LOGIN", "other-\(number)", "FAIL") }
      let size = try runner.redis(bytes("ZCARD"), users).integerValue ?? 0
      #expect(size <= Int64(StatisticsScript.rankedMax) + 2, "as many as were put there")
      let last = try runner.run("STATS", "FAILURES", day, "COUNT", "2")
      #expect(last["users"].dictionary?["bob"] == .integer(4))
    }
  }

  @Test func reportsLargestSessionCountOfAnyUser() async throws {
    try await withSessions { _, runner in
      #expect(try runner.run("STATS", "ACTIVE")["largest_user"] == .null)
      for _ in 0..<(StatisticsScript.crowdedFrom + 3) {
        _ = try runner.create("x", "USER", "robot")
      }
      _ = try runner.create("x", "USER", "ann")
      #expect(
        try runner.run("STATS", "ACTIVE")["largest_user"]
          == .integer(Int64(StatisticsScript.crowdedFrom) + 3))
      // Who has none any more hides nobody.
      for _ in 0..<StatisticsScript.crowdedFrom { _ = try runner.create("x", "USER", "other") }
      try runner.run("LOGOUTALL", "robot")
      #expect(
        try runner.run("STATS", "ACTIVE")["largest_user"]
          == .integer(Int64(StatisticsScript.crowdedFrom)))
    }
  }

  @Test func sweepResumesFromCursor() throws {
    var random = SeededGenerator(seed: 1)
    let words = ["SESSION.SWEEP", "DRYRUN", "RATE", "100", "FOR", "1", "CURSOR", "9"]
    guard
      case .operation(var operation) = SessionOperation.parse(
        words.map { bytes($0) }, SessionContext(SessionConfiguration()), random: &random)
    else {
      Issue.record("refused")
      return
    }
    guard case .call(let call) = operation.start(nowMilliseconds: 5_000) else {
      Issue.record("no scan")
      return
    }
    #expect(call.body == .command(["SCAN", "9", "MATCH", "session:*", "COUNT", "10"].map(bytes)))
    let page = RESPValue.array([.text("77"), .array([])])
    guard case .pause = operation.received(page, nowMilliseconds: 5_900) else {
      Issue.record("it is not over")
      return
    }
    _ = operation.resumed(nowMilliseconds: 5_950)
    guard case .reply(let reply) = operation.received(page, nowMilliseconds: 6_000) else {
      Issue.record("it is over")
      return
    }
    #expect(reply["cursor"] == .text("77"))
  }

  @Test func activeIsExactWithoutAScan() async throws {
    try await withSessions { _, runner in
      let ids = try (0..<4).map { try runner.create("\($0)") }
      _ = try runner.create("short", "IDLE", "1")
      #expect(try runner.run("STATS", "ACTIVE")["active"] == .integer(5))
      try runner.run([bytes("DESTROY"), ids[0]])
      try runner.run([bytes("REGENERATE"), ids[1]])
      #expect(try runner.run("STATS", "ACTIVE")["active"] == .integer(4))
      try runner.eventually("the short one is over") {
        try runner.run("STATS", "ACTIVE")["active"] == .integer(3)
      }
    }
  }

  @Test func durationStatisticsAreSampled() async throws {
    try await withSessions({ $0.scanKeysPerSecond = 1_000_000 }) { _, runner in
      for age in 1...20 {
        let id = try runner.create("x")
        _ = try runner.redis(
          bytes("HINCRBY"), try runner.sessionKey(id), bytes("created"), bytes("-\(age)000"))
      }
      try runner.run([bytes("DESTROY"), try runner.create("gone")])
      let stats = try runner.run("STATS", "DURATION")
      #expect(stats["count"] == .integer(20))
      #expect(stats["mean"] == .integer(10_500))
      #expect(stats["p50"] == .integer(10_000))
      #expect(stats["p95"] == .integer(19_000))
      #expect(stats["sample"].text?.hasPrefix("durations in ms, sampled") == true)
    }
  }

  @Test func userStatistics() async throws {
    try await withSessions { _, runner in
      _ = try runner.create("x", "USER", "u")
      try runner.run("LOGIN", "u", "OK")
      let stats = try runner.run("STATS", "USER", "u")
      #expect(stats["sessions"] == .integer(1))
      #expect(stats["logins_ok_today"] == .integer(1))
      #expect(stats["logins_fail_today"] == .integer(0))
      #expect(stats["seen"].integerValue ?? 0 > 0)
      #expect(try runner.run("STATS", "USER", "nobody")["seen"] == .null)
    }
  }

  @Test func daysOfTheCalendar() {
    #expect(Day(bytes("1970-01-01"))?.number == 0)
    #expect(Day(bytes("2000-02-29"))?.number == 11_016)
    #expect(Day(number: 2_932_896).text == "9999-12-31")
    #expect(["+2024-1-01", "2024-+1-01", "2024-00-10"].allSatisfy { Day(bytes($0)) == nil })
    for number in stride(from: 0, to: 200_000, by: 13) {
      #expect(Day(bytes(Day(number: number).text))?.number == number)
    }
    for text in [
      "2026-02-29", "2026-13-01", "2026-00-10", "2026-1-1", "2026-01-0a", "", "20260101--",
    ] {
      #expect(Day(bytes(text)) == nil, "\(text)")
    }
  }

  @Test func sweepRepairsRemovesOrCounts() async throws {
    try await withSessions { rig, runner in
      var ids: [[UInt8]] = []
      for number in 0..<30 { ids.append(try runner.create("\(number)")) }
      for id in ids.prefix(25) { _ = try runner.redis(bytes("PERSIST"), try runner.sessionKey(id)) }
      let dry = try runner.run("SWEEP", "DRYRUN", "RATE", "1000000")
      #expect(dry["scanned"] == .integer(30))
      #expect(dry["without_ttl"] == .integer(25))
      #expect(dry["changed"] == .integer(0))
      #expect(dry["examples"].elements?.count == 20)
      let stored = try ids.map { text(try runner.stored($0)) }
      for example in dry["examples"].elements ?? [] {
        let shown = example.text ?? ""
        #expect(shown.hasPrefix(rig.configuration.prefix + "session:"))
        #expect(shown.hasSuffix("****"))
        #expect(!stored.contains { shown.contains($0.prefix(8)) })
      }
      #expect(runner.calls.allSatisfy { !$0.isWrite })
      let repaired = try runner.run("SWEEP", "RATE", "1000000")
      #expect(repaired["repaired"] == .integer(25))
      #expect(try runner.run("SWEEP", "RATE", "1000000")["repaired"] == .integer(0))
      #expect(try runner.run([bytes("GET"), ids[0]]).word == "answer")

      let odd = bytes(rig.configuration.prefix + "odd:1")
      _ = try runner.redis(bytes("SET"), odd, bytes("x"))
      let pattern = "*" + rig.configuration.prefix.prefix { $0 != "[" } + "*odd:*"
      let removed = try runner.run("SWEEP", "PATTERN", pattern, "REMOVE", "RATE", "1000000")
      #expect(removed["removed"] == .integer(1))
      #expect(try runner.redis(bytes("EXISTS"), odd) == .integer(0))
    }
  }

  /// Drivers keep their keys where the app selects it.
  @Test func aSweepLooksIntoAnotherDatabase() async throws {
    try await withSessions { rig, runner in
      let key = bytes(rig.configuration.prefix + "PHPREDIS_SESSION:0123456789abcdef0123")
      _ = try runner.redis(bytes("SELECT"), bytes("3"))
      _ = try runner.redis(bytes("SET"), key, bytes("x"))
      _ = try runner.redis(bytes("SELECT"), bytes("\(rig.configuration.database)"))
      let words = ["SWEEP", "PATTERN", "*" + "PHPREDIS_SESSION:*", "DB", "3", "RATE", "1000000"]
      #expect(try runner.run("SWEEP", "PATTERN", "*PHPREDIS*", "DRYRUN")["scanned"] == .integer(0))
      let found = try runner.run((words + ["DRYRUN"]).map { bytes($0) })
      #expect(found["without_ttl"] == .integer(1))
      #expect(found["examples"].elements?.first?.text?.hasSuffix("SESSION:0123****") == true)
      #expect(try runner.run(words.map { bytes($0) })["repaired"] == .integer(1))
      _ = try runner.redis(bytes("SELECT"), bytes("3"))
      #expect(try runner.redis(bytes("TTL"), key).integerValue ?? -1 > 0)
    }
  }

  /// An id of base64 has any sign but a colon.
  @Test(arguments: [
    ("sess:Kx8mPq2vRt5wYz7nBc3d-Fg9hJk4Lm_Q", "*", "sess:Kx8m****"),
    ("sess:Kx8mPq2vRt5wYz7nBc3d/Fg9hJk4Lm_Q", "sess:*", "sess:Kx8m****"),
    ("app_cache_0123456789abcdef0123", "app_cache_*", "app_cache_0123****"),
    ("app_cache_0123456789abcdef0123", "*cache*", "app_****"), ("a:short", "*", "a:****"),
  ])
  func keysAreShownWithoutTheirIDs(_ key: String, _ pattern: String, _ shown: String) {
    #expect(SessionSweep.masked(bytes(key), foundBy: bytes(pattern)) == shown)
  }

  /// Walks of made-up replies: what a change of the master does.
  @Test func scanBeginsAgainAndCountsOnce() throws {
    var random = SeededGenerator(seed: 1)
    let parsed = SessionOperation.parse(
      ["SESSION.SWEEP", "DRYRUN", "RATE", "100"].map { bytes($0) },
      SessionContext(SessionConfiguration()),
      random: &random)
    guard case .operation(var operation) = parsed else {
      Issue.record("refused")
      return
    }
    func scan(_ cursor: String) -> SessionStep {
      .call(
        .scan(from: bytes(cursor), ["MATCH", "session:*", "COUNT", "10"].map { bytes($0) }))
    }
    func page(_ cursor: String, _ keys: String...) -> RESPValue {
      .array([.text(cursor), .array(keys.map { .text($0) })])
    }
    // The first of so many keys has no TTL.
    func answerTTLs(_ count: Int, at now: Int64) -> SessionStep {
      for reply in [":-1\r\n"] + Array(repeating: ":5\r\n", count: count - 2) {
        bytes(reply).withUnsafeBytes { operation.receivedLead($0) }
      }
      return operation.received(.integer(5), nowMilliseconds: now)
    }
    #expect(operation.start(nowMilliseconds: 0) == scan("0"))
    guard case .call = operation.received(page("7", "session:a", "session:b"), nowMilliseconds: 0)
    else {
      Issue.record("no question for TTLs")
      return
    }
    #expect(answerTTLs(2, at: 40) == .pause(milliseconds: 60))
    #expect(operation.resumed(nowMilliseconds: 100) == scan("7"))
    operation.masterChanged()
    #expect(operation.received(page("0"), nowMilliseconds: 300) == .pause(milliseconds: 0))
    #expect(operation.resumed(nowMilliseconds: 300) == scan("0"))
    _ = operation.received(page("0", "session:a", "session:b", "session:c"), nowMilliseconds: 300)
    let end = answerTTLs(3, at: 300)
    guard case .reply(let reply) = end else {
      Issue.record("no end")
      return
    }
    #expect(reply["scanned"] == .integer(3))
    #expect(reply["without_ttl"] == .integer(1))
  }

  @Test func scanFailsAfterTooManyMasterChanges() {
    var random = SeededGenerator(seed: 1)
    guard
      case .operation(var operation) = SessionOperation.parse(
        ["SESSION.STATS", "DURATION"].map { bytes($0) }, SessionContext(SessionConfiguration()),
        random: &random)
    else {
      Issue.record("refused")
      return
    }
    var step = operation.start(nowMilliseconds: 0)
    for _ in 0...Scan.restartsMax {
      operation.masterChanged()
      step = operation.received(.array([.text("5"), .array([])]), nowMilliseconds: 0)
      if case .pause = step { step = operation.resumed(nowMilliseconds: 0) }
    }
    #expect(
      step
        == .reply(.error("ERR SESSION.STATS: the master changed too many times; try again later")))
  }

  /// Apps can write to the same keys: what they damage is no session, and nobody else's command
  /// fails.
  @Test func corruptLoginCounterRestartsFromZero() async throws {
    try await withSessions { _, runner in
      try runner.run("LOGIN", "ann", "FAIL")
      let key = runner.keys.logins(on: try today(runner))
      for field in ["total:fail", "fail:ann", "strangers", "users"] {
        _ = try runner.redis(bytes("HSET"), key, bytes(field), bytes("text"))
      }
      #expect(try runner.run("LOGIN", "ann", "FAIL")["fail"] == .integer(1))
      #expect(try runner.run("LOGIN", "ann", "FAIL")["fail"] == .integer(2))
      #expect(try runner.run("LOGIN", "bob", "FAIL")["fail"] == .integer(1))
    }
  }

  @Test func corruptSessionsFailNoCommand() async throws {
    try await withSessions({ $0.scanKeysPerSecond = 1_000_000 }) { _, runner in
      let good = try runner.create("x", "USER", "ann")
      let fields: [(String, String)] = [
        ("seen", "text"), ("seen", "9000000000000000000"), ("created", "-9000000000000000000"),
        ("absolute", "inf"), ("absolute", "nan"), ("idle", ""), ("version", "one"),
        ("epoch", "another"),
      ]
      for (name, value) in fields {
        let id = try runner.create("x", "USER", "ann")
        _ = try runner.redis(
          bytes("HSET"), try runner.sessionKey(id), bytes(name), bytes(value))
      }
      let list = runner.keys.session(bytes(String(repeating: "ab", count: 32)))
      _ = try runner.redis(bytes("RPUSH"), list, bytes("x"))
      _ = try runner.redis(bytes("EXPIRE"), list, bytes("100"))
      // Two of the longest possible, whose sum no integer holds.
      for digit in ["c", "d"] {
        let key = runner.keys.session(bytes(String(repeating: digit, count: 64)))
        let values = "version 1 idle 1000 absolute 9000000000000000 created 0 seen 9000000000000000"
        _ = try runner.client.command(
          [bytes("HSET"), key] + values.split(separator: " ").map { bytes($0) })
        _ = try runner.redis(bytes("EXPIRE"), key, bytes("100"))
      }

      let stats = try runner.run("STATS", "DURATION")
      #expect(stats["count"] == .integer(3))
      #expect(stats["p95"] == .integer(SessionDurations.durationMillisecondsMax))
      #expect(try runner.run("STATS", "USER", "ann")["sessions"] == .integer(1))
      guard case .rows(_, let rows) = try runner.run("LIST", "ann") else {
        Issue.record("LIST answers rows")
        return
      }
      #expect(rows.count == 1)
      #expect(try runner.run([bytes("GET"), good])["version"] == .integer(1))
      let created = try runner.run("CREATE", "x", "USER", "ann", "LIMIT", "5", "EVICT")
      #expect(created["version"] == .integer(1))
      #expect(try runner.run("LOGOUTALL", "ann")["count"] == .integer(2))
      #expect(try runner.run([bytes("GET"), good]) == .value(.null))
    }
  }
}
