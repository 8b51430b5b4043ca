// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import Scenarios
import TestSupport

/// The gossip model of a cluster, with data on its nodes, as a scenario's deployment.
final class SimulatedShards: SimulatedDeployment {
  private static let stepMilliseconds: Int64 = 8
  private static let nodeTimeoutMilliseconds = Scenario.nodeTimeoutMilliseconds

  private struct NodeState {
    /// Since when the other nodes cannot reach it.
    var lostSince: Int64?
    var isLagging = false
    /// The master that it replicates, and when its synchronization is complete.
    var link: (master: Int, readyAt: Int64)?
    /// While it is a master that is handing over: to which replica, and since when.
    var switchover: (replica: Int, since: Int64)?
    /// Whether it last gave up its role in a switchover, so that its successor has all its writes.
    var hasHandedOver = false
  }

  private let model: SimulatedCluster
  private let host: SimulatedClusterHost
  private let servers: [SimulatedRedis]
  private var states: [NodeState]
  /// An open slot. Only these two nodes know about it, and only until they become replicas.
  private var migration: (slot: HashSlot, source: Int?, target: Int?, targetPort: Int)?
  /// See ``ScenarioRun/unmovedKeys``.
  private(set) var unmovedKeys: Set<String> = []

  init(_ scenario: Scenario, _ configure: (inout ProxyConfiguration) -> Void) {
    model = SimulatedCluster(replicasEach: scenario.settings.replicas, seed: scenario.seed) {
      NodeAddress(host: "127.0.0.1", port: 7000 + $0)
    }
    model.gossipMilliseconds = 1..<40
    // This class holds the elections, because it knows the replicas' data.
    model.nodeTimeoutMilliseconds = .max / 2
    model.suspicionMilliseconds = Self.nodeTimeoutMilliseconds
    model.run(for: 10_000)
    host = SimulatedClusterHost(model, scenario, configure)
    servers = model.nodes.indices.map {
      SimulatedRedis(FakeMaster(port: 7000 + $0), minReplicas: scenario.settings.minReplicasToWrite)
    }
    states = servers.map { _ in NodeState() }
    for (node, redis) in servers.enumerated() {
      rig.masters[redis.server.port] = redis.server
      redis.server.fault = { [unowned self] in $1.redirect { route($0, at: node) } }
      redis.broadcast = { [unowned self] in publish($0, $1, from: node) }
    }
  }

  var rig: Rig { host.rig }
  var fastFailoverCount: Int { host.fastFailoverCount }

  var isSettled: Bool {
    (0..<3).allSatisfy { shard in
      let (master, replicas) = nodes(of: shard)
      guard states[master].lostSince == nil else { return replicas.isEmpty }
      return states[master].switchover == nil && replicas.allSatisfy { isLinked($0, to: master) }
    }
  }

  func nodes(of shard: Int) -> (master: Int, replicas: [Int]) {
    // No scenario moves this slot.
    let master = model.owner(of: shard * HashSlot.count / 3) ?? shard
    let members = stride(from: shard, to: servers.count, by: 3)
    return (master, members.filter { $0 != master && states[$0].lostSince == nil })
  }

  func value(of key: String) -> String? {
    model.owner(of: HashSlot(key: key.utf8).index).flatMap { store($0).values[0]?[key] }
  }

  private func store(_ node: Int) -> FakeStore { servers[node].server.store }

  // MARK: Time

  func step() {
    model.run(for: Self.stepMilliseconds)
    for node in servers.indices { update(node) }
    host.step()
    for node in servers.indices { replicate(to: node) }
    for node in servers.indices {
      model.nodes[node].offset = UInt64(servers[node].offset)
      servers[node].advance(to: model.now)
    }
  }

  private func update(_ node: Int) {
    let (server, isMaster) = (servers[node].server, model[node].isMaster)
    server.runID = model.runID(node)
    server.role = isMaster ? "master" : "slave"
    if !isMaster { forgetMigration(at: node) }
    if let (replica, since) = states[node].switchover {
      let isCurrent = isLinked(replica, to: node) && servers[replica].offset == servers[node].offset
      if !isMaster || model.now - since > 5000 {
        states[node].switchover = nil
      } else if isCurrent, model.now - since > 30, states[node].lostSince == nil {
        model.promote(replica)
        states[node].hasHandedOver = true
      }
    }
    if isMaster, states[node].switchover == nil { states[node].hasHandedOver = false }
    let isLinkUp = model.master(of: node).map { isLinked(node, to: $0) } ?? false
    servers[node].masterLink = isLinkUp ? (states[node].hasHandedOver ? .partial : .full) : .down
    server.isFrozen = model.nodes[node].condition != .running || states[node].switchover != nil
    guard isMaster, isTimedOut(node), nodes(of: node % 3).master == node else { return }
    let candidates = nodes(of: node % 3).replicas.filter { model.master(of: $0) == node }
    if let best = candidates.max(by: { servers[$0].offset < servers[$1].offset }) {
      model.promote(best)
    }
  }

  private func isTimedOut(_ node: Int) -> Bool {
    states[node].lostSince.map { model.now - $0 > Self.nodeTimeoutMilliseconds } ?? false
  }

