// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

/// Random faults, one upon another, on real processes, with two daemons under load.
///
/// A seed fixes the faults of one mixture. Which request each fault strikes depends on scheduling.
@Suite("The nemesis", .faultTest)
struct NemesisTests {
  private static let regressions: [UInt64] = [
    1,  // Replies that a replaced master sent during a stall were acknowledged.
    7,  // A daemon that restarted during a failover read from the old master.
    3_164_335_000,  // A write was lost in a planned failover with a killed replica.
    3_459_305_179,  // A thawed replica copied a restarted master's old file and was promoted.
  ]
  private static let explorationTime = TestRun.explorationTime("HOLDFAST_NEMESIS_SECONDS")

  @Test(
    "Random faults cause no duplicate write, crossed reply or unexplained loss",
    .fullTier,
    arguments: TestRun.seeds([], regressions: TestRun.isLong ? regressions : [regressions[0]]))
  func mixtures(seed: UInt64) async throws {
    try await Nemesis(seed: seed).run()
  }

  @Test(
    "New mixtures, for HOLDFAST_NEMESIS_SECONDS", .runs(in: "long tier", if: explorationTime != nil)
  )
  func newMixtures() async throws {
    let end = ContinuousClock.now + (try #require(Self.explorationTime))
    var seed = TestRun.newSeed()
    repeat {
      try await TestRun.naming(seed) { [seed] in try await Nemesis(seed: seed).run() }
      seed += 1
    } while ContinuousClock.now < end
  }
}
