// SPDX-License-Identifier: Apache-2.0

import Failover

/// A cluster to monitor, and the receivers of the results. They are called on the monitor's loop,
/// in order, and must not block.
package struct ClusterWatch: Sendable {
  let seeds: [NodeAddress]
  let onView: @Sendable (ClusterView) -> Void
  let onNote: @Sendable (ClusterNote) -> Void
  /// The cluster that an earlier process used.
  package var identity: ClusterIdentity?
  /// Receives the identity to save whenever it changes.
  package var onIdentity: @Sendable (ClusterIdentity) -> Void = { _ in }

  package init(
    seeds: [NodeAddress], onView: @escaping @Sendable (ClusterView) -> Void,
    onNote: @escaping @Sendable (ClusterNote) -> Void
  ) {
    self.seeds = seeds
    self.onView = onView
    self.onNote = onNote
  }
}
