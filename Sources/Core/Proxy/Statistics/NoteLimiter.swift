// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// Logs a bounded number of events in ten seconds, and each subject only once in that time, so that
/// events that a client can cause at will do not drown out other log lines.
struct NoteLimiter {
  private static let periodMilliseconds: Int64 = 10_000

  private let countMax: Int
  /// The events of the current period, the oldest first.
  private var logged: Deque<(subject: String?, milliseconds: Int64)> = []
  private var suppressedCount = 0

  init(countMax: Int) { self.countMax = countMax }

  var count: Int { logged.count }

  /// Returns how many events were suppressed since the last one, or nil to suppress this one.
  ///
  /// - Parameter subject: Nil for an event that repeats no other.
  mutating func admit(_ subject: String?, at now: Int64) -> Int? {
    while let oldest = logged.first, now - oldest.milliseconds >= Self.periodMilliseconds {
      logged.removeFirst()
    }
    guard count < countMax, subject == nil || !logged.contains(where: { $0.subject == subject })
    else {
      suppressedCount += 1
      return nil
    }
    logged.append((subject, now))
    defer { suppressedCount = 0 }
    return suppressedCount
  }
}
