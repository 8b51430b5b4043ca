// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Simulators

@Suite struct Simulator {
  private static let outcomes = [
    "INCR acknowledged", "BLPOP answered", "transaction committed", "command retried", "UNCERTAIN",
    "OVERLOADED", "failover followed", "link closed", "link unreachable", "link silent",
  ]

  @Test func everyCommandGetsOneCorrectReply() async {
    await simulate(TestRun.seeds(1...200, exploring: 19_800), isCluster: false).expectReached(
      Self.outcomes + ["NOMASTER", "link demoted", "MULTI rejected", "WATCH rejected"],
      by: "the data path simulator")
  }

  @Test func everyCommandOnAClusterGetsOneCorrectReply() async {
    let seeds = TestRun.seeds(1...(TestRun.isFull ? 200 : 40), exploring: 19_800)
    await simulate(seeds, isCluster: true).expectReached(
      Self.outcomes + ["MOVED", "ASK", "CLUSTERDOWN"],
      by: "the data path simulator on a cluster")
  }

  @Test(arguments: [false, true]) func theGeneralPathGivesTheSameReplies(isCluster: Bool) {
    let seeds = TestRun.seeds(1...(TestRun.isFull ? 60 : 12), exploring: 2000)
    expectSameRepliesWithoutFastPaths(seeds: seeds) { seed, usesFastPaths in
      let simulation = Simulation(seed: seed, isCluster: isCluster, usesFastPaths: usesFastPaths)
      simulation.run(steps: 800)
      return simulation.rig.replyLog
    }
  }

  private func simulate(_ seeds: [UInt64], isCluster: Bool) async -> Coverage {
    var coverage = Coverage()
    for seed in seeds {
      // Other tests have deadlines.
      await Task.yield()
      let simulation = Simulation(seed: seed, isCluster: isCluster)
      simulation.run(steps: 800)
      #expect(
        simulation.problems.isEmpty,
        "HOLDFAST_SEED=\(seed): \(simulation.problems.prefix(5).joined(separator: "; "))")
      coverage += simulation.coverage
    }
    return coverage
  }
}
