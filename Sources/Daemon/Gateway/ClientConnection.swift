// SPDX-License-Identifier: Apache-2.0
import CLinux
import Glibc
import Proxy

/// The socket of one client connection.
final class ClientConnection: StreamOwner {
  private static let marks = StreamSocket.Marks(high: 64 << 10, low: 32 << 10)

  /// The state of a connection that closes once the client has read its remaining replies.
  private struct Farewell {
    /// The number of bytes that have not reached the client.
    var left: Int
    var deadlineMilliseconds: Int64
    /// Whether the client was sent EOF between requests, so it has no reply to miss.
    var isIdle = false
  }

  private let worker: WorkerLoop
  private let listenerKind: ListenerKind
  private var socket: StreamSocket?
  private(set) var id: ClientID?
  /// See ``RequestPace``.
  private var seenIn: UInt32 = 0
  private var farewell: Farewell?

  /// Takes ownership of an accepted descriptor.
  init(
    _ descriptor: CInt, _ listenerKind: ListenerKind, worker: WorkerLoop, poller: Poller,
    buffer: UnsafeMutableRawBufferPointer
  ) {
    self.worker = worker
    self.listenerKind = listenerKind
    socket = StreamSocket(
      descriptor, poller: poller, buffer: buffer, marks: Self.marks, owner: self)
    guard socket != nil else { return }
    let peer = listenerKind == .socket ? PeerCredentials.read(descriptor) : nil
    id = worker.clientConnected(self, listenerKind, peer: peer)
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
    // After a half-close the client can still read, so answer its requests before closing.
    guard !isOver, farewell?.isIdle != true, let id else { return close() }
    worker.clientInputEnded(id)
  }

  /// Sends EOF to a client that is between requests. Returns false if the connection is already
  /// closing, or has unsent output or unread input.
  ///
  /// The connection closes a moment later. A driver checks whether its connection is closed and
  /// then writes. If the connection closed between those steps, the write would fail, which
  /// phpredis reports as a missing key. Instead, a request that arrives during the delay is not
  /// executed, and the driver reads EOF in place of a reply.
  func finishDraining(nowMilliseconds: Int64) -> Bool {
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

  /// Whether the connection is open and its buffered replies are small enough to hand over with it.
  var mayBeHandedOver: Bool {
    guard farewell == nil, let socket, socket.isOpen else { return false }
    return socket.unsentCount <= Self.marks.high
  }

  /// Whether the client has sent data that has not been read yet.
  var hasUnreadInput: Bool { socket.map { count($0, UInt(FIONREAD)) > 0 } ?? false }

  /// Transfers the open descriptor and any unsent replies to the caller.
  func release() -> (descriptor: CInt, unsent: [UInt8])? {
    defer { (socket, id) = (nil, nil) }
    return socket?.release()
  }

  /// Shuts down the client's input, so its next write fails immediately. Data that it has already
  /// written is still read.
  ///
  /// Closing instead would drop requests buffered in the kernel without the client knowing. Returns
  /// false if input cannot be shut down, as with TCP.
  func endInput() -> Bool {
    // Anything that an idle client writes after it was sent EOF is read and discarded.
    guard farewell?.isIdle != true else { return true }
    guard listenerKind == .socket, let socket, socket.isOpen else { return false }
    return shutdown(socket.descriptor, CInt(SHUT_RD)) == 0
  }

  /// Reads what the client sent before its input ended, without waiting for an event.
  func readRest() { socket?.ready(.readable) }

  /// Writes replies and returns the number of bytes that remain buffered.
  func write(_ bytes: inout [UInt8]) -> Int {
    socket?.write(taking: &bytes)
    return socket?.unsentCount ?? 0
  }

  func peerGroups() -> [UInt32] {
    guard listenerKind == .socket, let socket else { return [] }
    return PeerGroups.read(socket.descriptor)
  }

  func setReading(_ isReading: Bool) { socket?.setReading(isReading) }

  /// Closes immediately. The worker is notified after it finishes its current work.
  func close() {
    guard let open = socket else { return }
    socket = nil
    // On TCP, any intermediary can send a reset, so it does not show what the client has read.
    let hasUnread = listenerKind == .socket ? open.hasUnread : !open.isSettled
    open.close()
    guard let id else { return }
    self.id = nil
    worker.clientClosed(id, self, hasUnread: hasUnread)
  }

  /// Closes once all replies are certain to arrive, or when the client has read nothing for the
  /// linger time. A slow reader still gets every reply. Returns whether the connection is closed.
  func closeAfterWriting(nowMilliseconds: Int64) -> Bool {
    guard let socket else { return true }
    if let farewell, farewell.isIdle {
      guard nowMilliseconds >= farewell.deadlineMilliseconds else { return false }
      close()
      return true
    }
    // Unread input would turn the close into a reset, and the client would lose replies.
    if farewell == nil { socket.setReading(true) }
    // Bytes that the kernel has accepted but not yet delivered; see tcp(7) and unix(7).
    let unread = count(socket, UInt(TIOCOUTQ))
    let left = socket.unsentCount + unread
    if let former = farewell, left >= former.left {
      farewell?.left = left
    } else {
      farewell = Farewell(
        left: left,
        deadlineMilliseconds: nowMilliseconds + worker.lingerMilliseconds)
    }
    // Data accepted by a Unix-domain socket remains readable even after this end is closed.
    let isCertain = socket.isSettled && (listenerKind == .socket || unread == 0)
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
