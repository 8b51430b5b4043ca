// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover
@testable import Operations
@testable import Proxy

struct FailoverWaitTests {
  /// The failover ends at 1 s. A write is rejected for 2 s, from `start` on.
  @Test(arguments: [(1_010, 2_000), (30_000, 0)] as [(Int64, Int64)])
  func aWriteThatTheNewMasterRejectsAtFirstCounts(start: Int64, reported: Int64) {
    var meter = UpstreamMeter()
    meter.endFailover(nowMilliseconds: 1_000)
    for time in [start, start + 1_900] { _ = meter.refused("NOREPLICAS", atMilliseconds: time) }
    meter.nowMicroseconds = (start + 2_000) * 1000
    meter.waited(.init(client: .nobody, position: 0), milliseconds: 2_000, for: .master)
    #expect(meter.failover.longestMilliseconds == reported)
  }

  @Test func aNewMastersLackOfReplicasIsLoggedOnlyIfItPersists() {
    var meter = UpstreamMeter()
    meter.awaitReplicas(nowMilliseconds: 1_000)
    var brief = meter
    var full = meter
    var logged: [Int64] = []
    for time in [1_010, 10_900, 11_000, 11_100] as [Int64] {
      if meter.refused("NOREPLICAS", atMilliseconds: time) { logged.append(time) }
    }
    #expect(logged == [11_000])
    let isStartLogged = brief.refused("NOREPLICAS", atMilliseconds: 1_010)
    let isEndLogged = brief.endTrouble(atMilliseconds: 70_000)
    #expect(!isStartLogged && !isEndLogged)
    let isOtherFaultLogged = full.refused("OOM", atMilliseconds: 1_010)
    #expect(isOtherFaultLogged)
  }

  /// The failover ends at 1 s.
  @Test func theLogWaitsForWritesThatLackAReplica() {
    func isDelayed(_ text: String, rejectedAt time: Int64, now: Int64) -> Bool {
      StatusService.awaitsReplica(
        MasterTrouble(text: text, atMilliseconds: time), ended: 1_000, now: now)
    }
    #expect(isDelayed("NOREPLICAS", rejectedAt: 6_000, now: 6_100))
    #expect(!isDelayed("NOREPLICAS", rejectedAt: 6_000, now: 8_000))
    #expect(!isDelayed("NOREPLICAS", rejectedAt: 20_000, now: 20_100))
    #expect(!isDelayed("OOM", rejectedAt: 6_000, now: 6_100))
  }

  @Test func aWaitThatEndsLongAfterTheFailoverIsReported() {
    var timeline = FailoverTimeline(number: 1, kind: .planned, oldAddress: nil, oldGeneration: 1)
    timeline.endedMilliseconds = 1_000
    var reports = FailoverReports()
    reports.record(timeline)
    var figures = FailoverStatistics()
    figures.addWait(8_000)
    _ = reports.record(figures, worker: 0, failover: 1, nowMilliseconds: 8_100)
    figures.overloaded += 1
    _ = reports.record(figures, worker: 0, failover: 1, nowMilliseconds: 9_000)
    #expect(reports.all.first?.figures.longestMilliseconds == 8_000)
    #expect(reports.all.first?.figures.overloaded == 0)
  }
}
