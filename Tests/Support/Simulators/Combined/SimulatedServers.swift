// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Scenarios
import TestSupport

/// The Redis 7.0 processes of a scenario: their disks, restarts and replication links. Sentinel or
/// the cluster's gossip decides their roles.
///
/// The nodes use append-only files, so each restart needs a full resync. A replica stores the
/// snapshot before it loads it (`repl-diskless-load disabled`).
final class SimulatedServers {
  /// How long an outage lasts, and how long a large data set takes to load.
  static let outageMilliseconds: Int64 = 8000
  /// How often a replica retries a failed connection (`replication.c`, `replicationCron`).
  private static let retryMilliseconds: Int64 = 1000
  private static let retransmissionMillisecondsMax: Int64 = 2000
  /// Three sentinels each publish every two seconds, which advances even an idle master's offset.
  private static let helloMilliseconds: Int64 = 667

  private enum Link {
    case failed(retryAt: Int64)
    case connecting
    case handshake(until: Int64)
    case awaitingSnapshot(until: Int64)
    /// The master lists the replica as online, with offset 0.
    case loadingSnapshot
    case streaming
  }

  private final class State {
    let redis: SimulatedRedis
    var link = Link.connecting
    /// The node that the link leads to.
    weak var source: SimulatedRedis?
    /// Stands for the link's local address.
    var linkCount = 0
    var loadedAt: Int64 = 0
    /// After a partition, when the link carries data again.
    var recoveredAt: Int64 = 0
    /// The data on disk, if that is older than the data in memory.
    var disk: FakeStore.Snapshot?

    init(_ redis: SimulatedRedis) { self.redis = redis }
  }

  let scenario: Scenario
  /// Node `i` belongs to shard `i % shardCount`. The last one may be the ``spare``.
  let nodes: [ModelNode]
  let instances: [SimulatedRedis]
  /// An empty node that has yet to join the first shard.
  private(set) var spare: Int?
  /// Called when a process has exited, which closes the monitor's connection.
  var onExit: ((ModelNode) -> Void)?
  private let states: [State]
  private let firstPort: Int
  private var random: SeededGenerator
  private var now: Int64 = 0
  private var nextHello: Int64 = 0

  init(_ scenario: Scenario, firstPort: Int, hosts: [Int: String] = [:]) {
    (self.scenario, self.firstPort) = (scenario, firstPort)
    random = SeededGenerator(seed: scenario.seed)
    let count = scenario.shardCount * (1 + scenario.settings.replicas) + scenario.layout.copyCount
    spare = scenario.event == .replicaJoin ? count : nil
    nodes = (0...(spare ?? count - 1)).map { index in
      let isReplica = (scenario.shardCount..<count).contains(index)
      return ModelNode(
        port: firstPort + index, master: isReplica ? firstPort + index % scenario.shardCount : nil,
        hosts: hosts)
    }
    for (node, priority) in zip(nodes, scenario.layout.priorities) { node.priority = priority }
    instances = nodes.map { SimulatedRedis($0, minReplicas: scenario.settings.minReplicasToWrite) }
    states = instances.map(State.init)
    // The deployment has been replicating for a while.
    for state in states[..<count] {
      state.redis.advanceOffset()
      guard let master = state.redis.node.master else { continue }
      (state.source, state.link, state.redis.masterLink) = (self[master], .streaming, .full)
    }
  }

  subscript(port: Int) -> SimulatedRedis { instances[port - firstPort] }

  // MARK: Operations

  func kill(_ index: Int) {
    nodes[index].kill()
    disconnect(states[index])
    for state in states where state.source === instances[index] { disconnect(state) }
    onExit?(nodes[index])
  }

  func start(_ index: Int) {
    let (node, state) = (nodes[index], states[index])
    node.restart()
    state.redis.restartedAt = now
    load(state.disk.take() ?? node.server.store.snapshot, into: state)
  }

  func stopPersisting(_ index: Int) { states[index].disk = nodes[index].server.store.snapshot }

  func hold(_ holds: [MasterHold]) {
    for redis in instances {
      let node = redis.node
      let hold = holds.first { $0.address.port == node.port }
      let begins =
        !node.isHeld && node.isAlive && !node.isLoading
        && hold?.applies(to: identity(of: node)) == true
      node.isHeld = begins || node.isHeld && hold != nil
      for state in states where begins && state.source === redis { disconnect(state) }
    }
  }

  /// After a partition, each TCP connection resumes with its own next retransmission.
  func recoverConnections(of index: Int, _ sentinels: [ModelSentinel]) {
    states[index].recoveredAt = now + delay(upTo: Self.retransmissionMillisecondsMax)
    for sentinel in sentinels {
      for node in nodes where node !== nodes[index] {
        sentinel.reconnections[node.port] = now + delay(upTo: Self.retransmissionMillisecondsMax)
      }
    }
  }

