// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP

/// An operator's command. Its sender is allowed to administer.
public struct ConsoleAsk: Sendable {
  /// The command's words.
  public let words: [String]
  /// The protocol version of its connection.
  public let version: RESPVersion
  /// Who asks; nil: not known.
  public var peer: Peer?

  /// Names whoever asks, for the log.
  public var asker: String { peer.map { "uid \($0.uid), pid \($0.pid)" } ?? "an unknown client" }
}

/// The answer to an operator's command.
public struct ConsoleAnswer: Sendable {
  /// The reply.
  public var reply: RESPValue
  /// Whether events are pushed to the connection from here on; nil: no change.
  public var isWatching: Bool?

  /// An answer with this reply.
  public init(_ reply: RESPValue, isWatching: Bool? = nil) {
    self.reply = reply
    self.isWatching = isWatching
  }
}
