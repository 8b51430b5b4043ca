// SPDX-License-Identifier: Apache-2.0
import Failover

/// Follows the barrier's rounds over time, to tell a lagging replica from a momentary delay.
///
/// A replica that is cut off looks like one that lags. If most masters are on its side, they elect
/// it. So a replica counts as lagging only once a majority has confirmed this master since.
struct ReplicaLag {
  /// A cluster's replica lags if it has not reached the offset of one or two such periods ago.
  private static let periodMilliseconds: Int64 = 250
  private static let reportIntervalMilliseconds: ClosedRange<Int64> = 100...1000

  /// The master's offset at least one period ago.
  private(set) var earlierOffset: UInt64 = 0
  private var sample: (offset: UInt64, at: Int64)?
  private var report: (at: Int64, interval: Int64)?
  private var needsVoters = false
  private var votersAskedAt = Int64.min / 2

  mutating func observe(
    offset: UInt64, _ replicas: [ConnectedReplica], _ view: MasterView, at now: Int64
  ) {
    if let sample {
      let periodEnd = sample.at + Self.periodMilliseconds
      guard now >= periodEnd else { return }
      needsVoters =
        view.isShard && view.confirmedMilliseconds < periodEnd
        && replicas.contains { replica in
          replica.offset.map { $0 >= max(1, earlierOffset) && $0 < sample.offset } ?? false
        }
      guard !needsVoters else { return }
      earlierOffset = sample.offset
    }
    sample = (offset, now)
  }

  /// Whether to ask the control plane for the voters' confirmation.
  mutating func shouldAskVoters(at now: Int64) -> Bool {
    guard needsVoters, now - votersAskedAt >= Self.reportIntervalMilliseconds.lowerBound else {
      return false
    }
    (needsVoters, votersAskedAt) = (false, now)
    return true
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
