// SPDX-License-Identifier: Apache-2.0
import RESP

// Recovering from the loss of a dedicated connection.
extension DedicatedLinks {
  /// Requeues the commands that were not executed or are safe to repeat, including a transaction
  /// that consists of such commands.
  ///
  /// - Parameter stamp: The stamp of the unanswered `EXEC`, if any.
  func lose(of client: Client, _ link: Link, stamp: Stamp? = nil) {
    let blocking = client.pinned.blocking
    client.pinned.detached()
    let entries = link.queue
    if link.state != .idle {
      upstream.pool.takeBack(link)
      upstream.closeLink(link, event: nil)
    }
    if client.pinned.stream != .none, maySubscribeAgain(client, entries) {
      answerLost(client, entries, blocking, of: link)
      return awaitMove(client)
    }
    if client.pinned.stream != .none || client.pinned.isTracking {
      _ = takeUnanswered(entries)
      if client.pinned.isTracking && client.version == .three {
        Self.invalidateAll.withUnsafeBytes { context.passPush(client, $0) }
      }
      return context.close(client)
    }
    if link.staleConnections.areIdentified, requeueTransaction(of: client, lost: entries) {
      killStaleConnection(link, of: client)
      return context.reconsider(client)
    }
    if link.staleConnections.areIdentified,
      restartTransaction(of: client, lost: entries, stamp, SlowReads(context: context, link: link))
    {
      killStaleConnection(link, of: client)
    } else {
      answerLost(client, entries, blocking, of: link)
    }
    if client.block == .setup { context.waiting.end(client) } else { context.reconsider(client) }
  }

  /// The requeued commands may be what breaks their connections.
  static let triesMax = 3

  func doAllRepeat(_ commands: [Unanswered]) -> Bool {
    Replay.verdicts(commands, policy: configuration.replay).allSatisfy { $0 == .resend }
  }

  private static let invalidateAll = Array(">2\r\n$10\r\ninvalidate\r\n_\r\n".utf8)

  /// Answers or requeues the unanswered commands of a lost dedicated connection, and kills that
  /// connection.
  private func answerLost(
    _ client: Client, _ queue: InFlightQueue, _ blocking: Pinned.Blocking?, of link: Link
  ) {
    let lost = takeUnanswered(queue)
    let isBreaking = client.pinned.tries >= Self.triesMax
    let mayRepeat = link.staleConnections.areIdentified && !isBreaking
    let outcomes = client.pinned.lost(
      lost.enumerated().map { index, command in
        let behind = UInt64(lost.count - index)
        return Pinned.Unanswered(
          name: reader.name(of: command.1), kind: command.0.kind, verdict: command.2,
          isFreeToRepeat: mayRepeat && command.0.position + behind == client.order.issued)
      })
    let sentWrites = Set(
      upstream.lostCommands(queue).filter { $0.facts.wasSent && $0.facts.isWrite }.map(
        \.due.position))
    var again: [(due: DueReply, bytes: [UInt8])] = []
    for ((due, command, _), outcome) in zip(lost, outcomes) {
      switch outcome {
      case .queued: context.answerSimple(client, due, "QUEUED")
      case .ok: context.answerSimple(client, due, "OK")
      case .aborted where due.position < client.deferred.mayHaveRunBefore:
        upstream.answerUncertain(client, due)
      case .aborted: upstream.answerError(client, due, ErrorReply.transactionLost)
      case .again:
        if sentWrites.contains(due.position) {
          client.deferred.noteDedicatedAttempts(before: due.position + 1)
        }
        again.append((due, command))
      case .uncertain:
        upstream.answerUncertain(
          client, due, isBreaking ? ErrorReply.breaksConnection : ErrorReply.uncertain)
      }
    }
    if !again.isEmpty {
      if let blocking {
        blockAgain(client, again, until: blocking.untilMilliseconds)
      } else {
        context.requeue(client, again)
      }
    }
    let issued = client.order.issued
    killStaleConnection(link, of: client)
    client.pinned.moved(by: client.order.issued - issued)
  }

  /// Returns the unanswered commands of a lost dedicated connection with their verdicts.
  func takeUnanswered(_ queue: InFlightQueue) -> [(DueReply, [UInt8], Verdict)] {
    let lost = upstream.lostCommands(queue)
    let verdicts = Replay.verdicts(lost.map(\.facts), policy: configuration.replay)
    for command in lost { context.refund(command.due) }
    return zip(lost, verdicts).filter { $0.0.due.kind.hasPosition }.map {
      ($0.0.due, $0.0.bytes, $0.1)
    }
  }

  /// Makes Redis kill a lost connection before it executes anything else for that client.
  private func killStaleConnection(_ link: Link, of client: Client) {
    guard let staleID = link.staleConnections.last, let shared = upstream.sharedLink(of: client)
    else { return }
    if shared.state == .ready {
      guard let staleID, shared.facts.runID == link.staleConnections.runID else { return }
      let kill = [UInt8].command(["CLIENT", "KILL", "ID", "\(staleID)"])
      // The `CLIENT KILL` takes a position, so that nothing is executed elsewhere before its reply.
      let position = client.order.issue()
      client.deferred.insertedCommand(at: position)
      context.budget.charge(client, kill.count)
      kill.withUnsafeBytes { upstream.enqueue($0, client.id, position, .kill, on: shared) }
    } else if shared.staleConnections.isEmpty
      || shared.staleConnections.runID == link.staleConnections.runID
    {
      shared.staleConnections.add(staleID, runID: link.staleConnections.runID)
      // A handshake in progress does not know about the connection that was just added.
      if shared.state == .handshake { upstream.closeLink(shared, event: nil) }
    }
  }
}
