// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Scenarios

/// Simulated servers, with a daemon's real tracker and worker on each app host.
protocol SimulatedDeployment: AnyObject {
  var rigs: [Rig] { get }
  var servers: SimulatedServers { get }
  /// Whether every shard with a live node has a master that its other live nodes follow.
  var isSettled: Bool { get }
  /// Whether the servers that decide on failovers have seen every live replica replicating.
  var areReplicasKnown: Bool { get }
  var fastFailoverCount: Int { get }
  var status: TrackerStatus { get }

  /// Lets a few milliseconds pass.
  func step()
  /// The indexes of a shard's master and of its live replicas that can be promoted.
  func nodes(of shard: Int) -> (master: Int, replicas: [Int])
  /// Starts a fault, and returns the function that ends it.
  func begin(_ fault: Scenario.Fault, on node: Int) -> () -> Void
  func sentinels(onHost host: Int) -> [ModelSentinel]
  /// `SENTINEL FAILOVER` or `CLUSTER FAILOVER`.
  func failOver(_ shard: Int)
  /// The same, but this replica is promoted.
  func switchOver(to node: Int)
  func add(replica: Int, to master: Int)
  func value(of key: String) -> String?
}

extension SimulatedDeployment {
  /// For the other hosts, a node without a network is as good as frozen.
  func setHost(of nodes: [ModelNode], _ sentinels: [ModelSentinel], isLost: Bool) {
    for node in nodes {
      node.isHostLost = isLost
      if isLost { node.freeze() } else { node.thaw() }
    }
    for sentinel in sentinels { sentinel.isHostLost = isLost }
  }

  /// Starts a fault that is the same in both topologies.
  func beginCommon(_ fault: Scenario.Fault, on index: Int) -> () -> Void {
    let node = servers.nodes[index]
    switch fault.kind {
    case .killMaster, .killReplica:
      servers.kill(index)
      return { [servers] in servers.start(index) }
    case .silenceMaster, .silenceReplica:
      node.freeze()
      return node.thaw
    case .isolateMaster:
      node.isolate()
      return node.thaw
    case .isolateReplica:
      let sentinels = sentinels(onHost: index)
      setHost(of: [node], sentinels, isLost: true)
      return {
        self.setHost(of: [node], sentinels, isLost: false)
        self.servers.recoverConnections(of: index, sentinels)
      }
    case .lagReplica:
      node.isLagging = true
      return { node.isLagging = false }
    case .resetConnections: for connection in node.server.readyConnections { connection.end() }
    case .switchover: failOver(fault.shard)
    case .cutHost, .killSentinel, .openSlot: preconditionFailure("\(fault) depends on the topology")
    }
    return {}
  }
}
