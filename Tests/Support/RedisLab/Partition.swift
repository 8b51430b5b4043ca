// SPDX-License-Identifier: Apache-2.0

extension Topology {
  /// The source address of all clients of the relays, including the daemon.
  package static let clientSource = "127.0.0.1"

  /// Partitions the network into `side` and the remaining nodes, replacing any earlier partition.
  /// Requires ``TopologyOptions/relayed``.
  /// - Parameter clients: The part that clients, including the daemon, can still reach.
  package func partition(_ side: [Node], clients: Reach) {
    for node in nodes + sentinels {
      let isInside = side.contains { $0 === node }
      let others = (nodes + sentinels).filter { other in
        side.contains { $0 === other } != isInside
      }
      var cut = Set(others.compactMap(\.source))
      switch clients {
      case .all: break
      case .side: if !isInside { cut.insert(Self.clientSource) }
      case .others: if isInside { cut.insert(Self.clientSource) }
      }
      node.relay?.cutSources = cut
    }
  }

  /// The part of a partitioned network that clients can reach.
  package enum Reach: Sendable {
    /// Both parts.
    case all
    /// Only the nodes passed as `side`.
    case side
    /// Only the remaining nodes.
    case others
  }

  /// Cuts clients off from some nodes, replacing any earlier partition. The nodes still reach each
  /// other.
  package func cutClients(from cut: [Node]) {
    for node in nodes + sentinels {
      node.relay?.cutSources = cut.contains { $0 === node } ? [Self.clientSource] : []
    }
  }

  /// Ends the partition. Data that was held back arrives late.
  package func heal() {
    for node in nodes + sentinels { node.relay?.cutSources = [] }
  }
}
