// SPDX-License-Identifier: Apache-2.0
import Failover

/// What the guard does about a node's start.
enum StartVerdict: Equatable {
  /// Waiting would protect nothing, and the node keeps the role in its files.
  case startUnchanged
  /// The guard cannot check this replica for the given reason, and must not keep it from starting.
  case startUnchecked(String)
  case follow(NodeAddress)
  /// The listed replicas are silent or cannot be promoted, and may have later writes.
  case startAsMaster(despite: [NodeAddress])
  /// The node has the newest data. It starts as a replica, and another guard promotes it.
  case startAsSuccessor(of: NodeAddress)
  /// The guard asks the servers to promote this replica, and keeps waiting.
  case promote(NodeAddress, replacing: NodeAddress)
  case wait(WaitReason)
}

/// Why a node's start could lose data.
enum WaitReason: Equatable, CustomStringConvertible {
  case masterUnknown(String)
  case foreignGroup(master: NodeAddress)
  case masterNotRunning(NodeAddress)
  case masterStarting(NodeAddress)
  case circularReplication(NodeAddress)
  case failoverInProgress
  case stillFollowed(by: NodeAddress)
  case replicaMayBeAhead(NodeAddress)
  case newerDisk(NodeAddress)
  case comparing
  case reading(NodeAddress)
  case yielding
  /// The node would start under a new ID. The wait is limited while no other node answers.
  case clusterStateLost(isLimited: Bool)
  case incomparable(NodeAddress)
  /// The text names the node and its failure.
  case silent(String, isLimited: Bool)
  case masterReachableByOthers(NodeAddress)

  var description: String {
    switch self {
    case .masterUnknown(let reason): reason
    case .foreignGroup(let master):
      "nothing shows that this node belongs to master \(master); check sentinel.master in --config "
        + "and replica-announce-ip, or add replicaof to join that master"
    case .masterNotRunning(let master):
      "\(master) does not answer as the master; if it is this node, set replica-announce-ip"
    case .masterStarting(let master): "master \(master) must finish starting first"
    case .circularReplication(let master):
      "the sentinels name \(master), which has replicaof for this node; restart that node"
    case .failoverInProgress: "a failover is in progress"
    case .stillFollowed(let replica): "replica \(replica) does not follow the new master yet"
    case .replicaMayBeAhead(let replica):
      "replica \(replica) may have newer data, and no failover has replaced the master yet"
    case .newerDisk(let node): "\(node) has the newest data, so it starts first"
    case .comparing: "the other guards are comparing their data with this node's"
    case .reading(let node): "the guard of \(node) is still reading its data files"
    case .yielding: "this node cannot load its data, so another node must become the master first"
    case .clusterStateLost(let isLimited):
      "this node has lost its cluster state, and its shard may need a new master first; this wait "
        + "has \(isLimited ? "a" : "no") time limit"
    case .incomparable(let node):
      "the master does not answer, and the data files do not show whether \(node) is newer"
    case .silent(let node, let isLimited):
      "\(node), and may have newer data; this wait has \(isLimited ? "a" : "no") time limit"
    case .masterReachableByOthers(let master):
      "master \(master) does not answer, but the other servers have not marked it as down"
    }
  }
}

/// What a topology's servers imply for a node's start.
enum StartSituation {
  /// `master` is the identity of the running master, if there is one.
  case decided(StartVerdict, master: NodeIdentity? = nil)
  case masterless(MasterlessShard)
}
