// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP

/// An administrative command from a client that is authorized to send it.
package struct ConsoleAsk: Sendable {
  /// The command's name and arguments.
  package let words: [String]
  /// The protocol version of the client's connection.
  package let version: RESPVersion
  /// The process that sent the command, or nil if unknown.
  package var peer: Peer?

  /// A description of the sender, for the log.
  package var asker: String { peer.map { "uid \($0.uid), pid \($0.pid)" } ?? "an unknown client" }
}

/// The result of an administrative command.
package struct ConsoleAnswer: Sendable {
  /// The reply to send to the client.
  package var reply: RESPValue
  /// Whether to push events to the connection from now on, or nil to leave that unchanged.
  package var isWatching: Bool?

  /// Creates a result with the given reply.
  package init(_ reply: RESPValue, isWatching: Bool? = nil) {
    self.reply = reply
    self.isWatching = isWatching
  }
}
