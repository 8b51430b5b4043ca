// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc

/// The owner of a ``StreamSocket``, which receives its data and events.
protocol StreamOwner: AnyObject {
  /// Called with received bytes, which are valid only during the call.
  func received(_ bytes: UnsafeRawBufferPointer)
  /// Signals backpressure: whether the owner can resume writing or should pause.
  func writable(_ isWritable: Bool)
  /// Called after a flush of buffered output. `left` bytes remain buffered.
  func sent(left: Int)
  /// Called when the peer has stopped sending. If `isOver` is true, it has also stopped reading,
  /// and the owner must close the socket. Such a call may follow one in which `isOver` was false.
  func ended(isOver: Bool)
}

/// A connected, non-blocking stream socket. Bytes that the kernel does not accept immediately are
/// buffered and sent later.
final class StreamSocket: Watcher {
  /// Watermarks for buffered output. The owner should stop writing above `high`, and can resume
  /// below `low`.
  struct Marks {
    let high: Int
    let low: Int
  }

  /// The maximum size of one read. All sockets on a thread share one read buffer.
  static let readBytesMax = 64 << 10

  /// The maximum size of one write, so that a large reply does not delay the thread's other
  /// sockets.
  private static let writeBytesMax = 128 << 10

  let descriptor: CInt
  private let poller: Poller
  private let buffer: UnsafeMutableRawBufferPointer
  private let marks: Marks
  /// Nil once the socket is closed.
  private var owner: (any StreamOwner)?
  private var place: Poller.Place?
  private var pending = UnsentBytes()
  private var isReading = true
  private var isAboveMark = false
  /// Whether the owner is waiting to write bytes that the kernel did not accept.
  private var isWaitedFor = false
  private var hasEnded = false
  private var wasReset = false

  /// Takes ownership of a connected, non-blocking descriptor. If the descriptor cannot be
  /// registered with the poller, closes it and returns nil.
  init?(
    _ descriptor: CInt, poller: Poller, buffer: UnsafeMutableRawBufferPointer, marks: Marks,
    owner: any StreamOwner
  ) {
    self.descriptor = descriptor
    self.poller = poller
    self.buffer = buffer
    self.marks = marks
    self.owner = owner
    place = poller.add(descriptor, self, .readable)
    guard place != nil else {
      Glibc.close(descriptor)
      return nil
    }
  }

  var isOpen: Bool { place != nil }
  var isSettled: Bool { pending.isEmpty }
  /// Whether the peer is known not to have read everything that was written: either the kernel
  /// reported a connection reset, or output is still buffered.
  var hasUnread: Bool { wasReset || !isSettled }
  /// The number of buffered bytes that the kernel has not accepted yet.
  var unsentCount: Int { pending.count }

  func ready(_ events: Readiness) {
    if events.contains(.writable) {
      flush()
      notifyWritable()
    }
    guard !events.isDisjoint(with: [.readable, .over]) else { return }
    let isOver = !events.isDisjoint(with: .over)
    if isReading {
      read(isOver: isOver)
    } else if isOver {
      // The peer can no longer read replies, so there is no point in reading its remaining
      // requests.
      wasReset = wasReset || pendingError() == ECONNRESET
      end(isOver: true)
    }
  }

  private func read(isOver: Bool) {
    guard isOpen else { return }
    let count = recv(descriptor, buffer.baseAddress, buffer.count, 0)
    if count > 0 {
      owner?.received(UnsafeRawBufferPointer(rebasing: buffer[..<count]))
    } else if count == 0 {
      end(isOver: isOver)
    } else if errno != EAGAIN && errno != EINTR {
      wasReset = wasReset || errno == ECONNRESET
      end(isOver: true)
    }
  }

