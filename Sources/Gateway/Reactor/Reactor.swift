// SPDX-License-Identifier: Apache-2.0
import CLinux
import Dispatch
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import Threads

/// An event loop for a worker: one thread that waits for descriptors, timers and other threads'
/// tasks.
///
/// It is an `EventLoop` of NIO, so that futures and `NIOLoopBound` work with it, but it carries no
/// channels. The ``Poller`` and the thread's work are used on that thread alone.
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
    /// The descriptor was written to, or will be in a moment, and was not read since.
    var isWoken = false
    var isStopped = false
  }

  private let state = NIOLockedValueBox(State())
  private let wakeUp = eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))
  private let owner = NIOLockedValueBox<pthread_t?>(nil)

  /// Starts the thread. `body` runs on it, gets the poller, and makes the thread's work.
  static func start(
    named name: String, _ body: @escaping @Sendable (Reactor, Poller) -> any ReactorWork
  ) -> Reactor {
    let reactor = Reactor()
    do {
      try DetachedThread.start {
        _ = holdfast_name_thread(pthread_self(), name)
        // Otherwise the kernel may make pauses longer, prctl(2).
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
        // Tasks that came just before the end. None is taken after it.
        runTasks()
        return work.end()
      }
      let due = work.turn()
      let wait = min(due, next.map { ($0 - .now()).nanoseconds / 1_000_000 + 1 } ?? .max)
      poller.wait(milliseconds: hasTasks ? 0 : Int(max(0, wait))) { eventCount in
        work.woken(eventCount: eventCount)
        // A fence may have been raised meanwhile: replies that are read now must not pass it.
        runTasks()
      }
      // The output that these events have caused leaves in one go.
      _ = work.turn()
      if work.isGathering { Self.pause() }
    }
  }

  /// Long enough for many more requests to come, and short compared with the time of a request.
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

  /// Ends the thread once the queued tasks are done.
  func stop() {
    state.withLockedValue { $0.isStopped = true }
    wake()
  }

  // MARK: EventLoop

  var inEventLoop: Bool {
    owner.withLockedValue { $0.map { pthread_equal($0, pthread_self()) != 0 } ?? false }
  }

  /// After ``stop()`` tasks are dropped, and their futures never complete.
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

/// The work of a reactor's thread.
protocol ReactorWork {
  /// The wait for events is over. The watchers are told next; after a timeout there are no events.
  func woken(eventCount: Int)
  /// Does what is due and writes the gathered output. Returns in how many milliseconds it must be
  /// called again.
  func turn() -> Int64
  /// Whether many clients ask at the same time, but only a few in each turn. A pause lets their
  /// requests gather, and fewer writes are needed.
  var isGathering: Bool { get }
  /// The thread ends.
  func end()
}

/// Resets the descriptor by which other threads wake this thread.
private final class Alarm: Watcher {
  private let descriptor: CInt
  private let onReset: () -> Void

  init(descriptor: CInt, onReset: @escaping () -> Void) {
    self.descriptor = descriptor
    self.onReset = onReset
  }

  /// The thread looks for tasks after this. Whoever has one from now on must write again.
  func ready(_ events: Readiness) {
    var count: eventfd_t = 0
    _ = eventfd_read(descriptor, &count)
    onReset()
  }
}
