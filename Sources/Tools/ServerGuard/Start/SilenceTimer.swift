// SPDX-License-Identifier: Apache-2.0
import Failover

/// Measures how long the same nodes of a shard have been silent.
struct SilenceTimer {
  /// A node is silent for a moment between its guard's exit and Redis' start.
  private static let gap = Duration.seconds(3)

  /// How long to wait for silent nodes; nil for no limit.
  let limit: Duration?
  private(set) var elapsed = Duration.zero
  private var current: (silent: [NodeAddress], isConfirmed: Bool, since: Duration)?
  /// The only missing node has reported that it will not start.
  private var isWaitFutile = false

  init(limit: Duration?) { self.limit = limit }

  var hasExpired: Bool { exceedsGap && limit.map { elapsed >= $0 || isWaitFutile } == true }
  var exceedsGap: Bool { elapsed >= Self.gap }

  mutating func observe(_ situation: StartSituation, at now: Duration) {
    guard case .masterless(let shard) = situation else { return self = Self(limit: limit) }
    // Also restart the timer when the master becomes confirmed: the host that confirms it has just
    // booted, and that host's node may be about to answer.
    if current?.silent != shard.silent
      || shard.silent.count > 1 && current?.isConfirmed != shard.isMasterConfirmed
    {
      current = (shard.silent, shard.isMasterConfirmed, now)
    }
    isWaitFutile = shard.silent.count == 1 && shard.peers.values.contains(where: \.isYielding)
    elapsed = now - (current?.since ?? now)
  }
}
