// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import TestSupport
import Testing

@testable import Failover

/// Random faults and operations. ``SimulatedHost`` checks every view along the way.
struct ClusterSimulationTests {
  private static let slots = Array(stride(from: 0, to: SlotMap.slotCount, by: 1024))

  @Test(arguments: TestRun.seeds(1...(TestRun.isFull ? 10 : 3), regressions: [], exploring: 300))
  func hostsConverge(seed: UInt64) {
    let cluster = SimulatedCluster(replicasEach: 1 + Int(seed % 2), seed: seed)
    let hosts = (0..<2).map { _ in SimulatedHost(cluster) }
    cluster.gossipMilliseconds = 1..<150
    cluster.nodeTimeoutMilliseconds = 1000
    func run(_ milliseconds: Int64) {
      for _ in 0..<milliseconds / 100 {
        for host in hosts { Self.slots.forEach(host.request) }
        cluster.run(for: 100)
      }
    }
    run(200)
    var crashCount = 0
    for round in 0..<8 {
      let slot = cluster.random.pick(Self.slots)
      guard let master = cluster.owner(of: slot) else { return }
      let other = cluster.owner(of: cluster.random.pick(Self.slots)) ?? master
      let replicas = cluster.replicas(of: master)
      let stale = cluster.random.number(in: cluster.nodes.indices)
      cluster.nodes[stale].isStale = cluster.random.oneIn(2)
      switch cluster.random.number(in: 0..<5) {
      case 0, 1:
        crashCount += 1
        cluster.set(master, cluster.random.oneIn(3) ? .frozen : .dead)
        run(cluster.random.pick([100, 500, 1300]))
        cluster.set(master, .running)
      case 2: cluster.promote(cluster.random.pick(replicas))
      case 3 where other != master: cluster.move(slot..<slot + 1, from: master, to: other)
      default:
        for host in hosts { host.report(.stalled(isRepeated: false), shard: 0) }
      }
      run(300)
      cluster.catchUp(stale)
      run(1500)

      let context: Comment = "HOLDFAST_SEED=\(seed), round \(round)"
      for host in hosts {
        #expect(Self.slots.map(host.route) == Self.slots.map(cluster.owner), context)
        #expect(host.view.shards.count == 3, context)
      }
      #expect(cluster.failoverCount <= crashCount, context)
    }
    for host in hosts {
      #expect(Int64(host.topologyQueryCount) < 6 * cluster.now / 1000, "HOLDFAST_SEED=\(seed)")
    }
  }
}
