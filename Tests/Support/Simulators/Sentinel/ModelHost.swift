// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Scenarios
import TestSupport

@testable import Proxy

/// An app host in a ``ModelDeployment``: the daemon's real tracker and worker, and their network.
final class ModelHost {
  unowned let deployment: ModelDeployment
  let rig: Rig
  let policy: FailoverPolicy
  private(set) var tracker: MasterTracker
  /// How many events the tracker has handled. Nothing else changes it.
  private(set) var eventCount = 0
  /// Ports that the host cannot reach.
  var cutOff: Set<Int> = []
  /// For a control: the worker is not told about fences, so writes must be lost.
  var isFenceHidden = false
  /// The time until which nothing arrives on each of these connections.
  var clogged: [LinkID: Int64] = [:]
  /// The tracker's log events so far.
  private(set) var coverage = Coverage()
  /// Called if a promotion that was used early is abandoned, with the time of its first use.
  var onAbandoned: ((_ adoptedAt: Int64) -> Void)?
  private var adoptedAt: Int64 = 0
  private var nextTick: Int64 = 0
  private var nextWorkerTick: Int64 = 0
  private var pace = PollPace.stable
  /// The sentinels whose reply is due, and the polls that wait for such a reply.
  private var polled: Set<NodeAddress> = []
  private var polledNext: [NodeAddress: Bool] = [:]
  private var watched: [NodeAddress] = []
  private var subscribed: Set<NodeAddress> = []

  init(
    _ deployment: ModelDeployment, number: Int, seed: UInt64, policy: FailoverPolicy,
    _ change: (inout ProxyConfiguration) -> Void
  ) {
    (self.deployment, self.policy) = (deployment, policy)
    rig = Rig(change)
    rig.makeDeterministic(seed: seed ^ UInt64(number) << 56)
    var configuration = TrackerConfiguration(
      masterName: "sessions", seeds: deployment.sentinels.map(\.address))
    configuration.policy = policy
    configuration.fastFailoverDelayMilliseconds = Int64(number) * 15
    tracker = MasterTracker(configuration: configuration)
    for node in deployment.nodes { rig.masters[node.port] = node.server }
    rig.onReport = { [unowned self] report in after(0...1) { self.feed(.linkReported(report)) } }
    rig.isReachable = { [unowned self] port in
      self.deployment.node(at: port)?.isAlive == true && !cutOff.contains(port)
    }
  }

  var now: Int64 { deployment.now }
  /// Whether time must pass in short steps.
  var isBusy: Bool { pace == .failover || tracker.view.fence != nil || !tracker.view.isServing }

  func after(_ milliseconds: ClosedRange<Int64>, _ run: @escaping () -> Void) {
    deployment.after(milliseconds, run)
  }

  func tick() {
    if now >= nextTick {
      nextTick = .max
      feed(.tick)
    }
    if now >= nextWorkerTick {
      nextWorkerTick = now + (rig.worker.isRestless ? 20 : 100)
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
        deployment.note("\(text)")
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
      let node = deployment.node(at: port),
      node.server.role != "master", node.demotedMilliseconds < now - 300
    {
      deployment.complain("generation \(view.generation) is \(port), which is no master")
    }
    deployment.note(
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
      guard let sentinel = deployment.sentinel(at: address), sentinel.isAlive || sentinel.isHostLost
      else {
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

  // MARK: Subscriptions

  func receive(_ name: String, _ payload: String, from sentinel: ModelSentinel) {
    guard subscribed.contains(sentinel.address) else { return }
    after(0...2) { self.feed(.announced(sentinel: sentinel.address, name: name, payload: payload)) }
  }

  private func watch(_ addresses: [NodeAddress]) {
    let new = addresses.filter { !watched.contains($0) }
    watched = addresses
    subscribed.formIntersection(addresses)
    for address in new { subscribe(to: address, after: 0...5) }
  }

  func subscribe(to address: NodeAddress, after wait: ClosedRange<Int64>) {
    after(wait) {
      guard self.watched.contains(address), let sentinel = self.deployment.sentinel(at: address),
        sentinel.isAlive, self.subscribed.insert(address).inserted
      else { return }
      self.feed(.subscribed(address, id: sentinel.member.id))
    }
  }

  func subscriptionEnded(_ sentinel: ModelSentinel) {
    let address = sentinel.address
    guard subscribed.remove(address) != nil else { return }
    after(0...2) { self.feed(.subscriptionLost(address)) }
  }

  // MARK: The data path

  /// Lets the nodes execute some of the commands that the worker has sent.
  func sendRequests() {
    rig.endIteration()
    for (id, connection) in rig.sortedConnections where rig.connections[id] === connection {
      guard !cutOff.contains(connection.master.port), deployment.random.chance(80) else { continue }
      connection.run(limit: Int.random(in: 1...8, using: &deployment.random))
    }
  }

  func receiveReplies() {
    for (id, connection) in rig.sortedConnections where rig.connections[id] === connection {
      if connection.isGone {
        rig.drop(connection)
      } else if !connection.outbox.isEmpty, !cutOff.contains(connection.master.port),
        clogged[id, default: 0] <= now, deployment.random.chance(80)
      {
        let isWhole = deployment.random.chance(70)
        let limit = isWhole ? Int.max : Int.random(in: 1...30, using: &deployment.random)
        rig.deliver(id, connection, limit: limit)
      }
    }
    rig.endIteration()
  }
}
