// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RedisLab
import Testing

/// Faults at random, one upon another, on real processes, with two daemons under load.
///
/// `HOLDFAST_SEED` has the faults of one mixture again; when each of them strikes a request is the
/// machine's affair. `HOLDFAST_NEMESIS_SECONDS` says for how long mixtures follow each other: an
/// hour with `HOLDFAST_LONG`, a minute with `CI`, else one mixture. CI goes through seeds 1, 2 and
/// so on, so that a change is judged by the same mixtures as the one before; others draw them.
@Suite("The nemesis", .faultTest)
struct NemesisTests {
  @Test("Whatever breaks: nothing twice, nothing of another's, nothing lost without a reason")
  func mixtures() async throws {
    let seconds = TestRun.seconds("HOLDFAST_NEMESIS_SECONDS", usual: 0)
    let end = ContinuousClock.now + .seconds(seconds)
    var round: UInt64 = 0
    repeat {
      round += 1
      let isKnown = TestRun.isCI && !TestRun.isLong
      let seed = TestRun.seed ?? (isKnown ? round : UInt64.random(in: 1...1 << 32))
      do {
        try await Nemesis(seed: seed).run()
      } catch {
        Issue.record("HOLDFAST_SEED=\(seed): \(error)")
        return
      }
    } while TestRun.seed == nil && ContinuousClock.now < end
  }
}
