// SPDX-License-Identifier: Apache-2.0

/// Finds the moment at which a switchover pauses replicated writes least.
///
/// Those writes wait until the leader has seen the promotion. During a failover, it reads a
/// replica's `INFO` once its record is a second old (`sentinel.c`, `sentinelSendPeriodicCommands`).
/// An older record is read just before the promotion, and then again only a second later.
package enum SwitchoverTiming {
  /// How often a sentinel reads `INFO` outside a failover.
  private static let periodMilliseconds: Int64 = 10_000
  /// The leader's three ticks until the promotion take up to 300 ms. It should notice only at a
  /// later tick, because ``ReplicaRepointer`` acts in between.
  private static let idealAgeMilliseconds: Int64 = 680
  /// The leader selects the replica that it read last, so records that differ more gain too little.
  private static let spreadMillisecondsMax: Int64 = 400

  /// How long to wait before starting a switchover; 0 if waiting gains nothing.
  ///
  /// - Parameters:
  ///   - replicas: The leader's current reply to `SENTINEL REPLICAS`.
  ///   - checkMilliseconds: How long the checks before the request take.
  package static func delayMilliseconds(replicas: [ReplicaRecord], checkMilliseconds: Int64)
    -> Int64
  {
    let ages = replicas.filter(\.isPromotable).compactMap(\.infoAgeMilliseconds)
    // With a replica missing, the check for lag takes seconds and would miss the moment.
    guard replicas.allSatisfy({ $0.priority == 0 || $0.isFollowing }),
      let oldest = ages.max(), let newest = ages.min(), oldest - newest <= spreadMillisecondsMax
    else { return 0 }
    let delay = idealAgeMilliseconds - oldest - checkMilliseconds
    return delay >= 0 ? delay : max(0, delay + periodMilliseconds)
  }
}
