// SPDX-License-Identifier: Apache-2.0

/// Schedules a worker's deadline checks: frequently while a deadline may be near, and rarely while
/// the worker is idle. Times are in milliseconds.
struct TickPace {
  private static let restlessMilliseconds: Int64 = 20
  private static let everyMilliseconds: Int64 = 100
  private static let restingMilliseconds: Int64 = 2000

  /// When the next tick is due.
  private(set) var nextMilliseconds: Int64 = 0
  /// Whether nothing has happened since the last tick.
  private var isIdle = false
  /// Whether the long idle interval is in effect. Any activity ends it.
  private var isResting = false

  /// Records activity, which may have set a new deadline.
  mutating func disturbed(nowMilliseconds now: Int64) {
    isIdle = false
    guard isResting else { return }
    isResting = false
    nextMilliseconds = min(nextMilliseconds, now + Self.everyMilliseconds)
  }

  /// Moves the next tick earlier, because a new wait may have a short deadline.
  mutating func expedite(nowMilliseconds now: Int64) {
    nextMilliseconds = min(nextMilliseconds, now + Self.restlessMilliseconds)
  }

  /// Schedules the next tick after one has finished.
  ///
  /// - Parameters:
  ///   - isRestless: Whether something is waiting with a deadline that may be near.
  ///   - mayRest: Whether all work in progress can tolerate a two-second delay.
  ///   - checkIdleMilliseconds: How long a link can be idle before it is checked. At least two
  ///     ticks occur in that time.
  mutating func ticked(
    isRestless: Bool, mayRest: Bool, checkIdleMilliseconds: Int64, nowMilliseconds now: Int64
  ) {
    isResting = isIdle && mayRest && !isRestless
    isIdle = true
    let resting = min(
      Self.restingMilliseconds, max(Self.everyMilliseconds, checkIdleMilliseconds / 2))
    nextMilliseconds =
      now
      + (isRestless
        ? Self.restlessMilliseconds : isResting ? resting : Self.everyMilliseconds)
  }
}