  private func pendingError() -> CInt {
    var code: CInt = 0
    var size = socklen_t(MemoryLayout<CInt>.size)
    return getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size) == 0 ? code : errno
  }

  /// Stops reading and notifies the owner that input has ended.
  private func end(isOver: Bool) {
    guard isOpen, isOver || !hasEnded else { return }
    hasEnded = true
    isReading = false
    owner?.ended(isOver: isOver)
    updateInterest()
  }

  /// Sends as much as the kernel accepts immediately, and buffers the rest.
  func write(_ bytes: UnsafeRawBufferPointer) {
    let sent = send(bytes)
    guard isOpen, sent < bytes.count else { return }
    let wasEmpty = pending.isEmpty
    pending.append(UnsafeRawBufferPointer(rebasing: bytes[sent...]))
    noteKept(isFirst: wasEmpty)
  }

  /// Sends `bytes`, and may take over its storage to avoid copying the remainder of a large reply.
  func write(taking bytes: inout [UInt8]) {
    let sent = bytes.withUnsafeBytes { send($0) }
    guard isOpen, sent < bytes.count else { return }
    guard pending.isEmpty else { return bytes.withUnsafeBytes { write($0) } }
    pending = UnsentBytes(taking: &bytes, sentCount: sent)
    noteKept(isFirst: true)
  }

  /// Sends as much as the kernel accepts immediately, without buffering, and returns the number of
  /// bytes sent. If any remain, the owner is notified when the socket becomes writable.
  func offer(_ bytes: UnsafeRawBufferPointer) -> Int {
    let sent = send(bytes)
    if isOpen, sent < bytes.count {
      isWaitedFor = true
      updateInterest()
    }
    return sent
  }

  private func notifyWritable() {
    guard isOpen, isWaitedFor else { return }
    isWaitedFor = false
    updateInterest()
    owner?.writable(true)
  }

  /// Returns the number of bytes sent, or the full count if the connection has failed. Sends
  /// nothing while earlier bytes are still buffered.
  private func send(_ bytes: UnsafeRawBufferPointer) -> Int {
    guard isOpen, !bytes.isEmpty else { return bytes.count }
    guard pending.isEmpty else { return 0 }
    guard let sent = sendNow(bytes) else {
      fail()
      return bytes.count
    }
    return sent
  }

  /// Returns the number of bytes that the kernel accepted, or nil if the connection has failed.
  private func sendNow(_ bytes: UnsafeRawBufferPointer) -> Int? {
    let count = min(bytes.count, Self.writeBytesMax)
    let sent = Glibc.send(descriptor, bytes.baseAddress, count, Int32(MSG_NOSIGNAL))
    if sent >= 0 { return sent }
    return errno == EAGAIN || errno == EINTR ? 0 : nil
  }

  private func noteKept(isFirst: Bool) {
    if isFirst { updateInterest() }
    if !isAboveMark, pending.count > marks.high {
      isAboveMark = true
      owner?.writable(false)
    }
  }

  /// Shuts the connection down. The next event notifies the owner, just as it does for EOF.
  private func fail() {
    wasReset = true
    pending = UnsentBytes()
    shutdown(descriptor, CInt(SHUT_RDWR))
    isReading = true
    updateInterest()
  }

  private func flush() {
    guard isOpen, !pending.isEmpty else { return }
    guard let sent = pending.withUnsafeBytes({ sendNow($0) }) else { return fail() }
    pending.removeFirst(sent)
    if pending.isEmpty { updateInterest() }
    owner?.sent(left: unsentCount)
    if isAboveMark, pending.count < marks.low {
      isAboveMark = false
      owner?.writable(true)
    }
  }

  func setReading(_ isReading: Bool) {
    guard isOpen, !hasEnded, self.isReading != isReading else { return }
    self.isReading = isReading
    updateInterest()
  }

  private func updateInterest() {
    guard let place else { return }
    // epoll always reports hangups and errors, even with an empty interest set.
    var wanted: Readiness = isReading ? .readable : []
    if !pending.isEmpty || isWaitedFor { wanted.insert(.writable) }
    poller.change(place, descriptor, wanted)
  }

  /// Sends EOF to the peer. Does nothing while output is still buffered.
  func endOutput() {
    guard isOpen, isSettled else { return }
    shutdown(descriptor, CInt(SHUT_WR))
  }

  /// Transfers the open descriptor and any unsent bytes to the caller. Returns nil if the socket is
  /// closed.
  func release() -> (descriptor: CInt, unsent: [UInt8])? {
    guard let place else { return nil }
    self.place = nil
    owner = nil
    poller.remove(place, descriptor)
    return (descriptor, pending.withUnsafeBytes { Array($0) })
  }

  /// Closes immediately. If `isAborted` is true, uses a zero linger time to drop unsent bytes.
  func close(isAborted: Bool = false) {
    guard let place else { return }
    self.place = nil
    owner = nil
    pending = UnsentBytes()
    poller.forget(place)
    if isAborted {
      var option = linger(l_onoff: 1, l_linger: 0)
      setsockopt(
        descriptor, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
    }
    Glibc.close(descriptor)
  }
}
