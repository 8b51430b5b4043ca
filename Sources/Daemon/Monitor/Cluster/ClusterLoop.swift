// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Feeds events to a `ClusterTracker` and performs its actions.
struct ClusterLoop: ControlLoop {
  struct Snapshot: StatusSource {
    fileprivate let tracker: ClusterTracker
    fileprivate let availability: Availability
    fileprivate let timelines: ShardTimelines

    var status: TrackerStatus {
      var status = tracker.status
      status.availability = availability
      status.seenMasters = timelines.seenMasters(tracker)
      return status
    }
  }

  /// A node's worker: at most one request is pending.
  private struct Node {
    let requests: AsyncStream<ClusterProbe>.Continuation
    var usedAt: Int64
  }

  private static let nodeIdleMilliseconds: Int64 = 60_000
  private static let stableTickMilliseconds: Int64 = 1000

  private let watch: ClusterWatch
  private let configuration: MonitorConfiguration
  private let group: any EventLoopGroup
  private let inbox: Inbox
  private let onTimeline: @Sendable (FailoverTimeline) -> Void
  private var timelines: ShardTimelines
  private var tracker: ClusterTracker
  private var availability = Availability()
  private var nodes: [NodeAddress: Node] = [:]
  private var holds: MasterHolds
  private var hostLoss: HostLossWorkers
  private var strayKeys = StrayKeySuspicion()

  init(
    watch: ClusterWatch, configuration: MonitorConfiguration, group: any EventLoopGroup,
    inbox: Inbox, onTimeline: @escaping @Sendable (FailoverTimeline) -> Void
  ) {
    self.watch = watch
    self.configuration = configuration
    self.group = group
    self.inbox = inbox
    self.onTimeline = onTimeline
    timelines = ShardTimelines(saved: configuration.savedMasters.filter { $0.slot != nil })
    holds = MasterHolds(configuration, group)
    hostLoss = HostLossWorkers(configuration, group, inbox)
    var settings = ClusterTracker.Configuration(seeds: watch.seeds)
    settings.identity = watch.identity
    // Hosts that saw the same failover must not poll in lockstep.
    settings.tickMilliseconds = Backoff.jittered(Self.stableTickMilliseconds)
    settings.rotationOffset = .random(in: 0 ... .max)
    settings.policy = configuration.policy
    settings.maintenanceSlot = HashSlot(key: MasterTracker.maintenanceKey.utf8).index
    tracker = ClusterTracker(configuration: settings)
    availability.update(tracker.overallView, nowMilliseconds: TopologyMonitor.nowMilliseconds)
  }

  var snapshot: Snapshot {
    Snapshot(tracker: tracker, availability: availability, timelines: timelines)
  }
  var views: [MasterView] { tracker.view.shards }
  var isFailingOver: Bool { false }
  var tickMilliseconds: Int64 { tracker.tickMilliseconds }

  mutating func process(_ items: [Inbox.Item], _ tasks: inout DiscardingTaskGroup) {
    for item in items {
      switch item {
      case .cluster(let event): handle(event, &tasks)
      case .event(.hostLoss(let event)): handle(.hostLoss(event), &tasks)
      case .event(.nodeSpeeds(let speeds)): handle(.nodeSpeeds(speeds), &tasks)
      case .clusterNote(let note): watch.onNote(note)
      case .switchoverRequested(let replica):
        timelines.switchoverRequested(at: replica, nowMilliseconds: TopologyMonitor.nowMilliseconds)
      // Only reports that concern all shards arrive this way.
      case .event(.linkReported(let report)): handle(.reported(.link(shard: 0, report)), &tasks)
      case .event(.tick):
        handle(.tick, &tasks)
        endIdleNodes()
      case .event, .note: break
      }
    }
    holds.update(tracker.holds)
    hostLoss.watch(tracker.view.shards.map(\.address), isUrgent: false, &tasks)
  }

  mutating func stalled(_ tasks: inout DiscardingTaskGroup) {
    let report = LinkReport(generation: 0, event: .stalled(isRepeated: false))
    handle(.reported(.link(shard: 0, report)), &tasks)
  }

  mutating func end() {
    for node in nodes.values { node.requests.finish() }
    nodes = [:]
    holds.update([])
    hostLoss.end()
  }

  private mutating func handle(_ event: ClusterEvent, _ tasks: inout DiscardingTaskGroup) {
    let now = TopologyMonitor.nowMilliseconds
    let earlier = tracker.confirmedIdentity
    let actions = tracker.handle(event, nowMilliseconds: now)
    if let identity = tracker.confirmedIdentity, identity != earlier { watch.onIdentity(identity) }
    let ended = timelines.update(tracker, actions: actions, nowMilliseconds: now)
    // Timelines precede the view, so that lost logouts are enforced before requests resume.
    for timeline in ended { onTimeline(timeline) }
    for action in actions {
      switch action {
      case .probe(let address, let probe): send(probe, to: address, now, &tasks)
      case .forceFailover(let request):
        let command = ForcedFailoverCommand(configuration: configuration, group: group)
        tasks.addTask { [inbox] in
          let outcome = await command.send(request)
          switch outcome {
          case .accepted: inbox.post(.cluster(.forceAccepted(request)))
          case .declined: break
          case .failed(let failure):
            let reason = "\(request.replica): \(failure)"
            inbox.post(.clusterNote(.failoverNotForced(request.master, reason: reason)))
          }
        }
      case .queryLink(let query): hostLoss.send(query, &tasks)
      case .publish(let view):
        watch.onView(timelines.numbered(view))
        availability.update(tracker.overallView, nowMilliseconds: now)
      case .note(let note): watch.onNote(note)
      }
    }
  }

  private mutating func send(
    _ probe: ClusterProbe, to address: NodeAddress, _ now: Int64,
    _ tasks: inout DiscardingTaskGroup
  ) {
    if nodes[address] == nil {
      let (requests, continuation) = AsyncStream<ClusterProbe>.makeStream(
        bufferingPolicy: .bufferingNewest(1))
      nodes[address] = Node(requests: continuation, usedAt: now)
      tasks.addTask { [configuration, group, inbox] in
        var worker = ClusterNodeWorker(address, configuration, group, inbox)
        await worker.run(requests)
      }
    }
    nodes[address]?.usedAt = now
    var probe = probe
    probe.searchesStrayKeys = strayKeys.update(tracker, at: now)
    nodes[address]?.requests.yield(probe)
    guard probe.checksName else { return }
    tasks.addTask { [configuration, group, inbox] in
      var worker = ClusterNodeWorker(address, configuration, group, inbox)
      guard case .answered(_, let reply) = await worker.survey() else { return }
      inbox.post(.cluster(.nameChecked(address, reply)))
    }
  }

  private mutating func endIdleNodes() {
    let now = TopologyMonitor.nowMilliseconds
    for (address, node) in nodes where now - node.usedAt > Self.nodeIdleMilliseconds {
      node.requests.finish()
      nodes[address] = nil
    }
  }
}
