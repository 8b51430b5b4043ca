// SPDX-License-Identifier: Apache-2.0
import RESP

extension RedisCluster {
  /// A master with its replicas, at one point in time.
  package struct Shard: Sendable {
    package let master: Node
    package let replicas: [Node]
    package let slots: [ClosedRange<Int>]
    let configEpoch: Int

    package func owns(_ slot: HashSlot) -> Bool { slots.contains { $0.contains(slot.index) } }
  }

  /// The shards as the answering nodes describe themselves, ordered by their first slot. Killed and
  /// frozen nodes are left out.
  package func shards() async throws -> [Shard] {
    let tables = try await tables()
    return tables.filter { $0.own.masterID == nil }.map { master in
      Shard(
        master: master.node,
        replicas: tables.filter { $0.own.masterID == master.own.id }.map(\.node),
        slots: master.own.slots, configEpoch: master.own.configEpoch)
    }
    .sorted { ($0.slots.first?.lowerBound ?? .max) < ($1.slots.first?.lowerBound ?? .max) }
  }

  /// The answering master that claims the slot with the highest config epoch.
  package func owner(of slot: HashSlot) async throws -> Node {
    try Self.owner(of: slot, among: await shards())
  }

  /// A snapshot of ``owner(of:)`` for all keys.
  package func keyOwner() async throws -> KeyOwner {
    let shards = try await shards()
    return { try Self.owner(of: HashSlot(key: $0.utf8), among: shards) }
  }

  /// Waits until one of the shard's replicas has become a master, and returns it.
  /// - Parameter shard: The shard as it was before its master failed.
  @discardableResult
  package func waitForPromotion(in shard: Shard) async throws -> Node {
    try await eventually("promotion instead of \(shard.master)", every: 10) { () -> Node? in
      for replica in shard.replicas where replica.isAnswering {
        if try await replica.info("replication")["role"] == "master" { return replica }
      }
      return nil
    }
  }

  func tables() async throws -> [NodeTable] {
    var tables: [NodeTable] = []
    for node in nodes where node.isAnswering { tables.append(try await NodeTable(of: node)) }
    return tables
  }

  private static func owner(of slot: HashSlot, among shards: [Shard]) throws -> Node {
    let claims = shards.filter { $0.owns(slot) }
    guard let shard = claims.max(by: { $0.configEpoch < $1.configEpoch }) else {
      throw LabError.failed("no answering master owns slot \(slot)")
    }
    return shard.master
  }
}
