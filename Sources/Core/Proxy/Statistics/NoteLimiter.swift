// SPDX-License-Identifier: Apache-2.0

/// Logs each subject at most once in ten seconds, and a bounded number of subjects in that time, so
/// that events that a client can cause at will do not drown out other log lines.
struct NoteLimiter {
  static let everyMilliseconds: Int64 = 10_000

  private let countMax: Int
  private var toldMilliseconds: [String: Int64] = [:]
  /// No remembered subject expires before this time.
  private var fullUntilMilliseconds = Int64.min
  private var leftOut = 0

  init(countMax: Int) { self.countMax = countMax }

  var count: Int { toldMilliseconds.count }

  /// Returns how many events were suppressed since the last one, or nil to suppress this one.
  mutating func admit(_ thing: String, at now: Int64) -> Int? {
    if let told = toldMilliseconds[thing], now - told < Self.everyMilliseconds { return leaveOut() }
    if toldMilliseconds[thing] == nil, toldMilliseconds.count >= countMax, !makeRoom(at: now) {
      return leaveOut()
    }
    toldMilliseconds[thing] = now
    defer { leftOut = 0 }
    return leftOut
  }

  private mutating func makeRoom(at now: Int64) -> Bool {
    guard now >= fullUntilMilliseconds else { return false }
    toldMilliseconds = toldMilliseconds.filter { now - $0.value < Self.everyMilliseconds }
    guard toldMilliseconds.count >= countMax, let oldest = toldMilliseconds.values.min() else {
      return true
    }
    fullUntilMilliseconds = oldest + Self.everyMilliseconds
    return false
  }

  private mutating func leaveOut() -> Int? {
    leftOut += 1
    return nil
  }
}
