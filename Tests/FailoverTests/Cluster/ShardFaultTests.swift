// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import Testing

@testable import Failover

/// Shards that cannot fail over, and failovers during a slot migration.
///
/// Nodes 0, 1 and 2 are masters, and nodes 3, 4 and 5 their replicas. Node 0 owns slot 7.
struct ShardFaultTests {
  private let cluster = SimulatedCluster()
  private let slot = SlotSet(7..<8)

  init() { cluster.suspicionMilliseconds = 2000 }

  private func startedHost(_ whenImpossible: WhenImpossible = .fail) -> SimulatedHost {
    let host = SimulatedHost(cluster) { $0.whenImpossible = whenImpossible }
    cluster.run(for: 100)
    return host
  }

  @Test(arguments: [SimulatedCluster.Condition.dead, .frozen], WhenImpossible.allCases)
  func aShardWithoutNodesFailsAsConfigured(
    condition: SimulatedCluster.Condition, whenImpossible: WhenImpossible
  ) {
    let host = startedHost(whenImpossible)
    for node in [0, 3] { cluster.set(node, condition) }
    cluster.run(for: 3000)
    #expect(!host.view.shards[0].isFailoverImpossible, "the master may only be restarting")
    cluster.run(for: 4000)
    #expect(
      host.view.shards.map(\.isFailoverImpossible) == [whenImpossible == .fail, false, false])
    #expect(host.log.contains("no replica that could be promoted") == (whenImpossible == .fail))
    cluster.set(0, .running)
    cluster.run(for: 2000)
    #expect(host.isServing)
  }

  /// To this host and node 2, a partition from the other nodes looks like their loss.
  @Test func requestsWaitOnTheMinoritySideOfAPartition() {
    let host = startedHost()
    for node in [0, 1, 3, 4] { cluster.set(node, .frozen) }
    cluster.run(for: 10_000)
    #expect(host.view.shards.map(\.isServing) == [false, false, true])
    #expect(!host.view.shards.contains { $0.isFailoverImpossible })
  }

  @Test func requestsWaitIfOnlyThisHostHasLostTheShard() {
    let host = startedHost()
    for node in [0, 3] { cluster.nodes[node].hostFailure = .timedOut }
    cluster.run(for: 10_000)
    #expect(!host.view.shards[0].isServing && !host.view.shards[0].isFailoverImpossible)
  }

  @Test func requestsWaitForASlowElection() {
    cluster.nodeTimeoutMilliseconds = 60_000
    let host = SimulatedHost(cluster) { $0.usesFastFailover = false }
    cluster.run(for: 100)
    cluster.set(0, .dead)
    cluster.run(for: 10_000)
    #expect(!host.view.shards[0].isServing && !host.view.shards[0].isFailoverImpossible)
  }

  @Test(arguments: [false, true]) func onlyASwitchoverLeavesAResponsiveMaster(isCrash: Bool) {
    let host = startedHost()
    if isCrash { cluster.set(0, .dead) } else { cluster.promote(3) }
    cluster.run(for: 4000)
    #expect(host.route(7) == 3)
    #expect(host.view.shards[0].isFormerMasterResponsive == !isCrash)
  }

  @Test func aCrashOfTheSourceLeavesItsSlotHalfOpen() {
    let host = startedHost()
    for node in [0, 1] { cluster[node].openSlots = slot }
    cluster.set(0, .dead)
    for _ in 0..<2500 where !(host.route(7) == 3 && host.isServing) { cluster.run(for: 1) }
    #expect(host.route(7) == 3 && host.view.halfOpenSlots == slot, "before any request is sent")
    cluster.run(for: 500)
    #expect(host.tracker.status.cluster?.halfOpenSlots == slot)
    #expect(startedHost().view.halfOpenSlots == slot, "a new daemon finds it too")
    cluster[1].openSlots = SlotSet()
    cluster.run(for: 2500)
    #expect(host.view.halfOpenSlots.isEmpty)
  }

  @Test func aSlotStaysHalfOpenIfItsImporterFailsOverToo() {
    let host = startedHost()
    for node in [0, 1] { cluster[node].openSlots = slot }
    cluster.set(0, .dead)
    cluster.run(for: 3000)
    cluster.set(0, .running)
    cluster.run(for: 3000)
    cluster.set(1, .dead)
    cluster.run(for: 10_000)
    #expect(host.route(8000) == 4 && host.view.halfOpenSlots == slot)
    cluster[4].openSlots = slot
    cluster.run(for: 5_000)
    #expect(host.view.halfOpenSlots == slot)
    cluster[4].openSlots = SlotSet()
    cluster.run(for: 2500)
    #expect(host.view.halfOpenSlots.isEmpty)
  }

  @Test func anOrdinaryMigrationIsNeverHalfOpen() {
    let host = startedHost()
    for node in [0, 1] { cluster[node].openSlots = slot }
    // The target reports first, while the source's last report predates the migration.
    host.send(.reported(.staleView(shard: 1)))
    for _ in 0..<300 {
      cluster.run(for: 1)
      #expect(host.view.halfOpenSlots.isEmpty)
    }
  }

  @Test func aSwitchoverIsRefusedAtBothEndsOfAMigration() {
    func isRefused(_ node: Int) -> Bool {
      let others = (0..<3).filter { $0 != node }.map { cluster[$0] }
      return ShardSwitchover.migrationObstacle(master: cluster[node], others: others) != nil
    }
    #expect((0..<3).map(isRefused) == [false, false, false])
    for node in [1, 0] {
      cluster[node].openSlots = slot
      #expect((0..<3).map(isRefused) == [true, true, false])
    }
  }
}
