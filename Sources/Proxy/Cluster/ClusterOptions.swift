// SPDX-License-Identifier: Apache-2.0
import Sessions

/// The settings of a worker whose upstreams are the shards of a cluster.
package struct ClusterOptions: Sendable {
  /// Whether `SELECT` accepts every database and maps it to 0.
  package var foldsDatabases: Bool

  package init(foldsDatabases: Bool) { self.foldsDatabases = foldsDatabases }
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
    adapted.repairs?.isCluster = true
    return adapted
  }
}
