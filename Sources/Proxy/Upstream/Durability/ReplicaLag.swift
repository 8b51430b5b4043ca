// SPDX-License-Identifier: Apache-2.0

/// Follows the barrier's rounds over time, to tell a lagging replica from a momentary delay.
struct ReplicaLag {
  /// A cluster's replica lags if it has not reached the offset of one or two such periods ago.
  private static let periodMilliseconds: Int64 = 250
  private static let reportIntervalMilliseconds: ClosedRange<Int64> = 100...1000

  /// The master's offset at least one period ago.
  private(set) var earlierOffset: UInt64 = 0
  private var sample: (offset: UInt64, at: Int64)?
  private var report: (at: Int64, interval: Int64)?

  mutating func observe(offset: UInt64, at now: Int64) {
    if let sample {
      guard now - sample.at >= Self.periodMilliseconds else { return }
      earlierOffset = sample.offset
    }
    sample = (offset, now)
  }

  /// Whether to ask the control plane for a fresh view of the replicas. Requests back off while
  /// writes keep waiting, because all hosts share the sentinels.
  mutating func shouldReport(at now: Int64) -> Bool {
    let range = Self.reportIntervalMilliseconds
    guard let report, now - report.at < 2 * range.upperBound else {
      self.report = (now, range.lowerBound)
      return true
    }
    guard now - report.at >= report.interval else { return false }
    self.report = (now, min(2 * report.interval, range.upperBound))
    return true
  }
}
