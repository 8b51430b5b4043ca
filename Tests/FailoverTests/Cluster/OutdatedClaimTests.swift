// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import TestSupport
import Testing

@testable import Failover

/// The rule: at equal epochs, a master's own claim beats hearsay about a dead node.
///
/// Node 3 replaces node 0, which crashes just after its demotion.
struct OutdatedClaimTests {
  private let cluster = SimulatedCluster()

  /// The `misled` nodes learn the new epoch from node 0's last message, but not its new role. They
  /// then reject node 3's claim, whose epoch is no higher.
  private func crashAfterDemotion(misled: [Int]) {
    for node in misled { cluster.nodes[node].isStale = true }
    cluster.set(0, .dead)
    cluster.promote(3)
    cluster.nodes[3].lines[0].epoch = cluster[3].epoch
    for node in misled {
      cluster.nodes[node].lines[0].epoch = cluster[3].epoch
      cluster.nodes[node].lines[3] = cluster[3]
      cluster.nodes[node].lines[3].slots = SlotSet()
    }
  }

  @Test(arguments: UInt64(1)...40) func followsTheMasterThatAnswers(seed: UInt64) {
    cluster.random = SeededGenerator(seed: seed)
    let others = [1, 2, 4, 5].shuffled(using: &cluster.random)
    let misled = Array(others.prefix(cluster.random.number(in: 1..<4)))
    let running = SimulatedHost(cluster)
    cluster.run(for: 2000)
    // The running daemon then hears from a misled node first.
    running.delayMilliseconds[cluster.address(3)] = Int64(cluster.random.number(in: 0..<400))
    crashAfterDemotion(misled: misled)
    // If its host is lost too, only the flag shows that it is dead.
    if seed.isMultiple(of: 2) {
      cluster.nodes[0].condition = .frozen
      for node in 1...5 { cluster.nodes[node].lines[0].isFailed = true }
    }
    running.request(0)
    cluster.run(for: 100)
    let starting = others.map { SimulatedHost(cluster, seeds: [cluster.address($0)]) }
    cluster.run(for: 5000)
    for host in [running] + starting {
      #expect(host.route(0) == 3 && host.isServing, "\(host.log)")
      #expect(host.view.shards.count == 3)
    }
  }

  /// Node 3 wins the election, out of this host's reach. Node 6 takes over with the same epoch, and
  /// may then hear from node 3.
  @Test(arguments: [false, true])
  func keepsAnUnreachableWinnerAgainstARival(hasRivalHeard: Bool) {
    let cluster = SimulatedCluster(replicasEach: 2)
    let host = SimulatedHost(cluster)
    cluster.run(for: 2000)
    (cluster.nodes[3].hostFailure, cluster.nodes[6].isStale) = (.timedOut, true)
    cluster.set(0, .dead)
    cluster.promote(3)
    host.request(0)
    cluster.run(for: 1000)
    (cluster[6].isMaster, cluster[6].masterID) = (true, nil)
    (cluster[6].slots, cluster[6].epoch) = (cluster[3].slots, cluster[3].epoch)
    if hasRivalHeard {
      cluster.nodes[6].lines[3] = cluster[3]
      cluster.nodes[6].lines[3].slots = SlotSet()
    }
    cluster.run(for: 5000)
    #expect(host.tracker.members[cluster[6].id]?.ownsSlots == true && host.route(0) == nil)
    cluster.nodes[3].hostFailure = nil
    cluster.run(for: 2000)
    #expect(host.route(0) == 3)
  }

  @Test func keepsADeadMasterThatMadeItsClaimItself() {
    let host = SimulatedHost(cluster)
    cluster.run(for: 2000)
    cluster.nodes[0].hostFailure = .refused
    (cluster[3].isMaster, cluster[3].masterID, cluster[3].slots) = (true, nil, cluster[0].slots)
    cluster.nodes[3].lines[0].slots = SlotSet()
    cluster.run(for: 10_000)
    #expect(host.tracker.members[cluster[3].id]?.slots == cluster[0].slots)
    #expect(host.view.shards[0].address == cluster.address(0) && host.route(0) == nil)
  }
}
