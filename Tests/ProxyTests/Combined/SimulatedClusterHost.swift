// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import Scenarios
import TestSupport

/// A daemon's tracker and worker, and their network to the nodes of a ``SimulatedCluster``.
final class SimulatedClusterHost {
  let rig: Rig
  private(set) var fastFailoverCount = 0
  /// Whether the node with this index answers `CLUSTERDOWN`.
  var isClusterDown: (Int) -> Bool = { _ in false }
  /// Starts a plain `CLUSTER FAILOVER` on the replica with this index.
  var switchOver: (Int) -> Void = { _ in }
  private let servers: SimulatedServers
  private let locks: SimulatedLocks
  private let heartbeats: SimulatedHeartbeats?
  private let sampler: SimulatedSampler
  private unowned let model: SimulatedCluster
  private(set) var tracker: ClusterTracker
  private var nextTrackerTick: Int64 = 0
  private var nextWorkerTick: Int64 = 0

  init(
    _ model: SimulatedCluster, _ servers: SimulatedServers,
    _ configure: (inout ProxyConfiguration) -> Void
  ) {
    self.model = model
    self.servers = servers
    let scenario = servers.scenario
    var configuration = ClusterTracker.Configuration(seeds: model.nodes.indices.map(model.address))
    configuration.policy.usesFastFailover = scenario.settings.usesFastFailover
    configuration.policy.hostLossMilliseconds = scenario.settings.hostLossMilliseconds
    tracker = ClusterTracker(configuration: configuration)
    rig = Rig {
      $0.cluster = ClusterOptions(foldsDatabases: false)
      configure(&$0)
    }
    rig.makeDeterministic(seed: scenario.seed)
    locks = SimulatedLocks(rig, seed: scenario.seed)
    heartbeats = configuration.policy.hostLoss.map(SimulatedHeartbeats.init)
    sampler = SimulatedSampler(servers)
    servers.onExit = { [unowned self] in send(.closed($0.address), after: 1) }
    rig.isReachable = { [unowned self] in node(at: $0).condition != .dead }
    rig.onClusterReport = { [unowned self] in send(.reported($0), after: 1) }
  }

  /// Runs the timers that are due, and carries each connection's bytes in both directions.
  func step() {
    rig.now = model.now
    if model.now >= nextTrackerTick {
      nextTrackerTick = .max
      handle(.tick)
    }
    if model.now >= nextWorkerTick {
      nextWorkerTick = model.now + (rig.worker.isRestless ? 20 : 100)
      rig.worker.tick(nowMilliseconds: model.now)
    }
    for event in heartbeats?.watch(masters, at: model.now) ?? [] { handle(.hostLoss(event)) }
    if let speeds = sampler.watch(tracker.view.shards, at: model.now) {
      handle(.nodeSpeeds(speeds))
    }
    servers.hold(tracker.holds)
    locks.step()
    rig.endIteration()
    for (id, connection) in rig.sortedConnections where rig.connections[id] === connection {
      guard node(at: connection.master.port).hostFailure == nil else { continue }
      connection.run()
      if !connection.outbox.isEmpty { rig.deliver(id, connection) }
      if connection.isGone { rig.drop(connection) }
    }
    // Redis executes what a connection sent before the daemon closed it.
    for node in model.nodes.indices where model.nodes[node].hostFailure == nil {
      for connection in rig.masters[model.address(node).port]?.readyConnections ?? []
      where connection.isAbandoned && !connection.master.isFrozen {
        connection.run()
        connection.end()
      }
    }
    rig.endIteration()
  }

  private var masters: [ModelNode] {
    tracker.view.shards.compactMap { shard in shard.address.map { servers[$0.port].node } }
  }

  /// Adds the state of the process to the gossip model's answer.
  private func answer(_ probe: ClusterProbe, at address: NodeAddress) -> ClusterEvent {
    let node = servers[address.port].node
    if let failure = node.probeFailure { return .failed(address, failure) }
    let answer = model.answer(probe, at: address) ?? .failed(address, .refused)
    guard case .answered(_, var reply) = answer else { return answer }
    guard !node.isLoading else { return .failed(address, .busy(SimulatedRedis.loading)) }
    let role = reply.identity.role
    reply.identity = servers.identity(of: node)
    // The process adopts a new role only at the end of the step.
    if reply.identity.role != role {
      (reply.identity.role, reply.identity.isLinkedToMaster) = (role, false)
    }
    reply.topology?.isDown = isClusterDown(address.port - 7000)
    for (index, line) in (reply.topology?.table.nodes ?? []).enumerated() where line.isSuspected {
      reply.topology?.table.nodes[index].isFailed = model.hasMajority
    }
    return .answered(address, reply)
  }

  private func node(at port: Int) -> SimulatedCluster.Node { model.nodes[port - 7000] }

  private func send(_ event: ClusterEvent, after milliseconds: Int64) {
    model.after(milliseconds) { [weak self] in self?.handle(event) }
  }

  private func handle(_ event: ClusterEvent) {
    rig.now = model.now
    for action in tracker.handle(event, nowMilliseconds: model.now) {
      switch action {
      case .probe(let address, let probe):
        let answer = answer(probe, at: address)
        send(answer, after: answer == .failed(address, .timedOut) ? 500 : 2)
      case .publish(let view):
        rig.worker.clusterChanged(view, nowMilliseconds: model.now)
        locks.clusterChanged(view)
      case .forceFailover(let request):
        let port = request.replica.port
        model.nodes[port - 7000].offset = UInt64(servers[port].offset)
        if request.isCoordinated { switchOver(port - 7000) }
        guard request.isCoordinated || model.force(request) else { continue }
        fastFailoverCount += 1
        send(.forceAccepted(request), after: 2)
      case .queryLink(let query):
        send(.hostLoss(.replicaAnswered(query, servers.answer(query))), after: 2)
      case .note: break
      }
    }
    nextTrackerTick = min(nextTrackerTick, model.now + tracker.tickMilliseconds)
  }
}
