// SPDX-License-Identifier: Apache-2.0
import CLinux
import Dispatch
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import Platform

/// A worker's event loop: one thread that waits for descriptors, timers and tasks from other
/// threads.
///
/// It conforms to NIO's `EventLoop` so that futures and `NIOLoopBound` work with it, but it hosts
/// no channels. The ``Poller`` and the `ReactorWork` are used only on its thread.
final class Reactor: EventLoop {
  private struct Timer {
    let id: UInt64
    let deadline: NIODeadline
    let run: @Sendable () -> Void
  }

  private struct State {
    var tasks: [@Sendable () -> Void] = []
    var timers: [Timer] = []
    var lastTimer: UInt64 = 0
    /// Whether the eventfd has been signaled, or is about to be, since it was last read.
    var isWoken = false
    var isStopped = false
  }

  private let state = NIOLockedValueBox(State())
  private let wakeUp = eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))
  private let owner = NIOLockedValueBox<pthread_t?>(nil)

  /// Starts the thread. `body` runs on it and creates the work that the loop drives.
  static func start(
    named name: String, _ body: @escaping @Sendable (Reactor, Poller) -> any ReactorWork
  ) -> Reactor {
    let reactor = Reactor()
    do {
      try DetachedThread.start {
        _ = holdfast_name_thread(pthread_self(), name)
        // The default timer slack would let the kernel lengthen short pauses; see prctl(2).
        _ = holdfast_set_timer_slack(29, 1)
        reactor.owner.withLockedValue { $0 = pthread_self() }
        let poller = Poller()
        reactor.run(poller, body(reactor, poller))
      }
    } catch {
      preconditionFailure("\(error)")
    }
    return reactor
  }

  private init() { precondition(wakeUp >= 0, "cannot create eventfd: out of file descriptors") }

  deinit { Glibc.close(wakeUp) }

  // MARK: The thread

  private func run(_ poller: Poller, _ work: any ReactorWork) {
    let alarm = Alarm(descriptor: wakeUp) { [state] in
      state.withLockedValue { $0.isWoken = false }
    }
    guard poller.add(wakeUp, alarm, .readable) != nil else { return }
    while true {
      let (timers, isStopped, next) = takeDue()
      for timer in timers { timer.run() }
      if isStopped {
        // Run the tasks queued just before the stop. No tasks are accepted after it.
        runTasks()
        return work.end()
      }
      let due = work.turn()
      let wait = min(due, next.map { ($0 - .now()).nanoseconds / 1_000_000 + 1 } ?? .max)
      poller.wait(milliseconds: hasTasks ? 0 : Int(max(0, wait))) { eventCount in
        work.woken(eventCount: eventCount)
        // Run tasks first: a write fence raised during the wait must apply to the replies read
        // next.
        runTasks()
      }
      // Flush the output from these events in one batch.
      _ = work.turn()
      if work.isGathering { Self.pause() }
    }
  }

  /// Long enough for many more requests to arrive, but short relative to a request's latency.
  private static let pauseNanoseconds = 100_000

  private static func pause() {
    var time = timespec(tv_sec: 0, tv_nsec: pauseNanoseconds)
    nanosleep(&time, nil)
  }

  private var hasTasks: Bool { state.withLockedValue { !$0.tasks.isEmpty } }

  private func runTasks() {
    let tasks = state.withLockedValue { state in
      let tasks = state.tasks
      if !tasks.isEmpty { state.tasks.removeAll(keepingCapacity: tasks.count <= 256) }
      return tasks
    }
    for task in tasks { task() }
  }

  private func takeDue() -> (timers: [Timer], isStopped: Bool, next: NIODeadline?) {
    let now = NIODeadline.now()
    return state.withLockedValue { state in
      guard !state.timers.isEmpty else { return ([], state.isStopped, nil) }
      let due = state.timers.filter { $0.deadline <= now }
      state.timers.removeAll { $0.deadline <= now }
      return (due, state.isStopped, state.timers.map(\.deadline).min())
    }
  }

  private func wake() {
    let isFirst = state.withLockedValue { state in
      defer { state.isWoken = true }
      return !state.isWoken
    }
    if isFirst { _ = eventfd_write(wakeUp, 1) }
  }

  /// Stops the thread once the queued tasks have run.
  func stop() {
    state.withLockedValue { $0.isStopped = true }
    wake()
  }

  // MARK: EventLoop

  var inEventLoop: Bool {
    owner.withLockedValue { $0.map { pthread_equal($0, pthread_self()) != 0 } ?? false }
  }

  /// After ``stop()``, tasks are dropped and their futures never complete.
  func execute(_ task: @escaping @Sendable () -> Void) {
    state.withLockedValue { if !$0.isStopped { $0.tasks.append(task) } }
    wake()
  }

  func submit<T>(_ task: @escaping @Sendable () throws -> T) -> EventLoopFuture<T> {
    let promise = makePromise(of: T.self)
    execute { promise.assumeIsolated().completeWith(Result { try task() }) }
    return promise.futureResult
  }

  @discardableResult
  func scheduleTask<T>(
    deadline: NIODeadline, _ task: @escaping @Sendable () throws -> T
  ) -> Scheduled<T> {
    let promise = makePromise(of: T.self)
    let id = state.withLockedValue { state in
      state.lastTimer += 1
      state.timers.append(
        Timer(id: state.lastTimer, deadline: deadline) {
          promise.assumeIsolated().completeWith(Result { try task() })
        })
      return state.lastTimer
    }
    wake()
    return Scheduled(promise: promise) { [weak self] in
      self?.state.withLockedValue { $0.timers.removeAll { $0.id == id } }
    }
  }

  @discardableResult
  func scheduleTask<T>(
    in delay: TimeAmount, _ task: @escaping @Sendable () throws -> T
  ) -> Scheduled<T> {
    scheduleTask(deadline: .now() + delay, task)
  }

  func shutdownGracefully(
    queue: DispatchQueue, _ callback: @escaping @Sendable ((any Error)?) -> Void
  ) {
    stop()
    queue.async { callback(nil) }
  }
}

/// The work that a reactor drives on its thread.
protocol ReactorWork {
  /// Called when the wait returns, before events are dispatched. `eventCount` is 0 after a timeout.
  func woken(eventCount: Int)
  /// Performs the work that is due and flushes buffered output. Returns the maximum number of
  /// milliseconds until the next call.
  func turn() -> Int64
  /// Whether many clients are active but each iteration sees only a few requests. A pause then lets
  /// requests accumulate, so fewer writes are needed.
  var isGathering: Bool { get }
  /// Called just before the thread exits.
  func end()
}

/// Resets the eventfd that other threads use to wake this thread.
private final class Alarm: Watcher {
  private let descriptor: CInt
  private let onReset: () -> Void

  init(descriptor: CInt, onReset: @escaping () -> Void) {
    self.descriptor = descriptor
    self.onReset = onReset
  }

  /// The thread checks for tasks after this call. Any task queued later must signal the eventfd
  /// again.
  func ready(_ events: Readiness) {
    var count: eventfd_t = 0
    _ = eventfd_read(descriptor, &count)
    onReset()
  }
}
