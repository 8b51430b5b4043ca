// SPDX-License-Identifier: Apache-2.0

/// The state of a cluster as published to the workers. Each change is a new value.
package struct ClusterView: Sendable, Equatable {
  /// The largest number of shards that is tracked.
  package static let shardsMax = 256

  /// The master of each shard, including shards without slots. A shard is a master with its
  /// replicas, and keeps its index across failovers.
  ///
  /// The array never shrinks. A shard that has left the cluster owns no slot and is not serving,
  /// and a new shard may take over its index with a higher generation.
  package var shards: [MasterView]
  package var slots: SlotMap
  /// Slots whose owner reports migrated keys as missing. See ``HalfOpenSlots``.
  package var halfOpenSlots = SlotSet()
  /// The shard that each migrating slot is moving to, for redirects that name no host.
  package var migrationTargets: [Int: Int] = [:]

  package init(shards: [MasterView], slots: SlotMap) {
    self.shards = shards
    self.slots = slots
  }

  /// The view until a node has answered.
  package static let initial = ClusterView(shards: [.initial], slots: SlotMap())
}

/// Which shard owns each hash slot.
@usableFromInline package struct SlotMap: Sendable, Equatable {
  package static let slotCount = 16_384
  @inlinable static var unassigned: UInt16 { .max }

  /// Increases whenever a slot changes its shard. A failover leaves it unchanged.
  package var version: UInt64 = 0
  @usableFromInline var owners = [UInt16](repeating: unassigned, count: slotCount)

  /// Creates a map in which no slot is assigned.
  package init() {}

  /// The index of the shard that owns a slot; nil if the slot is unassigned. Inlining saves each
  /// command three retains.
  @inlinable package subscript(slot: Int) -> Int? {
    get { owners[slot] == Self.unassigned ? nil : Int(owners[slot]) }
    set { owners[slot] = newValue.map { UInt16($0) } ?? Self.unassigned }
  }
}

/// What a worker observed in a cluster.
package enum ClusterReport: Hashable, Sendable {
  /// An event on a link to this shard's master.
  case link(shard: Int, LinkReport)
  /// This shard's master answered `MOVED` or `CLUSTERDOWN`, or redirected to an unknown node, so
  /// the view may be outdated.
  case staleView(shard: Int)
  /// No replica renews this shard's write lease, so the masters must confirm its master.
  case confirmationWanted(shard: Int)
}
