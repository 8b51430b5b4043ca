// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import NIOPosix
import RESP
import Resolver

/// Queries and transfers to a sentinel or a Redis node, over the monitor's kind of connection.
package struct ServerProbe: Sendable {
  /// A connection for bulk transfers, with binary arguments and replies as large as Redis allows.
  package final class Transfer: Sendable {
    private let connection: RESPConnection

    fileprivate init(_ connection: RESPConnection) { self.connection = connection }

    deinit { connection.close() }

    /// Sends the commands as one pipeline and returns their replies. Error replies are values.
    package func ask(
      _ commands: [[[UInt8]]], timeoutMilliseconds: Int64
    ) async throws(ConnectionError) -> [RESPValue] {
      guard !commands.isEmpty else { return [] }
      var request: [UInt8] = []
      for command in commands { request.writeCommand(command) }
      return try await connection.ask(
        encoded: request, replyCount: commands.count, hasPassword: false,
        timeoutMilliseconds: timeoutMilliseconds)
    }
  }

  /// The limit for connecting, and for each exchange other than a transfer's.
  package var timeoutMilliseconds: Int64 = 5000
  /// Where to connect for a name, without DNS. TLS still verifies the name.
  package var endpoints: [NodeAddress: SocketAddress] = [:]

  package var credentials: Credentials?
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
  ) async throws(ConnectionError) -> [RESPValue] {
    let connection = try await connect(to: address, limits: RESPConnection.monitorLimits)
    defer { connection.close() }
    return try await connection.ask(commands, timeoutMilliseconds: timeoutMilliseconds)
  }

  /// Parses the replies to `INFO server` and `INFO replication`.
  package static func identity(in replies: [RESPValue]) throws(ConnectionError) -> NodeIdentity {
    try NodeIdentity(replies: replies)
  }

  /// Opens an authenticated connection, which closes when it is released.
  package func beginTransfer(with address: NodeAddress) async throws(ConnectionError) -> Transfer {
    Transfer(try await connect(to: address, limits: ScanLimits()))
  }

  /// Opens an authenticated link. Its replies can be large, as that of `CLIENT LIST` is.
  package func link(to address: NodeAddress) async throws(ConnectionError) -> ServerLink {
    ServerLink(
      address, try await connect(to: address, limits: ScanLimits()),
      timeoutMilliseconds: timeoutMilliseconds)
  }

  func connect(
    to address: NodeAddress, limits: ScanLimits
  ) async throws(ConnectionError) -> RESPConnection {
    let connection = try await RESPConnection.connect(
      to: address, tls: tls, names: names, timeoutMilliseconds: timeoutMilliseconds,
      group: MultiThreadedEventLoopGroup.singleton, endpoint: endpoints[address], limits: limits)
    guard let credentials else { return connection }
    do throws(ConnectionError) {
      let replies = try await connection.ask(
        [["AUTH", credentials.username ?? "default", credentials.password]],
        timeoutMilliseconds: timeoutMilliseconds)
      if case .error(let message)? = replies.first { throw ConnectionError.classify(message) }
      return connection
    } catch {
      connection.close()
      throw error
    }
  }
}
