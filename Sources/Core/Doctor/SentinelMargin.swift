// SPDX-License-Identifier: Apache-2.0

/// Whether a failover is still possible after the loss of a sentinel's host. Sentinel counts dead
/// peers toward the majority, so three live sentinels may not be enough.
package struct SentinelMargin {
  private let reachableCount: Int
  private let knownCount: Int

  package init(reachableCount: Int, knownCount: Int) {
    (self.reachableCount, self.knownCount) = (reachableCount, knownCount)
  }

  /// Nil unless removing the unreachable sentinels would restore the margin.
  package var problem: String? {
    guard reachableCount >= 3, reachableCount == knownCount / 2 + 1 else { return nil }
    return
      "only \(reachableCount) of \(knownCount) known sentinels are reachable, so losing one more "
      + "prevents failover and can stop replicated writes"
  }

  package static func advice(masterName: String) -> String {
    "Start the missing sentinels. If they were replaced, run SENTINEL RESET \(masterName) on the "
      + "others, one at a time."
  }
}
