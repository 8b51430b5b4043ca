// SPDX-License-Identifier: Apache-2.0
import Failover
import Sessions

// Declarations of earlier releases. Those of `Shard` are in `Shard/Shard+Deprecated.swift`.

extension Action {
  /// A log event of a session command, with no suppressed events before it.
  @available(*, deprecated, message: "Use sessionNote(_:leftOut:).")
  @_disfavoredOverload
  public static func sessionNote(_ note: SessionNote) -> Action { .sessionNote(note, leftOut: 0) }
}

/// The most recent failovers, assembled from timelines and per-shard statistics.
@available(*, deprecated, message: "Use FailoverReports.")
public struct FailoverBook: Sendable {
  private var current = FailoverReports()

  /// Creates an empty history.
  public init() {}

  /// The reports, oldest first.
  public var reports: [FailoverReport] { current.all }

  /// Adds or updates a failover's timeline.
  public mutating func record(_ timeline: FailoverTimeline) { current.record(timeline) }

  /// Replaces one shard's statistics for a failover.
  public mutating func record(_ new: FailoverFigures, shard: Int, failover number: UInt64) {
    current.recordAtEnd(new, shard: shard, failover: number)
  }
}

extension FailoverReports {
  /// Records statistics as of the failover's end, so that they are never dropped as too late.
  mutating func recordAtEnd(_ figures: FailoverFigures, shard: Int, failover number: UInt64) {
    let end = all.last { $0.timeline.number == number }?.timeline.endedMilliseconds
    _ = record(figures, shard: shard, failover: number, nowMilliseconds: end ?? 0)
  }
}
