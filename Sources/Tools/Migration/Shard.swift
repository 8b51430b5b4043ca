// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Monitor
import Wording

/// A master of the cluster, and the replicas that must confirm the copy.
struct Shard {
  let server: Server
  let slots: SlotSet
  let initial: ServerState
  let replicaCount: Int
  private let markerKey: [UInt8]

  /// Connects to every master that the first reachable seed lists.
  static func all(_ endpoints: Endpoints) async throws -> [Shard] {
    let table = try await nodeTable(endpoints)
    var shards: [Shard] = []
    for node in table.nodes {
      guard let address = node.address, let first = node.slots.ranges.first?.lowerBound,
        let slot = HashSlot(index: first)
      else { continue }
      let server = try await Server(.cluster, at: address, endpoints.cluster)
      let state = try await server.state()
      let listed = table.nodes.count { $0.masterID == node.id }
      shards.append(
        Shard(
          server: server, slots: node.slots, initial: state,
          replicaCount: max(listed, state.replicaCount), markerKey: CopyMarker.key(in: slot)))
    }
    return shards.sorted { $0.server.address.description < $1.server.address.description }
  }

  private static func nodeTable(_ endpoints: Endpoints) async throws -> ClusterNodeTable {
    var failures: [String] = []
    for seed in endpoints.seeds {
      do {
        let replies = try await Server(.cluster, at: seed, endpoints.cluster)
          .ask([command("CLUSTER NODES"), command("CLUSTER SLOTS")])
        guard
          var table = ClusterNodeTable(
            replies[0].text ?? "", from: seed, usesTLS: endpoints.clusterUsesTLS)
        else { throw MigrationError("\(seed) sent an invalid reply to CLUSTER NODES.") }
        table.useEndpoints(table.endpointType(inSlots: replies[1]), from: seed)
        return table
      } catch let error as MigrationError {
        failures.append(error.description)
      }
    }
    throw MigrationError(problems: failures)
  }

  func contents(source: ServerState) async throws -> CopyMarker.Contents {
    try await inspect(source: source).contents
  }

  private func inspect(source: ServerState) async throws
    -> (contents: CopyMarker.Contents, state: ServerState)
  {
    let text = try await server.require(command("GET", [markerKey]), tolerating: ["WRONGTYPE"]).text
    let state = try await server.state()
    let marker = text.flatMap { CopyMarker($0) }
    return (CopyMarker.contents(of: state, marker: marker, source: source), state)
  }

  /// Throws if the master would reject the migration's writes. A transaction checks permissions and
  /// memory when it queues a command, so a discarded one tests them without a change.
  func verifyWritable(replacing: Bool) async throws {
    let restore = KeyRecord(key: markerKey, ttlMilliseconds: 1, payload: []).restore
    // `MULTI` is sent first, because the others would run if it were rejected.
    _ = try await server.require(command("MULTI"))
    let flush: [Command] = replacing ? [command("FLUSHALL ASYNC")] : []
    _ = try await server.ask([restore] + flush + [command("DISCARD")])
  }

  /// Removes an earlier copy, and returns the marker for the first ``write(_:marker:)``.
  func claim(source: ServerState) async throws -> CopyMarker {
    let (contents, before) = try await inspect(source: source)
    var expected = before.writes
    switch contents {
    case .nothing: return CopyMarker(empty: before, source: source)
    case .protected: throw writtenByOthers
    case .earlierCopy:
      _ = try await server.require(command("FLUSHALL ASYNC"))
      expected.others &+= 1
    }
    // A write between the check and the flush must not vanish unnoticed.
    let state = try await server.state()
    guard state.writes == expected else { throw writtenByOthers }
    return CopyMarker(empty: state, source: source)
  }

  /// Writes keys without replacing any, and returns how many were new.
  func write(_ records: [KeyRecord], marker: inout CopyMarker) async throws -> Int {
    marker.advance(keyCount: records.count)
    let record = KeyRecord(
      key: markerKey, ttlMilliseconds: CopyMarker.lifetimeMilliseconds,
      payload: DumpPayload.string(Array(marker.text.utf8)))
    // The marker is confirmed first, because a master that is short of memory may reject it and
    // still accept some of the keys.
    _ = try await server.require(record.restore + command("REPLACE"))
    // `SCAN` may repeat a key. If another client created it, `verify` finds that write.
    let replies = try await server.ask(records.map(\.restore), tolerating: ["BUSYKEY"])
    return replies.count { $0.failure == nil }
  }

  /// Waits up to a second, and returns whether all replicas have this connection's writes.
  func isReplicated() async throws -> Bool {
    let reply = try await server.require(command("WAIT \(replicaCount) 1000"))
    return (reply.integerValue ?? 0) >= Int64(replicaCount)
  }

  /// Throws unless the master holds exactly what was written.
  func verify(_ marker: CopyMarker) async throws {
    let state = try await server.state()
    guard state.writes == marker.finalWrites else { throw writtenByOthers }
    guard state.evictions == initial.evictions else {
      throw MigrationError("\(server.name) has evicted keys. Raise its maxmemory.")
    }
  }

  private var writtenByOthers: MigrationError {
    MigrationError("\(server.name) was written to by another client. Stop that client.")
  }
}
