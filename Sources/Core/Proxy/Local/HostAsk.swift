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
  /// The command's arguments.
  package var arguments: [[UInt8]]
  /// Whether the command is a `SESSION.UNLOCK` that Redis has already executed.
  package var isExecuted = false
  /// Set instead of ``arguments`` to take or end a turn.
  package var turn: TurnRequest?
  /// Set instead of ``arguments`` to name a lock's user. There is no answer.
  package var user: LockUser?
  /// Set instead of ``arguments`` to report a save that has found the lock held.
  package var save: BlockedSave?
}

extension LockTable {
  /// Handles a worker's question about a lock or a turn.
  package mutating func execute(
    _ ask: HostAsk, of client: LockClient, nowMilliseconds now: Int64,
    random: inout some RandomNumberGenerator
  ) {
    if let user = ask.user { return note(user) }
    if let save = ask.save { return execute(save, of: client, nowMilliseconds: now) }
    if let turn = ask.turn { return execute(turn, of: client, nowMilliseconds: now) }
    execute(
      ask.arguments, of: client, isExecuted: ask.isExecuted, nowMilliseconds: now, random: &random)
  }
}
