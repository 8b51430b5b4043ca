// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Systemd

/// One kind of event that is caused at will does not crowd out the others.
struct EventLimiterTests {
  @Test func limitsEachKindTo100EventsPerTenSeconds() {
    var limiter = EventLimiter()
    let told = (0..<10_000).filter { place in
      limiter.admit(.bindingMismatch, nowMilliseconds: Int64(place % 10_000)) != nil
    }
    #expect(told.count == EventLimiter.eventsMax)
    #expect(limiter.admit(.masterSwitched, nowMilliseconds: 9_999) == 0, "another kind")
    #expect(limiter.leftOutCount == 9_900)
    #expect(limiter.admit(.bindingMismatch, nowMilliseconds: 10_000) == 9_900, "and says so once")
    #expect(limiter.admit(.bindingMismatch, nowMilliseconds: 10_001) == 0)
  }

  @Test func infrequentEventsAreNeverDropped() {
    var limiter = EventLimiter()
    for second in 0..<1000 {
      #expect(limiter.admit(.sentinelLost, nowMilliseconds: Int64(second) * 1000) == 0)
    }
    #expect(limiter.leftOutCount == 0)
  }
}
