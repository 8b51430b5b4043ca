// SPDX-License-Identifier: Apache-2.0
import Foundation

/// The tier and the seeds of this test run. `Support/README.md` lists the environment variables.
package enum TestRun {
  /// `HOLDFAST_SEED`: the only seed that each randomized test runs.
  package static let seed = number("HOLDFAST_SEED")
  /// `HOLDFAST_LONG=1`: the long tier, the only one that explores new seeds by itself.
  package static let isLong = variable("HOLDFAST_LONG") == "1"
  /// `HOLDFAST_FULL=1`: the full tier. The long tier includes it.
  package static let isFull = isLong || variable("HOLDFAST_FULL") == "1"
  /// Whether the randomized tests on real processes run: in the full tier, and to replay a seed.
  package static let runsRandomFaults = isFull || seed != nil
  /// `HOLDFAST_SCHEDULED=1`: the caller limits which tests run together, as `Tests/run` does.
  package static let isScheduled = variable("HOLDFAST_SCHEDULED") == "1"

  /// Returns the seeds of a randomized test, each one once; or only `HOLDFAST_SEED` if that is set.
  ///
  /// - Parameters:
  ///   - fixed: Seeds that run in every tier.
  ///   - regressions: Seeds that once found a bug. They run first.
  ///   - exploring: How many new seeds the long tier adds.
  package static func seeds(
    _ fixed: some Sequence<UInt64>, regressions: [UInt64] = [], exploring: UInt64 = 0,
    file: String = #fileID
  ) -> [UInt64] {
    if let seed { return [seed] }
    var seeds = regressions + fixed
    if isLong, exploring > 0 {
      let first = newSeed(file: file)
      seeds += first..<first + exploring
    }
    var seen: Set<UInt64> = []
    return seeds.filter { seen.insert($0).inserted }
  }

  /// Returns for how long a test explores new seeds after its fixed ones: the seconds in the
  /// variable `name`, or an hour in the long tier. Returns nil if it does not explore.
  package static func explorationTime(_ name: String) -> Duration? {
    guard seed == nil, let seconds = number(name) ?? (isLong ? 3600 : nil) else { return nil }
    return .seconds(seconds)
  }

  /// Returns the first of a run of consecutive new seeds. It is printed beforehand, because a trap
  /// ends the process before a test can name its seed.
  package static func newSeed(file: String = #fileID) -> UInt64 {
    let first = UInt64.random(in: 1 << 32...1 << 48)
    FileHandle.standardError.write(Data("\(file): new seeds start at \(first)\n".utf8))
    return first
  }

  /// A mistyped value ends the run: ignoring it would pass without replaying the failure.
  private static func number(_ name: String) -> UInt64? {
    guard let text = variable(name), !text.isEmpty else { return nil }
    if let number = UInt64(text.filter { $0 != "_" }) { return number }
    FileHandle.standardError.write(Data("\(name) must be a whole number, not '\(text)'\n".utf8))
    exit(2)
  }

  private static func variable(_ name: String) -> String? {
    ProcessInfo.processInfo.environment[name]
  }
}
