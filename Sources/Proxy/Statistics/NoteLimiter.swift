// SPDX-License-Identifier: Apache-2.0

/// Lets one thing be logged at most once in ten seconds, and a bounded number of things in that
/// time. What a client can cause thousands of times a second must not hide other log lines.
struct NoteLimiter {
  static let everyMilliseconds: Int64 = 10_000

  /// Things remembered at one time.
  private let countMax: Int
  private var toldMilliseconds: [String: Int64] = [:]
  /// Before this time none of the remembered things can be forgotten.
  private var fullUntilMilliseconds = Int64.min
  private var leftOut = 0

  init(countMax: Int) { self.countMax = countMax }

  /// Things remembered now.
  var count: Int { toldMilliseconds.count }

  /// Returns how many notes were left out since the last one that was logged; nil: this note is
  /// left out too.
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
