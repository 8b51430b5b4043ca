// SPDX-License-Identifier: Apache-2.0

/// The state of a promotable replica that lacks an in-sync write, and the rule for leaving it out.
///
/// A write waits for a replica only while a failover could promote it ahead of every replica that
/// has the write. ``ReplicaRoster`` supplies the facts for Sentinel's elections, and
/// ``ShardReplicas`` for a cluster's.
enum ReplicaCondition {
  /// It is about to acknowledge the write, or has disconnected for an unknown reason. In that case
  /// it may already have been promoted.
  case current
  /// It has not been promoted, but is slow, lags or has just lost its link.
  case behind
  /// It has not been promoted, and cannot acknowledge anything soon: it is dead, loading or silent.
  case absent

  /// - Parameters:
  ///   - isOutranked: Whether an election would prefer a replica that has the write.
  ///   - isMasterUp: Whether the voters reach the master, so that no election is coming. Losing the
  ///     write then takes a second fault, whereas waiting would turn the first into an outage.
  func isAwaited(isOutranked: Bool, isMasterUp: Bool) -> Bool {
    switch self {
    case .current: true
    case .behind: !isOutranked
    case .absent: !isOutranked && !isMasterUp
    }
  }
}
