// SPDX-License-Identifier: Apache-2.0

/// What ``TrackerStatus/risk`` is about.
package enum RiskKind: Sendable {
  /// A master could not be replaced if it failed.
  case failover
  /// Some of a cluster's hash slots have no shard.
  case unassignedSlots

  /// Unassigned slots take precedence, because requests for them are already failing.
  ///
  /// - Parameter unassignedSlotCount: 0 without a cluster.
  package init(unassignedSlotCount: Int) {
    self = unassignedSlotCount > 0 ? .unassignedSlots : .failover
  }

  /// The consequence for apps, as a clause that precedes the cause.
  package var effect: String {
    switch self {
    case .failover: "automatic failover may not be possible"
    case .unassignedSlots: "some keys are unavailable"
    }
  }
}
