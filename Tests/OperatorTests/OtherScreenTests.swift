// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

/// What operators see of locks, rates, events, settings and findings.
struct OtherScreenTests {
  @Test func locksShowAnUnknownTimeAsUnknown() {
    let text = Locks.text(
      .array([
        .fields([
          ("lock", .text("l")), ("pid", .integer(7)), ("uid", .integer(33)), ("ttl", .null),
          ("waiters", .integer(2)),
        ])
      ]))
    let cells = text.split(separator: "\n").last?.split(separator: " ")
    #expect(cells == ["l", "-", "-", "7", "33", "-", "-", "-", "2"])
  }

  @Test func locksNameTheAppTheUserAndTheRoutes() {
    let text = Locks.text(
      .array([
        .fields([
          ("lock", .text("l")), ("pid", .integer(7)), ("waiters", .integer(2)),
          ("namespace", .text("shop")), ("user", .text("ann\u{1B}[2J")),
          ("route", .text("GET /export")), ("age", .integer(3000)),
          ("waiting-routes", .array([.text("GET /a"), .text("POST /b")])),
        ])
      ]))
    for part in ["shop", "ann", "GET /export", "2 (GET /a, POST /b)"] {
      #expect(text.contains(part))
    }
    #expect(!text.contains("\u{1B}"))
  }

  @Test func topShowsRates() {
    func answer(_ time: Int64, _ count: Int64) -> Fields {
      Fields(
        .fields([
          ("time-ms", .integer(time)), ("state", .text("serving")), ("master", .text("a:1")),
          (
            "classes",
            .array([
              .fields([
                ("class", .text("read")), ("commands", .integer(count)), ("p50-us", .integer(70)),
              ])
            ])
          ),
          ("commands", .array([.fields([("command", .text("GET")), ("count", .integer(count))])])),
        ]))
    }
    let text = TopScreen().text(answer(3000, 700), after: answer(1000, 200))
    #expect(text.hasPrefix("SERVING\nMaster a:1, "), "\(text)")
    #expect(text.contains("read   250.0       -       70"), "\(text)")
    #expect(text.contains("GET      250.0       700"), "\(text)")
  }

  /// As `status` says it: what waits is not what fails at once, and a master may be there and take
  /// no writes.
  @Test(
    arguments: [
      (
        "waiting", [("wait-limit-ms", 15_000), ("oldest-wait-ms", 2000), ("fails-in-ms", 13_000)],
        "WAITING for a master (2.0 s so far): refused\n"
          + "Requests: 3 waiting, the oldest for 2.0 s; it fails with NOMASTER in 13.0 s\nLast master"
      ),
      (
        "no-master", [],
        "NO MASTER (2.0 s so far): refused\nRequests: fail immediately with NOMASTER\nLast master"
      ), ("serving", [], "SERVING\nMaster"),
      (
        "serving", [("unanswered-ms", 2300)],
        "SERVING, but Redis has not replied for 2.3 s\nMaster"
      ),
    ] as [(String, [(String, Int64)], String)]) func topStartsWithTheServingState(
      state: String, times: [(String, Int64)], begin: String
    )
  {
    let head = TopScreen().head(
      Fields(
        .fields(
          [
            ("state", .text(state)), ("reason", .text("refused")), ("state-ms", .integer(2000)),
            ("master", .text("a:1")), ("generation", .integer(2)), ("clients", .integer(4)),
            ("in-flight", .integer(0)), ("waiting", .integer(3)),
          ] + times.map { ($0.0, .integer($0.1)) })))
    #expect(head == "\(begin) a:1, 4 clients, 0 in flight, 3 waiting\n\n")
  }

