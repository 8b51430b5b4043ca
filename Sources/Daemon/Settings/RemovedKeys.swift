// SPDX-License-Identifier: Apache-2.0

/// Names that release 1.3 accepted. An error about one of them says what to write instead.
enum RemovedKeys {
  private static let successors: [String: String?] = [
    "pool.shards": "pool.workers",
    "pool.linksPerShard": "pool.linksPerWorker",
    "pool.sparesPerShard": "pool.sparesPerWorker",
    "pool.leasedPerShard": "pool.leasedPerWorker",
    "failover.hasten": "failover.fastFailover",
    "failover.hopeless": "failover.whenImpossible",
    "failover.lostPops": "failover.onLostBlockingReply",
    "locks.holdMilliseconds": "locks.maxWaitMilliseconds",
    "repairs": "rewrites",
    "repairs.ttlPrefixes": "rewrites.ttlPrefixes",
    "repairs.ttlSeconds": "rewrites.ttlSeconds",
    "repairs.tombstonePrefixes": "rewrites.tombstonePrefixes",
    "repairs.tombstoneSeconds": "rewrites.tombstoneSeconds",
    "commands.open": "commands.allow",
    "metrics.legacyLabels": nil,
  ]

  /// Returns nil if no removed key had this name.
  ///
  /// - Parameter spelling: How the source writes a path.
  static func hint(for name: String, spelling: (String) -> String = { $0 }) -> String? {
    successors.first { spelling($0.key) == name }.map { _, successor in
      successor.map { "; it is now called \(spelling($0))" }
        ?? "; it no longer exists, so remove it"
    }
  }
}
