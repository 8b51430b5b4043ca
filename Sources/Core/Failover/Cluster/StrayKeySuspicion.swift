// SPDX-License-Identifier: Apache-2.0

/// Decides whether a new master may have inherited an import that this host knows nothing about.
///
/// Searching for its keys takes the master milliseconds, and all hosts would do it at once. An
/// ordinary failover therefore causes no search.
package struct StrayKeySuspicion {
  /// How long a reason counts after it was last seen.
  private static let memoryMilliseconds: Int64 = 60_000
  /// After a failover, the other masters have reported their open slots within this time.
  private static let overlapMilliseconds: Int64 = 3000

  private var hasSeenAllMasters = false
  private var reasonSeenAt = Int64.min / 2
  private var masters: [NodeAddress?] = []
  /// When each shard last lacked a master or got a new one.
  private var disturbedAt: [Int: Int64] = [:]

  package init() {}

  /// Call before each probe. Returns whether masters that were not searched yet need a search.
  package mutating func update(_ tracker: ClusterTracker, at now: Int64) -> Bool {
    update(
      tracker.view.shards, isServing: hasSeenAllMasters || tracker.overallView.isServing,
      isMigrating: tracker.members.all.contains { !$0.migrationTargets.isEmpty }, at: now)
  }

  mutating func update(
    _ shards: [MasterView], isServing: Bool, isMigrating: Bool, at now: Int64
  ) -> Bool {
    defer { masters = shards.map(\.address) }
    guard hasSeenAllMasters else {
      hasSeenAllMasters = isServing
      return true
    }
    for (index, (shard, former)) in zip(shards, masters).enumerated()
    where shard.address != nil && (!shard.isServing || shard.address != former) {
      disturbedAt[index] = now
    }
    // If both ends of a migration fail together, neither is left to report it.
    let isOverlapping = disturbedAt.values.count { now - $0 < Self.overlapMilliseconds } > 1
    if isMigrating || isOverlapping { reasonSeenAt = now }
    return now - reasonSeenAt < Self.memoryMilliseconds
  }
}
