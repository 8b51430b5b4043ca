// SPDX-License-Identifier: Apache-2.0

/// What was logged, and when: the same thing is logged only now and then.
struct Notes {
  private var clients = NoteLimiter(countMax: 64)
  private var sessions = NoteLimiter(countMax: 64)
  /// Whether the log was told that no connection can be leased.
  private(set) var isPoolExhausted = false
  /// Subscribers that have a connection again, and are not logged yet.
  private var movedCount = 0

  /// Whether `thing` may be logged at this time.
  mutating func admits(_ thing: String, at now: Int64) -> Bool {
    clients.admit(thing, at: now) != nil
  }

  /// Returns how many notes about sessions were left out since the last one that was logged; nil:
  /// this note is left out too.
  mutating func admits(session handle: String, at now: Int64) -> Int? {
    sessions.admit(handle, at: now)
  }

  /// Whether a change of the pool is news and may be logged.
  mutating func poolChanged(isExhausted: Bool, at now: Int64) -> Bool {
    guard isExhausted != isPoolExhausted, !isExhausted || admits("pool", at: now) else {
      return false
    }
    isPoolExhausted = isExhausted
    return true
  }

  mutating func subscriberMoved() { movedCount += 1 }

  /// How many subscribers have moved since the last call that returned a number; nil: nothing is to
  /// be logged. A number comes at most once in ten seconds.
  mutating func takeMoves(at now: Int64) -> Int? {
    guard movedCount > 0, admits("moves", at: now) else { return nil }
    defer { movedCount = 0 }
    return movedCount
  }
}
