// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover

/// Whether the tracker attributes a change of master to an operator or to a fault.
struct HandedOverTests {
  enum Cause: CaseIterable { case switchover, stall, markedAsFailed }

  @Test(arguments: Cause.allCases) func promotionCountsAsHandoverOnlyIfTheOldMasterWasHealthy(
    cause: Cause
  ) throws {
    let cluster = SimulatedCluster(replicasEach: 2)
    let host = SimulatedHost(cluster)
    cluster.run(for: 2000)
    switch cause {
    case .switchover: break
    case .stall: cluster.nodes[0].hostFailure = .timedOut
    // A host with most masters does this while it is cut off. The master itself keeps answering.
    case .markedAsFailed: for node in 1..<9 { cluster.nodes[node].lines[0].isFailed = true }
    }
    cluster.run(for: 11_000)
    cluster.promote(3)
    for node in 1..<9 { cluster.nodes[node].lines[0].isFailed = false }
    cluster.run(for: 3000)
    let shard = try #require(PlacementFacts(host.tracker.status, NodeSpeeds()).shards.first)
    #expect(shard.master.address == cluster.address(3))
    #expect(shard.wasHandedOver == (cause == .switchover))
  }
}
