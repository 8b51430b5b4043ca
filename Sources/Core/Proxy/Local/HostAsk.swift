// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// A lock or operator command, which the host answers instead of the worker.
package struct HostAsk: Sendable, Equatable {
  /// The client that asks. The answer goes to ``Worker/answerAsk(_:_:_:nowMilliseconds:)`` with
  /// this id and ``position``.
  package let client: ClientID
  /// The command's position in the client's order.
  package let position: UInt64
  /// The client's process, if known.
  package let peer: Peer?
  /// The client's protocol version.
  package let version: RESPVersion
  package let question: HostQuestion

  /// The arguments of a command; otherwise empty.
  package var arguments: [[UInt8]] { if case .command(let given) = question { given } else { [] } }

  init(_ question: HostQuestion, of client: Client, at position: UInt64) {
    (self.client, self.position, self.question) = (client.id, position, question)
    (peer, version) = (client.peer, client.version)
  }
}

extension LockTable {
  /// Handles a worker's question about a lock or a turn.
  package mutating func execute(
    _ ask: HostAsk, of client: LockClient, nowMilliseconds now: Int64,
    random: inout some RandomNumberGenerator
  ) {
    switch ask.question {
    case .command(let arguments):
      execute(arguments, of: client, isExecuted: false, nowMilliseconds: now, random: &random)
    case .executedUnlock(let arguments):
      execute(arguments, of: client, isExecuted: true, nowMilliseconds: now, random: &random)
    case .turn(let turn): execute(turn, of: client, nowMilliseconds: now)
    case .user(let user): note(user)
    case .save(let save): execute(save, of: client, nowMilliseconds: now)
    }
  }
}
