// SPDX-License-Identifier: Apache-2.0

/// What Redis refuses for a reason of its own, such as a full memory or disk: the master answers,
/// and requests fail or wait all the same.
public struct MasterTrouble: Sendable, Equatable {
  /// How long after the last refusal the trouble counts as lasting, in milliseconds.
  static let pauseMilliseconds: Int64 = 2000
  /// Refusals that are further apart than this are of two troubles: a site at night writes seldom.
  static let sameMilliseconds: Int64 = 60_000

  /// The error from Redis.
  public let text: String
  /// When it was refused first, in milliseconds of the monotonic clock.
  public let sinceMilliseconds: Int64
  /// When it was refused last.
  public internal(set) var lastMilliseconds: Int64
  /// How many refusals there were.
  public internal(set) var count = 1

  /// A trouble with its first refusal.
  public init(text: String, atMilliseconds now: Int64) {
    self.text = text
    sinceMilliseconds = now
    lastMilliseconds = now
  }

  /// Whether something was refused in the last minute: a site at night writes seldom.
  public func isRecent(atMilliseconds now: Int64) -> Bool {
    now - lastMilliseconds < Self.sameMilliseconds
  }

  /// Whether it goes on, for all that is known: nobody may have asked for a while.
  public func lasts(atMilliseconds now: Int64) -> Bool {
    now - lastMilliseconds < Self.pauseMilliseconds
  }
}
