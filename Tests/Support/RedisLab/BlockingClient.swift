// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RESPBlockingClient

/// A small blocking RESP client, for load generators. It is not thread-safe.
///
/// It never retries or reconnects, so a test sees exactly what happens on the wire.
package final class BlockingClient {
  /// Longer than the 15 s that the daemon waits for a master.
  package static let defaultTimeoutMilliseconds = 30_000

  package let endpoint: Endpoint
  private let connection: BlockingConnection
  var descriptor: Int32 { connection.descriptor }

  /// Connects.
  /// - Throws: `LabError`.
  package init(_ endpoint: Endpoint, timeoutMilliseconds: Int = 2000) throws {
    self.endpoint = endpoint
    connection = BlockingConnection(
      descriptor: try Sockets.connect(endpoint, timeoutMilliseconds: timeoutMilliseconds))
  }

  /// Sends one command and waits for its reply. An error reply is returned, not thrown.
  /// - Throws: `LabError.timeout`, `.closed`, or RESP's `ProtocolError`.
  package func command(
    _ arguments: [String], timeoutMilliseconds: Int = defaultTimeoutMilliseconds
  ) throws -> RESPValue {
    try send(arguments)
    return try receive(timeoutMilliseconds: timeoutMilliseconds)
  }

  /// Sends one command of binary arguments and waits for its reply.
  /// - Throws: as ``command(_:timeoutMilliseconds:)-([String],_)``.
  package func command(
    _ arguments: [[UInt8]], timeoutMilliseconds: Int = defaultTimeoutMilliseconds
  ) throws -> RESPValue {
    try send(arguments)
    return try receive(timeoutMilliseconds: timeoutMilliseconds)
  }

  /// Sends commands with binary arguments in one write and waits for all replies.
  /// - Throws: `LabError.timeout`, `.closed`, or RESP's `ProtocolError`.
  package func pipeline(_ commands: [[[UInt8]]]) throws -> [RESPValue] {
    var bytes: [UInt8] = []
    for command in commands { bytes.writeCommand(command) }
    try write(bytes)
    return try commands.map { _ in try receive() }
  }

  /// Sends one command and does not wait.
  package func send(_ arguments: [String]) throws {
    var bytes: [UInt8] = []
    bytes.writeCommand(arguments)
    try write(bytes)
  }

  /// Sends one command of binary arguments and does not wait.
  package func send(_ arguments: [[UInt8]]) throws {
    var bytes: [UInt8] = []
    bytes.writeCommand(arguments)
    try write(bytes)
  }

  /// Waits for the next reply.
  /// - Throws: `LabError.timeout`, `.closed`, or RESP's `ProtocolError`.
  package func receive(
    timeoutMilliseconds: Int = defaultTimeoutMilliseconds
  ) throws -> RESPValue {
    do throws(BlockingConnection.Failure) {
      return try connection.receive(timeoutMilliseconds: timeoutMilliseconds)
    } catch {
      throw labError(error, "no reply from \(endpoint) within \(timeoutMilliseconds) ms")
    }
  }

  /// Writes all of `bytes`, unencoded.
  /// - Throws: `LabError.timeout` if the peer does not read them in time, or `.closed`.
  package func write(
    _ bytes: [UInt8], timeoutMilliseconds: Int = defaultTimeoutMilliseconds
  ) throws {
    do throws(BlockingConnection.Failure) {
      try connection.send(bytes, timeoutMilliseconds: timeoutMilliseconds)
    } catch {
      throw labError(error, "\(endpoint) does not read")
    }
  }

  /// Reads between 1 and `count` raw bytes. Returns an empty array at the end of the stream.
  /// - Throws: `LabError.timeout`, or `.closed` after a reset.
  package func read(
    atMost count: Int = 65_536, timeoutMilliseconds: Int = defaultTimeoutMilliseconds
  ) throws -> [UInt8] {
    do throws(BlockingConnection.Failure) {
      return try connection.read(atMost: count, timeoutMilliseconds: timeoutMilliseconds)
    } catch {
      throw labError(error, "nothing from \(endpoint) within \(timeoutMilliseconds) ms")
    }
  }

  /// Returns whether the peer closes or resets the connection in time. Discards any incoming data.
  package func isClosed(within timeoutMilliseconds: Int) -> Bool {
    let deadline = ContinuousClock.now + .milliseconds(timeoutMilliseconds)
    while true {
      do {
        let left = max(0, Int((deadline - .now).inMilliseconds))
        if try read(timeoutMilliseconds: left).isEmpty { return true }
      } catch LabError.timeout {
        return false
      } catch {
        return true
      }
    }
  }

  /// Half-closes the connection, so that the peer reads the end of the stream.
  package func shutdownWrite() { shutdown(descriptor, Int32(SHUT_WR)) }

  /// Makes the client reset the connection when it is deinitialized.
  package func resetOnClose() { Sockets.lingerZero(descriptor) }

  private func labError(_ failure: BlockingConnection.Failure, _ wait: String) -> any Error {
    switch failure {
    case .timedOut: LabError.timeout(wait)
    case .closed(0): LabError.closed("\(endpoint), end of stream")
    case .closed(let code): LabError.closed("\(endpoint): \(String(cString: strerror(code)))")
    case .malformed(let error): error
    }
  }
}
