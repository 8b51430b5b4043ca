// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

// Held replies that a new master may replace or keep.
extension Upstream {
  /// Decides about each write and pop whose lookup has been answered, and starts the other lookups.
  func resolveLostAttempts() {
    retries.resolveAttempts()
    heldPops.resolve()
  }

  /// Whether a reply may depend on a write that can still be discarded and run again.
  func followsHeldWrite(_ client: Client, on link: Link) -> Bool {
    link.wire != nil && link.isShared && client.durability.isReplicated
      && client.order.answered < min(client.usage.heldEnd, client.writesEnd)
  }

  /// Returns the command that is being answered, if it follows such a write.
  @inline(never) func commandBehindHeld(_ link: Link) -> [UInt8]? {
    guard let client = link.queue.entries.first.flatMap({ clients[$0.client] }) else { return nil }
    return followsHeldWrite(client, on: link) ? reader.first(of: link) : nil
  }

  /// Delivers a reply that acknowledges no write. Behind a held write, it is held too, so that the
  /// command runs again if the write does.
  func completeInOrder(
    _ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer, to command: [UInt8],
    on link: Link
  ) {
    guard due.kind == .client, followsHeldWrite(client, on: link) else {
      return complete(client, due, reply)
    }
    limitHeld(for: client)
    let item = heldReply(.init(bytes: Array(reply), content: .read), of: client, due, command)
    item.firstRound = held.barrier.firstRound(coveringReplyOn: link.id)
    item.stamp = link.wire?.stamp(of: link.queue.answeredCount - 1)
    hold(client, item)
  }

  /// Answers a write whose outcome stays unknown: with its held data, or else with `UNCERTAIN`.
  func answerUnresolved(_ client: Client, _ due: DueReply, after attempt: WriteAttempt?) {
    guard let data = attempt?.data else { return answerUncertain(client, due) }
    data.withUnsafeBytes { complete(client, due, $0) }
  }

  /// Defers an old master's held reply until its stamp is looked up. Returns whether it did.
  func deferInDoubt(_ item: HeldReply) -> Bool {
    guard item.facts.purpose == .write, item.due.kind.isAppCommand,
      let client = clients[item.due.client], let link = sharedLink(of: client)
    else { return false }
    releaseBudget(of: item)
    retries.record(item.attempt, of: item.due)
    retries.deferCommand(
      item.due, item.command, of: client, on: link, isUnknown: reader.isWrite(item.command),
      isReplyLost: true, retryMilliseconds: now)
    return true
  }

  /// Holds a reply whose write the new master has, until that master's replicas confirm it.
  func holdAgain(
    _ reply: WriteAttempt.Reply, of client: Client, _ due: DueReply, _ command: [UInt8],
    _ stamp: Stamp?, transaction: QueuedCommands? = nil
  ) {
    let item = heldReply(reply, of: client, due, command)
    client.writeGeneration = view.generation
    (item.stamp, item.transaction) = (stamp, transaction)
    item.answered = reply.answered ?? item.answered
    hold(client, item)
    askReplicas()
  }

  private func heldReply(
    _ reply: WriteAttempt.Reply, of client: Client, _ due: DueReply, _ command: [UInt8]
  ) -> HeldReply {
    var facts = replyFacts(.write, client.durability)
    facts.content = reply.content
    return HeldReply(
      due: due, facts: facts, command: command, reply: reply.bytes,
      firstRound: held.barrier.firstRound(coveringReplyOn: nil))
  }
}
