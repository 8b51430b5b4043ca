// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import Scenarios
import TestSupport

/// The Sentinel simulator as a scenario's deployment. It does not repoint replicas, which has its
/// own simulator in `FailoverTests`.
final class SimulatedSentinels: SimulatedDeployment {
  private let model: ModelDeployment
  private let servers: [SimulatedRedis]
  /// The manual says that writes wait for a failover whose leader has died, until their deadline.
  private var leaderTimeoutEnd: Int64 = 0

  init(_ scenario: Scenario, _ configure: (inout ProxyConfiguration) -> Void) {
    let settings = scenario.settings
    model = ModelDeployment(
      seed: scenario.seed, lagMilliseconds: 0, replicaCount: settings.replicas,
      fastFailover: settings.usesFastFailover ? .refused : .never, configure)
    model.stepMillisecondsMin = 8
    servers = model.nodes.map {
      SimulatedRedis($0.server, minReplicas: settings.minReplicasToWrite)
    }
  }

  var rig: Rig { model.rig }
  var fastFailoverCount: Int { model.coverage["failoverHastened"] }

  var isSettled: Bool {
    if model.now < leaderTimeoutEnd, model.tracker.view.isFenced { return false }
    guard let master = model.master, master.isResponsive, master.isMaster else { return false }
    return model.nodes.allSatisfy {
      $0 === master || !$0.isResponsive || $0.master == master.port && $0.isInSync
    }
      && model.sentinels.allSatisfy { !$0.isAlive || $0.step == nil && $0.named == master.port }
  }

  func step() {
    model.step()
    for (master, server) in zip(model.nodes, servers) {
      for replica in model.nodes where replica !== master {
        if !replica.isAlive || replica.master != master.port || !replica.isInSync {
          server.replicas[replica.port] = nil
        } else if replica.isResponsive, master.isResponsive, !replica.isLagging {
          server.replicas[replica.port] = (replica.offset, model.now)
        }
      }
      server.advance(to: model.now)
    }
  }

  func nodes(of shard: Int) -> (master: Int, replicas: [Int]) {
    let master = model.nodes.firstIndex { $0 === model.master } ?? 0
    return (master, model.nodes.indices.filter { $0 != master && model.nodes[$0].isResponsive })
  }

  func begin(_ fault: Scenario.Fault, on index: Int) -> () -> Void {
    let node = model.nodes[index]
    switch fault.kind {
    case .killMaster, .killReplica:
      node.kill()
      return node.restart
    case .silenceMaster, .silenceReplica:
      node.freeze()
      return node.thaw
    case .isolateMaster:
      node.isolate()
      return node.thaw
    case .cutHost:
      model.cutOff.insert(node.port)
      return { [model] in model.cutOff.remove(node.port) }
    case .lagReplica:
      node.isLagging = true
      return { node.isLagging = false }
    case .killSentinel:
      let sentinel = model.sentinels[fault.index]
      if sentinel.step != nil { leaderTimeoutEnd = model.now + 15_000 }
      sentinel.kill()
      return { sentinel.restart() }
    case .resetConnections: for connection in node.server.readyConnections { connection.end() }
    case .switchover: model.sentinels.first(where: \.isAlive)?.commandFailover()
    case .openSlot: preconditionFailure("only a cluster has slots")
    }
    return {}
  }

  func value(of key: String) -> String? { model.master?.server.store.values[0]?[key] }
}