  @Test func statisticsHaveLabelsAndUnits() {
    func text(_ replies: [(String, RESPValue)]) -> String {
      Sessions.Stats.text(Fields(.fields(replies)))
    }
    let overview = text([
      ("active", .fields([("active", .integer(7))])),
      ("duration", .fields([("count", .integer(7)), ("p50", .integer(65_000))])),
    ])
    #expect(overview.hasPrefix("Active sessions   7\n") && overview.contains("  1 min 5 s\n"))
    let day = RESPValue.fields([("ok", .integer(4)), ("fail", .integer(1)), ("users", .integer(2))])
    #expect(
      text([("logins", .fields([("2026-01-31", day)]))])
        == "DAY (UTC)   LOGINS  FAILED LOGINS  USERS\n2026-01-31  4       1              2\n")
    let users = RESPValue.fields([("a\u{1B}[2J", .integer(3))])
    #expect(
      text([("failures", .fields([("users", users)]))]) == "USER   FAILED LOGINS\na [2J  3\n")
    #expect(text([("failures", .fields([]))]) == "No failed logins on that day.\n")
  }

  @Test func revocationReportsItsCountAndConfirmation() {
    #expect(Sessions.text(revoked: 0, isConfirmed: true) == "No session found.\n")
    #expect(
      Sessions.text(revoked: 2, isConfirmed: true)
        == "Revoked 2 sessions. The revocation will survive a failover.\n")
    #expect(
      Sessions.text(revoked: 2, isConfirmed: false).hasSuffix("not confirmed the revocation yet.\n")
    )
  }

  @Test func topShowsPausedWrites() {
    let head = TopScreen().head(
      ScreenTests.status([("fence", .text("a failover")), ("fenced-ms", .integer(400))]))
    #expect(head.hasPrefix("SERVING, but writes are paused (400 ms so far): a failover\nWrites: "))
  }

  @Test func repliesConvertToJSON() {
    let value = RESPValue.fields([
      ("text", .text("a \"b\"\n\u{1}\\")), ("list", .array([.integer(1), .null, .boolean(true)])),
      ("empty", .array([])), ("number", .double(1.5)),
    ])
    #expect(
      value.json() == """
        {
          "text": "a \\"b\\"\\n\\u0001\\\\",
          "list": [
            1,
            null,
            true
          ],
          "empty": [],
          "number": 1.5
        }
        """)
  }

  @Test func anEmptyEventSearchListsTheRecordedKinds() {
    let events = ["started", "master-switched", "started"].map { name in
      Fields(.fields([("event", .text(name))]))
    }
    let text = Events.nothing(among: events)
    #expect(text == "No matching events. The recorded kinds are: master-switched, started.\n")
    #expect(Events.nothing(among: []) == "No events.\n")
  }

  @Test func configShowIncludesPendingValues() {
    func line(_ key: String, _ source: String, _ changes: [(String, RESPValue)] = []) -> RESPValue {
      .fields([("key", .text(key)), ("value", .text("1")), ("source", .text(source))] + changes)
    }
    let rare = ("advanced", RESPValue.boolean(true))
    let answer = RESPValue.array([
      line("a", "default", [rare]), line("b", "/f:3", [rare]), line("c", "default"),
      line("d", "default", [("next", .text("2")), ("next-after", .text("restart"))]),
    ])
    #expect(
      Config.Show.table(answer, isChangedOnly: false)
        == "SETTING  VALUE  SOURCE\nc        1      default\n"
        + "d        1      default; changes to 2 after a restart\n"
        + "Advanced settings:\na        1      default\nb        1      /f:3\n")
    #expect(
      Config.Show.table(answer)
        == "SETTING  VALUE  SOURCE\nd        1      default; changes to 2 after a restart\n"
        + "Advanced settings:\nb        1      /f:3\n")
  }

  @Test func doctorListsFindingsAndASummary() {
    let text = FindingList().text([
      Fields(
        .fields([
          ("severity", .text("critical")), ("subject", .text("a:1")), ("title", .text("bad")),
          ("advice", .text("do this")), ("code", .text("bad-thing")),
        ]))
    ])
    #expect(
      text == "CRITICAL  a:1: bad\n          do this [bad-thing]\n\n"
        + "1 critical problem, 0 warnings, 0 suggestions.\n")
    #expect(FindingList().text([]) == "No problems found.\n")
  }

  @Test(arguments: [
    (Int64(250), "250 ms"), (1500, "1.5 s"), (65_000, "1 min 5 s"), (3_660_000, "1 h 1 min"),
    (90_000_000, "1 d 1 h"),
  ]) func durations(milliseconds: Int64, text: String) {
    #expect(duration(milliseconds: milliseconds) == text)
  }

  @Test(arguments: [(Int64(0), "0 B"), (1023, "1023 B"), (1536, "1.5 KiB"), (3 << 20, "3.0 MiB")])
  func sizes(bytes: Int64, text: String) { #expect(size(bytes: bytes) == text) }
}
