// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Glibc
import RESP
import Synchronization

/// An async wrapper around ``BlockingClient``. Calls run on the client's own serial queue, so that
/// waiting for a reply never blocks the cooperative thread pool.
package final class LabClient: Sendable {
  package let endpoint: Endpoint
  private let client: Mutex<BlockingClient>
  private let descriptor: Int32
  private let queue = DispatchQueue(label: "redis-lab-client")

  private init(_ client: sending BlockingClient) {
    endpoint = client.endpoint
    descriptor = client.descriptor
    self.client = Mutex(client)
  }

  /// Connects.
  /// - Throws: `LabError`.
  package static func connect(
    _ endpoint: Endpoint, timeoutMilliseconds: Int = 2000
  ) async throws -> LabClient {
    try await LabThread.run {
      LabClient(try BlockingClient(endpoint, timeoutMilliseconds: timeoutMilliseconds))
    }
  }

  /// Sends one command and waits for its reply. An error reply is returned, not thrown.
  /// - Throws: `LabError.timeout`, `.closed`, or RESP's `ProtocolError`.
  @discardableResult
  package func command(
    _ arguments: [String],
    timeoutMilliseconds: Int = BlockingClient.defaultTimeoutMilliseconds
  ) async throws -> RESPValue {
    try await run { try $0.command(arguments, timeoutMilliseconds: timeoutMilliseconds) }
  }

  /// Sends one command and waits for its reply.
  @discardableResult
  package func command(
    _ arguments: String...,
    timeoutMilliseconds: Int = BlockingClient.defaultTimeoutMilliseconds
  ) async throws -> RESPValue {
    try await command(arguments, timeoutMilliseconds: timeoutMilliseconds)
  }

  /// Sends commands in one write and waits for all replies.
  package func pipeline(
    _ commands: [[String]],
    timeoutMilliseconds: Int = BlockingClient.defaultTimeoutMilliseconds
  ) async throws -> [RESPValue] {
    var bytes: [UInt8] = []
    for command in commands { bytes.writeCommand(command) }
    return try await run { [bytes] client in
      try client.write(bytes)
      return try commands.map { _ in
        try client.receive(timeoutMilliseconds: timeoutMilliseconds)
      }
    }
  }

  /// Sends one command and does not wait.
  package func send(_ arguments: [String]) async throws {
    try await run { try $0.send(arguments) }
  }

  /// Sends a short command without suspending. On a busy machine, a suspended test may resume only
  /// after the daemon has detected the fault that the command was meant to run into.
  package func sendImmediately(_ arguments: [String]) throws {
    try client.withLock { try $0.send(arguments) }
  }

  /// Waits for the next reply or push.
  /// - Throws: `LabError.timeout`, `.closed`, or RESP's `ProtocolError`.
  package func receive(
    timeoutMilliseconds: Int = BlockingClient.defaultTimeoutMilliseconds
  ) async throws -> RESPValue {
    try await run { try $0.receive(timeoutMilliseconds: timeoutMilliseconds) }
  }

  /// Writes all of `bytes`, unencoded.
  package func write(_ bytes: [UInt8]) async throws {
    try await run { try $0.write(bytes) }
  }

  /// Writes raw text.
  package func write(_ text: String) async throws { try await write(Array(text.utf8)) }

  /// Reads between 1 and `count` raw bytes. Returns an empty array at the end of the stream.
  package func read(
    atMost count: Int = 65_536,
    timeoutMilliseconds: Int = BlockingClient.defaultTimeoutMilliseconds
  ) async throws -> [UInt8] {
    try await run { try $0.read(atMost: count, timeoutMilliseconds: timeoutMilliseconds) }
  }

  /// Returns whether the peer closes the connection in time. Discards any incoming data.
  package func isClosed(within timeoutMilliseconds: Int) async throws -> Bool {
    try await run { $0.isClosed(within: timeoutMilliseconds) }
  }

  /// Half-closes the connection, so that the peer reads the end of the stream.
  package func shutdownWrite() { shutdown(descriptor, Int32(SHUT_WR)) }

  /// Makes the client reset the connection when it is deinitialized.
  package func resetOnClose() { Sockets.lingerZero(descriptor) }

  /// Closes immediately, even during a call; later calls throw `LabError.closed`.
  package func close() { shutdown(descriptor, Int32(SHUT_RDWR)) }

  private func run<T: Sendable>(
    _ body: @escaping @Sendable (BlockingClient) throws -> T
  ) async throws -> T {
    try await withCheckedThrowingContinuation { continuation in
      queue.async {
        let result = self.client.withLock { client in Result { try body(client) } }
        continuation.resume(with: result)
      }
    }
  }
}
