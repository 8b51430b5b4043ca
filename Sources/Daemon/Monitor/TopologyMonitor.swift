// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import Synchronization

/// The control plane: monitors the sentinels and the master, and publishes views to the workers.
///
/// The tracker makes all decisions, and the monitor performs its actions.
package final class TopologyMonitor: Sendable {
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  private let onView: @Sendable (MasterView) -> Void
  private let onNote: @Sendable (TrackerNote) -> Void
  private let onTimeline: @Sendable (FailoverTimeline) -> Void
  let inbox = Inbox()
  private let sampler: NodeSampler
  /// Answers a worker that asks for an up-to-date view.
  private let barrier: ReadBarrier
  private let turnContinuation: AsyncStream<Void>.Continuation
  /// Fires after the monitor has processed events: at least every 2.5 seconds, and at most twice a
  /// second. Supports one reader.
  package let turns: AsyncStream<Void>
  private let livenessChecks = Mutex<[@Sendable () -> Void]>([])
  private let lastSnapshot = Mutex<(any StatusSource)?>(nil)

  /// Creates a monitor, which does nothing until ``run()``. `group` must have one loop. The
  /// callbacks are called on that loop, in order, and must not block.
  package init(
    configuration: MonitorConfiguration,
    group: any EventLoopGroup,
    onView: @escaping @Sendable (MasterView) -> Void,
    onNote: @escaping @Sendable (TrackerNote) -> Void,
    onTimeline: @escaping @Sendable (FailoverTimeline) -> Void = { _ in }
  ) {
    (turns, turnContinuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    self.configuration = configuration
    self.group = group
    self.onView = onView
    self.onNote = onNote
    self.onTimeline = onTimeline
    sampler = NodeSampler(configuration, group, inbox)
    barrier = ReadBarrier(on: group.next()) { [inbox] in
      // This request does not concern a particular generation.
      inbox.post(.linkReported(LinkReport(generation: 0, event: .wasQuiet)))
    }
  }

  private static let notifyMilliseconds: Int64 = 500

  /// Watches until the task is cancelled, then closes every connection. Call once.
  package func run() async {
    let eventLoop = group.next()
    await withTaskExecutorPreference(LoopExecutor(eventLoop)) { await watch(on: eventLoop) }
  }

  private func watch(on eventLoop: any EventLoop) async {
    let intervals = PollIntervals(configuration.timings)
    let tracker: any Tracker
    switch configuration.mode {
    case .sentinels(let seeds, let masterName):
      tracker = configuration.sentinelTracker(seeds: seeds, masterName: masterName, intervals)
    case .fixed(let address): tracker = configuration.fixedTracker(address: address, intervals)
    case .cluster(let cluster):
      let loop = ClusterLoop(
        watch: cluster, configuration: configuration, group: group, inbox: inbox,
        onTimeline: onTimeline)
      return await drive(loop, on: eventLoop)
    }
    let loop = MonitorLoop(
      tracker: tracker, intervals: intervals, configuration: configuration, group: group,
      inbox: inbox, onView: onView, onNote: onNote, onTimeline: onTimeline)
    await drive(loop, on: eventLoop)
  }

  private func drive(_ initial: some ControlLoop, on eventLoop: any EventLoop) async {
    await withDiscardingTaskGroup { tasks in
      var clock = TickClock(loop: eventLoop, inbox: inbox)
      clock.arm(milliseconds: 0)
      var loop = initial
      let placements = AsyncStream<TrackerStatus>.makeStream(bufferingPolicy: .bufferingNewest(1))
      let restrictions = AsyncStream<TrackerStatus>.makeStream(bufferingPolicy: .bufferingNewest(1))
      tasks.addTask { await self.placeMasters(following: placements.stream) }
      tasks.addTask { await self.restrictSickSentinel(following: restrictions.stream) }
      var notifiedAt = Int64.min / 2
      for await _ in inbox.signals {
        if clock.lateMilliseconds > LinkEvent.stallMilliseconds { loop.stalled(&tasks) }
        let wasFailingOver = loop.isFailingOver
        loop.process(inbox.drain(), &tasks)
        clock.arm(milliseconds: loop.tickMilliseconds)
        let snapshot = loop.snapshot
        lastSnapshot.withLock { $0 = snapshot }
        answerChecks()
        // Hosts are busy during a failover, so readers are notified at a later tick. Most failovers
        // are over by then.
        let now = Self.nowMilliseconds
        if loop.isFailingOver, !wasFailingOver { notifiedAt = now }
        if now - notifiedAt >= Self.notifyMilliseconds {
          notifiedAt = now
          sampler.watch(loop.views, &tasks)
          turnContinuation.yield()
          if configuration.policy.avoidsSlowNodes || configuration.policy.spreadsMasters {
            let current = status
            placements.continuation.yield(current)
            restrictions.continuation.yield(current)
          }
        }
      }
      turnContinuation.finish()
      clock.stop()
      loop.end()
      tasks.cancelAll()
    }
  }

  /// Reports what a worker observed on a link. Callable from any thread; never blocks.
  package func report(_ report: LinkReport) {
    // Trackers ignore this event, and every link sends it after each failover.
    guard report.event != .ready else { return }
    guard report.event == .wasQuiet else { return inbox.post(.linkReported(report)) }
    barrier.raise()
  }

  /// Reports what a worker observed in a cluster. Callable from any thread; never blocks.
  package func report(_ report: ClusterReport) {
    guard case .link(_, let link) = report else { return inbox.post(.cluster(.reported(report))) }
    switch link.event {
    // These do not depend on the shard, so the reports for all shards are merged.
    case .ready, .wasQuiet, .stalled: self.report(LinkReport(generation: 0, event: link.event))
    default: inbox.post(.cluster(.reported(report)))
    }
  }

  /// Applies a new `failover.waitMilliseconds`, which affects when failover counts as impossible.
  package func reconfigure(waitMilliseconds: Int64) {
    inbox.post(.waitChanged(milliseconds: waitMilliseconds))
  }

  /// The monotonic clock for all times in views and reports. The workers use the same clock.
  package static var nowMilliseconds: Int64 {
    Int64(NIODeadline.now().uptimeNanoseconds / 1_000_000)
  }

  /// The tracker's current status.
  package var status: TrackerStatus {
    var status = lastSnapshot.withLock { $0 }?.status ?? initialStatus
    status.layout?.slowNodes = nodeSpeeds.slow.sorted { $0.description < $1.description }
    return status
  }

  /// The status before the loop's first iteration. Only a fixed address has no layout.
  private var initialStatus: TrackerStatus {
    var status = TrackerStatus()
    if case .fixed = configuration.mode { return status }
    status.layout = ServerLayout(
      isCluster: configuration.cluster != nil, voters: .init(ready: [], knownCount: 0), shards: [])
    return status
  }

  package var nodeSpeeds: NodeSpeeds { sampler.speeds }

  /// Samples all nodes frequently for the next 15 seconds, even if this host is idle.
  package func requestNodeSpeeds() { sampler.request() }

  /// Calls `answered` in the loop's next iteration, and never if the loop hangs.
  package func checkLiveness(_ answered: @escaping @Sendable () -> Void) {
    // Checks must not pile up if the loop hangs.
    livenessChecks.withLock { if $0.count < 16 { $0.append(answered) } }
    inbox.wakeUp()
  }

  private func answerChecks() {
    let waiting = livenessChecks.withLock { livenessChecks in
      defer { livenessChecks = [] }
      return livenessChecks
    }
    for answered in waiting { answered() }
  }
}

/// Posts ticks to the monitor. They are rare while everything is healthy, so an idle daemon sleeps.
private struct TickClock {
  private let loop: any EventLoop
  private let inbox: Inbox
  private var due = NIODeadline.distantPast
  private var timer: Scheduled<Void>?

  init(loop: any EventLoop, inbox: Inbox) {
    self.loop = loop
    self.inbox = inbox
  }

  /// Ensures that the next tick comes within this time. A tick that is already due is not canceled.
  mutating func arm(milliseconds: Int64) {
    let now = NIODeadline.now()
    let wanted = now + .milliseconds(milliseconds)
    guard due <= now || due > wanted else { return }
    if due > now { timer?.cancel() }
    due = wanted
    timer = loop.scheduleTask(deadline: wanted) { [inbox] in inbox.post(.tick) }
  }

  /// How long the next tick is overdue.
  var lateMilliseconds: Int64 {
    guard due != .distantPast else { return 0 }
    return (NIODeadline.now() - due).nanoseconds / 1_000_000
  }

  func stop() { timer?.cancel() }
}
