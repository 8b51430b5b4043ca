// SPDX-License-Identifier: Apache-2.0

/// Limits the fast failovers of masters that may still be running, because an unreliable network or
/// disk could cause them in a loop. A process can end only once, so crashes need no limit.
struct FlappingLimit {
  private static let countMax = 2
  private static let windowMilliseconds: Int64 = 600_000

  private var times: [Int64] = []

  mutating func record(at now: Int64) { times = (times + [now]).suffix(Self.countMax) }

  /// Why the next failover is left to the servers; nil if it is not.
  func obstacle(at now: Int64) -> String? {
    guard times.count(where: { now - $0 < Self.windowMilliseconds }) >= Self.countMax else {
      return nil
    }
    return "the master has changed \(Self.countMax) times in ten minutes"
  }
}
