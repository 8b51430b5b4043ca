// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

// Commands from `MULTI` to `EXEC`, including those of a transaction whose connection was lost.
extension DedicatedCommands {
  func handleInTransaction(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    let upstream = route(client)
    guard let link = client.dedicatedLink.flatMap({ links[$0] }) else { return missingLink() }
    guard context.hasRoom(client, frame.count) else { return .wait(.inFlight) }
    guard let index else {
      guard context.admits(client, frame.count) else {
        return context.refuseOverload(client)
      }
      noteQueued(client, nil, arguments, at: client.order.issued)
      upstream.send(client, frame, .client, on: link)
      return .done
    }
    switch table.facts(index).route {
    // Redis reports the error of a malformed command. A malformed `EXEC` ends the transaction, but
    // a malformed `DISCARD` does not.
    case .pinnedOnly(.exec) where arguments.count != 1:
      client.pinned.sentEnd()
      upstream.send(client, frame, .transactionEnd, on: link)
      return .done
    case .pinnedOnly(.discard) where arguments.count != 1:
      upstream.send(client, frame, .client, on: link)
      return .done
    case .pinnedOnly(.exec) where client.pinned.isPoisoned || client.pinned.rejected.watch != nil:
      return abortTransaction(client, link)
    case .pinnedOnly(.exec)
    where !upstream.maySend(client.pinned.isWriting ? .write : .read, of: client):
      guard client.order.isSettled else { return .wait(.settle) }
      let result = upstream.awaitWrites(client)
      // For the client, any reply to `EXEC` ends the transaction.
      if case .rejected = result { discard(client, link) }
      return result
    case .pinnedOnly(.exec) where client.pinned.isWriting && client.durability.isReplicated:
      let needsStamp = client.usesStamps && client.pinned.mayPostpone(at: client.order.issued)
      client.pinned.queuedCommands?.needsStamp = needsStamp
      if client.pinned.queuedCommands?.attempt?.stamp != nil {
        upstream.meter.judgedWrite(isResolved: true)
      }
      sendEnd(frame, of: client, on: link)
      // While its reply is held, a later command would keep the transaction from restarting.
      return .doneBefore(.settle)
    case .pinnedOnly(.exec), .pinnedOnly(.discard):
      sendEnd(frame, of: client, on: link)
      return .done
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden: break
    }
    guard context.admits(client, frame.count) else {
      return context.refuseOverload(client)
    }
    noteQueued(client, index, arguments, at: client.order.issued)
    if let result = handleUnqueueable(client, index, arguments) { return result }
    upstream.withRewrites(index, arguments, frame) { upstream.send(client, $0, .client, on: link) }
    return .done
  }

  private func sendEnd(_ frame: UnsafeRawBufferPointer, of client: Client, on link: Link) {
    if client.pinned.isWriting { link.upstream.noteWrite(client) }
    client.pinned.sentEnd()
    link.upstream.send(client, frame, .transactionEnd, on: link)
  }

  /// Restarts a transaction with the commands whose replies the client already has.
  func handlePostponed(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    let upstream = route(client)
    guard let link = client.dedicatedLink.flatMap({ links[$0] }) else {
      // These need no master.
      if let index,
        [.pinnedOnly(.discard), .local(.reset), .local(.quit)].contains(table.facts(index).route),
        arguments.count == 1
      {
        return handleInFailedTransaction(client, index, arguments, false)
      }
      guard upstream.maySend(.background, of: client) else { return upstream.awaitWrites(client) }
      // While the cluster is down, queuing the commands again would fail. The lookup outlasts that.
      if configuration.cluster != nil, let attempt = client.pinned.queuedCommands?.attempt,
        upstream.stamps.finding(of: attempt) == nil
      {
        return upstream.awaitMaster(client)
      }
      return pin(client, index, arguments, frame)
    }
    let commands = client.pinned.queuedCommands?.all ?? []
    client.pinned.began(at: client.order.issued)
    for command in commands {
      reader.withArguments(command) { upstream.scriptLoader.loadAhead(of: $0, on: link) }
    }
    if client.isAsking { upstream.sendAsking(for: client, on: link) }
    upstream.dedicatedLinks.setUp(link, client, ["MULTI"])
    for command in commands {
      reader.withArguments(command) { arguments in
        let index = table.find(arguments)
        noteQueued(client, index, arguments, at: nil)
        upstream.withRewrites(index, arguments, arguments.frame) {
          upstream.enqueue($0, client.id, 0, .setup, on: link)
        }
      }
    }
    return .wait(.setup)
  }

  private func noteQueued(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments, at position: UInt64?
  ) {
    client.pinned.queuedCommands?.append(arguments.frame, at: position)
    let isWrite = reader.isWrite(index, arguments)
    client.pinned.queued(isWrite: isWrite)
    guard client.durability.isReplicated || configuration.hostLoss != nil else { return }
    client.pinned.transactionContent.queued(
      isWrite ? ReplyContent(of: index, arguments, in: table) : nil)
  }

