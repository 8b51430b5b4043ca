// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP

/// A connection that blocks its caller, for command lines and load threads. Threads must not share
/// it.
///
/// It never sends a request again and never reconnects.
package final class BlockingConnection {
  /// Why a call has failed.
  package enum Failure: Error, Sendable {
    /// Nothing came, or nothing could be sent, within the time.
    case timedOut
    /// The connection is closed; `errno` of the failed call, or 0 after an orderly end.
    case closed(errno: CInt)
    /// What came is no reply.
    case malformed(ProtocolError)
  }

  /// The descriptor of the connected socket.
  package let descriptor: CInt
  private var reader: ReplyReader
  private var chunk = [UInt8](repeating: 0, count: 65_536)

  /// Takes over a connected socket, and closes it in the end.
  package init(descriptor: CInt, limits: ScanLimits = ScanLimits()) {
    self.descriptor = descriptor
    reader = ReplyReader(limits: limits)
    _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
  }

  deinit { close(descriptor) }

  /// Sends all of these bytes.
  package func send(_ bytes: [UInt8], timeoutMilliseconds: Int) throws(Failure) {
    let deadline = ContinuousClock.now + .milliseconds(timeoutMilliseconds)
    var sent = 0
    while sent < bytes.count {
      let count = bytes.withUnsafeBytes { raw in
        Glibc.send(
          descriptor, raw.baseAddress?.advanced(by: sent), raw.count - sent, CInt(MSG_NOSIGNAL))
      }
      if count > 0 { sent += count } else { try waitAfterFailure(for: POLLOUT, until: deadline) }
    }
  }

  /// The next reply or push.
  package func receive(timeoutMilliseconds: Int) throws(Failure) -> RESPValue {
    let deadline = ContinuousClock.now + .milliseconds(timeoutMilliseconds)
    while true {
      do throws(ProtocolError) {
        if let value = try reader.next() { return value }
      } catch {
        throw .malformed(error)
      }
      guard try fill(until: deadline) else { throw .closed(errno: 0) }
    }
  }

  /// Bytes as they come, at least one and at most `count`; none at the end of the stream.
  package func read(atMost count: Int, timeoutMilliseconds: Int) throws(Failure) -> [UInt8] {
    let deadline = ContinuousClock.now + .milliseconds(timeoutMilliseconds)
    if reader.isEmpty { _ = try fill(until: deadline) }
    return reader.takeBytes(atMost: count)
  }

  /// Reads more bytes. Returns false at the end of the stream.
  private func fill(until deadline: ContinuousClock.Instant) throws(Failure) -> Bool {
    while true {
      let count = recv(descriptor, &chunk, chunk.count, 0)
      if count > 0 {
        reader.append(chunk[..<count])
        return true
      }
      if count == 0 { return false }
      try waitAfterFailure(for: POLLIN, until: deadline)
    }
  }

  /// Called after a system call that did nothing. Waits until the next try can succeed, or throws
  /// the call's error.
  private func waitAfterFailure(
    for events: CInt, until deadline: ContinuousClock.Instant
  ) throws(Failure) {
    let code = errno
    if code == EINTR { return }
    guard code == EAGAIN else { throw .closed(errno: code) }
    guard Self.wait(descriptor, for: events, until: deadline) else { throw .timedOut }
  }

  /// Waits until a descriptor is ready for one of these events of poll(2). Returns false where it
  /// is not ready in time.
  package static func wait(
    _ descriptor: CInt, for events: CInt, until deadline: ContinuousClock.Instant
  ) -> Bool {
    while true {
      let left = deadline - .now
      let milliseconds = left.components.seconds * 1000 + left.components.attoseconds / Int64(1e15)
      var entry = pollfd(fd: descriptor, events: Int16(events), revents: 0)
      // Rounded up, as a part of a millisecond may be left.
      let count = poll(&entry, 1, CInt(clamping: max(0, milliseconds + (left > .zero ? 1 : 0))))
      if count > 0 { return true }
      if count == 0 || errno != EINTR { return false }
    }
  }
}
