// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import Scenarios
import TestSupport

/// The Sentinel simulator as a scenario's deployment.
final class SimulatedSentinels: SimulatedDeployment {
  private let model: ModelDeployment
  let servers: SimulatedServers
  private let locks: SimulatedLocks
  private let heartbeats: SimulatedHeartbeats?
  private let sampler: SimulatedSampler
  /// The manual says that writes wait for a failover whose leader has died, until their deadline.
  private var leaderTimeoutEnd: Int64 = 0

  init(_ scenario: Scenario, _ configure: (inout ProxyConfiguration) -> Void) {
    let settings = scenario.settings
    servers = SimulatedServers(scenario, firstPort: 7001)
    model = ModelDeployment(
      seed: scenario.seed, lagMilliseconds: 0, replicaCount: settings.replicas,
      usesFastFailover: settings.usesFastFailover, servers: servers, configure)
    model.stepMillisecondsMin = 8
    locks = SimulatedLocks(model.rig, seed: scenario.seed)
    heartbeats = HostLossTiming(limitMilliseconds: settings.hostLossMilliseconds).map(
      SimulatedHeartbeats.init)
    sampler = SimulatedSampler(servers)
    servers.onExit = { [unowned model] node in
      model.after(0...2) { model.feed(.nodeClosed(node.address)) }
    }
  }

  var rig: Rig { model.rig }
  var status: TrackerStatus { model.tracker.status }
  var fastFailoverCount: Int { model.coverage["fastFailoverRequested"] }

  var isSettled: Bool {
    if model.now < leaderTimeoutEnd, model.tracker.view.isFenced { return false }
    guard let master = model.master, master.isResponsive, master.isMaster else { return false }
    let replicas = nodes(of: 0).replicas.map { model.nodes[$0] }.filter { !isOrphaned($0) }
    return replicas.allSatisfy { $0.master == master.port && $0.isInSync }
      && model.sentinels.allSatisfy { sentinel in
        guard sentinel.isAlive, !sentinel.isHostLost else { return true }
        return sentinel.step == nil && (sentinel.named == master.port || isOutvoted(sentinel))
      }
  }

  /// Whether it names another master than all others, at their epoch. That happens to a leader that
  /// died before it announced its promotion. A sentinel adopts only a higher epoch (`sentinel.c`,
  /// `sentinelProcessHelloMessage`), so waiting does not help.
  private func isOutvoted(_ sentinel: ModelSentinel) -> Bool {
    model.sentinels.allSatisfy {
      $0 === sentinel || $0.configEpoch == sentinel.configEpoch && $0.named == model.master?.port
    }
  }

  /// Whether a new replica's master died before any sentinel had discovered the replica.
  private func isOrphaned(_ node: ModelNode) -> Bool {
    node.master.map { !servers[$0].node.isAlive } == true
      && !model.sentinels.contains { $0.knownNodes.contains { $0 === node } }
  }

  var areReplicasKnown: Bool {
    nodes(of: 0).replicas.allSatisfy { index in
      model.sentinels.allSatisfy { $0.beliefs[model.nodes[index].port]?.isLinked == true }
    }
  }

  func step() {
    model.step()
    let view = model.tracker.view
    for event in heartbeats?.watch(
      model.nodes.filter { $0.port == view.address?.port }, at: model.now) ?? []
    {
      model.feed(.hostLoss(event))
    }
    if let speeds = sampler.watch([view], at: model.now) { model.feed(.nodeSpeeds(speeds)) }
    locks.masterChanged(view)
    locks.step()
  }

  func nodes(of shard: Int) -> (master: Int, replicas: [Int]) {
    let master = (model.master?.port ?? 7001) - 7001
    return (
      master,
      model.nodes.indices.filter {
        $0 != master && $0 != servers.spare && model.nodes[$0].isResponsive
      }
    )
  }

  /// The first sentinel, which the daemon asks for a fast failover, is on the last host.
  func sentinel(onHost host: Int) -> ModelSentinel? { model.sentinels[(host + 1) % 3] }

  func failOver(_ shard: Int) { model.sentinels.first(where: \.isAlive)?.commandFailover() }

  func switchOver(to node: Int) {
    model.nodes[node].isFavored = true
    failOver(0)
    model.after(1000...1000) { [model] in model.nodes[node].isFavored = false }
  }

  func add(replica: Int, to master: Int) {
    model.nodes[replica].follow(model.nodes[master].port, at: model.now)
  }

  func begin(_ fault: Scenario.Fault, on index: Int) -> () -> Void {
    let node = model.nodes[index]
    switch fault.kind {
    case .cutHost:
      model.cutOff.insert(node.port)
      return { [model] in model.cutOff.remove(node.port) }
    case .killSentinel:
      let sentinel = model.sentinels[fault.index]
      if sentinel.step != nil { leaderTimeoutEnd = model.now + 15_000 }
      sentinel.kill()
      return { sentinel.restart() }
    default: return beginCommon(fault, on: index)
    }
  }

  func value(of key: String) -> String? { model.master?.server.store.values[0]?[key] }
}
