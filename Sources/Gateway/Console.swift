// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP

/// An administrative command from a client that is authorized to send it.
public struct ConsoleAsk: Sendable {
  /// The command's name and arguments.
  public let words: [String]
  /// The protocol version of the client's connection.
  public let version: RESPVersion
  /// The process that sent the command, or nil if unknown.
  public var peer: Peer?

  /// A description of the sender, for the log.
  public var asker: String { peer.map { "uid \($0.uid), pid \($0.pid)" } ?? "an unknown client" }
}

/// The result of an administrative command.
public struct ConsoleAnswer: Sendable {
  /// The reply to send to the client.
  public var reply: RESPValue
  /// Whether to push events to the connection from now on, or nil to leave that unchanged.
  public var isWatching: Bool?

  /// Creates a result with the given reply.
  public init(_ reply: RESPValue, isWatching: Bool? = nil) {
    self.reply = reply
    self.isWatching = isWatching
  }
}
