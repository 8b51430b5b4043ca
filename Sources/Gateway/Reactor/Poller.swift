// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc

/// What happened to a descriptor, as epoll(7) tells it.
struct Readiness: OptionSet {
  let rawValue: UInt32

  /// There is something to read, or input has ended.
  static let readable = Readiness(rawValue: EPOLLIN.rawValue)
  /// The descriptor takes bytes.
  static let writable = Readiness(rawValue: EPOLLOUT.rawValue)
  /// Both directions have ended, or the descriptor has failed.
  static let over = Readiness(rawValue: EPOLLHUP.rawValue | EPOLLERR.rawValue)
}

/// An object that is told of a descriptor's events.
protocol Watcher: AnyObject {
  /// Reads or writes what is possible without waiting. Events are level-triggered: they come again
  /// while something is left.
  func ready(_ events: Readiness)
}

/// The descriptors of one thread, and their watchers.
final class Poller {
  /// A descriptor's slot. A new owner of the slot never gets events of the former one.
  struct Place {
    fileprivate let index: Int
  }

  private struct Slot {
    var watcher: (any Watcher)?
    var serial: UInt32 = 0
  }

  private static let eventsMax = 256

  private let epoll: CInt
  private var slots: [Slot] = []
  private var free: [Int] = []
  private var events = [epoll_event](repeating: epoll_event(), count: Poller.eventsMax)

  init() {
    epoll = epoll_create1(CInt(EPOLL_CLOEXEC))
    precondition(epoll >= 0, "cannot create epoll: out of file descriptors")
  }

  deinit { close(epoll) }

  /// Watches a descriptor. Nil where the system does not allow it (no memory, or too many watches).
  func add(
    _ descriptor: CInt, _ watcher: any Watcher, _ wanted: Readiness, isShared: Bool = false
  ) -> Place? {
    let index = free.popLast() ?? slots.count
    if index == slots.count { slots.append(Slot()) }
    slots[index].watcher = watcher
    slots[index].serial &+= 1
    // Otherwise a new client would wake every thread that waits for the same listening socket.
    let exclusive = isShared ? EPOLLEXCLUSIVE.rawValue : 0
    guard control(EPOLL_CTL_ADD, descriptor, index, wanted.rawValue | exclusive) else {
      slots[index].watcher = nil
      free.append(index)
      return nil
    }
    return Place(index: index)
  }

  func change(_ place: Place, _ descriptor: CInt, _ wanted: Readiness) {
    _ = control(EPOLL_CTL_MOD, descriptor, place.index, wanted.rawValue)
  }

  /// Ends a watch. No more events come.
  func remove(_ place: Place, _ descriptor: CInt) {
    _ = control(EPOLL_CTL_DEL, descriptor, place.index, 0)
    forget(place)
  }

  /// Ends the watch of a descriptor that is closed next. The system forgets a socket by itself when
  /// its last descriptor is closed.
  func forget(_ place: Place) {
    slots[place.index].watcher = nil
    free.append(place.index)
  }

  private func control(
    _ operation: CInt, _ descriptor: CInt, _ index: Int, _ wanted: UInt32
  ) -> Bool {
    var event = epoll_event()
    event.events = wanted
    event.data.u64 = UInt64(slots[index].serial) << 32 | UInt64(index)
    return epoll_ctl(epoll, operation, descriptor, &event) == 0
  }

  /// Waits for events and tells the watchers. Before that, `woken` is called with the number of
  /// events.
  func wait(milliseconds: Int, _ woken: (Int) -> Void) {
    let count = events.withUnsafeMutableBufferPointer {
      epoll_wait(epoll, $0.baseAddress, CInt($0.count), CInt(clamping: milliseconds))
    }
    woken(Int(count))
    guard count > 0 else { return }
    for number in 0..<Int(count) {
      let event = events[number]
      let index = Int(event.data.u64 & 0xffff_ffff)
      let slot = slots[index]
      guard slot.serial == UInt32(event.data.u64 >> 32) else { continue }
      slot.watcher?.ready(Readiness(rawValue: event.events))
    }
  }
}
