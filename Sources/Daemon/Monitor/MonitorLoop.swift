// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore

/// Feeds events to the tracker and performs its actions. Only the monitor's task uses it.
struct MonitorLoop: ControlLoop {
  /// A sentinel's worker: at most one request is pending.
  private struct Sentinel {
    let requests: AsyncStream<SentinelWorker.Poll>.Continuation
    let subscription: SubscriptionCheck
    /// The poll that the current batch of events has requested.
    var wanted: SentinelWorker.Poll?
  }

  /// A node's worker: at most one request is pending.
  private struct Node {
    let requests: AsyncStream<Void>.Continuation
    let startedAt: Int64
    var usedAt: Int64
  }

  private static let nodeIdleMilliseconds: Int64 = 60_000
  /// The minimum time between connections to an address that leads to the wrong Redis.
  private static let redialMilliseconds: Int64 = 1000

  private let configuration: MonitorConfiguration
  private let group: any EventLoopGroup
  private let inbox: Inbox
  private let onView: @Sendable (MasterView) -> Void
  private let onNote: @Sendable (TrackerNote) -> Void
  private let onTimeline: @Sendable (FailoverTimeline) -> Void
  private var tracker: any Tracker
  private var availability = Availability()
  private var sentinels: [NodeAddress: Sentinel] = [:]
  private var nodes: [NodeAddress: Node] = [:]
  private var listed: ListedNames
  private var holds: MasterHolds
  private var hostLoss: HostLossWorkers
  private var pace = PollPace.urgent
  private let stableTickMilliseconds: Int64

  init(
    tracker: any Tracker, intervals: PollIntervals,
    configuration: MonitorConfiguration, group: any EventLoopGroup, inbox: Inbox,
    onView: @escaping @Sendable (MasterView) -> Void,
    onNote: @escaping @Sendable (TrackerNote) -> Void,
    onTimeline: @escaping @Sendable (FailoverTimeline) -> Void
  ) {
    self.configuration = configuration
    self.group = group
    self.inbox = inbox
    self.onView = onView
    self.onNote = onNote
    self.onTimeline = onTimeline
    listed = ListedNames(configuration.names)
    holds = MasterHolds(configuration, group)
    hostLoss = HostLossWorkers(configuration, group, inbox)
    self.tracker = tracker
    stableTickMilliseconds = intervals.tickMilliseconds
  }

  /// A copy of the tracker. Building the status costs more than the copy, so it happens on demand.
  struct Snapshot: StatusSource {
    fileprivate let tracker: any Tracker
    fileprivate let availability: Availability

    var status: TrackerStatus {
      var status = tracker.status
      status.availability = availability
      return status
    }
  }

  var snapshot: Snapshot { Snapshot(tracker: tracker, availability: availability) }

  var views: [MasterView] { [tracker.view] }
  var isFailingOver: Bool { pace == .failover }

  /// The time until the next tick.
  var tickMilliseconds: Int64 {
    switch pace {
    case .stable: stableTickMilliseconds
    case .urgent, .failover: PollPace.busyTickMilliseconds
    }
  }

  /// Processes a batch. Sentinels announce several steps together, and one poll covers them all.
  mutating func process(_ items: [Inbox.Item], _ tasks: inout DiscardingTaskGroup) {
    for item in items { process(item, &tasks) }
    for (address, sentinel) in sentinels {
      guard let poll = sentinel.wanted else { continue }
      sentinel.requests.yield(poll)
      sentinels[address]?.wanted = nil
    }
    holds.update(tracker.hold.map { [$0] } ?? [])
    hostLoss.watch([tracker.view.address], isUrgent: pace != .stable, &tasks)
  }

  private mutating func process(_ item: Inbox.Item, _ tasks: inout DiscardingTaskGroup) {
    let now = TopologyMonitor.nowMilliseconds
    switch item {
    case .note(let note): onNote(note)
    case .event(.failoverAccepted) where !configuration.policy.repointsReplicas: break
    case .cluster, .clusterNote, .switchoverRequested: break
    case .event(let event):
      if case .sentinelPolled(let poll) = event, sentinels[poll.address] != nil {
        listed.update(from: poll)
      }
      handle(event, now, &tasks)
      if event == .tick { onTick(now) }
    }
  }

  /// Reports a stall of this process. The next items in the inbox may predate it.
  mutating func stalled(_ tasks: inout DiscardingTaskGroup) {
    let report = LinkReport(
      generation: tracker.view.generation, event: .stalled(isRepeated: false))
    process([.event(.linkReported(report))], &tasks)
  }

