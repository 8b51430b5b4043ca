// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc
import Proxy

/// The socket of one app's connection.
final class ClientConnection: StreamOwner {
  private static let marks = StreamSocket.Marks(high: 64 << 10, low: 32 << 10)

  /// A connection that closes once the client has read its last replies.
  private struct Farewell {
    /// Bytes that have not reached the client.
    var left: Int
    var deadlineMilliseconds: Int64
    /// It was told between two requests: there is no reply that it may miss.
    var isIdle = false
  }

  private let worker: WorkerLoop
  private let entrance: Entrance
  private var socket: StreamSocket?
  private(set) var id: ClientID?
  /// See ``RequestPace``.
  private var seenIn: UInt32 = 0
  private var farewell: Farewell?

  /// Takes an accepted descriptor over.
  init(
    _ descriptor: CInt, _ entrance: Entrance, worker: WorkerLoop, poller: Poller,
    buffer: UnsafeMutableRawBufferPointer
  ) {
    self.worker = worker
    self.entrance = entrance
    socket = StreamSocket(
      descriptor, poller: poller, buffer: buffer, marks: Self.marks, owner: self)
    guard socket != nil else { return }
    let peer = entrance == .socket ? PeerCredentials.read(descriptor) : nil
    id = worker.clientConnected(self, entrance, peer: peer)
  }

  func received(_ bytes: UnsafeRawBufferPointer) {
    guard let id, farewell == nil else { return }
    worker.clientReceived(id, bytes, seenIn: &seenIn)
  }

  func writable(_ isWritable: Bool) {
    guard let id else { return }
    worker.clientWritable(id, isWritable)
  }

  func sent(left: Int) {
    guard let id else { return }
    worker.clientTook(id, unsentBytes: left)
  }

  func ended(isOver: Bool) {
    // The client may still read: its requests are answered before it is closed.
    guard !isOver, farewell?.isIdle != true, let id else { return close() }
    worker.clientInputEnded(id)
  }

  /// Tells a client between two requests that nothing more comes. Returns false where it was told
  /// before, or has just sent something.
  ///
  /// The connection closes a moment later. A driver looks whether its connection is closed, then
  /// writes: a write that fails between the two is told by phpredis as a key that does not exist.
  /// A request that comes in this moment is not carried out, and its driver finds the end instead
  /// of a reply.
  func takeLeave(nowMilliseconds: Int64) -> Bool {
    guard farewell == nil, let socket, socket.isOpen, socket.isSettled, !hasUnreadInput else {
      return false
    }
    socket.endOutput()
    socket.setReading(true)
    farewell = Farewell(
      left: 0, deadlineMilliseconds: nowMilliseconds + worker.configuration.leaveMilliseconds,
      isIdle: true)
    return true
  }

  /// Whether the connection is open, and holds no more replies than may be handed over with it.
  var mayBeHandedOver: Bool {
    guard farewell == nil, let socket, socket.isOpen else { return false }
    return socket.unsentCount <= Self.marks.high
  }

  /// Whether the client has sent something that was not read yet.
  var hasUnreadInput: Bool { socket.map { count($0, UInt(FIONREAD)) > 0 } ?? false }

  /// Gives the open descriptor away, with the replies that the system has not taken.
  func release() -> (descriptor: CInt, unsent: [UInt8])? {
    defer { (socket, id) = (nil, nil) }
    return socket?.release()
  }

  /// Ends the client's input: its next write fails at once. What it wrote before is still read.
  ///
  /// Closing instead would drop requests that the kernel holds, and the client could not know.
  /// Returns false where input cannot be ended, as on TCP.
  func endInput() -> Bool {
    // What a client writes after its farewell is read and dropped.
    guard farewell?.isIdle != true else { return true }
    guard entrance == .socket, let socket, socket.isOpen else { return false }
    return shutdown(socket.descriptor, CInt(SHUT_RD)) == 0
  }

  /// Reads what the client sent before its input ended, without waiting for an event.
  func readRest() { socket?.ready(.readable) }

  /// Writes replies. Returns how many bytes are kept because the system does not take them yet.
  func write(_ bytes: inout [UInt8]) -> Int {
    socket?.write(taking: &bytes)
    return socket?.unsentCount ?? 0
  }

  func peerGroups() -> [UInt32] {
    guard entrance == .socket, let socket else { return [] }
    return PeerGroups.read(socket.descriptor)
  }

  func setReading(_ isReading: Bool) { socket?.setReading(isReading) }

  /// Closes at once. The worker is told after its current work.
  func close() {
    guard let open = socket else { return }
    socket = nil
    // On the network a reset may come from anybody in between, and says nothing of what was read.
    let hasUnread = entrance == .socket ? open.hasUnread : !open.isSettled
    open.close()
    guard let id else { return }
    self.id = nil
    worker.clientClosed(id, self, hasUnread: hasUnread)
  }

  /// Closes once all replies are certain to arrive, or when the client reads nothing for a while. A
  /// client that reads slowly gets all of them. Returns whether the connection is closed.
  func closeAfterWriting(nowMilliseconds: Int64) -> Bool {
    guard let socket else { return true }
    if let farewell, farewell.isIdle {
      guard nowMilliseconds >= farewell.deadlineMilliseconds else { return false }
      close()
      return true
    }
    // Unread input would turn the close into a reset, and the client would lose replies.
    if farewell == nil { socket.setReading(true) }
    // Bytes that the system has taken and the other end has not: tcp(7), unix(7).
    let unread = count(socket, UInt(TIOCOUTQ))
    let left = socket.unsentCount + unread
    if let former = farewell, left >= former.left {
      farewell?.left = left
    } else {
      farewell = Farewell(
        left: left,
        deadlineMilliseconds: nowMilliseconds + worker.lingerMilliseconds)
    }
    // The client can read what a Unix-domain socket has taken, even after this end is closed.
    let isCertain = socket.isSettled && (entrance == .socket || unread == 0)
    guard !isCertain, nowMilliseconds < farewell?.deadlineMilliseconds ?? 0 else {
      close()
      return true
    }
    socket.endOutput()
    return false
  }

  private func count(_ socket: StreamSocket, _ question: UInt) -> Int {
    var count: CInt = 0
    return ioctl(socket.descriptor, question, &count) == 0 ? Int(count) : 0
  }
}
