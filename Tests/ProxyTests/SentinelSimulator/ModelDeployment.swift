// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Scenarios
import TestSupport

@testable import Proxy

/// Three Redis nodes and three sentinels, as far as the tracker and the data path can tell them
/// apart, and one clock.
final class ModelDeployment {
  var random: SimulationRandom
  var now: Int64 = 10_000
  let nodes: [ModelNode]
  private(set) var sentinels: [ModelSentinel] = []
  let rig: Rig
  private(set) var tracker: MasterTracker
  /// How many events the tracker has handled. Nothing else changes it.
  private(set) var eventCount = 0
  let lagMilliseconds: Int64
  let downAfterMilliseconds: Int64
  /// A scenario's servers. Without them, a resync is only a random delay, and the sentinels ignore
  /// its progress.
  let servers: SimulatedServers?
  /// The nodes that the sentinels are configured with.
  let initialPorts: ClosedRange<Int>
  /// Ports that the host cannot reach.
  var cutOff: Set<Int> = []
  /// The shard is not told of fences: writes must be lost then, or the checks are blind.
  var isFenceHidden = false
  /// The shortest step of time. Longer steps simulate more time for the same work.
  var stepMillisecondsMin: Int64 = 1
  /// Connections on which nothing arrives until then.
  var clogged: [LinkID: Int64] = [:]
  private(set) var problems: [String] = []
  /// The tracker's log events so far.
  private(set) var coverage = Coverage()
  /// Told of each generation that was followed early and given up, with when it was adopted.
  var onAbandoned: ((_ adoptedAt: Int64) -> Void)?
  private var adoptedAt: Int64 = 0
  /// The last things that happened.
  private(set) var trace: [String] = []
  private var queue: [(time: Int64, number: Int, run: () -> Void)] = []
  private var queued = 0
  private var nextTick: Int64 = 0
  private var nextShardTick: Int64 = 0
  private var pace = PollPace.stable
  /// Where sentinels were asked and have not answered, and where one is to be asked again then.
  private var polled: Set<NodeAddress> = []
  private var polledNext: [NodeAddress: Bool] = [:]
  /// Where the tracker watches, and where a subscription stands.
  private var watched: [NodeAddress] = []
  private var heard: Set<NodeAddress> = []

  init(
    seed: UInt64, lagMilliseconds: Int64, replicaCount: Int = 2,
    earlyCutOver: EarlyCutOver = .always, usesFastFailover: Bool = false,
    servers: SimulatedServers? = nil,
    _ change: (inout ProxyConfiguration) -> Void
  ) {
    random = SimulationRandom(state: seed)
    self.lagMilliseconds = lagMilliseconds
    // Where Sentinel is not waited for, it is as patient as people have it.
    downAfterMilliseconds =
      servers?.scenario.timers.failureMilliseconds ?? (usesFastFailover ? 5000 : 1000)
    self.servers = servers
    let ports = 7001...7001 + replicaCount
    initialPorts = ports
    nodes =
      servers?.nodes
      ?? ports.map {
        ModelNode(port: $0, master: $0 == 7001 ? nil : 7001)
      }
    rig = Rig(change)
    rig.makeDeterministic(seed: seed)
    var configuration = TrackerConfiguration(
      masterName: "sessions",
      seeds: (1...3).map { ModelSentinel.Member($0).address })
    configuration.policy.earlyCutOver = earlyCutOver
    configuration.policy.usesFastFailover = usesFastFailover
    configuration.policy.hostLossMilliseconds = servers?.scenario.settings.hostLossMilliseconds ?? 0
    configuration.policy.repointsReplicas = servers?.scenario.settings.repointsReplicas ?? false
    tracker = MasterTracker(configuration: configuration)
    sentinels = (1...3).map { ModelSentinel(number: $0, master: 7001, deployment: self) }
    for node in nodes { rig.masters[node.port] = node.server }
    rig.onReport = { [unowned self] report in
      self.after(0...1) { self.feed(.linkReported(report)) }
    }
    rig.isReachable = { [unowned self] port in
      self.nodes.contains { $0.port == port && $0.isAlive } && !self.cutOff.contains(port)
    }
  }

