// SPDX-License-Identifier: Apache-2.0
import Testing

extension Trait where Self == ConditionTrait {
  /// For a randomized test on real processes. It also runs to replay a seed.
  package static var fullTier: Self { .runs(in: "full tier", if: TestRun.runsRandomFaults) }

  package static var longTier: Self { .runs(in: "long tier", if: TestRun.isLong) }

  /// Leaves a test to another tier or suite unless `isEnabled`. CI fails on a skip with any other
  /// reason; see `Tests/Tools/steps.sh`.
  package static func runs(in place: String, if isEnabled: Bool) -> Self {
    .enabled(if: isEnabled, "runs in the \(place)")
  }
}
