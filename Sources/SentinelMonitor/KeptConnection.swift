// SPDX-License-Identifier: Apache-2.0

import RESP
import Synchronization

/// A connection that is kept between questions and opened again when needed.
struct KeptConnection {
  private var dialer: Dialer
  /// Commands that are sent once on each connection, before the first question: their answers do
  /// not change.
  private let introduction: [[String]]
  /// Called when the other end closes the connection while no question is under way.
  private let onLost: @Sendable () -> Void
  /// Called when the server has accepted a changed password on the open connection.
  var onNewPassword: @Sendable () -> Void = {}
  private var current: (connection: RESPConnection, said: [RESPValue], use: Use)?

  /// Whether a closed connection is news.
  private final class Use: Sendable {
    let isIdle = Atomic(false)
  }

  init(
    dialer: Dialer, introduction: [[String]], onLost: @escaping @Sendable () -> Void = {}
  ) {
    self.dialer = dialer
    self.introduction = introduction
    self.onLost = onLost
  }

  /// Sends commands, on the kept connection if there is one. If that turns out to be closed it is
  /// opened again, up to two times: a promotion closes connections, and is what the question is
  /// about.
  ///
  /// - Returns: The replies to the introduction, and to the commands.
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
      return current.said + replies
    }
    let use = Use()
    let connection = try await dialer.open(onClose: { [onLost] in
      if use.isIdle.load(ordering: .relaxed) { onLost() }
    })
    current = (connection, [], use)
    let replies = try await connection.ask(
      introduction + commands, timeoutMilliseconds: timeoutMilliseconds)
    current = (connection, Array(replies.prefix(introduction.count)), use)
    use.isIdle.store(true, ordering: .relaxed)
    return replies
  }

  /// Closes the connection after an error.
  mutating func failed(_ error: ConnectionError) {
    close()
    dialer.remember(error)
  }

  mutating func close() {
    current?.use.isIdle.store(false, ordering: .relaxed)
    current?.connection.close()
    current = nil
  }
}
