// SPDX-License-Identifier: Apache-2.0

import RESP
import Synchronization

/// A persistent connection that reconnects when needed.
struct KeptConnection {
  private var dialer: Dialer
  /// Commands whose replies are constant for a connection, so they are sent only once.
  private let handshake: [[String]]
  /// Called when the server closes the connection while it is idle.
  private let onLost: @Sendable () -> Void
  /// Called when the server has accepted a changed password on the open connection.
  var onNewPassword: @Sendable () -> Void = {}
  private var current: (connection: RESPConnection, handshakeReplies: [RESPValue], use: Use)?

  /// Shared with the close callback, which reports only the loss of an idle connection.
  private final class Use: Sendable {
    let isIdle = Atomic(false)
  }

  init(
    dialer: Dialer, handshake: [[String]], onLost: @escaping @Sendable () -> Void = {}
  ) {
    self.dialer = dialer
    self.handshake = handshake
    self.onLost = onLost
  }

  /// Sends commands, reconnecting up to twice if the open connection turns out to be closed. A
  /// promotion closes connections, and is exactly what a probe needs to detect.
  ///
  /// - Returns: The replies to the handshake, followed by those to the commands.
  mutating func ask(
    _ commands: [[String]], timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> [RESPValue] {
    var triesLeft = current == nil ? 0 : 2
    while true {
      do {
        return try await askOnce(commands, timeoutMilliseconds: timeoutMilliseconds)
      } catch {
        failed(error)
        guard error.isClosed, triesLeft > 0 else { throw error }
        triesLeft -= 1
      }
    }
  }

  private mutating func askOnce(
    _ commands: [[String]], timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> [RESPValue] {
    if let current {
      current.use.isIdle.store(false, ordering: .relaxed)
      if try await dialer.reauthenticate(current.connection) { onNewPassword() }
      let replies = try await current.connection.ask(
        commands, timeoutMilliseconds: timeoutMilliseconds)
      current.use.isIdle.store(true, ordering: .relaxed)
      return current.handshakeReplies + replies
    }
    let use = Use()
    let connection = try await dialer.open(onClose: { [onLost] in
      if use.isIdle.load(ordering: .relaxed) { onLost() }
    })
    current = (connection, [], use)
    let replies = try await connection.ask(
      handshake + commands, timeoutMilliseconds: timeoutMilliseconds)
    current = (connection, Array(replies.prefix(handshake.count)), use)
    use.isIdle.store(true, ordering: .relaxed)
    return replies
  }

  /// Closes the connection after an error.
  mutating func failed(_ error: ConnectionError) {
    close()
    dialer.recordRejection(error)
  }

  mutating func close() {
    current?.use.isIdle.store(false, ordering: .relaxed)
    current?.connection.close()
    current = nil
  }
}
