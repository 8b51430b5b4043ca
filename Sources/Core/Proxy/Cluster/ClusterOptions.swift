// SPDX-License-Identifier: Apache-2.0
import Sessions

/// The settings of a worker whose upstreams are the shards of a cluster.
package struct ClusterOptions: Sendable {
  /// Whether `SELECT` accepts every database and maps it to 0.
  package var foldsDatabases: Bool
  /// Whether a transaction without `WATCH` is split by slot, instead of being refused.
  package var splitsTransactions: Bool
  /// Whether a rename between slots becomes a copy and a deletion, instead of being refused.
  package var renamesAcrossSlots: Bool

  package init(
    foldsDatabases: Bool, splitsTransactions: Bool = false, renamesAcrossSlots: Bool = false
  ) {
    self.foldsDatabases = foldsDatabases
    self.splitsTransactions = splitsTransactions
    self.renamesAcrossSlots = renamesAcrossSlots
  }
}

extension ProxyConfiguration {
  /// The configuration as a worker uses it. A cluster has only database 0, and keys that a script
  /// uses together must share a hash slot.
  var effective: ProxyConfiguration {
    guard cluster != nil else { return self }
    var adapted = self
    adapted.database = 0
    adapted.sessions.database = 0
    adapted.sessions.isCluster = true
    adapted.rewrites?.isCluster = true
    return adapted
  }
}