  /// Stops all workers, which close their connections.
  mutating func end() {
    for worker in sentinels.values { worker.requests.finish() }
    sentinels = [:]
    endNodes()
    holds.update([])
    hostLoss.end()
  }

  private mutating func endNodes() {
    for worker in nodes.values { worker.requests.finish() }
    nodes = [:]
  }

  private mutating func handle(
    _ event: TrackerEvent, _ now: Int64, _ tasks: inout DiscardingTaskGroup
  ) {
    let actions = tracker.handle(event, nowMilliseconds: now)
    // Timelines precede the view, so that lost logouts are enforced before requests resume.
    for case .timeline(let timeline) in actions { onTimeline(timeline) }
    for action in actions { perform(action, now, &tasks) }
  }

  private mutating func perform(
    _ action: TrackerAction, _ now: Int64, _ tasks: inout DiscardingTaskGroup
  ) {
    switch action {
    case .probe(let address, let isForeign): probe(address, isForeign: isForeign, now, &tasks)
    case .pollSentinel(let address, let withLists):
      let withLists = withLists || sentinels[address]?.wanted?.withLists == true
      sentinels[address]?.wanted = SentinelWorker.Poll(withLists: withLists)
    case .failOver(let sentinel, let id, let master, let pause):
      let command = FailoverCommand(configuration: configuration, group: group, inbox: inbox)
      let needed = pause?.ifNeeded(areWritesReplicated: configuration.areWritesReplicated())
      tasks.addTask { await command.run(at: sentinel, id: id, from: master, pause: needed) }
    case .repoint(let repointing): repoint(repointing, &tasks)
    case .queryLink(let query): hostLoss.send(query, &tasks)
    case .setPace(let pace): self.pace = pace
    case .publish(let view):
      availability.update(view, nowMilliseconds: now)
      onView(view)
    case .note(let note): onNote(note)
    case .timeline: break
    case .watchSentinels(let addresses): watch(addresses, &tasks)
    }
  }

  // MARK: Sentinels

  private mutating func watch(
    _ addresses: [NodeAddress], _ tasks: inout DiscardingTaskGroup
  ) {
    guard case .sentinels(_, let masterName) = configuration.mode else { return }
    let wanted = Set(addresses)
    for (address, worker) in sentinels where !wanted.contains(address) {
      worker.requests.finish()
      sentinels[address] = nil
      listed.forget(address)
    }
    for address in addresses where sentinels[address] == nil {
      let (requests, continuation) = AsyncStream<SentinelWorker.Poll>.makeStream(
        bufferingPolicy: .bufferingNewest(1))
      let subscription = SubscriptionCheck()
      sentinels[address] = Sentinel(requests: continuation, subscription: subscription)
      let worker = SentinelWorker(
        address: address, masterName: masterName, configuration: configuration, group: group,
        inbox: inbox, requests: requests, subscription: subscription)
      tasks.addTask { await worker.run() }
    }
  }

  // MARK: Nodes

  private mutating func probe(
    _ address: NodeAddress, isForeign: Bool, _ now: Int64, _ tasks: inout DiscardingTaskGroup
  ) {
    if isForeign, let node = nodes[address], now - node.startedAt >= Self.redialMilliseconds {
      // The address may lead to the right process by now, and only a new connection finds out.
      node.requests.finish()
      nodes[address] = nil
    }
    if nodes[address] == nil {
      let (requests, continuation) = AsyncStream<Void>.makeStream(
        bufferingPolicy: .bufferingNewest(1))
      nodes[address] = Node(requests: continuation, startedAt: now, usedAt: now)
      let worker = NodeWorker(
        address: address, knownRunID: tracker.view.address == address ? tracker.view.runID : nil,
        configuration: configuration, group: group, inbox: inbox,
        requests: requests)
      tasks.addTask { await worker.run() }
    }
    nodes[address]?.usedAt = now
    nodes[address]?.requests.yield()
  }

  private func repoint(_ repointing: Repointing, _ tasks: inout DiscardingTaskGroup) {
    let command = RepointCommand(configuration: configuration, group: group)
    tasks.addTask { [onRepointed = configuration.onRepointed] in
      if let result = await command.run(repointing) { onRepointed(result) }
    }
  }

  private mutating func onTick(_ now: Int64) {
    listed.refresh(now)
    for worker in sentinels.values { worker.subscription.check(configuration.timings) }
    for (address, worker) in nodes where now - worker.usedAt > Self.nodeIdleMilliseconds {
      worker.requests.finish()
      nodes[address] = nil
    }
  }
}
