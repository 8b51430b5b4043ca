// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP
import Synchronization

/// A persistent connection that reconnects when needed.
///
/// A server may serve its open connections and still refuse new ones, for example at `maxclients`.
/// A connection whose reply is late is therefore set aside instead of closed. It is used again once
/// that reply arrives, unless a new connection has answered first.
struct KeptConnection {
  private struct Open {
    let connection: RESPConnection
    /// The dialer that opened it, which knows its credentials.
    var dialer: Dialer
    /// Nil until the server has answered the handshake without an error.
    var handshakeReplies: [RESPValue]?
    let use: Use
    let dialedMilliseconds: Int64
  }

  /// Shared with the close callback, and with the task that waits for a reply.
  private final class Use: Sendable {
    /// Only the loss of an idle connection is reported.
    let isIdle = Atomic(false)
    let isReplyDue = Atomic(false)
  }

  /// How long a connection that was set aside waits for its reply.
  private static let overdueMillisecondsMax: Int64 = 600_000

  private var dialer: Dialer
  private let loop: any EventLoop
  private let executor: LoopExecutor
  /// Commands whose replies are constant for a connection, so they are sent only once.
  private let handshake: [[String]]
  /// Called when the server closes the connection while it is idle.
  private let onLost: @Sendable () -> Void
  private var current: Open?
  private var overdue: Open?

  init(
    dialer: Dialer, group: any EventLoopGroup, handshake: [[String]],
    onLost: @escaping @Sendable () -> Void = {}
  ) {
    self.dialer = dialer
    loop = group.next()
    executor = LoopExecutor(loop)
    self.handshake = handshake
    self.onLost = onLost
  }

  /// Whether it has a connection, including one that was set aside.
  var isOpen: Bool { current != nil || overdue != nil }

  var peerIPAddress: String? { current?.connection.channel.remoteAddress?.ipAddress }

  /// When the open connection was dialed, on the monotonic clock. Its handshake came later.
  var dialedMilliseconds: Int64? { current?.dialedMilliseconds }

  /// The kernel's estimate for the open connection.
  var roundTripMilliseconds: Int64? {
    get async { await current?.connection.socketState()?.roundTripMilliseconds }
  }

  /// Whether the reply that timed out is still missing, so that a request needs a new connection.
  var isOverdue: Bool { overdue?.use.isReplyDue.load(ordering: .relaxed) ?? false }

  /// Sends commands, reconnecting up to twice if the open connection turns out to be closed. A
  /// promotion closes connections, and is exactly what a probe needs to detect.
  ///
  /// - Returns: The replies to the handshake, followed by those to the commands.
  mutating func ask(
    _ commands: [[String]], timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> [RESPValue] {
    if current == nil, !isOverdue { swap(&current, &overdue) }
    if current == nil, isOverdue, let end = dialer.backoffEnd, .now < end {
      throw ConnectionError(failure: .timedOut, isCached: true)
    }
    var triesLeft = current == nil ? 0 : 2
    while true {
      do {
        let replies = try await askOnce(commands, timeoutMilliseconds: timeoutMilliseconds)
        endBackoff()
        return replies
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
    if let current, let handshakeReplies = current.handshakeReplies {
      return handshakeReplies + (try await exchange(commands, on: current, timeoutMilliseconds))
    }
    let open = if let current { current } else { try await dial() }
    current = open
    let replies = try await exchange(handshake + commands, on: open, timeoutMilliseconds)
    let handshakeReplies = Array(replies.prefix(handshake.count))
    for case .error in handshakeReplies {
      Self.close(&current)
      return replies
    }
    current?.handshakeReplies = handshakeReplies
    Self.close(&overdue)
    return replies
  }

  private mutating func dial() async throws(ConnectionError) -> Open {
    let (use, now) = (Use(), TopologyMonitor.nowMilliseconds)
    let connection = try await dialer.open(onClose: { [onLost] in
      if use.isIdle.load(ordering: .relaxed) { onLost() }
    })
    return Open(connection: connection, dialer: dialer, use: use, dialedMilliseconds: now)
  }

  /// Sends commands and returns their replies. A timeout leaves the connection open, and the late
  /// replies are discarded.
  private func exchange(
    _ commands: [[String]], on open: Open, _ timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> [RESPValue] {
    let (connection, use, loop) = (open.connection, open.use, loop)
    let timedOut = ConnectionError(failure: .timedOut)
    // A promise keeps the first of two outcomes.
    let outcome = loop.makePromise(of: Result<[RESPValue], ConnectionError>.self)
    use.isIdle.store(false, ordering: .relaxed)
    use.isReplyDue.store(true, ordering: .relaxed)
    Task(executorPreference: executor) {
      let timer = loop.scheduleTask(in: .milliseconds(timeoutMilliseconds)) {
        // A reply that was read in the same iteration of the event loop goes first.
        loop.execute { outcome.succeed(.failure(timedOut)) }
      }
      let result: Result<[RESPValue], ConnectionError>
      do throws(ConnectionError) {
        result = .success(
          try await connection.ask(commands, timeoutMilliseconds: Self.overdueMillisecondsMax))
      } catch {
        result = .failure(error)
      }
      timer.cancel()
      use.isReplyDue.store(false, ordering: .relaxed)
      outcome.succeed(result)
    }
    let result = await withTaskCancellationHandler {
      try? await outcome.futureResult.get()
    } onCancel: {
      connection.close()
    }
    let replies = try (result ?? .failure(timedOut)).get()
    use.isIdle.store(true, ordering: .relaxed)
    return replies
  }

  /// Authenticates again if the password has changed, and returns whether the server accepted it.
  ///
  /// Call this right after a reply. An `AUTH` that times out closes the connection, so it must not
  /// be the command that meets a stalled server.
  @discardableResult mutating func reauthenticate() async -> Bool {
    guard var open = current else { return false }
    do throws(ConnectionError) {
      let isAccepted = try await open.dialer.reauthenticate(open.connection)
      current = open
      return isAccepted
    } catch {
      Self.close(&current)
      return false
    }
  }

  /// Closes the connection after an error, unless the server is merely slow or busy.
  mutating func failed(_ error: ConnectionError) {
    dialer.recordRejection(error)
    switch error.failure {
    case .timedOut where overdue == nil: (overdue, current) = (current, nil)
    case .busy where current?.handshakeReplies != nil: break
    case .timedOut, .busy, .refused, .unreachable, .tls, .authentication, .malformed:
      Self.close(&current)
    }
  }

  /// Gives the next TLS handshake the configured timeout again.
  mutating func endBackoff() { dialer.endBackoff() }

  mutating func close() {
    Self.close(&current)
    Self.close(&overdue)
  }

  private static func close(_ open: inout Open?) {
    open?.use.isIdle.store(false, ordering: .relaxed)
    open?.connection.close()
    open = nil
  }
}
