// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Scenarios

/// The slot migration of an `openSlot` fault. Each step uses the masters that the two shards have
/// at that time.
struct ScenarioMigration: Sendable {
  let servers: ScenarioServers
  let fault: Scenario.Fault

  var slot: HashSlot { AppCommand.slot(ofGroup: fault.shard) }

  /// Opens the slot and moves some of its keys. Returns the others.
  @discardableResult func begin() async throws -> [String] {
    guard let migration = try await open() else { return [] }
    let reply = try await migration.source.query(["CLUSTER", "GETKEYSINSLOT", "\(slot)", "1000"])
    let keys = reply.elements?.compactMap(\.text) ?? []
    try await migration.move(keys: Array(keys.prefix(8)))
    return Array(keys.dropFirst(8))
  }

  /// Moves the remaining keys and closes the slot.
  func finish() async throws {
    try await eventually("the end of the slot migration", every: 200) {
      // A replica that is elected during the migration claims the slot. If its epoch is the higher
      // one, the target deletes the keys that it has received.
      try await servers.cluster?.waitUntilRolesAreStable()
      _ = try await servers.nodes(of: fault.shard)
      try await open()?.finish(isReplacing: true)
      return true
    }
  }

  /// Returns nil if the target already owns the slot.
  private func open() async throws -> SlotMigration? {
    let target = try await servers.nodes(of: fault.targetShard).master
    guard let cluster = servers.cluster else { return nil }
    let source = try await cluster.owner(of: slot)
    guard source !== target else { return nil }
    // A node that is importing a slot does not learn of its owner's failover.
    let sourceID = try await source.query(["CLUSTER", "MYID"]).text ?? ""
    try await target.query(["CLUSTER", "SETSLOT", "\(slot)", "NODE", sourceID])
    return try await cluster.openSlots([slot], to: target)
  }
}
