// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// Decides which masters may grant locks, and reports the changes to a `LockTable`.
package struct LockAvailability: Sendable {
  package enum View: Sendable {
    case master(MasterView)
    case cluster(ClusterView)
  }

  package var view: View?
  /// How many replicas a master needs before locks are granted.
  package var minReplicas: Int?
  /// What the table was last told about a cluster. It treats each report as a failover.
  private var shards: (slots: SlotMap, allowLocks: [Bool])?

  package init(minReplicas: Int?) { self.minReplicas = minReplicas }

  package mutating func report(
    to table: inout LockTable, nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    switch view {
    case nil: break
    case .master(let view):
      let isAllowed = view.grantsLocks(minReplicas: minReplicas)
      table.masterVerified(isAllowed, nowMilliseconds: now, random: &random)
    case .cluster(let view):
      let allowed = view.shards.map { $0.grantsLocks(minReplicas: minReplicas) }
      guard shards?.allowLocks != allowed || shards?.slots != view.slots else { return }
      shards = (view.slots, allowed)
      let isDown: @Sendable ([UInt8]) -> Bool = { key in
        view.slots[HashSlot(key: key).index].map { !allowed[$0] } ?? true
      }
      table.shardsChanged(isDown: isDown, nowMilliseconds: now, random: &random)
    }
  }
}
