// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport

/// Cluster nodes that gossip with a delay, elect replicas and move slots. Node `i` starts as a
/// replica of node `i % shardCount`, or is that master.
package final class SimulatedCluster {
  package enum Condition { case running, dead, frozen }

  package struct Node {
    package var condition = Condition.running
    package var changedAt: Int64 = 0
    package var startCount = 0
    package var offset: UInt64 = 1000
    package var currentEpoch: UInt64
    /// This node's view of every node, including itself.
    package var lines: [ClusterNode]
    /// The failure that hosts see although the node is running.
    package var hostFailure: ProbeFailure?
    /// Whether it receives no gossip.
    package var isStale = false
    /// Whether its host is off the network, so that its gossip does not reach the other hosts.
    fileprivate var isCutOff = false
    /// How many times its replication link has been closed.
    var reconnectCount = 0
  }

  package private(set) var now: Int64 = 0
  package var nodes: [Node]
  package var random: SeededGenerator
  package var gossipMilliseconds = 1..<5
  package var nodeTimeoutMilliseconds: Int64 = 2000
  /// The delay before the other nodes flag a stopped node as `fail?`.
  package var suspicionMilliseconds = Int64.max
  /// Nil if the maintenance key cannot be read, as while its slot is migrating.
  package var maintenance: Maintenance? = Maintenance.none
  /// The number of promotions without the old master's consent.
  package private(set) var failoverCount = 0
  /// Whether a replica's link is up, for tests that model replication themselves.
  package var isReplicating: ((Int) -> Bool)?
  private var timers: [Int64: [() -> Void]] = [:]

  package init(
    shardCount: Int = 3, replicasEach: Int = 1, name: Character = "a", seed: UInt64 = 1,
    address: ((Int) -> NodeAddress)? = nil
  ) {
    random = SeededGenerator(seed: seed)
    let lines = (0..<shardCount * (1 + replicasEach)).map { index in
      let shard = index % shardCount
      func id(_ index: Int) -> String { String(repeating: name, count: 37) + "\(100 + index)" }
      var line = ClusterNode(
        id: id(index), address: address?(index) ?? NodeAddress(host: "\(name)\(index)", port: 7000))
      (line.isMaster, line.epoch) = (index == shard, UInt64(shard + 1))
      if line.isMaster {
        let count = SlotMap.slotCount
        line.slots = SlotSet(shard * count / shardCount..<(shard + 1) * count / shardCount)
      } else {
        line.masterID = id(shard)
      }
      return line
    }
    nodes = lines.map { _ in Node(currentEpoch: UInt64(shardCount), lines: lines) }
  }

  /// A node's own line in its `CLUSTER NODES` reply.
  package subscript(index: Int) -> ClusterNode {
    get { nodes[index].lines[index] }
    set { nodes[index].lines[index] = newValue }
  }

  package func address(_ index: Int) -> NodeAddress {
    self[index].address ?? NodeAddress(host: "", port: 1)
  }
  package func index(of address: NodeAddress?) -> Int? {
    nodes.indices.first { self[$0].address == address }
  }
  package func runID(_ index: Int) -> String { "\(self[index].id)-\(nodes[index].startCount)" }
  package func master(of index: Int) -> Int? {
    nodes.indices.first { self[$0].id == self[index].masterID }
  }
  package func replicas(of master: Int) -> [Int] {
    nodes.indices.filter { self.master(of: $0) == master }
  }

  /// Returns the node that claims the slot with the highest epoch.
  package func owner(of slot: Int) -> Int? {
    nodes.indices.filter { self[$0].slots.contains(slot) }.max { self[$0].epoch < self[$1].epoch }
  }

  // MARK: Time

  package func after(_ milliseconds: Int64, _ body: @escaping () -> Void) {
    timers[now + max(1, milliseconds), default: []].append(body)
  }

  package func run(for milliseconds: Int64) {
    let end = now + milliseconds
    while let next = timers.keys.min(), next <= end {
      now = next
      for body in timers.removeValue(forKey: next) ?? [] { body() }
    }
    now = end
  }

  // MARK: Faults and operations

  package func set(_ index: Int, _ condition: Condition) {
    if nodes[index].condition == .dead { nodes[index].startCount += 1 }
    (nodes[index].condition, nodes[index].changedAt) = (condition, now)
    guard condition != .running else { return catchUp(index) }
    let since = now
    after(nodeTimeoutMilliseconds) { [unowned self] in
      guard nodes[index].changedAt == since, let slot = self[index].slots.ranges.first?.lowerBound,
        owner(of: slot) == index, hasMajority,
        let best = replicas(of: index).first(where: {
          nodes[$0].condition == .running && self[$0].allowsFailover
        })
      else { return }
      failoverCount += 1
      promote(best)
    }
  }

  package func set(_ index: Int, isCutOff: Bool) {
    guard isCutOff != nodes[index].isCutOff else { return }
    nodes[index].isCutOff = isCutOff
    if !isCutOff { broadcast(index) }
  }

  /// Makes a node receive gossip from all the others.
  package func catchUp(_ index: Int) {
    nodes[index].isStale = false
    for other in nodes.indices { gossip(from: other, to: index) }
  }

  /// Promotes a replica, as `CLUSTER FAILOVER` or a won election does.
  package func promote(_ index: Int) {
    guard let master = master(of: index) else { return }
    let slots = self[master].slots
    nodes[index].lines[master].slots = SlotSet()
    (self[index].isMaster, self[index].masterID, self[index].slots) = (true, nil, slots)
    raiseEpoch(index)
    broadcast(index)
  }

  /// Simulates `CLUSTER SETSLOT NODE` on the target and then on the source.
  package func move(_ slots: Range<Int>, from source: Int, to target: Int, raisesEpoch: Bool = true)
  {
    for observer in [target, source] {
      nodes[observer].lines[source].slots.remove(contentsOf: slots)
      nodes[observer].lines[target].slots.insert(contentsOf: slots)
    }
    if raisesEpoch { raiseEpoch(target) }
    broadcast(target)
    broadcast(source)
  }

  /// Adds a master without slots.
  package func addNode(at address: NodeAddress? = nil) -> Int {
    let index = nodes.count
    let line = ClusterNode(
      id: String(repeating: "f", count: 37) + "\(100 + index)",
      address: address ?? NodeAddress(host: "new\(index)", port: 7000))
    for other in nodes.indices {
      nodes[other].lines.append(line)
      nodes[other].lines[index].isMaster = true
    }
    nodes.append(Node(currentEpoch: nodes[0].currentEpoch, lines: nodes[0].lines))
    return index
  }

  /// Simulates the guard script of a forced failover. Returns whether it started an election.
  package func force(_ request: ForcedFailover) -> Bool {
    guard let index = index(of: request.replica), nodes[index].condition == .running,
      nodes[index].currentEpoch == request.currentEpoch, self[index].masterID == request.masterID,
      !isLinked(index), nodes[index].offset == request.offset
    else { return false }
    nodes[index].currentEpoch += 1
    after(40) { [unowned self] in
      guard hasMajority, self[index].masterID == request.masterID else { return }
      failoverCount += 1
      promote(index)
    }
    return true
  }

  package var hasMajority: Bool {
    let voters = Set(
      nodes.indices.compactMap { self[$0].slots.ranges.first.flatMap { owner(of: $0.lowerBound) } })
    return voters.count { nodes[$0].condition == .running } * 2 > voters.count
  }

  private func raiseEpoch(_ index: Int) {
    nodes[index].currentEpoch = (nodes.map(\.currentEpoch).max() ?? 0) + 1
    self[index].epoch = nodes[index].currentEpoch
  }

  // MARK: Gossip

  private func broadcast(_ index: Int) {
    for other in nodes.indices { gossip(from: index, to: other) }
  }

  private func gossip(from sender: Int, to receiver: Int) {
    guard sender != receiver else { return }
    after(Int64(random.number(in: gossipMilliseconds))) { [unowned self] in
      guard nodes[receiver].condition == .running, !nodes[receiver].isStale,
        nodes[sender].isCutOff == nodes[receiver].isCutOff
      else { return }
      learn(self[sender], of: sender, at: receiver)
    }
  }

  private func learn(_ news: ClusterNode, of sender: Int, at receiver: Int) {
    var (line, lines) = (news, nodes[receiver].lines)
    let (own, ownMaster) = (lines[receiver], master(of: receiver) ?? receiver)
    let hadSlots = !lines[ownMaster].slots.isEmpty
    // A slot that its owner no longer claims stays with it until another node does.
    if line.isMaster { line.slots.formUnion(lines[sender].slots) }
    for other in lines.indices where other != sender {
      if lines[other].epoch < line.epoch {
        lines[other].slots.subtract(news.slots)
      } else {
        line.slots.subtract(lines[other].slots)
      }
    }
    lines[sender] = line
    if hadSlots, lines[ownMaster].slots.isEmpty {
      (lines[receiver].isMaster, lines[receiver].masterID) = (false, line.masterID ?? line.id)
    }
    nodes[receiver].lines = lines
    nodes[receiver].currentEpoch = max(nodes[receiver].currentEpoch, nodes[sender].currentEpoch)
    if lines[receiver] != own { broadcast(receiver) }
  }

  // MARK: Probes

  private func isLinked(_ index: Int) -> Bool {
    if let isReplicating { return isReplicating(index) }
    guard let master = master(of: index) else { return false }
    // A link to a silent master stays open, but cannot be opened again.
    let condition = nodes[master].condition
    return condition == .running || condition == .frozen && nodes[index].reconnectCount == 0
  }

  package func answer(_ query: LinkQuery) -> ReplicationLink {
    guard let index = index(of: query.replica), nodes[index].condition == .running else {
      return .unknown("timed out")
    }
    if query.linkToClose == "\(nodes[index].reconnectCount)" { nodes[index].reconnectCount += 1 }
    guard isLinked(index) else { return self[index].isMaster ? .promoted : .connecting }
    return .open(localAddress: "\(nodes[index].reconnectCount)", offset: nodes[index].offset)
  }

  package func answer(_ probe: ClusterProbe, at address: NodeAddress) -> ClusterEvent? {
    guard let index = index(of: address) else { return nil }
    let node = nodes[index]
    if node.condition != .running {
      return .failed(address, node.condition == .dead ? .refused : .timedOut)
    }
    if let failure = node.hostFailure { return .failed(address, failure) }
    var reply = ClusterReply(
      nodeID: self[index].id,
      identity: NodeIdentity(
        role: self[index].isMaster ? "master" : "slave", runID: runID(index), offset: node.offset,
        replicationID: "history", isLinkedToMaster: isLinked(index),
        replicaCount: replicas(of: index).count { nodes[$0].condition != .dead }))
    if probe.withMaintenance { reply.maintenance = maintenance }
    guard probe.withTopology else { return .answered(address, reply) }
    var lines = node.lines
    for (other, line) in node.lines.enumerated() {
      lines[other].isMyself = other == index
      lines[other].isConnected = nodes[other].condition != .dead
      if nodes[other].condition != .running, now - nodes[other].changedAt > suspicionMilliseconds {
        lines[other].isSuspected = true
      }
      if other != index { lines[other].openSlots = SlotSet() }
      lines[other].epoch = node.lines.first { $0.id == line.masterID }?.epoch ?? line.epoch
    }
    reply.topology = .init(
      table: ClusterNodeTable(nodes: lines), currentEpoch: node.currentEpoch, isDown: false)
    return .answered(address, reply)
  }
}
