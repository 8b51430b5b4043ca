// SPDX-License-Identifier: Apache-2.0
import Failover

// Interrupting and resuming blocking commands.
extension DedicatedLinks {
  /// Interrupts blocking pops under a fence, because the new master would keep what they consume.
  func endBlockingWrites() {
    for (client, link) in blockedClients where client.pinned.blocking?.isWrite == true {
      endBlocking(client, link)
    }
  }

  /// Interrupts the blocking commands of clients whose input has ended. This repeats at each tick,
  /// because the first `CLIENT UNBLOCK` may have arrived before the command.
  func endBlockingForNobody() {
    for (client, link) in blockedClients where client.hasInputEnded { endBlocking(client, link) }
  }

  /// Interrupts all blocking commands for a shutdown.
  func endAllBlocking() {
    for (client, link) in blockedClients { endBlocking(client, link) }
    for client in upstream.routedClients
    where client.blockedUntilMilliseconds != nil && client.block != .closing
      && !context.beginHandOver(client)
    { context.close(client) }
  }

  private var blockedClients: [(Client, Link)] {
    upstream.pool.all.compactMap { link in
      guard case .dedicated(let id) = link.purpose, let client = clients[id],
        client.pinned.blocking != nil
      else { return nil }
      return (client, link)
    }
  }

  /// Asks Redis to interrupt a blocking command. The command's own reply shows whether it consumed
  /// anything.
  func endBlocking(_ client: Client, _ link: Link) {
    guard client.pinned.blocking?.isUnblocking == false else { return }
    guard let id = link.facts.clientID, let asking = askingLink else {
      return upstream.closeLink(link, event: nil)
    }
    client.pinned.unblocks(true)
    let question = [UInt8].command(["CLIENT", "UNBLOCK", "\(id)", "ERROR"])
    question.withUnsafeBytes {
      upstream.enqueue($0, client.id, UInt64(link.connection), .unblock, on: asking)
    }
  }

  /// A connection to the same process that is never blocked.
  private var askingLink: Link? {
    upstream.pool.all.first {
      $0.isShared && $0.isReady && $0.generation == upstream.view.generation
    }
  }

  /// Handles the reply to `CLIENT UNBLOCK`. After 1, the blocked connection gets its own reply.
  /// After 0, it already has one, or its command had not arrived.
  func receiveUnblockReply(_ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    guard reply.first != UInt8(ascii: ":") else {
      if reply.dropFirst().first == UInt8(ascii: "0"), let client = clients[due.client],
        let dedicatedLink = client.dedicatedLink, UInt64(dedicatedLink.connection) == due.position
      {
        client.pinned.unblocks(false)
      }
      return
    }
    // Not allowed (an ACL without `+client|unblock`).
    giveUpBlocking(due)
  }

  /// Resumes an interrupted blocking command that consumed nothing, for its remaining time.
  func receiveUnblocked(_ link: Link) -> Bool {
    guard case .dedicated(let id) = link.purpose, let client = clients[id],
      let blocking = client.pinned.blocking, link.queue.replyCount == 1
    else { return false }
    let commands = withdrawCommands(of: client, from: link)
    if commands.contains(where: { reader.withArguments($0.bytes, reader.waitsAtStreamEnd) }) {
      context.close(client)
    } else {
      blockAgain(client, commands, until: blocking.untilMilliseconds)
    }
    return true
  }

  /// Abandons a blocked connection, so it stays unknown whether anything was consumed.
  func giveUpBlocking(_ due: DueReply) {
    guard let dedicatedLink = clients[due.client]?.dedicatedLink,
      UInt64(dedicatedLink.connection) == due.position,
      let link = links[dedicatedLink]
    else { return }
    upstream.closeLink(link, event: nil)
  }

  /// Requeues commands of which the last one blocks. During a shutdown they go to the new process,
  /// or the client is closed.
  func blockAgain(_ client: Client, _ commands: [(due: DueReply, bytes: [UInt8])], until: Int64) {
    guard !client.hasInputEnded, !context.drain.isActive || context.beginHandOver(client) else {
      return context.close(client)
    }
    // The deadline from before the command blocked has long passed.
    context.restartDeadline(of: client)
    context.requeue(client, commands)
    client.pinned.blocksAgain(
      at: client.order.issued + UInt64(commands.count) - 1, untilMilliseconds: until)
    context.reconsider(client)
  }
}