  func note(_ text: String) {
    trace.append("\(now) \(text)")
    if trace.count > 60 { trace.removeFirst(20) }
  }

  func complain(_ text: String) { problems.append("at \(now): \(text)") }

  // MARK: Time

  func after(_ milliseconds: ClosedRange<Int64>, _ run: @escaping () -> Void) {
    queued += 1
    queue.append((now + Int64.random(in: milliseconds, using: &random), queued, run))
  }

  /// One step of time; shorter ones while something goes on.
  func step() {
    let isBusy = pace == .failover || tracker.view.fence != nil || !tracker.view.isServing
    now += max(stepMillisecondsMin, isBusy ? 1 : Int64.random(in: 1...5, using: &random))
    rig.now = now
    while let index = queue.indices.min(by: {
      (queue[$0].time, queue[$0].number) < (queue[$1].time, queue[$1].number)
    }),
      queue[index].time <= now
    {
      queue.remove(at: index).run()
    }
    for sentinel in sentinels { sentinel.tick() }
    tick()
    network()
  }

  private func tick() {
    if now >= nextTick {
      nextTick = .max
      feed(.tick)
    }
    if now >= nextShardTick {
      nextShardTick = now + (rig.worker.isRestless ? 20 : 100)
      rig.worker.tick(nowMilliseconds: now)
    }
  }

  // MARK: The control plane

  func feed(_ event: TrackerEvent) {
    eventCount += 1
    let actions = tracker.handle(event, nowMilliseconds: now)
    TrackerTranscript.record(actions, at: now)
    for action in actions {
      switch action {
      case .probe(let address, _): probe(address)
      case .pollSentinel(let address, let withLists):
        poll(address, withLists)
      case .failOver(let address, let id, let master, let pause):
        after(0...3) { self.failOver(at: address, id: id, from: master, pause: pause) }
      case .repoint(let repointing): after(1...4) { self.repoint(repointing) }
      case .queryLink(let query): after(0...2) { self.answer(query) }
      case .setPace(let pace): self.pace = pace
      case .publish(let view): publish(view)
      case .note(let text):
        note("\(text)")
        coverage.count(caseOf: text)
        if case .masterSwitched(_, _, _, true, _, _) = text { coverage.count("early cut-over") }
        if case .generationAbandoned = text { onAbandoned?(adoptedAt) }
        if case .masterSwitched = text { adoptedAt = now }
      case .watchSentinels(let addresses): watch(addresses)
      case .timeline: break
      }
    }
    // As the daemon's own clock: the next tick comes in so long at the latest.
    let tick: Int64 =
      switch pace {
      case .stable: 1650
      case .urgent, .failover: PollPace.busyTickMilliseconds
      }
    nextTick = min(nextTick, now + tick)
  }

  private func publish(_ view: MasterView) {
    if view.generation != rig.worker.view.generation, let port = view.address?.port,
      let node = nodes.first(where: { $0.port == port }),
      node.server.role != "master", node.demotedMilliseconds < now - 300
    {
      complain("generation \(view.generation) is \(port), which is no master")
    }
    note(
      "view \(view.generation) \(view.address?.port ?? 0) \(view.state) \(view.fence?.reason ?? "")"
    )
    var told = view
    if isFenceHidden { told.fence = nil }
    rig.worker.masterChanged(told, nowMilliseconds: now)
  }

  /// A sentinel is asked one question at a time; a paused one answers none.
  private func poll(_ address: NodeAddress, _ withLists: Bool) {
    guard polled.insert(address).inserted else { return polledNext[address] = withLists }
    after(0...3) { [self] in
      guard let sentinel = sentinel(at: address), sentinel.isAlive || sentinel.isHostLost else {
        return after(0...2) { self.answered(address, .sentinelFailed(address, .refused)) }
      }
      guard !sentinel.isPaused, !sentinel.isHostLost else {
        return after(500...500) { self.answered(address, .sentinelFailed(address, .timedOut)) }
      }
      let poll = answer(of: sentinel, withLists: withLists)
      after(0...2) { self.answered(address, .sentinelPolled(poll)) }
    }
  }

  private func answered(_ address: NodeAddress, _ event: TrackerEvent) {
    polled.remove(address)
    if let withLists = polledNext.removeValue(forKey: address) { poll(address, withLists) }
    feed(event)
  }

