// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// What is told of a failover afterwards.
@Suite struct FailoverReportTests {
  private func timeline(_ number: UInt64) -> FailoverTimeline {
    var timeline = FailoverTimeline(
      number: number, kind: .crash, oldAddress: NodeAddress(host: "10.0.0.1", port: 6379),
      oldGeneration: 1)
    timeline.firstSignMilliseconds = 1_000
    timeline.fencedMilliseconds = 1_200
    timeline.cutOverMilliseconds = 1_500
    return timeline
  }

  @Test func onlyAClustersReportNamesAShard() {
    var reports = FailoverReports()
    var sharded = timeline(2)
    sharded.shard = 7
    reports.record(timeline(1))
    reports.record(sharded)
    let restored = FailoverReports(earlier: reports.valuesToKeep).values()
    let shards: [Int64?] = restored.map { $0.dictionary?["shard"]?.integerValue }
    #expect(shards == [7, nil])
    #expect(reports.all[1].summary.contains("10.0.0.1:6379 (shard 7)"))
  }

  @Test(arguments: [false, true]) func onlyAsyncWritesMayHaveMissedTheReplicas(isReplicated: Bool) {
    var (reports, crash) = (FailoverReports(), timeline(1))
    crash.wereWritesReplicated = isReplicated
    reports.record(crash)
    #expect(reports.all[0].summary.contains("may not have been replicated") != isReplicated)
  }

  @Test func waitsAreSummedAcrossWorkers() {
    var reports = FailoverReports()
    var figures = FailoverStatistics()
    for wait in 1...100 { figures.addWait(Int64(wait)) }
    #expect(reports.record(figures, worker: 0, failover: 1, nowMilliseconds: 0) == false)
    reports.record(timeline(1))
    for _ in 1...2 {
      #expect(reports.record(figures, worker: 1, failover: 1, nowMilliseconds: 0) == false)
    }
    let report = reports.all[0]
    #expect(report.figures.waited == 200, "a shard's later figures replace its earlier ones")
    #expect(report.figures.wait(percentile: 50) == 50)
    #expect(report.figures.wait(percentile: 99) == 99)
    #expect(report.figures.longestMilliseconds == 100)
    #expect(report.steps.map(\.name) == ["fenced", "cut-over"])
    #expect(report.steps.map(\.milliseconds) == [200, 500])
    #expect(report.summary.contains("200 requests waited (longest 100 ms)"))
  }

  @Test(arguments: [
    (FailoverTimeline.History.continued, 0, "no acknowledged write is known to be lost"),
    (.continued, 2, "2 acknowledged writes possibly lost"),
    (.behind, 0, "missing at least 512 bytes"), (.broken, 0, "all writes to the old master"),
    (.unfenced, 0, "learned of the failover late"), (.unknown, 0, "data loss is unknown"),
    (.restarted, 0, "had not saved to disk are lost"),
  ])
  func summaryDescribesKnownDataLoss(
    _ history: FailoverTimeline.History, _ writes: Int, _ words: String
  ) {
    var timeline = timeline(1)
    (timeline.history, timeline.possiblyLostBytes) = (history, 512)
    var figures = FailoverStatistics()
    var lost = ProvisionalWrites()
    for _ in 0..<writes { lost.add("SET a") }
    figures.add(lost)
    let report = FailoverReport(
      number: 1, beganMilliseconds: 0, timeline: timeline, figures: figures)
    #expect(report.summary.contains(words), "\(report.summary)")
    var reports = FailoverReports()
    reports.record(timeline)
    #expect(reports.lossyCount == (history == .continued ? 0 : 1))
  }

  @Test func trafficCountersDoNotOverflow() {
    var traffic = Traffic(commandCount: 1)
    // It came as another command than it is taken again.
    traffic.untake(nil)
    traffic.take(nil)
    #expect(traffic.commands.last == 1)
    traffic.note(.logoutAll, .fields([.init("destroyed", .integer(.max))]))
    traffic.note(.logoutAll, .fields([.init("destroyed", .integer(.max))]))
    traffic.note(.logoutAll, .fields([.init("destroyed", .integer(.max))]))
    traffic += traffic
    #expect(traffic.sessionsDestroyed == .max)
  }

