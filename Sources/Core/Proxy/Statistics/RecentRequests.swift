// SPDX-License-Identifier: Apache-2.0

/// The apps' requests and failures of the last seconds, and the rule for when requests are failing.
///
/// Each worker keeps one, and their sum describes the host. Times are milliseconds of the monotonic
/// clock.
package struct RecentRequests: Sendable, Equatable {
  /// Failures of one cause that are frequent enough to report.
  package struct Failing: Sendable, Equatable {
    package let cause: FailureCause
    package let failedCount: UInt64
    /// The requests in the same period, or only the writes if ``isWritesOnly``.
    package let totalCount: UInt64
    package let isWritesOnly: Bool
    package let sinceMilliseconds: Int64
    /// The addresses of the masters concerned, sorted. Empty if unknown.
    package let nodes: [String]
  }

  /// The period over which the share is measured, and after which a cause without further failures
  /// has ended.
  private static let windowMilliseconds: Int64 = 5000
  private static let noticeablePercent: UInt64 = 1
  /// Failures that recur in this many of the last ten seconds count whatever their share. A client
  /// that waits for each error sends few requests, so one failing shard has a tiny share.
  private static let recurringSeconds = 3
  private static let recurrenceMilliseconds: Int64 = 10_000
  /// How long a failure is reported if no request has followed it to show a recovery.
  private static let idleMilliseconds: Int64 = 30_000
  /// Requests that a failover has interrupted can get their errors just after it ends.
  private static let failoverLagMilliseconds: Int64 = 1000

  /// Counts of events for each second.
  private struct Series: Sendable, Equatable {
    private var counts: [Int64: UInt64] = [:]
    private(set) var lastMilliseconds = Int64.min / 2

    mutating func add(_ count: UInt64, at now: Int64) {
      guard count > 0 else { return }
      if counts[now / 1000] == nil {
        let oldest = (now - idleMilliseconds - recurrenceMilliseconds) / 1000
        counts = counts.filter { $0.key >= oldest }
      }
      counts[now / 1000, default: 0] += count
      lastMilliseconds = max(lastMilliseconds, now)
    }

    /// The nonzero counts of the seconds after the one that contains `milliseconds`.
    func counts(after milliseconds: Int64) -> [UInt64] {
      counts.filter { $0.key > milliseconds / 1000 }.map(\.value)
    }

    static func += (left: inout Series, right: Series) {
      left.counts.merge(right.counts, uniquingKeysWith: +)
      left.lastMilliseconds = max(left.lastMilliseconds, right.lastMilliseconds)
    }
  }

  private struct Failures: Sendable, Equatable {
    var series = Series()
    var sinceMilliseconds: Int64
    var isWritesOnly = true
    var nodes: Set<String> = []
  }

  private var requests = Series()
  private var writes = Series()
  private var failures: [FailureCause: Failures] = [:]
  private var failoverEndMilliseconds = Int64.min / 2

  /// - Parameter count: All new requests, including the writes.
  mutating func addRequests(_ count: UInt64, writes writeCount: UInt64, at now: Int64) {
    requests.add(count, at: now)
    writes.add(writeCount, at: now)
    failures = failures.filter { now - $0.value.series.lastMilliseconds < Self.idleMilliseconds }
  }

  mutating func addFailure(_ cause: FailureCause, isWrite: Bool, at now: Int64) {
    var known = failures.removeValue(forKey: cause) ?? Failures(sinceMilliseconds: now)
    known.series.add(1, at: now)
    if !isWrite { known.isWritesOnly = false }
    failures[cause] = known
  }

  /// Attributes the latest failures of a cause to a node, if it reported that cause at the time.
  mutating func addNode(_ node: String, for cause: FailureCause, seenMilliseconds seen: Int64) {
    guard !cause.isLocal, let last = failures[cause]?.series.lastMilliseconds,
      last - seen < Self.windowMilliseconds
    else { return }
    failures[cause]?.nodes.insert(node)
  }

  /// Records that a master became usable, which ends the failures before it.
  mutating func endFailover(at milliseconds: Int64) {
    failoverEndMilliseconds = max(failoverEndMilliseconds, milliseconds)
  }

  /// The causes for which requests are failing now, the most frequent first.
  package func failing(atMilliseconds now: Int64) -> [Failing] {
    FailureCause.allCases.compactMap { failing($0, at: now) }
      .sorted { $0.failedCount > $1.failedCount }
  }

  private func failing(_ cause: FailureCause, at now: Int64) -> Failing? {
    guard let known = failures[cause] else { return nil }
    let last = known.series.lastMilliseconds
    // Successful reads say nothing about writes.
    let comparable = known.isWritesOnly ? writes : requests
    let hasLaterRequests = comparable.lastMilliseconds > last
    guard now - last < (hasLaterRequests ? Self.windowMilliseconds : Self.idleMilliseconds) else {
      return nil
    }

    let seconds = known.series.counts(after: last - Self.recurrenceMilliseconds).count
    let isRecurring = seconds >= Self.recurringSeconds
    let lag = cause == .noMaster || cause == .uncertain ? Self.failoverLagMilliseconds : 0
    // Connections that keep breaking look like a series of outages that have all ended.
    if last < failoverEndMilliseconds + lag, !(cause == .uncertain && isRecurring) { return nil }

    let start = last - Self.windowMilliseconds
    let failed = known.series.counts(after: start).reduce(0, +)
    let total = max(failed, comparable.counts(after: start).reduce(0, +))
    // A rejected connection has no known number of requests, and therefore no share.
    let hasShare = cause != .tooManyClients && failed * 100 >= total * Self.noticeablePercent
    guard isRecurring || hasShare else { return nil }
    return Failing(
      cause: cause, failedCount: failed, totalCount: total, isWritesOnly: known.isWritesOnly,
      sinceMilliseconds: known.sinceMilliseconds, nodes: known.nodes.sorted())
  }

  /// Adds another worker's requests.
  static func += (left: inout RecentRequests, right: RecentRequests) {
    left.requests += right.requests
    left.writes += right.writes
    left.endFailover(at: right.failoverEndMilliseconds)
    left.failures.merge(right.failures) { one, other in
      var sum = one
      sum.series += other.series
      sum.sinceMilliseconds = min(one.sinceMilliseconds, other.sinceMilliseconds)
      sum.isWritesOnly = one.isWritesOnly && other.isWritesOnly
      sum.nodes.formUnion(other.nodes)
      return sum
    }
  }
}
