// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Scenarios
import TestSupport
import Testing

@testable import Simulators

/// After an event or random faults, a host is lost as soon as the status says that it can be.
@Suite struct RedundancySweepTests {
  private static let modes: [Scenario.Mode] = [.sentinel, .cluster]
  private static let events: [Scenario.Event] =
    TestRun.isLong ? Scenario.Event.allCases : [.replicaRestart]
  /// A node stays down after these events, so the status must not allow another loss.
  private static let permanentLosses: [Scenario.Event] = [
    .crash, .hostLoss, .stop, .stopWithSlowSave, .failoverThenStop, .crashDuringLag,
  ]
  /// The daemon probes each master once a second.
  private static let detectionMilliseconds: Int64 = 1500

  @Test(arguments: modes, events) func afterAnEvent(mode: Scenario.Mode, event: Scenario.Event)
    async
  {
    for host in 0..<(TestRun.isLong ? 3 : 1) {
      await Task.yield()
      let damage = lose(host, in: Scenario(event, mode: mode))
      #expect(damage ?? [] == [], "host \(host)")
      #expect((damage == nil) == Self.permanentLosses.contains(event), "host \(host)")
    }
  }

  @Test(.longTier, arguments: modes) func afterRandomFaults(mode: Scenario.Mode) async {
    var lossCount = 0
    for seed in TestRun.seeds(1...10, exploring: 30) {
      await Task.yield()
      let scenario = Scenario(seed: seed, mode: mode)
      guard let damage = lose(Int(seed % 3), in: scenario) else { continue }
      lossCount += 1
      #expect(damage == [], "\(scenario)")
    }
    #expect(lossCount > 0 || TestRun.seed != nil, "the status never allowed a loss")
  }

  @Test(.longTier, arguments: modes) func ignoringTheWarningStopsWrites(mode: Scenario.Mode) {
    let scenario = Scenario(.crash, mode: mode)
    #expect(lose(1, in: scenario) == nil)
    let damage = lose(1, in: scenario, ignoresStatus: true) ?? []
    #expect(damage.contains { $0.hasPrefix("noRecovery") })
  }

  /// Returns the data that was lost and the apps that did not recover; nil if the host was spared.
  private func lose(_ host: Int, in scenario: Scenario, ignoresStatus: Bool = false) -> [String]? {
    let simulation = ScenarioSimulation(scenario)
    var (isLost, lostAt) = (false, Int64.max)
    simulation.afterLastFault = { simulation in
      simulation.advance(within: Self.detectionMilliseconds) { false }
      for _ in 0..<300 where !isLost {
        simulation.advance(within: 100) { false }
        isLost = ignoresStatus || simulation.isProtected
        // After a failover, a cluster stays at risk until an operator spreads its masters.
        if !isLost { (simulation.deployment as? SimulatedShards)?.spreadMasters() }
      }
      guard isLost else { return }
      lostAt = simulation.now
      simulation.perform(
        .disconnect, of: .hostLoss, on: simulation.target(of: .hostLoss, inRound: host))
    }
    simulation.runRounds()
    print("\(scenario): host \(host) was \(isLost ? "lost" : "spared")")
    let damage = simulation.run.findings.filter {
      // As in any loss of a master, the worker's job in flight can be delivered again.
      let isInFlight = $0.text.hasPrefix("repeatedJob: 1,") && $0.time ?? 0 > lostAt
      return !isInFlight && (!$0.rule.dependsOnTiming || $0.rule == .noRecovery)
    }
    return isLost ? simulation.problems + damage.examples.map(\.text) : nil
  }
}

extension ScenarioSimulation {
  /// The simulated nodes share one address, so this maps each node to its host.
  fileprivate var isProtected: Bool {
    var hosts: [NodeAddress: String] = [:]
    for host in 0..<3 {
      for node in target(of: .hostLoss, inRound: host).nodes {
        hosts[deployment.servers.nodes[node].address] = "host \(host)"
      }
    }
    return deployment.status.redundancy(.inSync(minReplicas: 1)) { hosts[$0] ?? "\($0)" }
      == .protected
  }
}
