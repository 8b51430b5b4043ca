// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Proxy

@Suite struct SlowReadTests {
  @Test(arguments: [true, false], [1000, 4000] as [Int64])
  func onlyAReadThatMayHaveCausedAHangIsNotRetried(retriesSlowReads: Bool, silence: Int64) {
    let (old, new) = (FakeMaster(port: 7001, runID: "old"), FakeMaster(port: 7002, runID: "new"))
    new.fault = { line, _ in line.hasPrefix("SMEMBERS") ? .error("WRONGTYPE not a set") : nil }
    let rig = Rig.serving(old) { $0.retriesSlowReads = retriesSlowReads }
    let client = rig.connect()
    old.isFrozen = true
    rig.push(client, "GET a", "SMEMBERS large")
    rig.advance(200)
    rig.push(client, "SMEMBERS later")
    rig.advance(silence)
    rig.serve(new)
    rig.advance(100)
    let failures = client.replies().map { $0.hasPrefix("-UNCERTAIN") }
    #expect(failures == [false, !retriesSlowReads && silence > 2000, false])
    rig.expectNothingHeld()
  }
}
