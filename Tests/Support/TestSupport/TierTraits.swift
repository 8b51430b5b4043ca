// SPDX-License-Identifier: Apache-2.0
import RedisLab
import Testing

extension Trait where Self == ConditionTrait {
  /// For a randomized test on real processes. It also runs to replay a seed.
  package static var fullTier: Self { .runs(in: "full tier", if: TestRun.runsRandomFaults) }

  package static var longTier: Self { .runs(in: "long tier", if: TestRun.isLong) }

  /// For a test with deadlines on the real clock. Plain `swift test` runs all tests concurrently,
  /// so a suspended test can wait minutes for a thread.
  package static var realTime: Self {
    .enabled(if: TestRun.isScheduled, "has deadlines that other tests would break: use Tests/run")
  }

  /// For a test that starts a server. `Tests/run` installs one, so there its absence is a failure.
  package static var needsRedis: Self {
    .enabled(
      if: TestRun.isScheduled || (try? RedisServer.find()) != nil,
      "needs a Redis server: install redis-tools, or use Tests/run")
  }

  /// Leaves a test to another tier or suite unless `isEnabled`. CI fails on a skip with any other
  /// reason; see `Tests/Tools/steps.sh`.
  package static func runs(in place: String, if isEnabled: Bool) -> Self {
    .enabled(if: isEnabled, "runs in the \(place)")
  }
}