  @Test func keepsOnlyLatestReports() {
    var reports = FailoverReports()
    for number in 1...40 { reports.record(timeline(UInt64(number))) }
    #expect(reports.record(FailoverStatistics(), worker: 0, failover: 1, nowMilliseconds: 0) == nil)
    #expect(reports.all.map(\.timeline.number) == Array(9...40))
    #expect(reports.failoverCount == 40 && reports.outageCount == 0)
  }

  @Test func outagesOfManyShardsDoNotDisplaceAFailover() {
    var reports = FailoverReports()
    for number in 1...41 {
      var next = timeline(UInt64(number))
      next.shard = number
      if number > 1 {
        next.kind = .outage
        next.outcome = .returned
      }
      reports.record(next)
    }
    let kept: [Int] = reports.all.map { Int($0.timeline.number) }
    let expected: [Int] = [1] + Array(26...41)
    #expect(kept == expected)
    #expect(reports.failoverCount == 1 && reports.outageCount == 40)
    #expect(
      reports.record(FailoverStatistics(), worker: 0, failover: 25, nowMilliseconds: 0) == nil)
    #expect(
      reports.record(FailoverStatistics(), worker: 0, failover: 42, nowMilliseconds: 0) == false)
  }

  @Test func abortedFailoverIsNotCounted() {
    var reports = FailoverReports()
    var aborted = timeline(1)
    (aborted.cutOverMilliseconds, aborted.outcome) = (nil, .aborted)
    reports.record(aborted)
    #expect(reports.failoverCount == 0 && reports.lastFailoverMilliseconds == nil)
    reports.record(timeline(2), clockMilliseconds: 1_700_000_000_000)
    #expect(reports.failoverCount == 1)
    #expect(reports.lastFailoverMilliseconds == 1_700_000_001_000)
  }

  @Test func lostWritesStayCountedWhenTheirReportIsGone() {
    var reports = FailoverReports()
    var figures = FailoverStatistics()
    figures.possiblyLost.add("SET a*")
    _ = reports.record(figures, worker: 0, failover: 1, nowMilliseconds: 0)
    for number: UInt64 in 1...40 { reports.record(timeline(number)) }
    #expect(reports.all.allSatisfy { $0.figures.possiblyLost.count == 0 })
    #expect(reports.possiblyLostCount == 1)
  }

  /// What comes a minute after a failover was booked on it.
  @Test func ignoresErrorsLongAfterFailover() {
    var reports = FailoverReports()
    var over = timeline(1)
    over.endedMilliseconds = 2_000
    over.outcome = .switched
    reports.record(over)
    var figures = FailoverStatistics()
    figures.noMaster = 1
    #expect(reports.record(figures, worker: 0, failover: 1, nowMilliseconds: 3_000) == true)
    figures.noMaster = 500
    #expect(reports.record(figures, worker: 0, failover: 1, nowMilliseconds: 62_000) == nil)
    #expect(reports.all[0].figures.noMaster == 1)
  }

  @Test func restoresSavedReportsAndContinuesNumbering() throws {
    var former = FailoverReports()
    for number: UInt64 in 1...3 {
      var over = timeline(number)
      over.outcome = number == 3 ? .underway : .switched
      former.record(over, clockMilliseconds: 1_700_000_000_000)
    }
    var reports = FailoverReports(earlier: former.valuesToKeep)
    let last = former.valuesToKeep.last?.dictionary?["outcome"]?.text
    #expect(last == "unfinished", "nobody knows how it ended")
    reports.record(timeline(1))
    func numbers(_ count: Int) -> [Int64?] {
      reports.values(last: count).map { $0.dictionary?["number"]?.integerValue }
    }
    #expect(numbers(32) == [4, 3, 2, 1])
    #expect(numbers(2) == [4, 3] && numbers(1) == [4] && numbers(0) == [])
    let time = reports.values().last?.dictionary?["time-ms"]?.integerValue
    #expect(time == 1_700_000_001_000, "the first sign, by the clock")
    #expect(reports.failoverCount == 1, "a counter is of this life alone")
    for number: UInt64 in 2...40 { reports.record(timeline(number)) }
    #expect(reports.values().count == 32)
  }

  @Test func outageHasItsOwnSummary() {
    var outage = timeline(4)
    outage.kind = .outage
    outage.evidence = "10.0.0.1:6379: connection refused"
    outage.outcome = .returned
    outage.endedMilliseconds = 13_000
    var reports = FailoverReports()
    reports.record(outage)
    #expect(
      reports.all[0].summary.hasPrefix(
        "outage 4 of 10.0.0.1:6379, without a failover: 10.0.0.1:6379: connection refused; returned after "
          + "12000 ms; 0 requests waited"))
    #expect(reports.outageCount == 1 && reports.failoverCount == 0)
  }

  @Test func restartIsNotSummarizedAsFailover() {
    var restart = timeline(4)
    (restart.kind, restart.newAddress) = (.restart, restart.oldAddress)
    var figures = FailoverStatistics()
    figures.addWait(7)
    let report = FailoverReport(
      number: 4, beganMilliseconds: 0, timeline: restart, figures: figures)
    #expect(
      report.summary.hasPrefix(
        "restart 4 of 10.0.0.1:6379: available again after 500 ms; 1 request waited (longest 7 ms)")
    )
  }

  @Test func abortedFailoverSummaryIncludesReason() {
    var aborted = timeline(5)
    (aborted.outcome, aborted.newAddress) = (.aborted, nil)
    aborted.evidence = "sentinel a:1 gave it up: no-good-slave"
    var reports = FailoverReports()
    reports.record(aborted)
    #expect(
      reports.all[0].summary.contains(": aborted (sentinel a:1 gave it up: no-good-slave); "))
  }

  @Test func requestsOfAFailoverAreCounted() {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.send(client, "PING")
    rig.failoverNumber = 1
    rig.fence()
    rig.push(client, "SET a 1")
    rig.advance(400)
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    rig.advance(200)
    #expect(client.replies() == ["+OK"])
    rig.failovers.record(timeline(1))
    #expect(rig.failovers.all[0].figures.waited == 1)
    #expect(rig.failovers.all[0].figures.longestMilliseconds == 400)
    rig.worker.host.reports = rig.failovers
    let reply = rig.send(client, "HOLDFAST.FAILOVERS")
    #expect(reply.count == 1 && reply[0].contains("wait-max-ms :400"))
    #expect(rig.send(client, "HOLDFAST.FAILOVERS 0") == ["[]"])
    #expect(rig.send(client, "HOLDFAST.FAILOVERS x")[0].hasPrefix("-ERR syntax"))
  }

  /// The first client of another database waits for its link, as at any time.
  @Test func excludesWaitThatBeginsAfterFailover() {
    let rig = Rig.serving()
    rig.failoverNumber = 1
    rig.fence()
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    rig.advance(1000)
    #expect(rig.send(rig.connect(), "SELECT 3", "GET a").count == 2)
    rig.advance(200)
    rig.failovers.record(timeline(1))
    #expect(rig.failovers.all[0].figures.waited == 0)
  }

  @Test(arguments: [false, true]) func longestWaitIncludesAWriteResolvedByItsStamp(isCluster: Bool)
  {
    let shard = StampedShard(isCluster: isCluster)
    let client = shard.execute(["SET a 1"])
    shard.master.server.isHoldingReplies = true
    shard.rig.advance(400)
    shard.failOver(to: shard.master.data)
    #expect(shard.replies(to: client) == ["+OK"])
    let statistics = shard.rig.worker.statistics
    #expect(statistics.resolved == 1 && statistics.resent == 0)
    #expect((400...500).contains(statistics.longestWaitMilliseconds))
  }

  /// The master pauses, and then answers on the same connection.
  @Test func requestInFlightDuringPauseCountsAsWaiting() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isFrozen = true
    rig.send(client, "SET a 1")
    rig.advance(700)
    rig.failoverNumber = 1
    rig.announce(.waiting(reason: "no answer within the timeout"))
    rig.advance(1000)
    master.isFrozen = false
    rig.pump()
    rig.announce(.serving(isProvisional: false))
    rig.advance(200)
    #expect(client.replies() == ["+OK"])
    rig.failovers.record(timeline(1))
    #expect(rig.failovers.all[0].figures.waited == 1)
    #expect(rig.failovers.all[0].figures.longestMilliseconds == 1700)
    #expect(rig.worker.statistics.longestWaitMilliseconds == 1700)
  }
}
