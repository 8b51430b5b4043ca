// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import TestSupport
import Testing

@testable import Simulators

@Suite struct SentinelSimulationTests {
  private static let regressions: [UInt64] = [
    // Up to 3 s of writes were lost with a promotion whose leader had died or stalled.
    7, 14, 29, 31, 53, 58, 97, 113, 115, 139, 154, 161, 181, 185,
    200,  // The epoch fell.
    10_475_802_822_224,  // With two leaders, replies were released for the replica that lost.
    5_676_415_340_186_465_525,  // Two promotions in one epoch: the daemon waited at the loser.
    8_666_162_069_345_429_924,  // The leader died after +switch-master, before the others heard.
    13_874_200_311_418_207_633,  // An announced promotion was given up, and its leader came back.
  ]

  @Test func acknowledgedWritesSurviveWhateverHappens() async {
    var coverage = Coverage()
    for seed in TestRun.seeds(1...15, regressions: Self.regressions, exploring: 2_500) {
      // Others have deadlines.
      await Task.yield()
      let simulation = SentinelSimulation(seed: seed)
      simulation.run()
      #expect(
        simulation.problems.isEmpty,
        """
        HOLDFAST_SEED=\(seed): \(simulation.problems.prefix(5).joined(separator: "; "))
        \(simulation.deployment.trace.suffix(40).joined(separator: "\n"))
        """)
      coverage += simulation.coverage
    }
    coverage.expectReached(
      SentinelSimulation.Fault.allCases.map { "fault \($0)" } + [
        "INCR acknowledged", "command retried", "UNCERTAIN", "failover followed", "fenceRaised",
        "fenceLifted", "early cut-over", "generationConfirmed", "generationAbandoned",
        "fastFailoverRequested", "tilt",
      ], by: "the Sentinel simulator")
  }

  /// Seed 2 follows promotions early, seed 4 never does.
  @Test(
    arguments: TestRun.seeds([2, 4]), [(false, false), (false, true), (true, false), (true, true)])
  func aLeaderThatStallsCostsNoLaterWrite(seed: UInt64, moment: (isCrash: Bool, isAnnounced: Bool))
  {
    let simulation = SentinelSimulation(seed: seed)
    simulation.runStalledLeader(
      isCrash: moment.isCrash, isAnnounced: moment.isAnnounced, pauseMilliseconds: 12_000)
    #expect(Array(simulation.problems.prefix(3)) == [])
  }

  /// Sentinel waits for 5 s, the requests for half of one.
  @Test(arguments: TestRun.seeds(1...6)) func fastFailoverReplacesDeadMasterWithinOneSecond(
    seed: UInt64
  ) {
    let deployment = ModelDeployment(seed: seed, lagMilliseconds: 0) { _ in }
    while deployment.now < 13_000 { deployment.step() }
    deployment.master?.kill()
    let killed = deployment.now
    while deployment.now < killed + 2_000, deployment.host.tracker.view.generation == 1 {
      deployment.step()
    }
    #expect(deployment.now - killed < 600)
    #expect(deployment.host.tracker.view.isServing)
  }

  /// A planned failover without the fence, and replicas that lag: acknowledged writes are lost, and
  /// that is seen.
  @Test func checkerDetectsLostWrites() async {
    var hasLost = false
    for number: UInt64 in 1...20 where !hasLost {
      await Task.yield()
      let simulation = SentinelSimulation(seed: number * 3 + 48)
      simulation.deployment.host.isFenceHidden = true
      simulation.deployment.after(1_000...1_000) {
        simulation.deployment.sentinels[0].commandFailover()
      }
      simulation.run()
      hasLost = simulation.problems.contains { $0.contains("lost") || $0.contains("count") }
    }
    #expect(hasLost)
  }
}
