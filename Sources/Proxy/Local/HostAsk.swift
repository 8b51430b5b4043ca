// SPDX-License-Identifier: Apache-2.0
import RESP

/// A command that the host answers, not the shard: about locks, or an operator's.
public struct HostAsk: Sendable, Equatable {
  /// The client that asks. The answer goes to ``Shard/answerAsk(_:_:_:nowMilliseconds:)`` with this
  /// id and ``position``.
  public let client: ClientID
  /// The command's position in the client's order.
  public let position: UInt64
  /// The client's process, if known.
  public let peer: Peer?
  /// The client's protocol version.
  public let version: RESPVersion
  /// The command's words.
  public var arguments: [[UInt8]]
}
