// SPDX-License-Identifier: Apache-2.0
import Failover
import Sessions

// Declarations of earlier releases.

extension Action {
  /// A log event of a session command, with no suppressed events before it.
  @available(*, deprecated, message: "Use sessionNote(_:leftOut:).")
  @_disfavoredOverload
  package static func sessionNote(_ note: SessionNote) -> Action { .sessionNote(note, leftOut: 0) }
}

/// The most recent failovers, assembled from timelines and per-worker statistics.
@available(*, deprecated, message: "Use FailoverReports.")
package struct FailoverBook: Sendable {
  private var current = FailoverReports()

  /// Creates an empty history.
  package init() {}

  /// The reports, oldest first.
  package var reports: [FailoverReport] { current.all }

  /// Adds or updates a failover's timeline.
  package mutating func record(_ timeline: FailoverTimeline) { current.record(timeline) }

  /// Replaces one worker's statistics for a failover.
  package mutating func record(_ new: FailoverFigures, shard: Int, failover number: UInt64) {
    current.recordAtEnd(new, shard: shard, failover: number)
  }
}

extension FailoverReports {
  /// Replaces one worker's statistics for a failover.
  @available(*, deprecated, renamed: "record(_:worker:failover:nowMilliseconds:)")
  package mutating func record(
    _ new: FailoverFigures, shard: Int, failover number: UInt64, nowMilliseconds now: Int64
  ) -> Bool? {
    record(new, worker: shard, failover: number, nowMilliseconds: now)
  }

  /// Records statistics as of the failover's end, so that they are never dropped as too late.
  mutating func recordAtEnd(_ figures: FailoverFigures, shard: Int, failover number: UInt64) {
    let end = all.last { $0.timeline.number == number }?.timeline.endedMilliseconds
    _ = record(figures, worker: shard, failover: number, nowMilliseconds: end ?? 0)
  }
}

extension ProxyConfiguration {
  /// The maximum number of pending revocations.
  @available(*, deprecated, renamed: "pendingRevocationsMax")
  package var denialsMax: Int {
    get { pendingRevocationsMax }
    set { pendingRevocationsMax = newValue }
  }

  /// The command rewrites, if any.
  @available(*, deprecated, renamed: "rewrites")
  package var repairs: CommandRewrites? {
    get { rewrites }
    set { rewrites = newValue }
  }

  /// Returns one worker's share of the host's limits.
  @available(*, deprecated, renamed: "part(ofWorkers:)")
  package func part(ofShards count: Int) -> ProxyConfiguration { part(ofWorkers: count) }
}

extension Worker {
  /// Enforces a revocation from another worker or from the old process.
  @available(*, deprecated, renamed: "enforce(_:isOwner:nowMilliseconds:)")
  package func deny(_ revocation: PendingRevocation, isOwner: Bool, nowMilliseconds: Int64) {
    enforce(revocation, isOwner: isOwner, nowMilliseconds: nowMilliseconds)
  }

  /// Stops enforcing a revocation.
  @available(*, deprecated, renamed: "stopEnforcing(_:)")
  package func allow(_ revocation: PendingRevocation) { stopEnforcing(revocation) }

  /// Returns a client's supplementary groups.
  @available(*, deprecated, renamed: "host.groupsOf")
  package var groupsOf: (ClientID) -> [UInt32] {
    get { host.groupsOf }
    set { host.groupsOf = newValue }
  }

  /// Returns the process statistics for `INFO`.
  @available(*, deprecated, renamed: "host.processFacts")
  package var processFacts: () -> ProcessFacts {
    get { host.processFacts }
    set { host.processFacts = newValue }
  }

  /// The failovers that `HOLDFAST.FAILOVERS` returns, oldest first.
  @available(*, deprecated, message: "Use host.reports.")
  package var reports: [FailoverReport] {
    get { host.reports.all }
    set {
      host.reports = FailoverReports()
      for report in newValue {
        let clock = report.beganMilliseconds - (report.timeline.startMilliseconds ?? 0)
        host.reports.record(report.timeline, clockMilliseconds: clock)
        host.reports.recordAtEnd(report.figures, shard: 0, failover: report.timeline.number)
      }
    }
  }

  /// Whether session revocations are waiting for a replica's confirmation.
  @available(*, deprecated, message: "Use hasOwnWork, which also covers other background work.")
  package var isRetryingEnds: Bool { !sessions.backlog.revocationRetries.isEmpty }

  /// Passes each client's pending replies to `write`, which must accept all of them.
  @available(*, deprecated, message: "Return the number of bytes that are still unsent.")
  @_disfavoredOverload
  package func takeClientOutput(_ write: (ClientID, inout [UInt8]) -> Void) {
    takeClientOutput { id, bytes -> Int in
      write(id, &bytes)
      return 0
    }
  }

  /// Passes each link's pending commands to `write`, which must accept all of them.
  @available(*, deprecated, message: "Return the number of bytes written.")
  @_disfavoredOverload
  package func takeLinkOutput(_ write: (LinkID, UnsafeRawBufferPointer) -> Void) {
    takeLinkOutput { id, bytes -> Int in
      write(id, bytes)
      return bytes.count
    }
  }
}

/// Command rewrites that correct drivers' mistakes.
@available(*, deprecated, renamed: "CommandRewrites")
package typealias Repairs = CommandRewrites

/// The data path of one event loop.
@available(*, deprecated, renamed: "Worker")
package typealias Shard = Worker

/// A worker's log event.
@available(*, deprecated, renamed: "WorkerNote")
package typealias ShardNote = WorkerNote

/// A worker's counters and gauges.
@available(*, deprecated, renamed: "WorkerStatistics")
package typealias ShardStatistics = WorkerStatistics
