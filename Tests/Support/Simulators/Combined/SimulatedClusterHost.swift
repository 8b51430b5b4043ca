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
  /// Ports that the host cannot reach.
  var cutOff: Set<Int> = []
  /// The connections that the worker has closed, until their nodes notice.
  private var abandoned: [FakeConnection] = []
  private let servers: SimulatedServers
  private let daemon: SimulatedDaemon
  private unowned let model: SimulatedCluster
  private(set) var tracker: ClusterTracker
  private var nextTrackerTick: Int64 = 0
  private var nextWorkerTick: Int64 = 0

  init(
    _ model: SimulatedCluster, _ servers: SimulatedServers, number: Int,
    _ configure: (inout ProxyConfiguration) -> Void
  ) {
    self.model = model
    self.servers = servers
    let scenario = servers.scenario
    var configuration = ClusterTracker.Configuration(seeds: model.nodes.indices.map(model.address))
    configuration.policy = scenario.settings.policy
    configuration.rotationOffset = UInt16(number)
    tracker = ClusterTracker(configuration: configuration)
    rig = Rig {
      $0.cluster = ClusterOptions(foldsDatabases: false)
      configure(&$0)
    }
    rig.makeDeterministic(seed: scenario.seed ^ UInt64(number) << 56)
    daemon = SimulatedDaemon(rig, servers)
    rig.onAction = { [unowned self, next = rig.onAction] action in
      next?(action)
      if case .closeLink(let id) = action, let connection = rig.connections[id] {
        abandoned.append(connection)
      }
    }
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
    for event in daemon.heartbeats?.watch(masters, at: model.now) ?? [] { handle(.hostLoss(event)) }
    if let speeds = daemon.sampler.watch(tracker.view.shards, at: model.now) {
      handle(.nodeSpeeds(speeds))
    }
    daemon.locks.step()
    rig.endIteration()
    for (id, connection) in rig.sortedConnections where rig.connections[id] === connection {
      guard !cutOff.contains(connection.master.port) else { continue }
      connection.run()
      if !connection.outbox.isEmpty { rig.deliver(id, connection) }
      if connection.isGone { rig.drop(connection) }
    }
    // Redis executes what a connection sent before the daemon closed it.
    abandoned.removeAll { connection in
      guard !cutOff.contains(connection.master.port), !connection.master.isFrozen else {
        return false
      }
      connection.run()
      connection.end()
      return true
    }
    rig.endIteration()
  }

  /// The monitor's connection to this node has closed.
  func noticeExit(of node: ModelNode) { send(.closed(node.address), after: 1) }

  private var masters: [ModelNode] {
    tracker.view.shards.compactMap { shard in shard.address.map { servers[$0.port].node } }
  }

  /// Adds the state of the process to the gossip model's answer.
  private func answer(_ probe: ClusterProbe, at address: NodeAddress) -> ClusterEvent {
    let node = servers[address.port].node
    if let failure = node.probeFailure { return .failed(address, failure) }
    if cutOff.contains(address.port) { return .failed(address, .timedOut) }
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
    for (index, line) in (reply.topology?.table.nodes ?? []).enumerated() {
      if line.isSuspected { reply.topology?.table.nodes[index].isFailed = model.hasMajority }
      guard node.isResponsive, servers.nodes[index].isResponsive else { continue }
      reply.topology?.table.nodes[index].pongMilliseconds = lastPong(at: node.port, from: index)
    }
    return .answered(address, reply)
  }

  /// Each node pings each other one every few seconds, at its own point of that period.
  private func lastPong(at receiver: Int, from sender: Int) -> Int64 {
    let period = min(5000, servers.scenario.timers.failureMilliseconds)
    return model.now - (model.now + Int64(receiver * 1301 + sender * 709)) % period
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
        daemon.locks.clusterChanged(view)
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
