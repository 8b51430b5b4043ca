// SPDX-License-Identifier: Apache-2.0
import RESP

/// A lock or operator command, which the host answers instead of the worker.
public struct HostAsk: Sendable, Equatable {
  /// The client that asks. The answer goes to ``Worker/answerAsk(_:_:_:nowMilliseconds:)`` with
  /// this id and ``position``.
  public let client: ClientID
  /// The command's position in the client's order.
  public let position: UInt64
  /// The client's process, if known.
  public let peer: Peer?
  /// The client's protocol version.
  public let version: RESPVersion
  /// The command's arguments.
  public var arguments: [[UInt8]]
  /// Whether the command is a `SESSION.UNLOCK` that Redis has already executed.
  package var isExecuted = false
}
