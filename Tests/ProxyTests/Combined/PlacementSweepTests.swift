// SPDX-License-Identifier: Apache-2.0
import Scenarios
import TestSupport
import Testing

@testable import Simulators

/// The rule: wherever earlier failovers have left the masters, a host's outage loses no write. The
/// host keeps running and electing while it is off the network, and then returns.
@Suite struct PlacementSweepTests {
  /// Before a fast failover, before the servers' timeout, around their election, and long after.
  private static let outageMilliseconds: [Int64] = [12_000, 1500, 5500, 400, 30_000]
  /// Outlasts the time for which elections keep writes from skipping a slow replica.
  private static let calmMilliseconds: Int64 = 21_000

  /// Each placement gives every shard's master's host. The first host is the one that fails.
  private static func placements(_ mode: Scenario.Mode) -> [[Int]] {
    guard mode == .cluster else { return TestRun.isLong ? [[0], [1], [2]] : [[1]] }
    guard TestRun.isLong else { return [[0, 0, 2], [0, 1, 1]] }
    return (0..<27).map { [$0 % 3, $0 / 3 % 3, $0 / 9] }
  }

  @Test(arguments: [(Scenario.Mode.sentinel, false), (.cluster, false), (.cluster, true)])
  func hostOutageLosesNoWritesInAnyPlacement(mode: Scenario.Mode, revealsHosts: Bool) async {
    for hosts in Self.placements(mode) {
      for outage in Self.outageMilliseconds.prefix(TestRun.isLong ? .max : 1) {
        await Task.yield()
        let simulation = simulation(mode, hosts, revealsHosts: revealsHosts, outage: outage)
        simulation.runRounds()
        #expect(simulation.problems + simulation.losses.prefix(3) == [], "\(hosts), \(outage) ms")
      }
    }
  }

  /// The host's replicas lag first, as on a link that gets worse until it fails.
  @Test(arguments: TestRun.isLong ? placements(.cluster) : [[0, 0, 2]])
  func outageOfASlowHostLosesNothing(hosts: [Int]) {
    let simulation = simulation(.cluster, hosts, revealsHosts: true, outage: 12_000)
    simulation.beforeFaults = { simulation in
      simulation.advance(within: Self.calmMilliseconds) { false }
      simulation.perform(.lag, of: .hostLoss, on: simulation.target(of: .hostLoss, inRound: 0))
      simulation.advance(within: 4000) { false }
    }
    simulation.runRounds()
    #expect(simulation.problems + simulation.losses.prefix(3) == [])
  }

  private func simulation(_ mode: Scenario.Mode, _ hosts: [Int], revealsHosts: Bool, outage: Int64)
    -> ScenarioSimulation
  {
    let simulation = ScenarioSimulation(Scenario(.hostLoss, mode: mode), revealsHosts: revealsHosts)
    let nodes = hosts.enumerated().map { shard, host in
      shard + hosts.count * Scenario.Event.rank(onHost: host, inShard: shard)
    }
    simulation.place(masters: nodes)
    simulation.afterLastFault = { simulation in
      let target = simulation.target(of: .hostLoss, inRound: 0)
      simulation.advance(within: outage) { false }
      simulation.perform(.reconnect, of: .hostLoss, on: target)
      simulation.perform(.catchUp, of: .hostLoss, on: target)
    }
    return simulation
  }
}
