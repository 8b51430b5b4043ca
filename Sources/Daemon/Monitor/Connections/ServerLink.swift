// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOCore
import Platform
import RESP

/// A connection for actions on a server, which closes when it is released. It never reconnects:
/// Sentinel closes a node's connections when it changes the node's role, so a late command cannot
/// override its decision.
package final class ServerLink: Sendable {
  /// A command that the server has rejected or not answered.
  package struct CommandError: Error, CustomStringConvertible {
    package let description: String
  }

  /// Outlasts a stall that the servers' recommended timeout tolerates.
  static let stallMilliseconds: Int64 = 5000

  package let address: NodeAddress
  private let connection: RESPConnection
  private let timeoutMilliseconds: Int64

  init(
    _ address: NodeAddress, _ connection: RESPConnection,
    timeoutMilliseconds: Int64 = ServerLink.stallMilliseconds
  ) {
    (self.address, self.connection) = (address, connection)
    self.timeoutMilliseconds = timeoutMilliseconds
    // Otherwise the kernel would keep retransmitting a command that has timed out.
    _ = (connection.channel as? any SocketOptionProvider)?
      .setSoLinger(linger(l_onoff: 1, l_linger: 0))
  }

  deinit { connection.close() }

  /// Sends the commands as one pipeline and returns their replies. Error replies are values.
  package func ask(_ commands: [[String]], timeoutMilliseconds: Int64? = nil)
    async throws(ConnectionError) -> [RESPValue]
  {
    defer { withExtendedLifetime(self) {} }
    return try await connection.ask(
      commands, timeoutMilliseconds: timeoutMilliseconds ?? self.timeoutMilliseconds)
  }

  /// Returns the reply to a command that must succeed.
  @discardableResult
  package func require(_ command: [String], timeoutMilliseconds: Int64? = nil)
    async throws(CommandError) -> RESPValue
  {
    let reason: String
    do throws(ConnectionError) {
      let reply = try await ask([command], timeoutMilliseconds: timeoutMilliseconds)[0]
      guard case .error(let text) = reply else { return reply }
      reason = text
    } catch {
      reason = error.failure.reason
    }
    let name = command.prefix(2).joined(separator: " ")
    throw CommandError(description: "\(name) failed on \(address): \(reason)")
  }

  /// Reads what a sentinel knows about a master, its replicas and the other sentinels.
  package func poll(_ masterName: String, timeoutMilliseconds: Int64? = nil)
    async throws(ConnectionError) -> SentinelPoll
  {
    let commands = SentinelPoll.commands(masterName: masterName, withLists: true)
    let replies = try await ask(
      SentinelPoll.handshake + commands, timeoutMilliseconds: timeoutMilliseconds)
    return try SentinelPoll(address: address, replies: replies)
  }

  /// Whether a node is loading its files, and whether it has keys or is loading them.
  package func dataState() async throws(ConnectionError) -> (isLoading: Bool, hasData: Bool) {
    // Loading is checked first, so that a load that ends between the replies is not missed.
    let replies = try await ask([["INFO", "persistence"], ["INFO", "keyspace"]])
    let isLoading = replies[0].infoField("loading") != "0"
    return (isLoading, isLoading || replies[1].text?.contains("keys=") != false)
  }

  /// Reads a node's role, offset and clock, in one round trip with the `first` commands.
  func inspect(
    after first: [[String]] = [], timeoutMilliseconds: Int64? = nil
  ) async throws(ConnectionError) -> Inspection {
    let asked = HostClock.wallMilliseconds
    let queries = NodeIdentity.handshake + NodeIdentity.commands(withMaintenance: false)
    let replies = try await ask(
      first + queries + [["TIME"]], timeoutMilliseconds: timeoutMilliseconds)
    let identity = try NodeIdentity(replies: Array(replies.dropFirst(first.count).dropLast()))
    return Inspection(
      link: self, node: .init(identity: identity, clock: Self.clock(replies.last, asked: asked)),
      replies: Array(replies.prefix(first.count)))
  }

  struct Inspection: Sendable {
    let link: ServerLink
    let node: SwitchoverFacts.Node
    let replies: [RESPValue]
  }

  private static func clock(_ reply: RESPValue?, asked: Int64) -> ClockOffset? {
    guard let time = reply?.elements?.compactMap(\.integerValue), time.count == 2,
      (0..<1 << 43).contains(time[0]), (0..<1_000_000).contains(time[1])
    else { return nil }
    return ClockOffset(
      server: time[0] * 1000 + time[1] / 1000, asked: asked, answered: HostClock.wallMilliseconds)
  }
}
