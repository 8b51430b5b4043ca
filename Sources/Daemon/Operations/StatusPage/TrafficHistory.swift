// SPDX-License-Identifier: Apache-2.0
import Proxy

/// Request rate and latency over the last minutes, computed from periodic readings of the counters.
struct TrafficHistory: Sendable {
  static let intervalMilliseconds: Int64 = 5000
  static let spanMilliseconds: Int64 = 300_000
  static let intervalsMax = Int(spanMilliseconds / intervalMilliseconds)

  /// Totals since startup.
  struct Reading: Sendable {
    /// The time on the monotonic clock.
    var milliseconds: Int64
    /// The apps' requests that were answered and did not fail.
    var completed: UInt64 = 0
    var failed: UInt64 = 0
    /// The commands whose latency counts. Blocking commands are slow by design, and are excluded.
    var timed: UInt64 = 0
    /// How many of those took no longer than each of `Traffic.boundsMicroseconds`.
    var cumulative = [UInt64](repeating: 0, count: Traffic.boundsMicroseconds.count)
    /// Time without a master or with writes paused.
    var pausedMilliseconds: Int64 = 0
  }

  /// The traffic between two readings.
  struct Interval: Sendable, Equatable {
    let startMilliseconds: Int64
    let endMilliseconds: Int64
    let completedPerSecond: Double
    let failedPerSecond: Double
    /// Nil if no request completed.
    let medianMicroseconds: Double?
    let p99Microseconds: Double?
    /// Whether requests had to wait for a master or a failover at any point.
    let wasPaused: Bool
  }

  /// Oldest first.
  private(set) var intervals: [Interval] = []
  private var previous: Reading?

  mutating func add(_ reading: Reading) {
    defer { previous = reading }
    guard let previous, reading.milliseconds > previous.milliseconds else { return }
    let seconds = Double(reading.milliseconds - previous.milliseconds) / 1000
    let timed = Self.increase(reading.timed, previous.timed)
    let buckets = zip(reading.cumulative, previous.cumulative).map { Self.increase($0, $1) }
    intervals.append(
      Interval(
        startMilliseconds: previous.milliseconds, endMilliseconds: reading.milliseconds,
        completedPerSecond: Self.increase(reading.completed, previous.completed) / seconds,
        failedPerSecond: Self.increase(reading.failed, previous.failed) / seconds,
        medianMicroseconds: Self.quantile(0.5, of: timed, in: buckets),
        p99Microseconds: Self.quantile(0.99, of: timed, in: buckets),
        wasPaused: reading.pausedMilliseconds > previous.pausedMilliseconds))
    intervals = intervals.suffix(Self.intervalsMax).filter {
      reading.milliseconds - $0.endMilliseconds < Self.spanMilliseconds
    }
  }

  private static func increase(_ new: UInt64, _ old: UInt64) -> Double {
    Double(new - min(new, old))
  }

  /// Interpolates within a bucket, like Prometheus' `histogram_quantile`, so both show the same.
  private static func quantile(_ fraction: Double, of count: Double, in buckets: [Double])
    -> Double?
  {
    guard count > 0 else { return nil }
    let rank = fraction * count
    var (lower, below) = (0.0, 0.0)
    for (bound, within) in zip(Traffic.boundsMicroseconds, buckets) {
      let upper = Double(bound)
      if within >= rank { return lower + (upper - lower) * (rank - below) / (within - below) }
      (lower, below) = (upper, within)
    }
    return lower
  }
}

extension TrafficHistory.Reading {
  init(
    _ traffic: Traffic, _ counts: WorkerStatistics, at milliseconds: Int64,
    pausedMilliseconds: Int64
  ) {
    self.init(
      milliseconds: milliseconds, completed: counts.completed, failed: counts.failedTotal,
      pausedMilliseconds: pausedMilliseconds)
    for (kind, totals) in zip(TrafficClass.allCases, traffic.classes) where kind != .pinned {
      timed += totals.count
      cumulative = zip(cumulative, totals.cumulative).map { $0 + $1 }
    }
  }
}
