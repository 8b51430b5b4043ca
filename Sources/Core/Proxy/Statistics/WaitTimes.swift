// SPDX-License-Identifier: Apache-2.0
public import Sessions

/// How long requests have waited before being sent, by reason.
package struct WaitTimes: Sendable, Equatable {
  /// What a request waited for.
  package enum Reason: Int, Sendable, CaseIterable {
    /// A verified master.
    case master
    /// The end of a write fence, or a late confirmation from the replicas.
    case fence
    /// A dedicated connection.
    case connection
  }

  private var histograms = [WaitHistogram](
    repeating: WaitHistogram(), count: Reason.allCases.count)

  /// No waits yet.
  package init() {}

  /// The waits for this reason.
  package subscript(_ reason: Reason) -> WaitHistogram { histograms[reason.rawValue] }

  mutating func add(_ milliseconds: Int64, _ reason: Reason) {
    histograms[reason.rawValue].add(milliseconds)
  }

  /// Adds another worker's waits.
  static func += (left: inout WaitTimes, right: WaitTimes) {
    for reason in left.histograms.indices { left.histograms[reason] += right.histograms[reason] }
  }
}
