// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Proxy

/// Statistics describe an app's requests, not the attempts that a cluster needs for them.
@Suite struct ShardStatisticsTests {
  private let cluster = FakeCluster()
  private var rig: Rig { cluster.rig }

  @Test func aRejectedCommandCountsAsOneThatWaits() {
    let client = rig.connect()
    cluster.isDown = true
    rig.send(client, "INCR {a}")
    rig.advance(1_000)
    #expect(rig.worker.statistics.waiting == 1)
    cluster.isDown = false
    rig.advance(20)
    #expect(client.replies() == [":1"])
    let statistics = rig.worker.statistics
    #expect(statistics.waiting == 0)
    #expect(statistics.commands == 1)
    #expect(statistics.longestWaitMilliseconds == 1_020)
  }

  @Test func aClientThatNeedsTwoDeadShardsWaitsOnce() {
    let client = rig.connect()
    for shard in [1, 2] { cluster.masters[shard].isFrozen = true }
    rig.send(client, "MGET {a} {c}")
    for shard in [1, 2] { cluster.kill(shard) }
    #expect(rig.worker.statistics.waiting == 1)
    #expect(rig.worker.connections.map(\.isWaiting) == [true])
  }
}
