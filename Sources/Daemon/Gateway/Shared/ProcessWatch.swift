// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

/// Uses pidfd_open(2) to detect when a client process exits, regardless of what happens to its
/// connections.
///
/// Each running process that has connected uses one descriptor.
final class ProcessWatch: Sendable {
  private struct Watched {
    let key: UInt64
    let descriptor: CInt
    /// When the process was last seen alive.
    var aliveNanoseconds: UInt64 = 0
  }

  /// How long a liveness check stays valid. A pid is not reused this quickly, and an exit is
  /// detected within this time.
  private static let freshNanoseconds: UInt64 = 1_000_000

  private struct State {
    var byPID: [pid_t: Watched] = [:]
    var pids: [UInt64: pid_t] = [:]
    var replaced: [UInt64: CInt] = [:]
    var lastKey: UInt64 = 0
    /// Whether the descriptors are closed or about to be, in which case their numbers may be
    /// reused.
    var isStopped = false
  }

  private let state = NIOLockedValueBox(State())
  private let epoll: CInt
  private let wakeUp: CInt
  private let countMax: Int
  private let reserve: DescriptorReserve?
  private let onExit: @Sendable (UInt64) -> Void
  private let thread = NIOThreadPool(numberOfThreads: 1)

  /// The key of the wake-up descriptor. It is never assigned to a process.
  private static let stop: UInt64 = 0

  /// `onExit` is called on the watcher's thread with the key of each process that exits.
  init(
    countMax: Int, reserve: DescriptorReserve? = nil, onExit: @escaping @Sendable (UInt64) -> Void
  ) {
    self.countMax = countMax
    self.reserve = reserve
    self.onExit = onExit
    epoll = epoll_create1(CInt(EPOLL_CLOEXEC))
    wakeUp = eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))
    add(wakeUp, Self.stop)
    thread.start()
    thread.submit { _ in self.run() }
  }

  /// Returns a key that identifies the process for its lifetime. Returns nil if the process is in
  /// another pid namespace (pid 0) or has exited, if too many processes are being watched, or if
  /// descriptors are short.
  func key(of pid: pid_t) -> UInt64? {
    guard pid > 0 else { return nil }
    return state.withLockedValue { state in
      guard !state.isStopped else { return nil }
      if let known = state.byPID[pid] {
        let now = NIODeadline.now().uptimeNanoseconds
        if now - known.aliveNanoseconds < Self.freshNanoseconds { return known.key }
        if Self.isAlive(known.descriptor) {
          state.byPID[pid]?.aliveNanoseconds = now
          return known.key
        }
        // The pid was reused before the original process's exit was detected.
        state.replaced[known.key] = known.descriptor
        state.byPID[pid] = nil
      }
      guard state.pids.count < countMax else { return nil }
      let descriptor = holdfast_open_process(pid, 0)
      guard descriptor >= 0 else { return nil }
      state.lastKey += 1
      let key = state.lastKey
      guard reserve?.contains(descriptor) != true, add(descriptor, key) else {
        close(descriptor)
        return nil
      }
      state.byPID[pid] = Watched(key: key, descriptor: descriptor)
      state.pids[key] = pid
      return key
    }
  }

  /// Returns the pid for a key, or nil if the process has exited.
  func pid(of key: UInt64) -> pid_t? { state.withLockedValue { $0.pids[key] } }

  /// Stops the thread and closes all descriptors. A second call does nothing.
  func stop() {
    state.withLockedValue { state in
      guard !state.isStopped else { return }
      state.isStopped = true
      eventfd_write(wakeUp, 1)
    }
  }

  @discardableResult private func add(_ descriptor: CInt, _ key: UInt64) -> Bool {
    var event = epoll_event()
    event.events = EPOLLIN.rawValue
    event.data.u64 = key
    return epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event) == 0
  }

  private func run() {
    var events = [epoll_event](repeating: epoll_event(), count: 64)
    while true {
      let count = epoll_wait(epoll, &events, CInt(events.count), -1)
      guard count > 0 || errno == EINTR else { return }
      for event in events.prefix(Int(max(count, 0))) {
        guard event.data.u64 != Self.stop else { return end() }
        if forget(event.data.u64) { onExit(event.data.u64) }
      }
    }
  }

  /// Returns false if the exit was already handled. epoll can report it again, because a child
  /// process that is being spawned briefly holds copies of all descriptors.
  private func forget(_ key: UInt64) -> Bool {
    state.withLockedValue { state in
      guard let pid = state.pids.removeValue(forKey: key) else { return false }
      if let descriptor = state.replaced.removeValue(forKey: key) {
        close(descriptor)
      } else if let watched = state.byPID[pid], watched.key == key {
        state.byPID[pid] = nil
        close(watched.descriptor)
      }
      return true
    }
  }

  private func end() {
    state.withLockedValue { state in
      for watched in state.byPID.values { close(watched.descriptor) }
      for descriptor in state.replaced.values { close(descriptor) }
      state = State(isStopped: true)
    }
    close(epoll)
    close(wakeUp)
    thread.shutdownGracefully { _ in }
  }

  /// A pidfd becomes readable when its process exits.
  private static func isAlive(_ descriptor: CInt) -> Bool {
    var asked = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    return poll(&asked, 1, 0) == 0
  }
}
