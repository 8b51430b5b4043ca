// SPDX-License-Identifier: Apache-2.0
import Failover

/// Redis nodes with replication ids, partial and full resyncs. Each write counts as one byte.
struct SimulatedRedis {
  struct Node {
    var runID: String
    var master: Int?
    var isAlive = true
    var isLinked = true
    /// Whether its link to the master delivers nothing.
    var isLagging = false
    var writes: [Int] = []
    var history = "initial"
    var secondHistory = ""
    var secondOffset: Int64 = -1
    var backlogOffset: UInt64 = 1
    /// Changes whenever all its client connections are closed.
    var connections = 0
    var reconfiguredAt: Int64 = 0
  }

  private static let fullResyncMilliseconds: Int64 = 1000

  var nodes: [Node]
  private(set) var fullResyncCount = 0

  /// Node 0 is the master.
  init(count: Int) {
    nodes = (0..<count).map { Node(runID: "run-\($0)", master: $0 > 0 ? 0 : nil) }
  }

  static func address(_ node: Int) -> NodeAddress { NodeAddress(host: "redis", port: node + 1) }
  static func index(_ address: NodeAddress) -> Int { address.port - 1 }

  func isMaster(_ node: Int) -> Bool { nodes[node].isAlive && nodes[node].master == nil }

  func replicaCount(of master: Int) -> Int {
    nodes.count { $0.isAlive && $0.isLinked && $0.master == master }
  }

  /// Whether following masters from this node never ends.
  func isInCycle(_ node: Int) -> Bool {
    Array(sequence(first: node) { nodes[$0].master }.prefix(nodes.count + 1)).count > nodes.count
  }

  /// Nil if the node is dead.
  func identity(_ index: Int) -> NodeIdentity? {
    let node = nodes[index]
    guard node.isAlive else { return nil }
    var identity = NodeIdentity(
      role: node.master == nil ? "master" : "slave", runID: node.runID,
      offset: UInt64(node.writes.count), replicationID: node.history,
      secondReplicationID: node.secondHistory, secondOffset: node.secondOffset,
      master: node.master.map(Self.address), isLinkedToMaster: node.master != nil && node.isLinked,
      replicaCount: replicaCount(of: index))
    identity.backlogOffset = node.backlogOffset
    return identity
  }

  /// `REPLICAOF`, with nil for `NO ONE`.
  mutating func setMaster(of index: Int, to master: Int?, at now: Int64) {
    guard nodes[index].isAlive, nodes[index].master != master else { return }
    var node = nodes[index]
    (node.master, node.isLinked, node.isLagging, node.reconfiguredAt) = (master, false, false, now)
    if master == nil {
      (node.secondHistory, node.secondOffset) = (node.history, Int64(node.writes.count) + 1)
      node.history = "promoted-\(index)-\(now)"
    }
    nodes[index] = node
  }

  mutating func restartEmpty(_ index: Int, at now: Int64) {
    let old = nodes[index]
    nodes[index] = Node(
      runID: "restarted-\(index)-\(now)", master: old.master, isLinked: false,
      history: "empty-\(index)-\(now)", connections: old.connections + 1, reconfiguredAt: now)
  }

  mutating func replicate(at now: Int64) {
    for (index, node) in nodes.enumerated() where node.isAlive {
      guard let master = node.master.map({ nodes[$0] }) else { continue }
      guard master.isAlive, master.master == nil || master.isLinked else {
        nodes[index].isLinked = false
        continue
      }
      let next = node.writes.count + 1
      let isShared =
        node.history == master.history
        || node.history == master.secondHistory && next <= master.secondOffset
      if !isShared || !node.isLinked && next < master.backlogOffset {
        nodes[index].isLinked = false
        guard now - node.reconfiguredAt >= Self.fullResyncMilliseconds else { continue }
        fullResyncCount += 1
      }
      (nodes[index].isLinked, nodes[index].history) = (true, master.history)
      if !node.isLagging { nodes[index].writes = master.writes }
    }
  }
}
