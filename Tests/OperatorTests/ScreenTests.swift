// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

/// What operators see of status and failovers, from answers as the daemon gives them.
struct ScreenTests {
  static func status(_ changes: [(String, RESPValue)] = []) -> Fields {
    var fields: [(String, RESPValue)] = [
      ("version", .text("0.1.0")), ("pid", .integer(7)), ("uptime-seconds", .integer(93_784)),
      ("state", .text("serving")), ("reason", .text("")), ("mode", .text("sentinel")),
      ("master-name", .text("main")), ("master", .text("10.0.0.1:6379")),
      ("generation", .integer(3)), ("epoch", .integer(9)), ("fence", .null), ("fenced-ms", .null),
      ("sentinels-reachable", .integer(2)), ("sentinels-known", .integer(3)),
      (
        "sentinels",
        .array([
          .fields([
            ("address", .text("10.0.0.2:26379")), ("reachable", .boolean(false)),
            ("master", .null), ("epoch", .null), ("id", .text("0123456789abcdef")),
            ("failure", .text("connection refused")),
          ]),
          .fields([
            ("address", .text("10.0.0.3:26379")), ("reachable", .boolean(true)),
            ("master", .text("10.0.0.1:6379")), ("epoch", .integer(9)), ("id", .text("fedc")),
            ("sees-it", .text("down")), ("failure", .null),
          ]),
        ])
      ), ("replicas", .array([])), ("clients", .integer(4)), ("waiting", .integer(0)),
    ]
    for (name, value) in changes {
      fields.removeAll { $0.0 == name }
      fields.append((name, value))
    }
    return Fields(.fields(fields))
  }

  @Test func statusShowsMasterSentinelsAndUptime() {
    let text = StatusScreen().text(Self.status())
    for part in [
      "SERVING\n", "10.0.0.1:6379 ('main', epoch 9)", "up 1 d 2 h",
      "2 of 3 reachable", "10.0.0.2:26379  connection refused\n",
      "10.0.0.3:26379  10.0.0.1:6379    9      down (s_down)  fedc\n",
      "none, so a failover is impossible",
      "Failovers and outages: none",
    ] {
      #expect(text.contains(part), "\(part)")
    }
    #expect(!text.contains("\u{1B}"), "no colour was asked for")
  }

  @Test(arguments: [
    ("waiting", "WAITING for a master: the reason"), ("no-master", "NO MASTER: the reason"),
    ("provisional", "SERVING, but most sentinels have not confirmed"),
  ]) func statusDescribesEachDegradedState(state: String, words: String) {
    let status = Self.status([("state", .text(state)), ("reason", .text("the reason"))])
    #expect(StatusScreen().text(status).contains(words))
  }

