// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import NIOPosix
import RESP
import Resolver

/// One-off queries to a sentinel or a Redis node, over the monitor's kind of connection.
package struct ServerProbe: Sendable {
  /// Why the server could not be queried.
  package struct Failure: Error {
    package let cause: ProbeFailure
  }

  private static let timeoutMilliseconds: Int64 = 5000

  private let credentials: Credentials?
  private let tls: TLS?
  private let names = NameResolver()

  package init(credentials: Credentials?, tls: TLS?) {
    self.credentials = credentials
    self.tls = tls
  }

  /// Connects, authenticates and returns one reply for each command. Error replies are values.
  package func ask(
    _ commands: [[String]], at address: NodeAddress
  ) async throws(Failure) -> [RESPValue] {
    do throws(ConnectionError) {
      let connection = try await RESPConnection.connect(
        to: address, tls: tls, names: names, timeoutMilliseconds: Self.timeoutMilliseconds,
        group: MultiThreadedEventLoopGroup.singleton)
      defer { connection.close() }
      if let credentials {
        let replies = try await connection.ask(
          [["AUTH", credentials.username ?? "default", credentials.password]],
          timeoutMilliseconds: Self.timeoutMilliseconds)
        if case .error(let message)? = replies.first { throw ConnectionError.classify(message) }
      }
      return try await connection.ask(commands, timeoutMilliseconds: Self.timeoutMilliseconds)
    } catch {
      throw Failure(cause: error.failure)
    }
  }
}
