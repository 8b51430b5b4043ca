// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions
import Settings
import Testing

@testable import Operations
@testable import Proxy

/// Sums over a metric must count everything once.
struct MetricSeriesTests {
  private func series(_ name: String, in snapshot: Snapshot) -> [Substring] {
    snapshot.metrics.split(separator: "\n")
      .filter { $0.hasPrefix(name + "{") || $0.hasPrefix(name + " ") }
      .map { $0.dropFirst(name.count) }
  }

  @Test func theLostWritesCounterOutlastsTheFailoversOnRecord() {
    var snapshot = Snapshot()
    func addFailover(_ number: UInt64) {
      snapshot.failovers.record(
        FailoverTimeline(number: number, kind: .crash, oldAddress: nil, oldGeneration: number))
    }
    #expect(series("holdfast_possibly_lost_writes_total", in: snapshot) == [" 0"])
    addFailover(1)
    var figures = FailoverStatistics()
    figures.possiblyLost.add("SET a")
    _ = snapshot.failovers.record(figures, worker: 0, failover: 1, nowMilliseconds: 0)
    #expect(series("holdfast_possibly_lost_writes_total", in: snapshot) == [" 1"])
    for number in 1...FailoverReports.reportsMax { addFailover(UInt64(number + 1)) }
    #expect(series("holdfast_possibly_lost_writes_total", in: snapshot) == [" 1"])
  }

  @Test func eachLinkIsInOneSeries() {
    var snapshot = Snapshot()
    snapshot.links = [("shared", 1), ("spare", nil), ("shared", 1)].map {
      UpstreamView(
        use: $0, database: $1, version: $1.map { _ in .three }, state: "ready", generation: 1,
        inFlight: 0, deferred: 0)
    }
    let spare: Substring = #"{use="spare",state="ready"} 1"#
    #expect(
      series("holdfast_links", in: snapshot)
        == [#"{use="shared",db="1",protocol="3",state="ready"} 2"#, spare])
  }

  @Test func lockOutcomesDoNotOverlap() {
    var snapshot = Snapshot()
    (snapshot.locks.granted, snapshot.counts.busyLocks) = (7, 5)
    (snapshot.locks.handedOver, snapshot.locks.freedByDeath) = (3, 2)
    let answers: [Substring] = [
      #"{outcome="granted"} 7"#, #"{outcome="busy"} 5"#, #"{outcome="nomaster"} 0"#,
    ]
    #expect(series("holdfast_locks_total", in: snapshot) == answers)
    #expect(series("holdfast_locks_handed_over_total", in: snapshot) == [" 3"])
  }
}
