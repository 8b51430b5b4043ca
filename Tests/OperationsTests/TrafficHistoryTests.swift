// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Operations
@testable import Proxy

struct TrafficHistoryTests {
  /// Feeds a history the way the recorder does, from a worker's counters.
  private struct Feed {
    var history = TrafficHistory()
    var traffic = Traffic(commandCount: 0)
    var counts = WorkerStatistics()
    var now: Int64 = 0
    var paused: Int64 = 0

    init() { read(after: 0) }

    mutating func answer(_ count: Int, _ kind: TrafficClass = .read, microseconds: Int64) {
      for _ in 0..<count { traffic.answered(kind, microseconds: microseconds, isError: false) }
      counts.replies += UInt64(count)
    }

    mutating func read(after milliseconds: Int64 = 5000) {
      now += milliseconds
      traffic.rotate(nowMilliseconds: now)
      history.add(.init(traffic, counts, at: now, pausedMilliseconds: paused))
    }
  }

  @Test func theRateUsesTheActualLengthOfTheInterval() {
    var feed = Feed()
    #expect(feed.history.intervals.isEmpty)
    for length: Int64 in [5000, 20_000] {
      feed.answer(100, microseconds: 150)
      feed.read(after: length)
    }
    #expect(feed.history.intervals.map(\.completedPerSecond) == [20, 5])
  }

  @Test func failedRequestsAreDrawnSeparately() throws {
    var feed = Feed()
    feed.answer(100, .write, microseconds: 150)
    feed.counts.failed[.unreplicated] = 100
    feed.read()
    let interval = try #require(feed.history.intervals.last)
    #expect(interval.completedPerSecond == 0 && interval.failedPerSecond == 20)
    var snapshot = Snapshot()
    (snapshot.history, snapshot.nowMilliseconds) = (feed.history, feed.now)
    let chart = TrafficChart.rate(snapshot).html.markup
    #expect(chart.contains(#"<path class="line failed" d="M100 0h0"/>"#))
    #expect(chart.contains(#"<path class="line solid" d="M100 100h0"/>"#))
  }

  @Test func latencyCoversOnlyItsOwnInterval() {
    var feed = Feed()
    feed.answer(1000, microseconds: 30_000)
    feed.read()
    feed.answer(100, .write, microseconds: 150)
    feed.read()
    feed.read()
    #expect(feed.history.intervals.map(\.medianMicroseconds) == [35_000, 150, nil])
    #expect(feed.history.intervals.map(\.p99Microseconds) == [49_700, 199, nil])
  }

  @Test func blockingCommandsCountForTheRateButNotForLatency() throws {
    var feed = Feed()
    feed.answer(5, microseconds: 150)
    feed.answer(5, .pinned, microseconds: 4_000_000)
    feed.read()
    let interval = try #require(feed.history.intervals.last)
    #expect(interval.completedPerSecond == 2 && interval.p99Microseconds?.rounded() == 199)
  }

  @Test func latencyAboveTheLastBucketIsShownAsItsBound() {
    var feed = Feed()
    feed.answer(1, microseconds: 30_000_000)
    feed.read()
    #expect(feed.history.intervals.last?.p99Microseconds == 5_000_000)
  }

  @Test func onlyTheIntervalOfAPauseIsMarked() {
    var feed = Feed()
    feed.read()
    feed.paused += 300
    feed.read()
    feed.read()
    #expect(feed.history.intervals.map(\.wasPaused) == [false, true, false])
  }

  @Test func theHistoryIsBoundedByCountAndByAge() {
    var feed = Feed()
    for _ in 0..<200 { feed.read(after: 10) }
    #expect(feed.history.intervals.count == TrafficHistory.intervalsMax)
    feed.read(after: TrafficHistory.spanMilliseconds)
    #expect(feed.history.intervals.map(\.endMilliseconds) == [feed.now])
  }

  @Test func countersAndClocksThatGoBackwardDoNotTrap() {
    var history = TrafficHistory()
    history.add(.init(milliseconds: 1000, completed: 50, timed: 50))
    history.add(.init(milliseconds: 1000, completed: 60, timed: 60))
    history.add(.init(milliseconds: 2000))
    #expect(history.intervals.map(\.completedPerSecond) == [0])
  }

  @Test func theChartLeavesAGapForAnIdleIntervalAndShadesAPause() {
    var feed = Feed()
    for count in [10, 10, 0, 10] {
      feed.answer(count, microseconds: 150)
      if count == 0 { feed.paused += 1 }
      feed.read(after: 30_000)
    }
    var snapshot = Snapshot()
    (snapshot.history, snapshot.nowMilliseconds) = (feed.history, feed.now)
    let chart = TrafficChart.latency(snapshot).html.markup
    #expect(chart.contains(#"<path class="line solid" d="M70 25h0L80 25M100 25h0"/>"#))
    #expect(chart.contains(#"<rect class="pause" x="80" width="10""#))
    #expect(chart.contains(">200 µs</text>"))
  }
}
