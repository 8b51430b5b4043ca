// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

/// The rule: a reconnected replica's old connection is omitted, unless replicas share its address.
struct StaleReplicaConnectionsTests {
  private struct Connection {
    let host: Int
    var isOnline = true
    var offset = 1
    var lagSeconds = 0
    var isCut = false

    func listed() throws -> ConnectedReplica {
      let state = isOnline ? "online" : "wait_bgsave"
      let line =
        "ip=10.0.0.\(host),port=6379,state=\(state),offset=\(offset),"
        + "lag=\(isOnline ? lagSeconds : 0)"
      return try #require(
        ConnectedReplica(name: ArraySlice("slave0".utf8), value: ArraySlice(line.utf8)))
    }
  }

  private var tracker = StaleReplicaConnections()

  private mutating func probe(_ connections: [Connection]) throws -> NodeIdentity {
    var identity = NodeIdentity(
      role: "master", runID: "a", replicaCount: connections.count(where: \.isOnline))
    identity.replicas = try connections.map { try $0.listed() }
    tracker.separate(in: &identity)
    return identity
  }

  @Test(arguments: UInt64(1)...50) mutating func omitsExactlyTheOldConnections(seed: UInt64) throws
  {
    var random = SeededGenerator(seed: seed)
    // The first two replicas share an address. Any replica can stall, and all but the first can
    // lose power.
    var connections = [1, 1, 2, 3].map { Connection(host: $0) }
    _ = try probe(connections)
    for second in 2...60 {
      for index in connections.indices {
        if connections[index].isCut || Int.random(in: 0..<3, using: &random) > 0 {
          connections[index].lagSeconds += 1
        } else {
          connections[index] = Connection(host: connections[index].host, offset: second)
        }
      }
      if Int.random(in: 0..<4, using: &random) == 0 {
        let host = Int.random(in: 1...3, using: &random)
        for index in connections.indices.dropFirst() where connections[index].host == host {
          connections[index].isCut = true
        }
        connections.append(Connection(host: host, isOnline: .random(using: &random), offset: 0))
      } else if Bool.random(using: &random), let oldest = connections.firstIndex(where: \.isCut) {
        connections.remove(at: oldest)
      }
      let kept = connections.filter {
        $0.host == 1 || !$0.isCut || $0.isOnline && $0.lagSeconds < 2
      }
      let (identity, expected) = (try probe(connections), try kept.map { try $0.listed() })
      try #require(identity.replicas == expected)
      try #require(identity.replicaCount == kept.count(where: \.isOnline))
    }
  }

  @Test mutating func keepsTheNewerOfTwoEqualConnections() throws {
    let syncing = Connection(host: 1, isOnline: false)
    _ = try probe([syncing])
    #expect(try probe([syncing, syncing]).replicas == [try syncing.listed()])
  }

  @Test mutating func keepsAConnectionThatAcknowledgesAgain() throws {
    var (first, second) = (Connection(host: 1, lagSeconds: 5), Connection(host: 1, offset: 9))
    _ = try probe([first])
    let stale = try probe([first, second]).staleReplicaConnections
    #expect(stale == [try first.listed()])
    (first.offset, second.offset) = (2, 10)
    // A worker notices before the next probe does.
    let listed = try [first, second].map { try $0.listed() }
    #expect(listed.omitting(stale: stale) == listed)
    #expect(try probe([first, second]).replicas == listed)
  }
}
