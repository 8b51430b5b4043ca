// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import NIOPosix
import RESP
import Resolver

/// Queries and transfers to a sentinel or a Redis node, over the monitor's kind of connection.
package struct ServerProbe: Sendable {
  /// Why the server could not be queried.
  package struct Failure: Error {
    package let cause: ProbeFailure
  }

  /// A connection for bulk transfers, with binary arguments and replies as large as Redis allows.
  package final class Transfer: Sendable {
    private let connection: RESPConnection

    fileprivate init(_ connection: RESPConnection) { self.connection = connection }

    deinit { connection.close() }

    /// Sends the commands as one pipeline and returns their replies. Error replies are values.
    package func ask(
      _ commands: [[[UInt8]]], timeoutMilliseconds: Int64
    ) async throws(Failure) -> [RESPValue] {
      guard !commands.isEmpty else { return [] }
      var request: [UInt8] = []
      for command in commands { request.writeCommand(command) }
      do throws(ConnectionError) {
        return try await connection.ask(
          encoded: request, replyCount: commands.count, hasPassword: false,
          timeoutMilliseconds: timeoutMilliseconds)
      } catch {
        throw Failure(cause: error.failure)
      }
    }
  }

  private static let timeoutMilliseconds: Int64 = 5000

  private let credentials: Credentials?
  private let tls: TLS?
  private let names: NameResolver

  package init(credentials: Credentials?, tls: TLS?) {
    self.init(credentials: credentials, tls: tls, names: NameResolver())
  }

  package init(credentials: Credentials?, tls: TLS?, names: NameResolver) {
    self.credentials = credentials
    self.tls = tls
    self.names = names
  }

  /// Connects, authenticates and returns one reply for each command. Error replies are values.
  package func ask(
    _ commands: [[String]], at address: NodeAddress
  ) async throws(Failure) -> [RESPValue] {
    do throws(ConnectionError) {
      let connection = try await connect(to: address, limits: RESPConnection.monitorLimits)
      defer { connection.close() }
      return try await connection.ask(commands, timeoutMilliseconds: Self.timeoutMilliseconds)
    } catch {
      throw Failure(cause: error.failure)
    }
  }

  /// Opens an authenticated connection, which closes when it is released.
  package func beginTransfer(with address: NodeAddress) async throws(Failure) -> Transfer {
    do throws(ConnectionError) {
      return Transfer(try await connect(to: address, limits: ScanLimits()))
    } catch {
      throw Failure(cause: error.failure)
    }
  }

  private func connect(
    to address: NodeAddress, limits: ScanLimits
  ) async throws(ConnectionError) -> RESPConnection {
    let connection = try await RESPConnection.connect(
      to: address, tls: tls, names: names, timeoutMilliseconds: Self.timeoutMilliseconds,
      group: MultiThreadedEventLoopGroup.singleton, limits: limits)
    guard let credentials else { return connection }
    do throws(ConnectionError) {
      let replies = try await connection.ask(
        [["AUTH", credentials.username ?? "default", credentials.password]],
        timeoutMilliseconds: Self.timeoutMilliseconds)
      if case .error(let message)? = replies.first { throw ConnectionError.classify(message) }
      return connection
    } catch {
      connection.close()
      throw error
    }
  }
}