  // MARK: Sentinels

  func say(_ sentinel: ModelSentinel, _ name: String, _ payload: String) {
    guard sentinel.isAlive else { return }
    note("sentinel \(sentinel.number) \(name)")
    guard heard.contains(sentinel.address) else { return }
    after(0...2) { self.feed(.announced(sentinel: sentinel.address, name: name, payload: payload)) }
  }

  func sentinel(at address: NodeAddress) -> ModelSentinel? {
    sentinels.first { $0.address == address }
  }

  private func watch(_ addresses: [NodeAddress]) {
    let new = addresses.filter { !watched.contains($0) }
    watched = addresses
    heard.formIntersection(addresses)
    for address in new { subscribe(to: address, after: 0...5) }
  }

  func subscribe(to address: NodeAddress, after wait: ClosedRange<Int64>) {
    after(wait) {
      guard self.watched.contains(address), let sentinel = self.sentinel(at: address),
        sentinel.isAlive, self.heard.insert(address).inserted
      else { return }
      self.feed(.subscribed(address, id: sentinel.member.id))
    }
  }

  func subscriptionEnded(_ sentinel: ModelSentinel) {
    let address = sentinel.address
    guard heard.remove(address) != nil else { return }
    after(0...2) { self.feed(.subscriptionLost(address)) }
  }

  // MARK: The network

  private func network() {
    rig.endIteration()
    for (id, connection) in rig.sortedConnections where rig.connections[id] === connection {
      let port = connection.master.port
      guard !cutOff.contains(port) else { continue }
      if random.chance(80) { connection.run(limit: Int.random(in: 1...8, using: &random)) }
    }
    for node in nodes where node.isAlive {
      for zombie in node.server.readyConnections where zombie.isAbandoned && random.chance(50) {
        zombie.run(limit: 4)
      }
    }
    replicate()
    for (id, connection) in rig.sortedConnections where rig.connections[id] === connection {
      if connection.isGone {
        rig.drop(connection)
      } else if !connection.outbox.isEmpty, !cutOff.contains(connection.master.port),
        clogged[id, default: 0] <= now, random.chance(80)
      {
        let limit = random.chance(70) ? Int.max : Int.random(in: 1...30, using: &random)
        rig.deliver(id, connection, limit: limit)
      }
    }
    rig.endIteration()
  }

  private func replicate() {
    servers?.hold(tracker.hold.map { [$0] } ?? [])
    if let servers { return servers.advance(to: now) }
    for node in nodes where node.isAlive && node.isMaster { node.remember(at: now) }
    for replica in nodes where replica.isResponsive {
      guard let master = nodes.first(where: { $0.port == replica.master }) else { continue }
      guard master.isAlive, master.isMaster else {
        replica.linkLost()
        continue
      }
      if master.isIsolated { continue }
      if !replica.isLinked {
        replica.link(at: now + Int64.random(in: 0...1000, using: &random))
      }
      replica.copy(master, lagMilliseconds: lagMilliseconds, at: now)
    }
  }

  /// The node that most sentinels name by the highest epoch. Two leaders may have given the same
  /// epoch to two nodes, and Sentinel itself never mends that.
  var master: ModelNode? {
    let highest = sentinels.map(\.configEpoch).max() ?? 0
    let named = sentinels.filter { $0.configEpoch == highest }.map(\.named)
    return nodes.max { left, right in
      named.count { $0 == left.port } < named.count { $0 == right.port }
    }
  }

  /// Whether both replicas have what the master has, but for their lag: what a crash loses
  /// otherwise is Redis' own loss.
  var isInSync: Bool {
    guard let master, master.isResponsive, master.isMaster else { return false }
    return nodes.allSatisfy {
      $0 === master || $0.isResponsive && $0.master == master.port && $0.isInSync
    }
  }

  /// Whether a majority agrees, and nothing goes on.
  var isSettled: Bool {
    guard isInSync, let master else { return false }
    return sentinels.allSatisfy { $0.isAlive && !$0.isPaused && $0.step == nil }
      && sentinels.count { $0.named == master.port } > 1
      && tracker.view.address == master.address && tracker.view.allowsLocks
  }
}