  func takeSpare() -> Int? { spare.take() }

  // MARK: Queries

  func identity(of node: ModelNode) -> NodeIdentity {
    let redis = self[node.port]
    let replicas = redis.connectedReplicas
    var identity = node.identity(replicas: replicas.count { $0.offset != nil })
    (identity.replicas, identity.hasDiskError) = (replicas, node.isDiskFull)
    if node.isLoading {
      identity.maintenance = .unreadable(SimulatedRedis.loading)
    } else if node.isMaster, redis.restartedAt != nil {
      identity.startupData = .appendOnlyFile
    }
    return identity
  }

  func answer(_ query: LinkQuery) -> ReplicationLink {
    let state = states[query.replica.port - firstPort]
    let node = state.redis.node
    if let failure = node.probeFailure { return .unknown(failure.reason) }
    guard !node.isMaster else { return .promoted }
    if query.linkToClose == "\(state.linkCount)" { disconnect(state) }
    return switch state.link {
    case .failed: .failed
    case .connecting: .connecting
    case .handshake, .awaitingSnapshot, .loadingSnapshot: .synchronizing
    case .streaming: .open(localAddress: "\(state.linkCount)", offset: UInt64(node.offset))
    }
  }

  // MARK: Replication

  func advance(to now: Int64) {
    self.now = now
    if now >= nextHello, scenario.mode == .sentinel {
      nextHello = now + Self.helloMilliseconds
      for redis in instances where redis.node.isMaster && redis.node.isResponsive {
        if !redis.node.isLoading, !redis.node.isWritePaused { redis.advanceOffset() }
      }
    }
    for state in states { replicate(state) }
    for redis in instances { redis.advance(to: now) }
  }

  private func replicate(_ state: State) {
    let node = state.redis.node
    guard node.isResponsive, now >= state.recoveredAt else { return }
    if node.isLoading, now < state.loadedAt { return }
    node.isLoading = false
    let configured = node.master.map { self[$0] }
    if configured !== state.source {
      disconnect(state)
      state.source = configured
    }
    guard let source = configured, !source.node.isHostLost, !source.node.isIsolated else { return }
    switch state.link {
    case .failed(let retryAt): if now >= retryAt { state.link = .connecting }
    case _ where !source.acceptsReplicas:
      disconnect(state)
      state.link = .failed(retryAt: now + delay(upTo: Self.retryMilliseconds))
    // Drawn faults get slower links, so that more of them hit a resync.
    case .connecting:
      state.link = .handshake(until: now + delay(upTo: scenario.event == nil ? 120 : 4))
    case _ where source.node.isFrozen || source.node.isHeld || node.isLagging: break
    case .handshake(let until): if now >= until { resynchronize(state, from: source) }
    case .awaitingSnapshot(let until):
      guard now >= until else { return }
      load(source.server.store.snapshot, into: state)
      (state.link, source.replicas[node.port]) = (.loadingSnapshot, (0, now))
    case .loadingSnapshot: beginStreaming(state, from: source, after: .full)
    case .streaming: stream(to: node, from: source)
    }
  }

  private func resynchronize(_ state: State, from source: SimulatedRedis) {
    let node = state.redis.node
    if node.canContinue(from: source.node) {
      return beginStreaming(state, from: source, after: .partial)
    }
    // Redis counts the delay in whole seconds of its clock.
    let start = max(now, (now / 1000 + scenario.timers.syncDelaySeconds) * 1000)
    state.link = .awaitingSnapshot(until: start + delay(upTo: 600))
    source.replicas[node.port] = (nil, now)
  }

  private func beginStreaming(
    _ state: State, from source: SimulatedRedis, after resync: SimulatedRedis.MasterLink
  ) {
    (state.link, state.redis.masterLink) = (.streaming, resync)
    state.redis.node.link(at: now)
    stream(to: state.redis.node, from: source)
  }

  private func stream(to node: ModelNode, from source: SimulatedRedis) {
    node.copy(source.node, lagMilliseconds: 0, at: now)
    source.replicas[node.port] = (node.offset, now)
  }

  private func disconnect(_ state: State) {
    state.source?.replicas[state.redis.node.port] = nil
    state.redis.node.linkLost()
    (state.link, state.redis.masterLink) = (.connecting, .down)
    state.linkCount += 1
  }

  private func load(_ snapshot: FakeStore.Snapshot, into state: State) {
    state.redis.node.load(snapshot)
    state.redis.node.isLoading = true
    let isSlow =
      scenario.event?.loadsSlowly == true
      || scenario.layout.slowNodes.contains(state.redis.node.port - firstPort)
    state.loadedAt = now + (isSlow ? Self.outageMilliseconds : 10)
  }

  private func delay(upTo milliseconds: Int64) -> Int64 {
    .random(in: 0...milliseconds, using: &random)
  }
}
