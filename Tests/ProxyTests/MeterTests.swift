// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Proxy

/// Which failover something is counted for.
@Suite struct MeterTests {
  private func meter(_ events: (inout UpstreamMeter) -> Void, at milliseconds: Int64)
    -> UpstreamMeter
  {
    var meter = UpstreamMeter()
    meter.nowMicroseconds = milliseconds * 1000
    events(&meter)
    return meter
  }

  private func request(_ position: UInt64) -> UpstreamMeter.Request {
    .init(client: .nobody, position: position)
  }

  @Test func requestKeepsOneWaitWhenItsFailoverIsDetected() {
    var meter = meter({ $0.waited(request(0), milliseconds: 49, for: .master) }, at: 1_000)
    meter.noteCalm(isQuiet: true, nowMilliseconds: 2_100)
    meter.waited(request(1), milliseconds: 10, for: .master)
    #expect(meter.beginFailover(nowMilliseconds: 2_200)?.waits == [49])
    #expect(meter.news()?.waits == [10])
    meter.waited(request(1), milliseconds: 300, for: .fence, total: 310)
    #expect(meter.news()?.waits == [310])
  }

  /// Where nothing happens time is looked at every two seconds only.
  @Test func failoverExcludesMuchEarlierWaits() {
    var meter = meter({ $0.waited(request(0), milliseconds: 49, for: .master) }, at: 1_000)
    meter.noteCalm(isQuiet: true, nowMilliseconds: 2_100)
    #expect(meter.beginFailover(nowMilliseconds: 2_100)?.waited == 1, "told with the former one")
    #expect(meter.failover.total == 0)
  }

  @Test func failoverIncludesRetriesJustBeforeIt() {
    var meter = meter({ $0.resent(3) }, at: 1_000)
    meter.noteCalm(isQuiet: true, nowMilliseconds: 1_500)
    #expect(meter.beginFailover(nowMilliseconds: 1_500) == nil)
    #expect(meter.failover.resent == 3)
  }

  /// Requests of the first must not be told as those of the second.
  @Test func immediateSecondFailoverStartsWithEmptyStatistics() {
    var meter = meter({ _ = $0.beginFailover(nowMilliseconds: 1_000) }, at: 1_000)
    meter.noteCalm(isQuiet: false, nowMilliseconds: 1_400)
    meter.nowMicroseconds = 1_500_000
    meter.waited(request(0), milliseconds: 500, for: .master)
    meter.endFailover(nowMilliseconds: 1_500)
    meter.noteCalm(isQuiet: true, nowMilliseconds: 1_520)
    #expect(meter.beginFailover(nowMilliseconds: 1_800)?.waited == 1)
    #expect(meter.failover.total == 0)
  }

  @Test func consecutiveFailoversKeepSeparateStatistics() {
    var meter = meter({ $0.uncertain() }, at: 1_000)
    meter.noteCalm(isQuiet: true, nowMilliseconds: 1_200)
    _ = meter.beginFailover(nowMilliseconds: 1_200)
    #expect(meter.news()?.uncertain == 1)
    meter.noteCalm(isQuiet: false, nowMilliseconds: 1_400)
    meter.nowMicroseconds = 1_500_000
    meter.waited(request(0), milliseconds: 300, for: .master)
    // The first look for a while comes with the second failover.
    meter.noteCalm(isQuiet: true, nowMilliseconds: 2_700)
    let first = meter.beginFailover(nowMilliseconds: 2_700)
    #expect(first?.uncertain == 1 && first?.waited == 1)
    #expect(meter.failover.total == 0)
  }

  @Test func retriedCommandCountsOnceAndCounterNeverDecreases() {
    var meter = Meter(commandCount: 0)
    for _ in 1...3 { meter.sent() }
    for _ in 1...2 { meter.withdrew(nil) }
    #expect(meter.counts.commands == 3)
    for _ in 1...2 { meter.sent() }
    #expect(meter.counts.commands == 3)
    meter.sent()
    #expect(meter.counts.commands == 4)
  }
}
