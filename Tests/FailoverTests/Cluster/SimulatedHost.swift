// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import TestSupport
import Testing

@testable import Failover

/// A daemon's ``ClusterTracker`` on a ``SimulatedCluster``. It checks every view that is published.
final class SimulatedHost {
  private(set) var tracker: ClusterTracker
  private(set) var notes: [ClusterNote] = []
  private(set) var forced: [ForcedFailover] = []
  private(set) var linkQueries: [LinkQuery] = []
  var recorder = ShardTimelines()
  private(set) var timelines: [FailoverTimeline] = []
  private(set) var electionCount = 0
  private(set) var probeCount = 0
  private(set) var topologyQueryCount = 0
  /// Every master that was served, in order.
  private(set) var served: [NodeAddress] = []
  /// Answers for addresses outside the cluster, or in place of its nodes. They take precedence.
  var outside: (ClusterProbe, NodeAddress) -> ClusterEvent? = { _, _ in nil }
  /// What a new connection finds at a member's host name, if not that member.
  var nameTargets: [NodeAddress: ClusterReply] = [:]
  /// An additional delay for the answers of these nodes.
  var delayMilliseconds: [NodeAddress: Int64] = [:]
  /// Whether epochs may go back, because the cluster is replaced.
  var expectsNewCluster = false

  private let cluster: SimulatedCluster
  private var tickAt = Int64.min
  private var inFlight: Set<NodeAddress> = []
  private var last = ClusterView.initial
  private var epochs: [Int: UInt64] = [:]

  init(
    _ cluster: SimulatedCluster, seeds: [NodeAddress]? = nil, identity: ClusterIdentity? = nil,
    _ change: (inout FailoverPolicy) -> Void = { _ in }
  ) {
    self.cluster = cluster
    var configuration = ClusterTracker.Configuration(seeds: seeds ?? (0..<3).map(cluster.address))
    configuration.identity = identity
    change(&configuration.policy)
    configuration.rotationOffset = UInt16(cluster.random.number(in: 0..<100))
    tracker = ClusterTracker(configuration: configuration)
    cluster.after(1) { [weak self] in self?.send(.tick) }
  }

  var view: ClusterView { tracker.view }
  var isServing: Bool { tracker.overallView.isServing }
  var reason: String { view.shards[0].unavailableReason ?? "" }
  var log: String { notes.map(\.description).joined(separator: "\n") }

  /// The node that a request for this slot is sent to; nil if the request waits.
  func route(_ slot: Int) -> Int? {
    guard let shard = view.slots[slot], view.shards[shard].isServing else { return nil }
    return cluster.index(of: view.shards[shard].address)
  }

  /// Reports what a worker would see on a request for this slot.
  func request(_ slot: Int) {
    guard let shard = view.slots[slot], let node = route(slot) else { return }
    if cluster.nodes[node].condition == .dead {
      report(.closed, shard: shard)
    } else if cluster.nodes[node].condition == .running, !cluster[node].slots.contains(slot) {
      send(.reported(.staleView(shard: shard)))
    }
  }

  func report(_ event: LinkEvent, shard: Int) {
    let report = LinkReport(generation: view.shards[shard].generation, event: event)
    send(.reported(.link(shard: shard, report)))
  }

  func send(_ event: ClusterEvent) {
    let actions = tracker.handle(event, nowMilliseconds: cluster.now)
    timelines += recorder.update(tracker, actions: actions, nowMilliseconds: cluster.now)
    for action in actions {
      switch action {
      case .probe(let address, let probe): start(probe, at: address)
      case .publish(let view): check(view)
      case .note(let note): notes.append(note)
      case .queryLink(let query):
        linkQueries.append(query)
        let link = cluster.answer(query)
        cluster.after(2) { [weak self] in self?.send(.hostLoss(.replicaAnswered(query, link))) }
      case .forceFailover(let request):
        forced.append(request)
        cluster.after(2) { [weak self] in
          guard self?.cluster.force(request) == true else { return }
          self?.electionCount += 1
          self?.send(.forceAccepted(request))
        }
      }
    }
    let due = cluster.now + tracker.tickMilliseconds
    guard tickAt <= cluster.now || due < tickAt else { return }
    tickAt = due
    cluster.after(due - cluster.now) { [weak self] in
      if self?.tickAt == due { self?.send(.tick) }
    }
  }

  private func start(_ probe: ClusterProbe, at address: NodeAddress) {
    #expect(inFlight.insert(address).inserted, "two probes of \(address) are in flight")
    probeCount += 1
    if probe.checksName, let reply = nameTargets[address] {
      cluster.after(2) { [weak self] in self?.send(.nameChecked(address, reply)) }
    }
    if probe.withTopology { topologyQueryCount += 1 }
    let event =
      outside(probe, address) ?? cluster.answer(probe, at: address) ?? .failed(address, .refused)
    let delay = event == .failed(address, .timedOut) ? 500 : cluster.random.number(in: 1..<4)
    cluster.after(Int64(delay) + delayMilliseconds[address, default: 0]) { [weak self] in
      self?.inFlight.remove(address)
      self?.send(event)
    }
  }

  private func check(_ view: ClusterView) {
    defer { last = view }
    #expect(view.shards.count >= last.shards.count)
    for slot in stride(from: 0, to: SlotMap.slotCount, by: 512) where last.slots[slot] != nil {
      #expect(view.slots[slot] != nil, "slot \(slot) became unassigned")
      #expect(view.slots[slot] == last.slots[slot] || view.slots.version > last.slots.version)
    }
    for (index, shard) in view.shards.enumerated() {
      let old = last.shards.indices.contains(index) ? last.shards[index] : .initial
      let isSame = shard.address == old.address && (old.runID == nil || shard.runID == old.runID)
      #expect(shard.generation >= old.generation + (isSame ? 0 : 1))
      if shard.address == nil { epochs[index] = nil }
      guard shard.isServing, let address = shard.address,
        let epoch = tracker.members[tracker.table[index]?.masterID]?.epoch
      else { continue }
      if !old.isServing || !isSame { served.append(address) }
      #expect(expectsNewCluster || epoch >= epochs[index] ?? 0, "shard \(index) went back")
      epochs[index] = epoch
    }
  }
}
