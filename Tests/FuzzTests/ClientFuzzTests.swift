// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Sessions
import TestSupport
import Testing

@Suite struct ClientFuzzTests {
  private static let required =
    [
      "reply delivered", "push delivered", "reply order checked", "protocol error",
      "command forwarded", "command answered locally", "command refused", "command retried",
      "UNCERTAIN", "NOMASTER", "OVERLOADED", "failover followed", "console command",
      "lock script answered", "driver lock taken", "EXEC completed",
    ]
    + ["CREATE", "GET", "SET", "DESTROY", "LOCK", "UNLOCK", "LOGOUTALL"].map {
      "SESSION.\($0) completed"
    }

  @Test func noClientInputCrashesDaemon() async {
    let regressions: [UInt64] = [
      176_732_764_499_357,  // Reads before a waiting write were retried without a pause.
      // These three failed in hour-long runs.
      66_304_597_610_947, 26_183_727_183_983, 26_183_727_184_230,
    ]
    await FuzzRun(
      target: .client, rounds: 24, regressions: regressions, required: Self.required,
      rare: SessionCommand.all.map { "\($0.name) completed" }
    ).run { ClientFuzz(seed: $0).run(steps: 600) }
  }

  @Test func noClientInputCrashesAClusterWorker() async {
    await FuzzRun(
      target: .clusterClient, rounds: 8, required: ["reply order checked", "MOVED"],
      rare: Self.required + ["ASK", "CLUSTERDOWN"]
    ).run { ClientFuzz(seed: $0, isCluster: true).run(steps: 600) }
  }

  @Test(arguments: [false, true]) func theGeneralPathGivesTheSameReplies(isCluster: Bool) {
    let seeds = TestRun.seeds(1...(TestRun.isFull ? 8 : 4), exploring: 2000)
    expectSameRepliesWithoutFastPaths(seeds: seeds) { seed, usesFastPaths in
      let fuzz = ClientFuzz(
        seed: seed, isCluster: isCluster, isCompared: true, usesFastPaths: usesFastPaths)
      _ = fuzz.run(steps: 600)
      return fuzz.replyLog
    }
  }

  /// The same events give the same bytes, or a seed that failed would not fail again.
  @Test func sameSeedProducesSameTranscript() async {
    for seed in TestRun.seeds(1...(TestRun.isFull ? 40 : 10)) {
      await Task.yield()
      let runs = (0..<2).map { _ in
        let fuzz = ClientFuzz(seed: seed, isCompared: true)
        _ = fuzz.run(steps: 300)
        return fuzz.transcript
      }
      #expect(!runs[0].isEmpty, "HOLDFAST_SEED=\(seed)")
      let difference = zip(runs[0], runs[1]).first { $0 != $1 }
      let first = difference.map { "\($0.0.prefix(300)) and \($0.1.prefix(300))" } ?? ""
      #expect(
        runs[0].count == runs[1].count && difference == nil, "HOLDFAST_SEED=\(seed) says \(first)")
    }
  }
}
