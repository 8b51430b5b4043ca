// SPDX-License-Identifier: Apache-2.0

/// The total time without a usable master, and with writes fenced, since the daemon started.
package struct Availability: Sendable, Equatable {
  /// When the master last became usable or unusable, in milliseconds of the monotonic clock; nil
  /// before the first view.
  package private(set) var sinceMilliseconds: Int64?
  private var withoutMaster = Span()
  private var fenced = Span()

  /// The accumulated time in one condition.
  private struct Span: Equatable {
    var total: Int64 = 0
    var beganMilliseconds: Int64?

    mutating func update(_ isOn: Bool, _ now: Int64) {
      if isOn {
        beganMilliseconds = beganMilliseconds ?? now
      } else if let began = beganMilliseconds {
        total += now - began
        beganMilliseconds = nil
      }
    }

    /// Never decreases, even if the caller read the clock just before the span began.
    func milliseconds(at now: Int64) -> Int64 {
      total + (beganMilliseconds.map { max(0, now - $0) } ?? 0)
    }
  }

  /// Creates empty totals.
  package init() {}

  /// Accounts for a newly published view.
  package mutating func update(_ view: MasterView, nowMilliseconds now: Int64) {
    let wasServing = withoutMaster.beganMilliseconds == nil
    if sinceMilliseconds == nil || wasServing != view.isServing { sinceMilliseconds = now }
    withoutMaster.update(!view.isServing, now)
    fenced.update(view.isServing && view.isFenced, now)
  }

  /// Dates an outage that only the data connections see. The totals do not include it.
  package mutating func markUnusable(since milliseconds: Int64?) {
    sinceMilliseconds = milliseconds ?? sinceMilliseconds
  }

  /// Milliseconds without a usable master, including an ongoing outage.
  package func withoutMaster(at nowMilliseconds: Int64) -> Int64 {
    withoutMaster.milliseconds(at: nowMilliseconds)
  }

  /// Milliseconds in which reads were served and writes waited.
  package func fenced(at nowMilliseconds: Int64) -> Int64 {
    fenced.milliseconds(at: nowMilliseconds)
  }
}
