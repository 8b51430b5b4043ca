// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc

/// The owner of a ``StreamSocket``, which gets its bytes and events.
protocol StreamOwner: AnyObject {
  /// Bytes have come. They are valid during the call.
  func received(_ bytes: UnsafeRawBufferPointer)
  /// The socket takes more bytes, or should get none for now.
  func writable(_ isWritable: Bool)
  /// The system has taken some of the kept bytes; `left` bytes are still kept.
  func sent(left: Int)
  /// The other end sends nothing more. `isOver`: it reads nothing either, and the owner closes.
  /// This may follow a call without `isOver`.
  func ended(isOver: Bool)
}

/// A connected stream socket that never blocks. Bytes that the system does not take at once are
/// kept and sent later.
final class StreamSocket: Watcher {
  /// Limits of the kept bytes: above `high` the owner should write no more, below `low` it may
  /// again.
  struct Marks {
    let high: Int
    let low: Int
  }

  /// How much is read at once; all sockets of a thread share one buffer.
  static let readBytesMax = 64 << 10

  /// How much is sent at once, so that a large reply does not hold up the thread's other sockets.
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
  /// The owner has more bytes than the system took.
  private var isWaitedFor = false
  private var hasEnded = false
  private var wasReset = false

  /// Takes over a connected, non-blocking descriptor. Nil where the descriptor cannot be watched;
  /// it is closed then.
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
  /// Whether the other end is known to have gone without having read all that was written: then the
  /// system says that it has reset the connection.
  var hasUnread: Bool { wasReset || !isSettled }
  /// Bytes that were written and that the system has not taken yet.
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
      // The other end reads no replies any more: requests that were not read yet are of no use.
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

  /// Tells the owner of the end, and reads nothing more.
  private func end(isOver: Bool) {
    guard isOpen, isOver || !hasEnded else { return }
    hasEnded = true
    isReading = false
    owner?.ended(isOver: isOver)
    updateInterest()
  }

  /// Sends what the system takes at once and keeps the rest.
  func write(_ bytes: UnsafeRawBufferPointer) {
    let sent = send(bytes)
    guard isOpen, sent < bytes.count else { return }
    let wasEmpty = pending.isEmpty
    pending.append(UnsafeRawBufferPointer(rebasing: bytes[sent...]))
    noteKept(isFirst: wasEmpty)
  }

  /// Sends a buffer that the socket may keep, so that the rest of a large reply is not copied.
  func write(taking bytes: inout [UInt8]) {
    let sent = bytes.withUnsafeBytes { send($0) }
    guard isOpen, sent < bytes.count else { return }
    guard pending.isEmpty else { return bytes.withUnsafeBytes { write($0) } }
    pending = UnsentBytes(taking: &bytes, sentCount: sent)
    noteKept(isFirst: true)
  }

  /// Sends what the system takes at once, keeps nothing, and returns how many bytes that was. If
  /// bytes are left, the owner is told when the socket takes more.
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

  /// Returns how many bytes were sent, or all where the connection has failed. Nothing is sent
  /// while older bytes are kept.
  private func send(_ bytes: UnsafeRawBufferPointer) -> Int {
    guard isOpen, !bytes.isEmpty else { return bytes.count }
    guard pending.isEmpty else { return 0 }
    guard let sent = sendNow(bytes) else {
      fail()
      return bytes.count
    }
    return sent
  }

  /// Returns how many bytes the system has taken; nil where it will never take any.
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

  /// Ends the connection. The owner is told by the next event, as at the end of reading.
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
    // epoll reports the end of a connection in any case.
    var wanted: Readiness = isReading ? .readable : []
    if !pending.isEmpty || isWaitedFor { wanted.insert(.writable) }
    poller.change(place, descriptor, wanted)
  }

  /// Tells the other end that nothing more comes. Does nothing while bytes are kept.
  func endOutput() {
    guard isOpen, isSettled else { return }
    shutdown(descriptor, CInt(SHUT_WR))
  }

  /// Stops using the descriptor, which stays open and is the caller's, as are the bytes that the
  /// system has not taken. Nil where the socket is closed.
  func release() -> (descriptor: CInt, unsent: [UInt8])? {
    guard let place else { return nil }
    self.place = nil
    owner = nil
    poller.remove(place, descriptor)
    return (descriptor, pending.withUnsafeBytes { Array($0) })
  }

  /// Closes at once. `isAborted`: with linger 0, so that unsent bytes are dropped.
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
