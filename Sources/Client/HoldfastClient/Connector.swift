// SPDX-License-Identifier: Apache-2.0
import NIOCore

/// Maintains the shared connection and reopens it when it is lost.
actor Connector {
  private enum State {
    case none
    case connecting(Task<Connection, any Error>)
    case connected(Connection)
    case closed
  }

  private let configuration: HoldfastClient.Configuration
  private let group: any EventLoopGroup
  private var state = State.none
  private var failures = 0
  private var lastError = ""
  private var failedAt = ContinuousClock.now

  init(_ configuration: HoldfastClient.Configuration, _ group: any EventLoopGroup) {
    self.configuration = configuration
    self.group = group
  }

  /// Returns an open connection. Concurrent callers share one connection attempt, which continues
  /// if one of them is cancelled.
  func connection() async throws -> Connection {
    switch state {
    case .connected(let connection) where connection.isOpen: connection
    case .connecting(let attempt): try await attempt.valueOrLeave
    case .none, .connected: try await begin().valueOrLeave
    case .closed: throw configuration.closedError
    }
  }

  /// Starts a connection attempt. Throws during the exponential backoff after a failure.
  private func begin() throws -> Task<Connection, any Error> {
    let pause = failures == 0 ? 0 : min(1000, 10 << min(failures, 7))
    guard failures == 0 || failedAt.duration(to: .now) >= .milliseconds(pause) else {
      throw HoldfastError.unreachable(
        "\(configuration.location): waiting to reconnect after this error: \(lastError)")
    }
    let attempt = Task {
      do {
        return try adopt(try await Connection.open(configuration, group))
      } catch {
        noteFailure(error)
        throw error
      }
    }
    state = .connecting(attempt)
    return attempt
  }

  private func adopt(_ connection: Connection) throws -> Connection {
    if case .closed = state {
      connection.close()
      throw configuration.closedError
    }
    state = .connected(connection)
    failures = 0
    return connection
  }

  private func noteFailure(_ error: any Error) {
    if case .closed = state { return }
    state = .none
    failures += 1
    failedAt = .now
    lastError = "\(error)"
  }

  func close() {
    if case .connected(let connection) = state { connection.close() }
    state = .closed
  }
}
