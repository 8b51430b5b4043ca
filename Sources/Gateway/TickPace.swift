// SPDX-License-Identifier: Apache-2.0

/// When a worker checks its deadlines: often while one may be near, and rarely while nothing
/// happens. Times are in milliseconds.
struct TickPace {
  private static let restlessMilliseconds: Int64 = 20
  private static let everyMilliseconds: Int64 = 100
  private static let restingMilliseconds: Int64 = 2000

  /// When the next tick is due.
  private(set) var nextMilliseconds: Int64 = 0
  /// Nothing has happened since the last tick.
  private var isIdle = false
  /// The next tick is far away, until something happens.
  private var isResting = false

  /// Something has happened, and may have set a new deadline.
  mutating func disturbed(nowMilliseconds now: Int64) {
    isIdle = false
    guard isResting else { return }
    isResting = false
    nextMilliseconds = min(nextMilliseconds, now + Self.everyMilliseconds)
  }

  /// Something has begun to wait whose deadline may be near.
  mutating func hurry(nowMilliseconds now: Int64) {
    nextMilliseconds = min(nextMilliseconds, now + Self.restlessMilliseconds)
  }

  /// A tick is over.
  ///
  /// - Parameters:
  ///   - isRestless: Something waits whose deadline may be near.
  ///   - mayRest: Nothing is under way that a delay of two seconds would harm.
  ///   - checkIdleMilliseconds: After how long a silent link is checked. Ticks come at least twice
  ///     in that time.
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
