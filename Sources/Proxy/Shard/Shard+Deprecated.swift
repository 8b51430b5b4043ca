// SPDX-License-Identifier: Apache-2.0
import Failover

// Declarations of earlier releases.

extension Shard {
  /// Returns a client's supplementary groups.
  @available(*, deprecated, renamed: "host.groupsOf")
  public var groupsOf: (ClientID) -> [UInt32] {
    get { host.groupsOf }
    set { host.groupsOf = newValue }
  }

  /// Returns the process statistics for `INFO`.
  @available(*, deprecated, renamed: "host.processFacts")
  public var processFacts: () -> ProcessFacts {
    get { host.processFacts }
    set { host.processFacts = newValue }
  }

  /// The failovers that `HOLDFAST.FAILOVERS` returns, oldest first.
  @available(*, deprecated, message: "Use host.reports.")
  public var reports: [FailoverReport] {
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
  public var isRetryingEnds: Bool { !natives.pendingEnds.isEmpty }

  /// Passes each client's pending replies to `write`, which must accept all of them.
  @available(*, deprecated, message: "Return the number of bytes that are still unsent.")
  @_disfavoredOverload
  public func takeClientOutput(_ write: (ClientID, inout [UInt8]) -> Void) {
    takeClientOutput { id, bytes -> Int in
      write(id, &bytes)
      return 0
    }
  }

  /// Passes each link's pending commands to `write`, which must accept all of them.
  @available(*, deprecated, message: "Return the number of bytes written.")
  @_disfavoredOverload
  public func takeLinkOutput(_ write: (LinkID, UnsafeRawBufferPointer) -> Void) {
    takeLinkOutput { id, bytes -> Int in
      write(id, bytes)
      return bytes.count
    }
  }
}