  /// Answers a command that cannot be part of a transaction. Returns nil if it can be queued.
  func handleUnqueueable(_ client: Client, _ index: CommandIndex, _ arguments: RequestArguments)
    -> Disposition?
  {
    switch reader.route(of: index, table.facts(index), arguments, configuration) {
    // Redis answers `UNSUBSCRIBE` with several messages, and the last one cannot be identified.
    case .pinnedOnly(.unsubscribe): return poison(client, refusalInTransaction(index))
    // Inside a transaction, `WAIT` does not block.
    case .pass, .pinnedOnly, .pinned(.blocking), .pinned(.watch), .pinned(.transaction),
      .pinned(.interrupt), .local(.ping), .local(.echo), .local(.time), .local(.role),
      .local(.info), .local(.wait):
      return nil
    case .local(.reset), .local(.quit):
      guard context.checkArity(client, index, arguments) else {
        client.pinned.refusedOne()
        return .done
      }
      return local.handle(
        client, table.facts(index).route == .local(.reset) ? .reset : .quit, arguments)
    case .local(let command) where command == .unknownSubcommand:
      client.pinned.refusedOne()
      // Without a subcommand, the error about missing arguments comes first.
      return context.checkArity(client, index, arguments)
        ? local.handle(client, command, arguments) : .done
    case .local, .session, .pinned(.subscription), .pinned(.tracking):
      return poison(client, refusalInTransaction(index))
    case .refused, .forbidden:
      if context.checkArity(client, index, arguments) {
        access.refuseForbidden(client, index, arguments)
      }
      client.pinned.refusedOne()
      return .done
    }
  }

  func refusalInTransaction(_ index: CommandIndex) -> String {
    "\(ErrorWord.denied) \(reader.displayName(index)) is not allowed inside MULTI; "
      + "send it outside the transaction"
  }

  /// As in Redis, a transaction with a rejected command executes nothing.
  func poison(_ client: Client, _ text: String) -> Disposition {
    client.pinned.refusedOne()
    context.reply(client) { $0.writeError(text) }
    return .done
  }

  /// Answers `EXEC` without running it. After a rejected `WATCH`, the keys count as changed.
  private func abortTransaction(_ client: Client, _ link: Link) -> Disposition {
    guard client.order.isSettled else { return .wait(.settle) }
    let (isPoisoned, version) = (client.pinned.isPoisoned, client.version)
    discard(client, link)
    if isPoisoned {
      context.replyNotExecuted(client, ErrorReply.transactionPoisoned)
    } else {
      context.reply(client) { $0.writeNullArray(version) }
    }
    return .done
  }

  func discard(_ client: Client, _ link: Link) {
    [UInt8].command(["DISCARD"]).withUnsafeBytes {
      link.upstream.enqueue($0, client.id, 0, .own, on: link)
    }
    client.pinned.ended()
  }

  /// Answers `MULTI` or `WATCH` for a client whose watched keys were lost with their connection.
  /// Returns nil in any other case.
  func handleAfterBrokenWatch(_ client: Client, _ reason: PinReason) -> Disposition? {
    guard client.pinned.watch == .broken, reason == .transaction || reason == .watch else {
      return nil
    }
    if reason == .transaction { client.pinned.beganBroken() }
    context.reply(client) { $0.writeSimple("OK") }
    return .done
  }

  /// Handles a command of a transaction whose connection was lost before anything was executed.
  func handleInFailedTransaction(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments, _ isWatchBroken: Bool
  ) -> Disposition {
    if let index, !context.hasFittingArity(index, arguments) {
      if table.facts(index).route == .pinnedOnly(.exec) { client.pinned.notBegun() }
      _ = context.checkArity(client, index, arguments)
      return .done
    }
    switch index.map({ table.facts($0).route }) ?? .pass {
    case .pinnedOnly(.exec):
      client.pinned.ended()
      let version = client.version
      if isWatchBroken, client.order.issued >= client.deferred.mayHaveRunBefore {
        context.reply(client) { $0.writeNullArray(version) }
      } else {
        context.replyNotExecuted(client, ErrorReply.transactionLost)
      }
    case .pinnedOnly(.discard):
      client.pinned.ended()
      context.reply(client) { $0.writeSimple("OK") }
    case .pinned(.transaction):
      context.reply(client) { $0.writeError("ERR MULTI calls can not be nested") }
    case .local(.quit): return local.handle(client, .quit, arguments)
    case .local(.reset): return local.handle(client, .reset, arguments)
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden:
      context.reply(client) { $0.writeSimple("QUEUED") }
    }
    return .done
  }
}
