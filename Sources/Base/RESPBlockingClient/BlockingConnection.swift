// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP

/// A blocking connection, for command-line tools and load generators. It is not thread-safe.
///
/// It never retries a request and never reconnects.
package final class BlockingConnection {
  /// The reason that a call failed.
  package enum Failure: Error, Sendable {
    /// Sending or receiving timed out.
    case timedOut
    /// The connection is closed. `errno` is that of the failed call, or 0 after an orderly close.
    case closed(errno: CInt)
    /// The server sent invalid RESP.
    case malformed(ProtocolError)
  }

  /// The descriptor of the connected socket.
  package let descriptor: CInt
  private var reader: ReplyReader
  private var chunk = [UInt8](repeating: 0, count: 65_536)

  /// Takes ownership of a connected socket, and closes it on deinitialization.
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

  /// Waits for the next reply or push.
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

  /// Reads between 1 and `count` raw bytes. Returns an empty array at the end of the stream.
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

  /// Handles a failed system call. Waits until a retry can succeed, or throws the call's error.
  private func waitAfterFailure(
    for events: CInt, until deadline: ContinuousClock.Instant
  ) throws(Failure) {
    let code = errno
    if code == EINTR { return }
    guard code == EAGAIN else { throw .closed(errno: code) }
    guard Self.wait(descriptor, for: events, until: deadline) else { throw .timedOut }
  }

  /// Waits until the descriptor is ready for one of the poll(2) `events`. Returns false on timeout.
  package static func wait(
    _ descriptor: CInt, for events: CInt, until deadline: ContinuousClock.Instant
  ) -> Bool {
    while true {
      let left = deadline - .now
      let milliseconds = left.components.seconds * 1000 + left.components.attoseconds / Int64(1e15)
      var entry = pollfd(fd: descriptor, events: Int16(events), revents: 0)
      // Round up, because a fraction of a millisecond may remain.
      let count = poll(&entry, 1, CInt(clamping: max(0, milliseconds + (left > .zero ? 1 : 0))))
      if count > 0 { return true }
      if count == 0 || errno != EINTR { return false }
    }
  }
}
