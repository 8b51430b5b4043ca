// SPDX-License-Identifier: Apache-2.0

import CSystemd
import Glibc
import Synchronization
import Platform

/// The event log. ``post(_:)`` never blocks, because a dedicated thread does the writing.
///
/// If standard error is connected to the journal, events are sent there with all their fields.
/// Otherwise they are written to standard error as lines. When the queue is full, events are
/// dropped, and their number is logged once there is room.
package final class Journal: Sendable {
  private let queue: EventQueue
  private let minimumPriority: Atomic<Int>

  /// Starts the writer thread, which exits when the journal is deallocated.
  ///
  /// Events less severe than `minimumPriority` are ignored. At most `capacity` events are queued.
  package convenience init(
    minimumPriority: Priority = .info, format: LogFormat = .text, capacity: Int = 1024
  ) {
    let output = JournalOutput.detected(format)
    self.init(minimumPriority: minimumPriority, capacity: capacity) { output.write($0) }
  }

  init(
    minimumPriority: Priority, capacity: Int, write: @escaping @Sendable (JournalEvent) -> Void
  ) {
    self.minimumPriority = Atomic(minimumPriority.rawValue)
    let queue = EventQueue(capacity: capacity)
    self.queue = queue
    // If the thread cannot start, the queue fills up and later events are counted as dropped.
    try? DetachedThread.start { queue.drain(write) }
  }

  deinit { queue.close() }

  /// Ignores events less severe than `priority` from now on.
  package func setMinimumPriority(_ priority: Priority) {
    minimumPriority.store(priority.rawValue, ordering: .relaxed)
  }

  /// The total number of events dropped because the queue was full.
  package var droppedCount: Int { queue.droppedCount }

  /// Queues the event, or counts it as dropped. Safe to call from any thread.
  package func post(_ event: JournalEvent) {
    guard event.priority.rawValue <= minimumPriority.load(ordering: .relaxed) else { return }
    queue.post(event)
  }

  /// Waits until all events posted so far are written, typically before the process exits. Returns
  /// false on timeout.
  @discardableResult
  package func flush(timeoutMilliseconds: Int) -> Bool {
    queue.flush(timeoutMilliseconds: timeoutMilliseconds)
  }
}

/// A bounded queue with many producers and one consumer.
private final class EventQueue: Sendable {
  private struct State {
    var waiting: [JournalEvent] = []
    var dropped = 0
    /// The total numbers of queued and written events. They are equal when nothing is pending.
    var posted = 0
    var written = 0
    /// The total number of dropped events. Unlike `dropped`, it is never reset.
    var lost = 0
    var isClosed = false
  }

  private let capacity: Int
  private let state = Mutex(State())
  /// Wakes the writer thread.
  private let posts = Wakeup()
  /// Wakes a thread that is waiting in `flush`.
  private let progress = Wakeup()

  init(capacity: Int) { self.capacity = max(1, capacity) }

  var droppedCount: Int { state.withLock { $0.lost } }

  func post(_ event: JournalEvent) {
    let isFirst = state.withLock { state in
      guard state.waiting.count < capacity else {
        state.dropped += 1
        state.lost += 1
        return false
      }
      state.waiting.append(event)
      state.posted += 1
      return state.waiting.count == 1
    }
    if isFirst { posts.signal() }
  }

  func close() {
    state.withLock { $0.isClosed = true }
    posts.signal()
  }

  /// Writes until the queue is closed and empty.
  func drain(_ write: (JournalEvent) -> Void) {
    while true {
      let (batch, dropped, isClosed) = state.withLock { state in
        defer {
          state.waiting.removeAll()
          state.dropped = 0
        }
        return (state.waiting, state.dropped, state.isClosed)
      }
      for event in batch { write(event) }
      if dropped > 0 {
        write(
          JournalEvent(
            .eventsDropped, "\(dropped) log \(dropped == 1 ? "event" : "events") dropped",
            fields: [("EVENTS_DROPPED", "\(dropped)")]))
      }
      state.withLock { $0.written += batch.count }
      progress.signal()
      if isClosed, batch.isEmpty { return }
      if batch.isEmpty { posts.wait(timeoutMilliseconds: -1) }
    }
  }

  func flush(timeoutMilliseconds: Int) -> Bool {
    let target = state.withLock { $0.posted }
    let clock = ContinuousClock()
    let deadline = clock.now + .milliseconds(timeoutMilliseconds)
    while state.withLock({ $0.written < target }) {
      guard clock.now < deadline else { return false }
      // A concurrent flush may consume the signal, so use a short timeout.
      progress.wait(timeoutMilliseconds: 10)
    }
    return true
  }
}

/// Lets one thread wait for another without holding a lock. A signal sent before the wait is not
/// lost.
private final class Wakeup: Sendable {
  private let descriptor = eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))

  deinit { close(descriptor) }

  func signal() { _ = eventfd_write(descriptor, 1) }

  /// Waits for a signal. A timeout of -1 waits indefinitely.
  func wait(timeoutMilliseconds: CInt) {
    var waited = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    _ = poll(&waited, 1, timeoutMilliseconds)
    var count: eventfd_t = 0
    _ = eventfd_read(descriptor, &count)
  }
}
