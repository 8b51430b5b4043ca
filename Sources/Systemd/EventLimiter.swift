// SPDX-License-Identifier: Apache-2.0

/// Lets through at most a hundred events of one kind in ten seconds. The journal has a limit for a
/// whole service. A kind that anybody can cause must not use up that limit, or a failover is not
/// logged.
package struct EventLimiter: Sendable {
  /// Events of one kind in ``everyMilliseconds``.
  package static let eventsMax = 100
  /// How long they are counted, in milliseconds.
  package static let everyMilliseconds: Int64 = 10_000

  private struct Count {
    var sinceMilliseconds: Int64
    var events = 0
    var leftOut = 0
  }

  private var counts: [Event: Count] = [:]
  /// Events left out so far.
  package private(set) var leftOutCount = 0

  /// Nothing counted yet.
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