  /// What an operator needs first in an outage: since when, what is waited for, and when requests
  /// begin to fail.
  @Test func statusShowsOutageDurationAndRequestDeadline() {
    func text(_ state: String, _ changes: [(String, RESPValue)]) -> String {
      StatusScreen().text(
        Self.status(
          [("state", .text(state)), ("reason", .text("x")), ("wait-limit-ms", .integer(15_000))]
            + changes))
    }
    let early = text(
      "waiting",
      [
        ("state-ms", .integer(12_000)), ("waiting", .integer(2)),
        ("oldest-wait-ms", .integer(14_000)),
        ("fails-in-ms", .integer(1000)), ("awaited", .text("a leader")),
      ])
    #expect(early.hasPrefix("WAITING for a master (12.0 s so far): x\n"))
    #expect(
      early.contains("2 waiting, the oldest for 14.0 s; it fails with NOMASTER in 1.0 s\n"))
    #expect(early.contains("Waiting for   a leader\n"))
    #expect(early.contains("Last master   10.0.0.1:6379") && !early.contains("verified"))
    let frozen = text("waiting", [("in-flight", .integer(2))])
    #expect(frozen.contains("Requests      2 sent without a reply yet, none waiting; a new one"))
    let outage = RESPValue.fields([("outcome", .text("underway")), ("nomaster", .integer(3))])
    let late = text("waiting", [("failovers", .array([outage]))])
    #expect(
      late.contains("none waiting; a new one waits up to 15.0 s")
        && late.contains("; 3 failed so far\n"))
    let none = text("no-master", [("state-ms", .integer(70_000)), ("master", .null)])
    #expect(none.contains("NO MASTER (1 min 10 s so far): x") && none.contains("fail immediately"))
    #expect(none.contains("none found yet for 'main'"))
  }

  /// A master may be verified, and no request get through.
  @Test func headlineReportsARejectingOrUnresponsiveMaster() {
    let full = Self.status([("refuses", .text("OOM no")), ("refuses-ms", .integer(5000))])
    #expect(
      StatusScreen().text(full).hasPrefix(
        "SERVING, but Redis is rejecting commands (5.0 s so far): OOM no\n"))
    #expect(
      StatusScreen().line(full).hasPrefix(
        "SERVING, but Redis is rejecting commands (5.0 s so far): OOM no;"))
    #expect(!StatusScreen.isHealthy(full))
    let silent = StatusScreen().text(Self.status([("unanswered-ms", .integer(2300))]))
    #expect(silent.hasPrefix("SERVING, but Redis has not replied for 2.3 s\n"))
    #expect(!StatusScreen.isHealthy(Self.status([("unanswered-ms", .integer(2300))])))
    let quick = StatusScreen().text(Self.status([("unanswered-ms", .integer(20))]))
    #expect(quick.hasPrefix("SERVING\n"))
    let fenced = StatusScreen().text(Self.status([("fence", .text("a failover"))]))
    #expect(fenced.hasPrefix("SERVING, but writes are paused: a failover\n"))
  }

  @Test func statusShowsWhenTheMasterWasLastVerified() {
    let text = StatusScreen().text(
      Self.status([("verified-ms", .integer(1200)), ("master-ms", .integer(65_000))]))
    #expect(text.contains("in use for 1 min 5 s, "))
    #expect(text.contains("last verified 1.2 s ago\n"))
  }

  /// Its report counts what is over.
  @Test func anOngoingOutageCountsWaitingRequests() {
    let outage = RESPValue.fields([
      ("kind", .text("outage")), ("outcome", .text("underway")), ("waited", .integer(1)),
      ("wait-max-ms", .integer(200)), ("history", .text("continued")),
      ("possibly-lost-writes", .integer(0)),
    ])
    let text = StatusScreen().text(
      Self.status([
        ("failovers", .array([outage])), ("waiting", .integer(2)),
        ("oldest-wait-ms", .integer(9000)),
      ]))
    #expect(
      text.split(separator: "\n").last?.hasSuffix("underway  3       9.0 s     0") == true,
      "\(text)"
    )
  }

  @Test func aLongWaitIsUnhealthyInEveryMode() {
    #expect(StatusScreen.isHealthy(Self.status([("oldest-wait-ms", .integer(1999))])))
    let status = Self.status([("oldest-wait-ms", .integer(2000))])
    #expect(!StatusScreen.isHealthy(status))
    #expect(StatusScreen().line(status).contains("requests have waited for 2.0 s"))
  }

  @Test func statusShowsPausedWrites() {
    let status = Self.status([("fence", .text("a leader")), ("fenced-ms", .integer(1500))])
    #expect(StatusScreen().text(status).contains("writes are paused (1.5 s so far): a leader"))
  }

  @Test func statusShowsTheDeadlineOfPausedWrites() {
    let status = Self.status([
      ("fence", .text("a leader")), ("waiting", .integer(4)), ("oldest-wait-ms", .integer(2000)),
      ("fails-in-ms", .integer(13_000)),
    ])
    #expect(StatusScreen().text(status).contains("it fails with NOMASTER in 13"))
  }

  @Test func statusShowsConfigurationProblems() {
    let troubles = RESPValue.array([
      .text("metrics.listen: the port is taken\u{1B}[2J"), .text("b"),
    ])
    let text = StatusScreen().text(Self.status([("troubles", troubles)]))
    #expect(text.contains("PROBLEM       metrics.listen: the port is taken [2J\nPROBLEM       b\n"))
  }

  @Test func stripsTerminalEscapesFromUntrustedText() {
    let status = Self.status([("master", .text("\u{1B}[2Jevil\nline"))])
    let text = StatusScreen().text(status)
    #expect(!text.contains("\u{1B}") && text.contains(" [2Jevil line"))
  }

  @Test func timelineListsEveryStepInOrder() throws {
    let failover = Fields(
      .fields([
        ("number", .integer(2)), ("kind", .text("crash")), ("old", .text("a:1")),
        ("new", .text("b:2")), ("outcome", .text("switched")), ("evidence", .text("it said so")),
        ("odown-ms", .integer(100)), ("hastened-ms", .integer(200)),
        ("cut-over-ms", .integer(400)), ("ended-ms", .integer(800)),
        ("waited", .integer(5)), ("wait-p50-ms", .integer(1)), ("wait-p99-ms", .integer(2)),
        ("wait-max-ms", .integer(3)), ("resent", .integer(4)), ("uncertain", .integer(0)),
        ("nomaster", .integer(0)), ("possibly-lost-writes", .integer(0)),
      ]))
    let lines = Timeline().text(failover).split(separator: "\n")
    #expect(lines[0] == "Failover #2 (crash) from a:1 to b:2: switched")
    let bars = lines.filter { $0.contains("●") }
    #expect(bars.count == 5, "four steps and the first sign")
    #expect(bars.contains { $0.contains("200 ms") && $0.contains("requests a fast failover") })
    let places = bars.map {
      $0.distance(from: $0.startIndex, to: $0.firstIndex(of: "●") ?? $0.endIndex)
    }
    #expect(places == places.sorted() && Set(places).count == 5)
    #expect(lines.contains("  Requests    5 waited (p50 1 ms, p99 2 ms, max 3 ms), 4 retried"))
  }

  @Test func unknownDataLossIsNotShownAsNoLoss() {
    func row(_ history: String, kind: String = "planned") -> String {
      let failover = RESPValue.fields([
        ("history", .text(history)), ("possibly-lost-writes", .integer(0)), ("kind", .text(kind)),
      ])
      let text = StatusScreen().text(Self.status([("failovers", .array([failover]))]))
      let columns: [Substring] = text.split(separator: "  ")
      return String((columns.last ?? "").drop { $0 == " " })
    }
    #expect(row("broken") == "up to all\n")
    #expect(row("unknown") == "unknown\n" && row("behind") == "some\n")
    #expect(row("continued") == "0\n" && row("unfenced") == "unknown\n")
    #expect(row("of a later daemon") == "unknown\n")
    #expect(
      row("continued", kind: "crash") == "0 known\n", "replicas may have lacked the last ones")
  }

  @Test(arguments: ["continued", "behind", "unfenced", "broken", "unknown", "restarted"])
  func onlyAContinuousReplicationHistoryIsGreen(_ history: String) {
    let timeline = Timeline(drawing: Drawing(isColored: true))
    let text = timeline.text(Fields(.fields([("history", .text(history))])))
    #expect(text.contains("\u{1B}[\(Tone.good.rawValue)m") == (history == "continued"))
  }

  @Test func possibleWriteLossIsNotReportedAsSuccess() {
    func failover(_ history: String, lost: Int64) -> RESPValue {
      .fields([
        ("outcome", .text("switched")), ("history", .text(history)),
        ("possibly-lost-writes", .integer(lost)),
      ])
    }
    #expect(PlannedFailover.isDone(failover("continued", lost: 0)))
    #expect(!PlannedFailover.isDone(failover("continued", lost: 3)))
    #expect(!PlannedFailover.isDone(failover("behind", lost: 0)))
    let status = Self.status([("failovers", .array([failover("unfenced", lost: 3)]))])
    #expect(StatusScreen().text(status).hasSuffix(" 3+\n"))
  }

  @Test(arguments: [(0, 3, false), (1, 4, false), (2, 4, false), (2, 3, true), (1, 1, true)])
  func switchoverRequiresASentinelMajority(answering: Int64, known: Int64, isAllowed: Bool) {
    let status = Self.status([
      ("sentinels-reachable", .integer(answering)), ("sentinels-known", .integer(known)),
    ])
    #expect((PlannedFailover.whyTooFewSentinels(status) == nil) == isAllowed)
  }

  @Test func statusOmitsAForeignSentinelsReport() {
    let stranger = RESPValue.fields([
      ("sees-it", .text("down")), ("stranger", .boolean(true)), ("failure", .null),
    ])
    let text = StatusScreen().text(Self.status([("sentinels", .array([stranger]))]))
    #expect(text.contains("another deployment") && !text.contains("down"))
  }

  @Test func briefStatusNamesAForeignSentinel() {
    let stranger = RESPValue.fields([("address", .text("x:1")), ("stranger", .boolean(true))])
    let line = StatusScreen().line(Self.status([("sentinels", .array([stranger]))]))
    #expect(line.hasSuffix("2 of 3 sentinels reachable; x:1 monitors another deployment\n"))
  }

  /// Until a sentinel names the promoted node, the epoch at hand is the former master's.
  @Test func statusOmitsTheEpochOfAnUnconfirmedMaster() {
    let text = StatusScreen().text(Self.status([("state", .text("provisional"))]))
    #expect(text.contains("'main', not confirmed yet") && !text.contains("epoch 9"))
  }

  @Test func countsOfOneAreSingular() {
    let one = RESPValue.integer(1)
    let text = StatusScreen().text(
      Self.status([
        ("state", .text("waiting")), ("waiting", one), ("fails-in-ms", one), ("in-flight", one),
        ("counters", .fields([("commands", one), ("refused-clients", one)])),
      ]))
    for part in ["1 waiting, ", "1 request in flight", "1 command, ", "1 client rejected"] {
      #expect(text.contains(part), "\(part)")
    }
  }

  @Test func lostWritesExplainTheirRedactedKeys() {
    let failover = Fields(.fields([("possibly-lost", .array([.text("INCR *")]))]))
    #expect(
      Timeline().text(failover).contains("    INCR *\n              (* hides the rest of a key"))
  }

  @Test func statusIsAtRiskWithoutAPromotableReplica() {
    let alone = Self.status([("risk", .text("no replica can be promoted"))])
    #expect(!StatusScreen.isHealthy(alone) && StatusScreen.isHealthy(Self.status()))
    #expect(
      StatusScreen().text(alone).contains(
        "AT RISK       automatic failover may not be possible: no replica can be promoted"))
    #expect(StatusScreen().line(alone).hasPrefix("SERVING, AT RISK: no replica can be promoted; "))
  }

  @Test(arguments: [(true, "promoted\n"), (false, "promoted (1 not replicating)")])
  func statusCountsReplicasThatAreNotReplicating(isLinked: Bool, words: String) {
    let replica = RESPValue.fields([("promotable", .boolean(true)), ("linked", .boolean(isLinked))])
    let text = StatusScreen().text(Self.status([("replicas", .array([replica]))]))
    #expect(text.contains("1 of 1 can be \(words)"))
  }

  @Test func briefStatusIsOneLine() {
    let text = StatusScreen().line(Self.status())
    #expect(text == "SERVING; master 10.0.0.1:6379, 0 waiting, 2 of 3 sentinels reachable\n")
    #expect(
      StatusScreen().line(Self.status([("fence", .text("x")), ("fenced-ms", .integer(400))]))
        .hasPrefix("SERVING, but writes are paused (400 ms so far): x; master"))
    let alone = Self.status([
      ("mode", .text("fixed")), ("state", .text("waiting")), ("reason", .text("refused")),
      ("master", .null),
    ])
    #expect(
      StatusScreen().line(alone)
        == "WAITING for a master: refused; no master yet, 0 waiting, no Sentinel\n")
  }

  @Test func anOutageIsDrawnWithoutSteps() {
    func lines(_ changes: [(String, RESPValue)]) -> String {
      Timeline().text(
        Fields(
          .fields(
            [
              ("number", .integer(2)), ("kind", .text("outage")), ("old", .text("a:1")),
              ("evidence", .text("connection refused")), ("waited", .integer(5)),
            ] + changes)))
    }
    #expect(
      lines([("duration-ms", .integer(12_300))]).hasPrefix("Outage #2 of a:1: ended after 12.3 s\n")
    )
    #expect(lines([]).hasPrefix("Outage #2 of a:1: ongoing\n"))
    #expect(
      lines([]).contains("Evidence    connection refused\n") && lines([]).contains("5 waited"))
  }

  @Test func aRestartIsNotShownAsAFailover() {
    let text = Timeline().text(
      Fields(
        .fields([
          ("number", .integer(3)), ("kind", .text("restart")), ("old", .text("a:1")),
          ("new", .text("a:1")), ("outcome", .text("switched")), ("evidence", .text("new run_id")),
          ("cut-over-ms", .integer(31_254)), ("loss", .text("the rest is lost")),
        ])))
    #expect(text.hasPrefix("Restart #3 of a:1: serving again after 31.2 s\n"))
    #expect(!text.contains("replica") && text.contains("the rest is lost"))
  }

  @Test func anAbortedFailoverShowsNoNewMaster() {
    let aborted = RESPValue.fields([
      ("number", .integer(3)), ("kind", .text("planned")), ("old", .text("a:1")), ("new", .null),
      ("outcome", .text("aborted")), ("evidence", .text("sentinel b:2 gave it up: no-good-slave")),
    ])
    let text = Timeline().text(Fields(aborted))
    #expect(
      text.hasPrefix("Failover #3 (planned) from a:1: aborted\n") && text.contains("no-good-slave"))
    #expect(!PlannedFailover.isDone(aborted), "whoever asked for it must hear that")
  }

  @Test func replicasAreShownAsUnknownWithoutAList() {
    for change in [("sentinels", RESPValue.array([])), ("replicas", .null)] {
      let text = StatusScreen().text(Self.status([change]))
      #expect(text.contains("Replicas: unknown") && !text.contains("none, so a failover"))
    }
  }

  @Test func aSwitchoverWaitsOnlyForMissingReplicas() {
    let shortage = Self.status([("refuses", .text("NOREPLICAS Not enough good replicas"))])
    #expect(PlannedFailover.lacksReplica(shortage))
    #expect(!PlannedFailover.lacksReplica(Self.status([("refuses", .text("OOM no"))])))
    #expect(!PlannedFailover.lacksReplica(Self.status()))
  }

  @Test func replicasMayBeOutdatedJustAfterAFailover() {
    func hasNote(isLinked: Bool, after milliseconds: Int64) -> Bool {
      let row = RESPValue.fields([("promotable", .boolean(true)), ("linked", .boolean(isLinked))])
      let status = Self.status([("replicas", .array([row])), ("master-ms", .integer(milliseconds))])
      return StatusScreen().text(status).contains("Sentinel's report can be outdated")
    }
    #expect(hasNote(isLinked: false, after: 7_800))
    #expect(!hasNote(isLinked: true, after: 7_800))
    #expect(!hasNote(isLinked: false, after: 60_000))
  }
}
