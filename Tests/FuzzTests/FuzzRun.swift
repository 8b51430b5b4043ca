// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

/// What one round did.
struct FuzzOutcome {
  var coverage: Coverage
  /// What was not as it must be.
  var problems: [String]
}

/// Runs the rounds of one target, each from its own seed: the fixed seeds, then new ones for
/// `HOLDFAST_FUZZ_SECONDS` (an hour in the long tier, otherwise none).
struct FuzzRun {
  /// A round that computes for so long hangs, or keeps a client waiting all the same.
  private static let slowSeconds = 5.0
  private static let failuresMax = 3
  /// The full tier runs this many times the standard tier's rounds.
  private static let fullFactor: UInt64 = 5

  let target: CurrentRound
  /// The standard tier's number of fixed seeds, worth about 4 s of CPU time in a debug build.
  let rounds: UInt64
  /// Seeds that once found a bug.
  var regressions: [UInt64] = []
  /// Outcomes that the rounds must reach between them.
  let required: [String]
  /// Outcomes that only the full tier has enough rounds to reach reliably.
  var rare: [String] = []

  func run(_ round: (_ seed: UInt64) -> FuzzOutcome) async {
    CrashReport.install()
    var (coverage, count, failures) = (Coverage(), 0, 0)
    func play(_ seed: UInt64) async {
      // The targets take turns on few threads.
      await Task.yield()
      let outcome = one(seed, round)
      coverage += outcome.coverage
      count += 1
      failures += outcome.problems.isEmpty ? 0 : 1
    }
    let fixed = 1...(TestRun.isFull ? Self.fullFactor * rounds : rounds)
    for seed in TestRun.seeds(fixed, regressions: regressions) where failures < Self.failuresMax {
      await play(seed)
    }
    if let time = TestRun.explorationTime("HOLDFAST_FUZZ_SECONDS") {
      let deadline = ContinuousClock.now + time
      var seed = TestRun.newSeed()
      while ContinuousClock.now < deadline, failures < Self.failuresMax {
        await play(seed)
        seed += 1
      }
    }
    // A run that failed may have stopped early.
    guard failures == 0 else { return }
    coverage.expectReached(
      required + (TestRun.isFull ? rare : []), by: "fuzz \(target.name) (\(count) rounds)")
  }

  private func one(_ seed: UInt64, _ round: (UInt64) -> FuzzOutcome) -> FuzzOutcome {
    target.begin(seed)
    var outcome = round(seed)
    let seconds = target.end()
    if seconds > Self.slowSeconds { outcome.problems.append("computed for \(seconds) s") }
    if !outcome.problems.isEmpty {
      let problems = outcome.problems.prefix(5).joined(separator: "; ")
      let text = "fuzz \(target.name): HOLDFAST_SEED=\(seed): \(problems)"
      print(text)
      Issue.record("\(text)")
    }
    return outcome
  }
}
