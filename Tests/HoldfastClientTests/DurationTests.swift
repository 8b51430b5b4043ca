// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import HoldfastClient

@Suite struct DurationTests {
  @Test func clampsOutOfRangeDurations() {
    let (near, far) = (Duration.milliseconds(1500), Duration.seconds(9_223_372_036_854_775))
    #expect(near.milliseconds == 1500 && near.wholeSeconds == 2)
    #expect(Duration.seconds(-5).milliseconds == 0)
    // So are sums of them, such as a wait and the time that a reply may take.
    for length in [far + .milliseconds(900), .seconds(Int64.max)] {
      #expect(length.milliseconds == 3_153_600_000_000)
    }
  }
}