  private func isLinked(_ replica: Int, to master: Int) -> Bool {
    guard let link = states[replica].link, states[replica].lostSince == nil else { return false }
    return link.master == master && link.readyAt <= model.now
  }

  private func replicate(to node: Int) {
    let port = servers[node].server.port
    let master = model.master(of: node).flatMap { master in
      let isDead = [node, master].contains { model.nodes[$0].condition == .dead }
      return model[master].isMaster && !isDead ? master : nil
    }
    if master != states[node].link?.master {
      for server in servers { server.replicas[port] = nil }
      // A partial resynchronization takes only a few round trips.
      let divisor = states[node].hasHandedOver ? 5 : 1
      states[node].link = master.map {
        ($0, model.now + Int64(model.random.number(in: 20..<600) / divisor))
      }
    }
    guard let master, isLinked(node, to: master), !states[node].isLagging,
      states[master].lostSince == nil
    else { return }
    (store(node).values, store(node).executed) = (store(master).values, store(master).executed)
    servers[master].replicas[port] = (servers[node].offset, model.now)
  }

  // MARK: Requests

  private func route(_ slot: HashSlot, at node: Int) -> SlotRoute {
    let owner = model.nodes[node].lines.firstIndex { $0.slots.contains(slot.index) }
    guard let owner, !(model.nodes[node].isStale && isTimedOut(node)) else { return .down }
    let open = migration?.slot == slot ? migration : nil
    return owner == node
      ? .owned(migratingTo: open?.source == node ? open?.targetPort : nil)
      : .foreign(owner: servers[owner].server.port, isImporting: open?.target == node)
  }

  private func publish(_ channel: String, _ text: String, from sender: Int) {
    for node in servers.indices
    where node == sender || states[node].lostSince == nil && states[sender].lostSince == nil {
      servers[node].server.publish(channel, text)
    }
  }

  // MARK: Faults

  func begin(_ fault: Scenario.Fault, on node: Int) -> () -> Void {
    let server = servers[node].server
    switch fault.kind {
    case .killMaster, .killReplica:
      for connection in server.readyConnections { connection.end() }
      server.scripts = []
      forgetMigration(at: node)
      return stop(node, .dead)
    case .silenceMaster, .silenceReplica: return stop(node, .frozen)
    case .isolateMaster:
      (model.nodes[node].isStale, states[node].lostSince) = (true, model.now)
      return { [unowned self] in
        states[node].lostSince = nil
        model.catchUp(node)
      }
    case .cutHost:
      model.nodes[node].hostFailure = .timedOut
      return { [model] in model.nodes[node].hostFailure = nil }
    case .lagReplica:
      states[node].isLagging = true
      return { [unowned self] in states[node].isLagging = false }
    case .resetConnections: for connection in server.readyConnections { connection.end() }
    case .switchover:
      let (master, replicas) = nodes(of: fault.shard)
      let best = replicas.max { servers[$0].offset < servers[$1].offset }
      // `holdfast switchover` refuses a master with an open slot.
      if states[master].lostSince == nil, migration?.source != master, migration?.target != master {
        states[master].switchover = best.map { ($0, model.now) }
      }
    case .openSlot: return openSlot(fault)
    case .killSentinel: preconditionFailure("a cluster has no sentinels")
    }
    return {}
  }

  private func stop(_ node: Int, _ condition: SimulatedCluster.Condition) -> () -> Void {
    model.set(node, condition)
    states[node].lostSince = model.now
    return { [unowned self] in
      model.set(node, .running)
      states[node].lostSince = nil
    }
  }

  private func openSlot(_ fault: Scenario.Fault) -> () -> Void {
    let slot = AppCommand.slot(ofGroup: fault.shard)
    let (source, target) = (nodes(of: fault.shard).master, nodes(of: fault.targetShard).master)
    // The manual forbids starting a migration during a switchover.
    let isIdle = [source, target].allSatisfy { states[$0].switchover == nil }
    if isIdle, states[source].lostSince == nil, states[target].lostSince == nil {
      migration = (slot, source, target, servers[target].server.port)
      moveKeys(in: slot, from: source, to: target) { model.random.oneIn(2) }
      unmovedKeys = Set((store(source).values[0] ?? [:]).keys)
    }
    return { [unowned self] in
      let (source, target) = (nodes(of: fault.shard).master, nodes(of: fault.targetShard).master)
      moveKeys(in: slot, from: source, to: target) { true }
      model.move(slot.index..<slot.index + 1, from: source, to: target)
      migration = nil
    }
  }

  private func moveKeys(in slot: HashSlot, from source: Int, to target: Int, if isMoved: () -> Bool)
  {
    for key in (store(source).values[0] ?? [:]).keys.sorted()
    where HashSlot(key: key.utf8) == slot && isMoved() {
      let value = store(source).values[0]?.removeValue(forKey: key)
      store(target).values[0, default: [:]][key] = value
      for node in [source, target] { store(node).executed.append(key) }
    }
  }

  private func forgetMigration(at node: Int) {
    if migration?.source == node { migration?.source = nil }
    if migration?.target == node { migration?.target = nil }
  }
}
