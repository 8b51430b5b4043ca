// SPDX-License-Identifier: Apache-2.0

/// Rate-limits each kind of event to 100 per ten seconds.
///
/// journald applies one rate limit to the whole service. An event that any client can trigger must
/// not exhaust that limit, or a failover would go unlogged.
package struct EventLimiter: Sendable {
  /// The maximum number of events of one kind per ``everyMilliseconds``.
  package static let eventsMax = 100
  /// The length of the rate limit's window.
  package static let everyMilliseconds: Int64 = 10_000

  private struct Count {
    var sinceMilliseconds: Int64
    var events = 0
    var leftOut = 0
  }

  private var counts: [Event: Count] = [:]
  /// The total number of suppressed events.
  package private(set) var leftOutCount = 0

  package init() {}

  /// Returns how many events of this kind were suppressed before this one, or nil to suppress it.
  package mutating func admit(_ kind: Event, nowMilliseconds now: Int64) -> Int? {
    var count = counts[kind] ?? Count(sinceMilliseconds: now)
    if now - count.sinceMilliseconds >= Self.everyMilliseconds {
      count = Count(sinceMilliseconds: now, leftOut: count.leftOut)
    }
    defer { counts[kind] = count }
    guard count.events < Self.eventsMax else {
      count.leftOut += 1
      leftOutCount += 1
      return nil
    }
    count.events += 1
    defer { count.leftOut = 0 }
    return count.leftOut
  }
}
