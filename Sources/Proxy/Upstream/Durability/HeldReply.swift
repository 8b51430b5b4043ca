// SPDX-License-Identifier: Apache-2.0
import Failover

/// A reply that is withheld from its client, because the write could still be lost.
struct HeldReply {
  let due: DueReply
  var facts: ReplyFacts
  /// The command, in case it must be retried.
  var command: [UInt8] = []
  var reply: [UInt8] = []
  /// Whether the delay counts as a wait, as opposed to a brief check within this process.
  var isWait = true
  /// Whether its latency is recorded when the hold ends.
  var isTimed = false
  /// The first round of the ``Barrier`` that covers it.
  var firstRound: UInt64
  /// Which replicas had the write at the last round.
  var coverage = ReplicaCoverage()
  var stamp: Stamp?
  /// For `EXEC`, the transaction's commands if it can be restarted.
  var transaction: QueuedCommands?
  var pop: PopOffset?
}
