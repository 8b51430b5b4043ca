// SPDX-License-Identifier: Apache-2.0

/// A cluster node's answer to a probe.
package struct ClusterReply: Sendable, Equatable {
  /// The node's view of the cluster.
  package struct Topology: Sendable, Equatable {
    package var table: ClusterNodeTable
    /// `cluster_current_epoch`, read before everything else in the reply.
    package var currentEpoch: UInt64
    /// Whether the node answers `CLUSTERDOWN`.
    package var isDown: Bool

    package init(table: ClusterNodeTable, currentEpoch: UInt64, isDown: Bool) {
      self.table = table
      self.currentEpoch = currentEpoch
      self.isDown = isDown
    }
  }

  /// `CLUSTER MYID`, or the ID on the `myself` line of `CLUSTER NODES`.
  package var nodeID: String
  package var identity: NodeIdentity
  /// Nil unless the probe asked for it.
  package var topology: Topology?
  /// Nil unless the probe asked for it and the node serves the maintenance key's slot.
  package var maintenance: Maintenance?

  package init(nodeID: String, identity: NodeIdentity) {
    self.nodeID = nodeID
    self.identity = identity
  }
}

/// An input to a ``ClusterTracker``.
package enum ClusterEvent: Sendable, Equatable {
  case answered(NodeAddress, ClusterReply)
  case failed(NodeAddress, ProbeFailure)
  /// A node closed the idle connection on which it is probed.
  case closed(NodeAddress)
  case reported(ClusterReport)
  /// The replica's checks passed, and it started an election.
  case forceAccepted(ForcedFailover)
  case hostLoss(HostLossEvent)
  /// Sent only if slow nodes are avoided.
  case nodeSpeeds(NodeSpeeds)
  /// An operator has accepted the cluster that sent this topology.
  case accepted(NodeAddress, ClusterReply, askedBy: String)
  /// The answer to the query that ``ClusterProbe/checksName`` asks for.
  case nameChecked(NodeAddress, ClusterReply)
  /// Time has passed. Due after ``ClusterTracker/tickMilliseconds``.
  case tick
}

/// What a probe asks for in addition to the node's id and replication state.
package struct ClusterProbe: Sendable, Equatable {
  package var withTopology = false
  package var withMaintenance = false
  /// Whether to use a new connection, because the address may lead to another node by now.
  package var reconnects = false
  /// Whether to also ask for the topology on a separate connection, to see where a member's host
  /// name leads now. The probe keeps its connection, because a healthy node may refuse new ones.
  package var checksName = false
  /// Whether a master's topology must include unfinished imports that it no longer reports.
  package var searchesStrayKeys = false

  package init(withTopology: Bool = false) { self.withTopology = withTopology }
}

/// `CLUSTER FAILOVER FORCE`, to be executed only if the replica is still in the state that
/// justified it.
package struct ForcedFailover: Sendable, Equatable {
  package var replica: NodeAddress
  package var master: NodeAddress
  package var masterID: String
  package var currentEpoch: UInt64
  /// The replica's replication offset in bytes.
  package var offset: UInt64
  /// Whether to omit `FORCE`, because the master can still hand over all of its writes.
  package var isCoordinated = false
}

/// An output of a ``ClusterTracker``, for its caller to perform.
package enum ClusterAction: Sendable, Equatable {
  /// Exactly one `answered` or `failed` must follow, bounded by the probe timeout.
  case probe(NodeAddress, ClusterProbe)
  case forceFailover(ForcedFailover)
  case queryLink(LinkQuery)
  case publish(ClusterView)
  case note(ClusterNote)
}

/// A log event of a ``ClusterTracker``.
package enum ClusterNote: Sendable, Equatable, CustomStringConvertible {
  /// An event that means the same as with Sentinel.
  case common(TrackerNote)
  /// An address does not lead to a node of the cluster.
  case addressIgnored(NodeAddress, reason: String)
  /// A node other than a shard's master does not answer.
  case nodeUnreachable(NodeAddress, reason: String)
  /// Requests now go to the cluster of this seed, which this host did not use before.
  case clusterAdopted(NodeAddress, reason: String)
  case failoverForced(NodeAddress, replica: NodeAddress)
  case failoverNotForced(NodeAddress, reason: String)
  /// Too few masters answer for an election, or enough answer again.
  case quorum(alive: Int, needed: Int)

  package var description: String {
    switch self {
    case .common(let note): note.description
    case .addressIgnored(let node, let reason): "cannot use \(node) as a cluster node: \(reason)"
    case .nodeUnreachable(let node, let reason): "cluster node \(node) is unreachable: \(reason)"
    case .clusterAdopted(let seed, let reason): "switched to the cluster of \(seed): \(reason)"
    case .failoverForced(let master, let replica):
      "master \(master) is unavailable; asked replica \(replica) for a fast failover"
    case .failoverNotForced(let master, let reason):
      "master \(master) is unavailable; skipping fast failover and waiting for the cluster: "
        + reason
    case .quorum(let alive, let needed):
      "quorum \(alive < needed ? "lost" : "restored"): this host reaches \(alive) of the masters, "
        + "and a failover needs \(needed)"
    }
  }
}
