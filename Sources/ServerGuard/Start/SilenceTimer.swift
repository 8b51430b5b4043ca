// SPDX-License-Identifier: Apache-2.0
import Failover

/// Measures how long the same nodes of a shard have been silent.
struct SilenceTimer {
  /// A node is silent for a moment between its guard's exit and Redis' start.
  private static let gap = Duration.seconds(3)

  /// How long to wait for silent nodes; nil for no limit.
  let limit: Duration?
  private(set) var elapsed = Duration.zero
  private var current: (silent: [NodeAddress], since: Duration)?

  init(limit: Duration?) { self.limit = limit }

  var hasExpired: Bool { exceedsGap && limit.map { elapsed >= $0 } == true }
  var exceedsGap: Bool { elapsed >= Self.gap }

  mutating func observe(_ situation: StartSituation, at now: Duration) {
    guard case .masterless(let shard) = situation else { return self = Self(limit: limit) }
    if current?.silent != shard.silent { current = (shard.silent, now) }
    elapsed = now - (current?.since ?? now)
  }
}
