// SPDX-License-Identifier: Apache-2.0

/// What a worker asks or tells the host, which owns the lock queues and the operator's console.
package enum HostQuestion: Sendable, Equatable {
  /// The arguments of a lock or operator command.
  case command([[UInt8]])
  /// The arguments of a `SESSION.UNLOCK` that Redis has already executed.
  case executedUnlock([[UInt8]])
  /// Takes or ends a turn.
  case turn(TurnRequest)
  /// Names a lock's user. There is no answer.
  case user(LockUser)
  /// Reports a save that has found the lock held.
  case save(BlockedSave)
}
