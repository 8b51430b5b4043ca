// SPDX-License-Identifier: Apache-2.0

/// What ``MasterPlacement`` knows about either topology.
package struct PlacementFacts: Sendable {
  struct Node: Sendable {
    let address: NodeAddress
    var runID: String?
    /// Whether a master is served, or a replica is linked to it and can save to disk.
    var isReady = true
    var isDown = false
    var isPromotable = true
    /// The node's uptime when this daemon connected to it.
    var uptimeMilliseconds: Int64 = 0
  }

  struct Shard: Sendable {
    let id: Int
    var master: Node
    var replicas: [Node]
    /// Whether the previous master had no fault when it was replaced.
    var wasHandedOver = true
  }

  var isCluster = true
  /// In an order that all daemons share.
  var shards: [Shard] = []
  var speeds = NodeSpeeds()
  /// False during maintenance or a slot migration, and without a majority of the sentinels.
  var allowsMoves = true

  var replicas: [Node] { shards.flatMap(\.replicas) }
  var slowHosts: Set<String> { Set(speeds.slow.map(\.host)) }
}

extension PlacementFacts {
  package init(_ status: TrackerStatus, _ speeds: NodeSpeeds) {
    self.init(isCluster: status.cluster != nil, speeds: speeds)
    allowsMoves =
      !status.isMaintained && status.layout?.obstacle == nil
      && (isCluster || 2 * status.sentinelsReachable > status.sentinelsKnown)
    guard let cluster = status.cluster else {
      let replicas = status.replicas.map {
        Node(address: $0.address, isReady: $0.isFollowing, isPromotable: $0.isPromotable)
      }
      add(0, status.view, replicas)
      return
    }
    func firstSlot(_ shard: ClusterStatus.Shard) -> Int {
      shard.slots.ranges.first?.lowerBound ?? 0
    }
    for shard in cluster.owners.sorted(by: { firstSlot($0) < firstSlot($1) }) {
      let replicas = shard.replicas.map {
        Node(
          address: $0.address, runID: $0.runID, isReady: $0.isLinked && !$0.hasDiskError,
          isDown: $0.failure != nil, isPromotable: $0.isPromotable,
          uptimeMilliseconds: $0.uptimeMilliseconds)
      }
      add(
        shard.index, shard.view, replicas.sorted { $0.address.host < $1.address.host },
        wasHandedOver: shard.wasHandedOver)
    }
  }

  private mutating func add(
    _ id: Int, _ view: MasterView, _ replicas: [Node], wasHandedOver: Bool = true
  ) {
    guard let address = view.address else { return allowsMoves = false }
    let master = Node(address: address, runID: view.runID, isReady: view.isServing)
    shards.append(Shard(id: id, master: master, replicas: replicas, wasHandedOver: wasHandedOver))
  }
}
