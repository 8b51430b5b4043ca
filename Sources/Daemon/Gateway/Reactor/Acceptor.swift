// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc

/// Accepts connections from a listening socket that several threads may share.
final class Acceptor: Watcher {
  /// The maximum number of connections accepted per event, so that a connection storm does not
  /// starve existing clients.
  private static let turnMax = 32

  let descriptor: CInt
  private let poller: Poller
  private let accepted: (CInt) -> Void
  private var place: Poller.Place?
  /// Whether accepting is paused for lack of descriptors or memory. It resumes on the next tick.
  private(set) var isPaused = false

  init(_ descriptor: CInt, poller: Poller, _ accepted: @escaping (CInt) -> Void) {
    self.descriptor = descriptor
    self.poller = poller
    self.accepted = accepted
    resume()
  }

  func ready(_ events: Readiness) {
    for _ in 0..<Self.turnMax {
      let client = holdfast_accept4(
        descriptor, nil, nil, CInt(SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue))
      guard client < 0 else {
        accepted(client)
        continue
      }
      switch errno {
      // The call was interrupted, or the client disconnected before it was accepted.
      case EINTR, ECONNABORTED: continue
      case EMFILE, ENFILE, ENOBUFS, ENOMEM: return pause()
      default: return
      }
    }
  }

  private func pause() {
    isPaused = true
    if let place { poller.remove(place, descriptor) }
    place = nil
  }

  func resume() {
    guard place == nil else { return }
    place = poller.add(descriptor, self, .readable, isShared: true)
    // If registration failed, the next tick retries it.
    isPaused = place == nil
  }

  /// Accepts the clients in the backlog and then stops. They would otherwise be lost when the
  /// socket is closed.
  ///
  /// - Parameter countMax: The maximum size of the backlog.
  func finish(countMax: Int) {
    stop()
    for _ in 0..<(countMax / Self.turnMax + 1) { ready(.readable) }
  }

  /// Stops accepting clients. The owner is responsible for closing the descriptor.
  func stop() {
    if let place { poller.remove(place, descriptor) }
    place = nil
    isPaused = false
  }
}
