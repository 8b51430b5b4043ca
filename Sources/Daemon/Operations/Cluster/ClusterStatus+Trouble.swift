// SPDX-License-Identifier: Apache-2.0
import Failover

extension ClusterStatus {
  /// Nil unless a slot is half open.
  var halfOpenTrouble: Troubles.Trouble? {
    guard !halfOpenSlots.isEmpty else { return nil }
    return Troubles.Trouble(
      part: "slot migration",
      text: "migrated keys appear to be missing, because only an importing master or its successor "
        + "has them; hash slots: \(halfOpenSlots.slotList)",
      advice:
        "Stop all writes but not holdfastd, and repair the slots as described under \"Failovers "
        + "during a migration\" in guides/cluster.md.")
  }
}
