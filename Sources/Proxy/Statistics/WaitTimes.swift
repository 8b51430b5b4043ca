// SPDX-License-Identifier: Apache-2.0
public import Sessions

/// How long requests waited before they were sent, since the start, by what they waited for.
public struct WaitTimes: Sendable, Equatable {
  /// What a request waited for.
  public enum Reason: Int, Sendable, CaseIterable {
    /// A verified master.
    case master
    /// The end of a write fence.
    case fence
    /// A connection of its own.
    case connection
  }

  private var histograms = [WaitHistogram](
    repeating: WaitHistogram(), count: Reason.allCases.count)

  /// No waits yet.
  public init() {}

  /// The waits for this.
  public subscript(_ reason: Reason) -> WaitHistogram { histograms[reason.rawValue] }

  mutating func add(_ milliseconds: Int64, _ reason: Reason) {
    histograms[reason.rawValue].add(milliseconds)
  }

  /// Adds another shard's waits.
  static func += (left: inout WaitTimes, right: WaitTimes) {
    for reason in left.histograms.indices { left.histograms[reason] += right.histograms[reason] }
  }
}
