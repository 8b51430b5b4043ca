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
  /// The average delay before the best replica starts its election.
  private static let electionMilliseconds: Int64 = 750
  /// A master that has restarted answers `CLUSTERDOWN` for this long (`CLUSTER_WRITABLE_DELAY`).
  private static let writableDelayMilliseconds: Int64 = 2000

  private struct NodeState {
    /// Since when the other nodes cannot reach it.
    var lostSince: Int64?
    /// Whether it is lost, and another node has its slots.
    var isReplaced = false
    /// The master that the Redis process was last told to replicate.
    var masterID: String?
    /// While it is a master that is handing over: to which replica, and since when.
    var switchover: (replica: Int, since: Int64)?
  }

  private let model: SimulatedCluster
  private let hosts: [SimulatedClusterHost]
  let servers: SimulatedServers
  private var states: [NodeState]
  private var isMajorityLost = false
  /// An open slot. Only these two nodes know about it, and only until they become replicas.
  private var migration: (slot: HashSlot, source: Int?, target: Int?, targetPort: Int)?
  /// See ``ScenarioRun/unmovedKeys``.
  private(set) var unmovedKeys: Set<String> = []

  /// - Parameter revealsHosts: Whether the nodes' addresses show which of them share a host.
  init(_ scenario: Scenario, revealsHosts: Bool, _ configure: (inout ProxyConfiguration) -> Void) {
    var names: [Int: String] = [:]
    for node in 0..<9 where revealsHosts {
      names[7000 + node] = "127.0.0.\(1 + (node + node / 3) % 3)"
    }
    model = SimulatedCluster(replicasEach: scenario.settings.replicas, seed: scenario.seed) {
      NodeAddress(host: names[7000 + $0] ?? "127.0.0.1", port: 7000 + $0)
    }
    model.gossipMilliseconds = 1..<40
    // This class holds the elections, because it knows the replicas' data.
    model.nodeTimeoutMilliseconds = .max / 2
    model.suspicionMilliseconds = scenario.timers.failureMilliseconds
    model.run(for: 10_000)
    servers = SimulatedServers(scenario, firstPort: 7000, hosts: names)
    if let spare = servers.spare { _ = model.addNode(at: servers.nodes[spare].address) }
    model.isReplicating = { [nodes = servers.nodes] in !nodes[$0].isMaster && nodes[$0].isInSync }
    hosts = (0..<ScenarioSimulation.hostCount).map { [model, servers] in
      SimulatedClusterHost(model, servers, number: $0, configure)
    }
    states = servers.nodes.map { _ in NodeState() }
    for host in hosts {
      host.isClusterDown = { [unowned self] in isClusterDown(at: $0) }
      host.switchOver = { [unowned self] replica in
        guard let master = model.master(of: replica) else { return }
        states[master].switchover = (replica, model.now)
      }
    }
    servers.onExit = { [unowned self] node in for host in hosts { host.noticeExit(of: node) } }
    for (node, redis) in servers.instances.enumerated() {
      for rig in rigs { rig.masters[redis.server.port] = redis.server }
      redis.server.fault = { [unowned self] in $1.redirect { route($0, at: node) } }
      redis.broadcast = { [unowned self] in publish($0, $1, from: node) }
    }
  }

  var rigs: [Rig] { hosts.map(\.rig) }
  var status: TrackerStatus { hosts[0].tracker.status }
  var fastFailoverCount: Int { hosts.reduce(0) { $0 + $1.fastFailoverCount } }

  var isSettled: Bool {
    (0..<3).allSatisfy { shard in
      let (master, replicas) = nodes(of: shard)
      guard states[master].lostSince == nil else { return replicas.isEmpty }
      return states[master].switchover == nil && !isClusterDown(at: master)
        && replicas.allSatisfy { isLinked($0, to: master) }
    }
  }

  /// The gossip is faster than any resync.
  var areReplicasKnown: Bool { isSettled }

  func nodes(of shard: Int) -> (master: Int, replicas: [Int]) {
    // No scenario moves this slot.
    let master = model.owner(of: shard * HashSlot.count / 3) ?? shard
    let members = stride(from: shard, to: servers.spare ?? states.count, by: 3)
    return (master, members.filter { $0 != master && states[$0].lostSince == nil })
  }

  func value(of key: String) -> String? {
    model.owner(of: HashSlot(key: key.utf8).index).flatMap {
      servers.instances[$0].finalValue(of: key)
    }
  }

  private func store(_ node: Int) -> FakeStore { servers.nodes[node].server.store }

  // MARK: Time

  func step() {
    model.run(for: Self.stepMilliseconds)
    var lostMasters = 0
    for node in states.indices {
      update(node)
      if isTimedOut(node), servers.nodes[node].isMaster, !states[node].isReplaced {
        lostMasters += 1
      }
    }
    isMajorityLost = lostMasters > 1 && !model.hasMajority
    if isMajorityLost { electOnLostHost() }
    servers.hold(hosts.flatMap(\.tracker.holds))
    for host in hosts { host.step() }
    servers.advance(to: model.now)
  }

  private func update(_ index: Int) {
    let node = servers.nodes[index]
    updateCondition(index)
    updateRole(index)
    if states[index].switchover != nil { continueSwitchover(index) }
    guard node.isMaster, isTimedOut(index, plus: Self.electionMilliseconds),
      !states[index].isReplaced
    else { return }
    let (master, replicas) = nodes(of: index % 3)
    states[index].isReplaced = master != index
    guard master == index, model.hasMajority else { return }
    let candidates = replicas.filter {
      servers.nodes[$0].master == node.port && !servers.nodes[$0].isLoading
    }
    if let best = best(of: candidates) { model.promote(best) }
  }

  /// A host that is off the network keeps running. If it has most of the masters, they replace the
  /// remaining one with its replica on that host, whatever that replica lacks.
  private func electOnLostHost() {
    let lost = states.indices.filter {
      servers.nodes[$0].isHostLost && servers.nodes[$0].isAlive
        && isTimedOut($0, plus: Self.electionMilliseconds)
    }
    guard lost.count(where: { !model[$0].slots.isEmpty }) > 1 else { return }
    for node in lost where model.master(of: node).map(lost.contains) == false {
      model.promote(node)
    }
  }

  /// Passes the state of the process to the gossip model.
  private func updateCondition(_ index: Int) {
    let node = servers.nodes[index]
    let condition: SimulatedCluster.Condition =
      !node.isAlive ? .dead : node.isFrozen ? .frozen : .running
    model.set(index, isCutOff: node.isHostLost)
    if condition != model.nodes[index].condition { model.set(index, condition) }
    if node.isIsolated {
      model.nodes[index].isStale = true
    } else if model.nodes[index].isStale {
      model.catchUp(index)
    }
    if node.isResponsive != (states[index].lostSince == nil) {
      (states[index].lostSince, states[index].isReplaced) = (
        node.isResponsive ? nil : model.now, false
      )
    }
    if migration != nil, !node.isAlive || !model[index].isMaster { forgetMigration(at: index) }
  }

  private func updateRole(_ index: Int) {
    let masterID = model[index].masterID
    guard masterID != states[index].masterID else { return }
    states[index].masterID = masterID
    if let master = model.master(of: index) {
      servers.nodes[index].follow(
        servers.nodes[master].port, at: model.now, disconnectsClients: false)
    } else {
      servers.nodes[index].promote(disconnectsClients: false)
    }
  }

  private func continueSwitchover(_ index: Int) {
    guard let (replica, since) = states[index].switchover else { return }
    let node = servers.nodes[index]
    let isCurrent = isLinked(replica, to: index) && servers.nodes[replica].offset == node.offset
    if !node.isMaster || !node.isAlive || model.now - since > 5000 {
      states[index].switchover = nil
    } else if isCurrent, model.now - since > 30, node.isResponsive {
      model.promote(replica)
    }
    node.isPaused = states[index].switchover != nil
  }

  private func best(of replicas: [Int]) -> Int? {
    replicas.first { servers.nodes[$0].isFavored }
      ?? replicas.max { servers.nodes[$0].offset < servers.nodes[$1].offset }
  }

  private func isTimedOut(_ node: Int, plus delay: Int64 = 0) -> Bool {
    guard let since = states[node].lostSince else { return false }
    return model.now - since > model.suspicionMilliseconds + delay
  }

  private func isLinked(_ replica: Int, to master: Int) -> Bool {
    let node = servers.nodes[replica]
    return node.isResponsive && node.master == servers.nodes[master].port && node.isInSync
  }

  private func isClusterDown(at index: Int) -> Bool {
    if let start = servers.instances[index].restartedAt, servers.nodes[index].isMaster,
      model.now - start < Self.writableDelayMilliseconds
    {
      return true
    }
    return isTimedOut(index) || isMajorityLost
  }

  // MARK: Requests

  private func route(_ slot: HashSlot, at node: Int) -> SlotRoute {
    let owner = model.nodes[node].lines.firstIndex { $0.slots.contains(slot.index) }
    guard let owner, !isClusterDown(at: node) else { return .down }
    let open = migration?.slot == slot ? migration : nil
    return owner == node
      ? .owned(migratingTo: open?.source == node ? open?.targetPort : nil)
      : .foreign(owner: servers.nodes[owner].server.port, isImporting: open?.target == node)
  }

  private func publish(_ channel: String, _ text: String, from sender: Int) {
    for node in states.indices
    where node == sender || states[node].lostSince == nil && states[sender].lostSince == nil {
      servers.nodes[node].server.publish(channel, text)
    }
  }

  // MARK: Faults

  func begin(_ fault: Scenario.Fault, on node: Int) -> () -> Void {
    switch fault.kind {
    case .cutHost:
      let (host, port) = (hosts[0], servers.nodes[node].port)
      host.cutOff.insert(port)
      return { host.cutOff.remove(port) }
    case .openSlot: return openSlot(fault)
    default: return beginCommon(fault, on: node)
    }
  }

  func sentinels(onHost host: Int) -> [ModelSentinel] { [] }

  func failOver(_ shard: Int) {
    let (master, replicas) = nodes(of: shard)
    // `holdfast switchover` refuses a master with an open slot.
    guard states[master].lostSince == nil, migration?.source != master, migration?.target != master
    else { return }
    states[master].switchover = best(of: replicas).map { ($0, model.now) }
  }

  func switchOver(to node: Int) {
    states[nodes(of: node % 3).master].switchover = (node, model.now)
  }

  /// One step of `holdfast switchover --spread`: returns a shard to its first master.
  func spreadMasters() {
    guard isSettled, migration == nil else { return }
    guard let first = (0..<3).first(where: { nodes(of: $0).replicas.contains($0) }) else { return }
    switchOver(to: first)
  }

  func add(replica: Int, to master: Int) {
    let masterID = model[master].id
    (model[replica].isMaster, model[replica].masterID) = (false, masterID)
    for node in states.indices { model.catchUp(node) }
  }

  private func openSlot(_ fault: Scenario.Fault) -> () -> Void {
    let slot = AppCommand.slot(ofGroup: fault.shard)
    let (source, target) = (nodes(of: fault.shard).master, nodes(of: fault.targetShard).master)
    // The manual forbids starting a migration during a switchover.
    let isIdle = [source, target].allSatisfy { states[$0].switchover == nil }
    if isIdle, states[source].lostSince == nil, states[target].lostSince == nil {
      migration = (slot, source, target, servers.nodes[target].server.port)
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
    for key in ((store(source).values[0] ?? [:]).keys + store(source).sessions.keys).sorted()
    where HashSlot(key: key.utf8) == slot && isMoved() {
      let value = store(source).values[0]?.removeValue(forKey: key)
      store(target).values[0, default: [:]][key] = value
      store(source).sessions.move(key, to: &store(target).sessions)
      for node in [source, target] { store(node).executed.append(key) }
    }
  }

  private func forgetMigration(at node: Int) {
    if migration?.source == node { migration?.source = nil }
    if migration?.target == node { migration?.target = nil }
  }
}
