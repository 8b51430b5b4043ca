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
  private let daemons: [SimulatedDaemon]
  /// The manual says that writes wait for a failover whose leader has died, until their deadline.
  private var leaderTimeoutEnd: Int64 = 0

  init(_ scenario: Scenario, _ configure: (inout ProxyConfiguration) -> Void) {
    servers = SimulatedServers(scenario, firstPort: 7001)
    model = ModelDeployment(
      seed: scenario.seed, lagMilliseconds: 0, policy: scenario.settings.policy,
      hostCount: ScenarioSimulation.hostCount, servers: servers, configure)
    model.stepMillisecondsMin = 8
    daemons = model.hosts.map { [servers] in SimulatedDaemon($0.rig, servers) }
    servers.onExit = { [unowned model] node in
      for host in model.hosts { host.after(0...2) { host.feed(.nodeClosed(node.address)) } }
    }
  }

  var rigs: [Rig] { model.hosts.map(\.rig) }
  var status: TrackerStatus { model.host.tracker.status }
  var fastFailoverCount: Int { model.hosts.reduce(0) { $0 + $1.coverage["fastFailoverRequested"] } }

  var isSettled: Bool {
    let isFenced = model.hosts.contains(where: \.tracker.view.isFenced)
    if model.now < leaderTimeoutEnd, isFenced { return false }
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
    for (host, daemon) in zip(model.hosts, daemons) {
      let view = host.tracker.view
      let masters = { self.model.nodes.filter { $0.port == view.address?.port } }
      for event in daemon.heartbeats?.watch(masters(), at: model.now) ?? [] {
        host.feed(.hostLoss(event))
      }
      if let speeds = daemon.sampler.watch([view], at: model.now) { host.feed(.nodeSpeeds(speeds)) }
      daemon.locks.masterChanged(view)
      daemon.locks.step()
    }
  }

  func nodes(of shard: Int) -> (master: Int, replicas: [Int]) {
    let master = (model.master?.port ?? 7001) - 7001
    return (
      master,
      model.nodes.indices.filter {
        $0 != master && $0 != servers.spare && model.nodes[$0].isResponsive
          && model.nodes[$0].priority > 0
      }
    )
  }

  func sentinels(onHost host: Int) -> [ModelSentinel] { model.sentinels.filter { $0.host == host } }

  func failOver(_ shard: Int) {
    model.sentinels.first { $0.isAlive && !$0.isHostLost }?.commandFailover()
  }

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
      model.host.cutOff.insert(node.port)
      return { [model] in model.host.cutOff.remove(node.port) }
    case .killSentinel:
      let sentinel = model.sentinels[fault.index]
      if sentinel.step != nil { leaderTimeoutEnd = model.now + 15_000 }
      sentinel.kill()
      return { sentinel.restart() }
    default: return beginCommon(fault, on: index)
    }
  }

  func value(of key: String) -> String? {
    model.master.flatMap { servers[$0.port].finalValue(of: key) }
  }
}
