// SPDX-License-Identifier: Apache-2.0

public import Failover
public import NIOCore
import Synchronization

/// The control plane: watches the sentinels and the master, and tells the shards.
///
/// The tracker decides everything; the monitor carries its actions out.
public final class SentinelMonitor: Sendable {
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  private let onView: @Sendable (MasterView) -> Void
  private let onNote: @Sendable (TrackerNote) -> Void
  private let onTimeline: @Sendable (FailoverTimeline) -> Void
  private let inbox = Inbox()
  /// Answers a shard that asks for all that sentinels have said by now.
  private let barrier: ReadBarrier
  private let turn: AsyncStream<Void>.Continuation
  /// Fires when the monitor has looked at what came in: every 2.5 seconds at least, and twice a
  /// second at most. For one reader.
  public let turns: AsyncStream<Void>
  private let livenessChecks = Mutex<[@Sendable () -> Void]>([])
  private let lastKnown = Mutex<MonitorLoop.Knowledge?>(nil)

  /// Makes a monitor; nothing happens before `run`. `group` has one loop. `onView`, `onNote` and
  /// `onTimeline` (each change of a failover's record) are called on that loop, in order, and must
  /// not block.
  public init(
    configuration: MonitorConfiguration,
    group: any EventLoopGroup,
    onView: @escaping @Sendable (MasterView) -> Void,
    onNote: @escaping @Sendable (TrackerNote) -> Void,
    onTimeline: @escaping @Sendable (FailoverTimeline) -> Void = { _ in }
  ) {
    (turns, turn) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    self.configuration = configuration
    self.group = group
    self.onView = onView
    self.onNote = onNote
    self.onTimeline = onTimeline
    barrier = ReadBarrier(on: group.next()) { [inbox] in
      // The question is not about a generation.
      inbox.post(.linkReported(LinkReport(generation: 0, event: .wasQuiet)))
    }
  }

  private static let toldMilliseconds: Int64 = 500

  /// Watches until the task is cancelled, then closes every connection. Call once.
  public func run() async {
    let eventLoop = group.next()
    await withTaskExecutorPreference(LoopExecutor(eventLoop)) { await watch(on: eventLoop) }
  }

  private func watch(on eventLoop: any EventLoop) async {
    await withDiscardingTaskGroup { tasks in
      var clock = TickClock(loop: eventLoop, inbox: inbox)
      clock.arm(milliseconds: 0)
      var loop = MonitorLoop(
        configuration: configuration, group: group, inbox: inbox, onView: onView, onNote: onNote,
        onTimeline: onTimeline)
      var toldAt = Int64.min / 2
      for await _ in inbox.signals {
        if clock.lateMilliseconds > LinkEvent.standstillMilliseconds { loop.stoodStill(&tasks) }
        let wasFailingOver = loop.isFailingOver
        loop.process(inbox.drain(), &tasks)
        clock.arm(milliseconds: loop.tickMilliseconds)
        let knowledge = loop.knowledge
        lastKnown.withLock { $0 = knowledge }
        answerChecks()
        // In a failover much comes in, and each host has much to do. What is left out is told at
        // a later tick: most failovers are over by then.
        let now = Self.nowMilliseconds
        if loop.isFailingOver, !wasFailingOver { toldAt = now }
        if now - toldAt >= Self.toldMilliseconds {
          toldAt = now
          turn.yield()
        }
      }
      turn.finish()
      clock.stop()
      loop.end()
      tasks.cancelAll()
    }
  }

  /// Takes what a shard saw on a link. Callable from any thread; never blocks.
  public func report(_ report: LinkReport) {
    // No tracker learns from it, and every new master brings one for each link.
    guard report.event != .ready else { return }
    guard report.event == .wasQuiet else { return inbox.post(.linkReported(report)) }
    barrier.raise()
  }

  /// Takes another `failover.waitMilliseconds`: how long requests wait decides when a failover is
  /// hopeless.
  public func reconfigure(waitMilliseconds: Int64) {
    inbox.post(.waitChanged(milliseconds: waitMilliseconds))
  }

  /// The clock of all times in views and reports. The shards use the same one, so that their times
  /// can be compared with the monitor's.
  public static var nowMilliseconds: Int64 {
    Int64(NIODeadline.now().uptimeNanoseconds / 1_000_000)
  }

  /// What is known now.
  public var status: TrackerStatus { lastKnown.withLock { $0 }?.status ?? TrackerStatus() }

  /// Calls `answered` at the loop's next turn. A loop that hangs never calls it.
  public func checkLiveness(_ answered: @escaping @Sendable () -> Void) {
    // Checks must not pile up where the loop hangs.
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

/// Tells the monitor that time has passed. While nothing goes on that is seldom, so that an idle
/// daemon sleeps.
private struct TickClock {
  private let loop: any EventLoop
  private let inbox: Inbox
  private var due = NIODeadline.distantPast
  private var timer: Scheduled<Void>?

  init(loop: any EventLoop, inbox: Inbox) {
    self.loop = loop
    self.inbox = inbox
  }

  /// Makes the next tick come within this time. A tick that is due already is on its way.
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
