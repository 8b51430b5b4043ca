// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Proxy

struct FailoverWaitTests {
  /// The failover ends at 1 s. A write is rejected for 2 s, from `start` on.
  @Test(arguments: [(1_010, 2_000), (30_000, 0)] as [(Int64, Int64)])
  func aWriteThatTheNewMasterRejectsAtFirstCounts(start: Int64, reported: Int64) {
    var meter = UpstreamMeter()
    meter.endFailover(nowMilliseconds: 1_000)
    for time in [start, start + 1_900] { _ = meter.refused("NOREPLICAS", atMilliseconds: time) }
    meter.nowMicroseconds = (start + 2_000) * 1000
    meter.waited(milliseconds: 2_000, for: .master)
    #expect(meter.failover.longestMilliseconds == reported)
  }
}
