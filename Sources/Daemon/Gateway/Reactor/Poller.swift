// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc

/// A descriptor's events, as reported by epoll(7).
struct Readiness: OptionSet {
  let rawValue: UInt32

  /// Data is available to read, or input has ended.
  static let readable = Readiness(rawValue: EPOLLIN.rawValue)
  /// The descriptor can accept more bytes.
  static let writable = Readiness(rawValue: EPOLLOUT.rawValue)
  /// Both directions are closed, or an error has occurred.
  static let over = Readiness(rawValue: EPOLLHUP.rawValue | EPOLLERR.rawValue)
}

/// An object that receives a descriptor's events.
protocol Watcher: AnyObject {
  /// Reads or writes as much as it can without blocking. Events are level-triggered, so they repeat
  /// while the descriptor remains ready.
  func ready(_ events: Readiness)
}

/// The descriptors of one thread, and their watchers.
final class Poller {
  /// A descriptor's registration. When an index is reused, the new watcher never receives events
  /// meant for the previous one.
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

  /// Registers a descriptor. Returns nil if the kernel refuses (out of memory, or too many
  /// watches).
  func add(
    _ descriptor: CInt, _ watcher: any Watcher, _ wanted: Readiness, isShared: Bool = false
  ) -> Place? {
    let index = free.popLast() ?? slots.count
    if index == slots.count { slots.append(Slot()) }
    slots[index].watcher = watcher
    slots[index].serial &+= 1
    // Without this flag, a new client would wake every thread waiting on the listening socket.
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

  /// Deregisters a descriptor. No further events are delivered for it.
  func remove(_ place: Place, _ descriptor: CInt) {
    _ = control(EPOLL_CTL_DEL, descriptor, place.index, 0)
    forget(place)
  }

  /// Deregisters a descriptor that is about to be closed, without a system call. The kernel removes
  /// a socket from epoll when its last descriptor is closed.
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

  /// Waits for events and dispatches them to the watchers. `woken` is called first, with the number
  /// of events.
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
