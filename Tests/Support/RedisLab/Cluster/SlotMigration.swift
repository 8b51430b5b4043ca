// SPDX-License-Identifier: Apache-2.0
import RESP

/// Slots that are open for a key-by-key migration, as `redis-cli --cluster reshard` performs it.
package struct SlotMigration: Sendable {
  package let source: Node
  package let target: Node
  fileprivate let slots: [HashSlot]
  fileprivate let cluster: RedisCluster

  /// Moves these keys to the target and leaves the slots open. The keys must share a slot.
  package func move(keys: [String]) async throws {
    try await source.require(migrateCommand(keys))
  }

  /// Moves the remaining keys and assigns the slots to the target.
  /// - Parameter isReplacing: Whether to overwrite keys that both nodes have, as
  ///   `redis-cli --cluster fix --cluster-replace` does.
  package func finish(isReplacing: Bool = false) async throws {
    try await LabThread.run {
      let client = try source.connectBlocking()
      for slot in slots { try drain(slot, through: client, isReplacing: isReplacing) }
    }
    let targetID = try await target.clusterID()
    // The target comes first. Otherwise the two nodes would redirect to each other.
    let others = try await cluster.shards().map(\.master).filter { $0 !== source && $0 !== target }
    for node in [target, source] + others { try await setSlots(at: node, "NODE", targetID) }
  }

  fileprivate func setSlots(at node: Node, _ state: String, _ id: String) async throws {
    try await LabThread.run {
      let client = try node.connectBlocking()
      for slot in slots {
        let reply = try client.command(["CLUSTER", "SETSLOT", "\(slot)", state, id])
        guard reply == .simple("OK") else {
          throw LabError.failed("\(node): CLUSTER SETSLOT \(slot) \(state): \(reply)")
        }
      }
    }
  }

  /// Terminates because a migrating slot gets no new keys at its source.
  private func drain(_ slot: HashSlot, through client: BlockingClient, isReplacing: Bool) throws {
    while true {
      let listed = try client.command(["CLUSTER", "GETKEYSINSLOT", "\(slot)", "20"])
      guard let keys = listed.elements?.compactMap(\.text) else {
        throw LabError.failed("\(source): CLUSTER GETKEYSINSLOT \(slot): \(listed)")
      }
      if keys.isEmpty { return }
      if case .error(let text) = try client.command(migrateCommand(keys, isReplacing: isReplacing))
      {
        throw LabError.failed("\(source): MIGRATE from slot \(slot): \(text)")
      }
    }
  }

  private func migrateCommand(_ keys: [String], isReplacing: Bool = false) -> [String] {
    let credentials = cluster.options.password.map { ["AUTH", $0] } ?? []
    // With `tls-cluster`, `MIGRATE` uses TLS.
    let port = cluster.options.tls == nil ? target.serverPort : target.port
    let destination = ["127.0.0.1", "\(port)", "", "0", "20000"] + (isReplacing ? ["REPLACE"] : [])
    return ["MIGRATE"] + destination + credentials + ["KEYS"] + keys
  }
}

extension RedisCluster {
  /// Marks slots of one master as migrating to `target`, without moving a key.
  package func openSlots(_ slots: [HashSlot], to target: Node) async throws -> SlotMigration {
    guard let first = slots.first else { throw LabError.failed("no slot to migrate") }
    let source = try await owner(of: first)
    let migration = SlotMigration(source: source, target: target, slots: slots, cluster: self)
    try await migration.setSlots(at: target, "IMPORTING", await source.clusterID())
    try await migration.setSlots(at: source, "MIGRATING", await target.clusterID())
    return migration
  }

  /// Moves slots of one master to `target`, with up to 50 of them open at a time.
  package func moveSlots(_ slots: [HashSlot], to target: Node) async throws {
    let batchSize = 50
    for start in stride(from: 0, to: slots.count, by: batchSize) {
      try await openSlots(Array(slots[start...].prefix(batchSize)), to: target).finish()
    }
    try await waitUntilConverged()
  }
}
