// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RESPBlockingClient

/// A small RESP client on a blocking socket, for load threads; not shared between threads.
///
/// It never retries and never reconnects: what happens on the wire is what a test
/// sees.
package final class BlockingClient {
  /// More than the 15 s for which a daemon waits for a master.
  package static let defaultTimeoutMilliseconds = 30_000

  /// The server's address.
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

  /// Sends one command and waits for its reply; an error reply is a value, not thrown.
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

  /// Sends commands of binary arguments in one piece and waits for the replies of all.
  /// - Throws: as ``command(_:timeoutMilliseconds:)-([String],_)``.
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

  /// The next reply.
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

  /// Writes raw bytes, all of them.
  /// - Throws: `LabError.timeout` where the other side does not read for that long, or `.closed`.
  package func write(
    _ bytes: [UInt8], timeoutMilliseconds: Int = defaultTimeoutMilliseconds
  ) throws {
    do throws(BlockingConnection.Failure) {
      try connection.send(bytes, timeoutMilliseconds: timeoutMilliseconds)
    } catch {
      throw labError(error, "\(endpoint) does not read")
    }
  }

  /// Raw bytes, at least one and at most `count`; empty at the end of the stream.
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

  /// Whether the other side closes (or resets) within the time given; what it still sends is
  /// dropped.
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

  /// Ends the sending direction: the other side reads an end of stream.
  package func shutdownWrite() { shutdown(descriptor, Int32(SHUT_WR)) }

  /// Makes the close at deinit a reset.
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
