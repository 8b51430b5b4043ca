// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// A reply that is withheld from its client, because the write could still be lost.
///
/// This is a class because a copy retains six references, and each round would make several.
final class HeldReply {
  let due: DueReply
  var facts: ReplyFacts
  /// How many consecutive writes of one client this reply answers.
  var count: UInt32 = 1
  /// The command, in case it must be retried.
  let command: [UInt8]
  let reply: [UInt8]
  /// When the master answered. That precedes ``ReplyFacts/arrived`` if it has been replaced since.
  var answered: Instant
  /// Whether the delay counts as a wait, as opposed to a brief check within this process.
  var isWait = true
  /// Whether its latency is recorded when the hold ends.
  var isTimed = false
  /// The first round of the ``Barrier`` that covers it.
  var firstRound: UInt64
  /// Which replicas had the write at the last round.
  var coverage = ReplicaCoverage()
  /// The last write's stamp.
  var stamp: Stamp?
  /// Each write's stamp, unless they share one.
  var ownStamps: [Stamp] = []
  /// For `EXEC`, the transaction's commands if it can be restarted.
  var transaction: QueuedCommands?
  var pop: PopOffset?
  /// Set if no client waits for this reply. No round is started for it before this time.
  private(set) var roundDue: Instant?

  init(
    due: DueReply, facts: ReplyFacts, command: [UInt8] = [], reply: [UInt8] = [], firstRound: UInt64
  ) {
    self.due = due
    self.facts = facts
    self.command = command
    self.reply = reply
    self.firstRound = firstRound
    answered = facts.arrived
  }

  /// Leaves the confirmation to the rounds of other writes for a while. A separate round would
  /// block the write link.
  func deferRound() {
    let delay = Milliseconds(100)
    (roundDue, isTimed) = (facts.arrived + delay, false)
    facts.timeout += delay
  }

  /// One reply for each write, because errors and retries apply to single commands.
  func split() -> [HeldReply] {
    guard count > 1 else { return [self] }
    var requests = RequestScanner(limits: ScanLimits())
    var replies = ReplyScanner(limits: ScanLimits(frameBytesMax: .max, lineBytesMax: .max))
    var (due, commandStart, replyStart) = (due, 0, 0)
    return (0..<count).map { index in
      guard
        let request = command.withUnsafeBytes({ try? requests.next(in: $0, from: commandStart) }),
        let frame = reply.withUnsafeBytes({ try? replies.next(in: $0, from: replyStart) })
      else { preconditionFailure("a batch consists of whole commands and replies") }
      let part = HeldReply(
        due: due, facts: facts, command: Array(command[commandStart...].prefix(request.byteCount)),
        reply: Array(reply[replyStart...].prefix(frame.byteCount)), firstRound: firstRound)
      (part.isWait, part.isTimed, part.coverage, part.stamp) = (isWait, isTimed, coverage, stamp)
      part.answered = answered
      if !ownStamps.isEmpty { part.stamp = ownStamps[Int(index)] }
      due.position += 1
      commandStart += request.byteCount
      replyStart += frame.byteCount
      return part
    }
  }
}
