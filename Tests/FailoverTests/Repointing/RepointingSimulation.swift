// SPDX-License-Identifier: Apache-2.0
import Failover

/// Real trackers on several hosts, against simulated nodes with `min-replicas-to-write 1` and three
/// simulated sentinels. Every `REPLICAOF` that a host gets executed is checked for safety.
final class RepointingSimulation {
  struct Command: Equatable {
    let replica: Int
    let master: Int
  }

  private static let tickMilliseconds: Int64 = 10

  var redis: SimulatedRedis
  var sentinels = TrackerDriver.sentinels.enumerated().map {
    SimulatedSentinel(address: $1, id: "id-\($0)")
  }
  var currentEpoch: UInt64 = 1
  /// Called once with the promoted node, before any host can know about the promotion.
  var onPromotion: ((Int) -> Void)?
  /// The delays of a repointing: until the replica is read, until the host has the reply, and until
  /// the command arrives.
  var delays: (read: Int64, reply: Int64, command: Int64) = (10, 10, 10)
  /// When a leader first announced a promotion.
  var announcedAt: Int64?

  private(set) var now: Int64 = 10_000
  private(set) var hosts: [MasterTracker]
  private(set) var executed: [Command] = []
  private(set) var obstacles: [String] = []
  /// Commands that arrived after their connection was closed.
  private(set) var droppedCount = 0
  private(set) var acknowledged: [(node: Int, at: Int64)] = []
  private(set) var violations: [String] = []
  private var scheduled: [Int64: [() -> Void]] = [:]

  init(nodes: Int = 3, hosts count: Int = 1, _ change: (inout FailoverPolicy) -> Void = { _ in }) {
    redis = SimulatedRedis(count: nodes)
    var configuration = TrackerConfiguration(masterName: "sessions", seeds: TrackerDriver.sentinels)
    change(&configuration.policy)
    hosts = Array(repeating: MasterTracker(configuration: configuration), count: count)
    for sentinel in sentinels { broadcast(.subscribed(sentinel.address)) }
    run(for: 500)
  }

  // MARK: Time

  func after(_ milliseconds: Int64, _ body: @escaping () -> Void) {
    let ticks = max(1, milliseconds / Self.tickMilliseconds)
    scheduled[now + ticks * Self.tickMilliseconds, default: []].append(body)
  }

  func run(for milliseconds: Int64, until isDone: () -> Bool = { false }) {
    let end = now + milliseconds
    while now < end, !isDone() {
      now += Self.tickMilliseconds
      for body in scheduled.removeValue(forKey: now) ?? [] { body() }
      for index in sentinels.indices { stepSentinel(index) }
      if now % PollPace.busyTickMilliseconds == 0 {
        for host in hosts.indices {
          handle(.tick, on: host)
          write(from: host)
        }
      }
      redis.replicate(at: now)
    }
  }

  /// The only master, if all nodes, sentinels and hosts agree on it.
  var settledMaster: Int? {
    let alive = sentinels.filter(\.isAlive)
    guard let master = alive.first?.master, redis.isMaster(master),
      alive.allSatisfy({ $0.master == master && $0.failover == nil }),
      redis.replicaCount(of: master) == redis.nodes.count(where: \.isAlive) - 1,
      hosts.allSatisfy({ $0.view.allowsLocks && $0.view.address == SimulatedRedis.address(master) })
    else { return nil }
    return master
  }

  /// Runs until the faults have taken effect and everything has settled, and returns the master.
  func settle() -> Int? {
    run(for: 3000)
    run(for: 40_000) { settledMaster != nil }
    return settledMaster
  }

  // MARK: Faults

  /// `holdfast switchover` on a host.
  func switchOver(from host: Int = 0, at sentinel: Int = 0) {
    guard startFailover(at: sentinel) else { return }
    let event = TrackerEvent.failoverAccepted(by: sentinels[sentinel].address, sentAt: now)
    _ = hosts[host].handle(event, nowMilliseconds: now)
  }

  func kill(_ node: Int) {
    redis.nodes[node].isAlive = false
    for (host, tracker) in hosts.enumerated()
    where tracker.view.address == SimulatedRedis.address(node) {
      handle(
        .linkReported(LinkReport(generation: tracker.view.generation, event: .closed)), on: host)
    }
  }

  func killSentinel(_ index: Int) {
    sentinels[index].isAlive = false
    broadcast(.subscriptionLost(sentinels[index].address))
  }

  // MARK: Hosts

  func broadcast(_ event: TrackerEvent) {
    for host in hosts.indices { after(10) { [unowned self] in handle(event, on: host) } }
  }

  private func write(from host: Int) {
    let view = hosts[host].view
    guard view.isServing, !view.isFenced, let node = view.address.map(SimulatedRedis.index),
      redis.isMaster(node), redis.replicaCount(of: node) > 0
    else { return }
    redis.nodes[node].writes.append(acknowledged.count)
    acknowledged.append((node, now))
  }

  private func handle(_ event: TrackerEvent, on host: Int) {
    let actions = hosts[host].handle(event, nowMilliseconds: now)
    for action in actions { after(10) { [unowned self] in perform(action, on: host) } }
    for case .repoint(let repointing) in actions { perform(repointing, trusting: hosts[host].view) }
  }

  private func perform(_ action: TrackerAction, on host: Int) {
    switch action {
    case .probe(let address, _):
      let identity = redis.identity(SimulatedRedis.index(address))
      handle(identity.map { .nodeProbed(address, $0) } ?? .nodeFailed(address, .refused), on: host)
    case .pollSentinel(let address, _):
      guard let index = sentinels.firstIndex(where: { $0.address == address }) else { return }
      handle(poll(index), on: host)
    case .failOver(let address, _, let master, _):
      guard let index = sentinels.firstIndex(where: { $0.address == address }),
        sentinels[index].reportedMaster == SimulatedRedis.index(master)
      else { return }
      switchOver(from: host, at: index)
    case .setPace, .publish, .note, .timeline, .watchSentinels, .repoint, .queryLink: break
    }
  }

  /// Does what `RepointCommand` does.
  private func perform(_ repointing: Repointing, trusting view: MasterView) {
    let command = Command(
      replica: SimulatedRedis.index(repointing.replica),
      master: SimulatedRedis.index(repointing.master))
    after(delays.read) { [unowned self] in
      guard let identity = redis.identity(command.replica) else { return }
      let (replica, master) = (redis.nodes[command.replica], redis.nodes[command.master])
      after(delays.reply) { [unowned self] in
        if let obstacle = repointing.obstacle(at: identity, nowMilliseconds: now) {
          return obstacles.append(obstacle)
        }
        // A host cannot know what happened to the master after it was verified.
        if view.isProvisional, master.runID == view.runID, master.master == nil,
          replica.master != command.master, !master.writes.starts(with: replica.writes)
        {
          violations.append("\(command) discards writes")
        }
        after(delays.command) { [unowned self] in execute(command, on: replica.connections) }
      }
    }
  }

  private func execute(_ command: Command, on connection: Int) {
    guard redis.nodes[command.replica].connections == connection else { return droppedCount += 1 }
    if redis.isMaster(command.replica) { violations.append("\(command) demotes a master") }
    redis.setMaster(of: command.replica, to: command.master, at: now)
    if redis.isInCycle(command.replica) { violations.append("\(command) makes a cycle") }
    executed.append(command)
  }
}
