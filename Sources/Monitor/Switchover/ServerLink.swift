// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import NIOCore
import Platform
import RESP

/// A connection for actions on a server, which closes when it is released. It never reconnects:
/// Sentinel closes a node's connections when it changes the node's role, so a late command cannot
/// override its decision.
final class ServerLink: Sendable {
  /// Outlasts a stall that the servers' recommended timeout tolerates.
  static let stallMilliseconds: Int64 = 5000

  let address: NodeAddress
  private let connection: RESPConnection

  init(_ address: NodeAddress, _ connection: RESPConnection) {
    (self.address, self.connection) = (address, connection)
    // Otherwise the kernel would keep retransmitting a command that has timed out.
    _ = (connection.channel as? any SocketOptionProvider)?
      .setSoLinger(linger(l_onoff: 1, l_linger: 0))
  }

  deinit { connection.close() }

  func ask(_ commands: [[String]], timeoutMilliseconds: Int64 = ServerLink.stallMilliseconds)
    async throws(ConnectionError) -> [RESPValue]
  {
    defer { withExtendedLifetime(self) {} }
    return try await connection.ask(commands, timeoutMilliseconds: timeoutMilliseconds)
  }

  /// Reads a node's role, offset and clock, in one round trip with the `first` commands.
  func inspect(
    after first: [[String]] = [], timeoutMilliseconds: Int64 = ServerLink.stallMilliseconds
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
