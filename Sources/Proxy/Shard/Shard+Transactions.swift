// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// `MULTI` to `EXEC` on a connection of the client's own, and what is said where that connection was
// lost.
extension Shard {
  /// A command between `MULTI` and `EXEC`.
  func takeInTransaction(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    guard let lease = client.lease, let link = links[lease] else { return .done }
    guard hasRoom(client, frame.count) else { return .wait(.inFlight) }
    guard let index else {
      guard budget.admits(frame.count, configuration) else { return refuseOverload(client) }
      client.pinned.queued(isWrite: true)
      send(client, frame, .client, on: link)
      return .done
    }
    switch table.facts(index).route {
    // Redis says what is wrong with a malformed command. A malformed `EXEC` ends the transaction, a
    // malformed `DISCARD` does not.
    case .pinnedOnly(.exec) where arguments.count != 1:
      client.pinned.sentEnd()
      send(client, frame, .transactionEnd, on: link)
      return .done
    case .pinnedOnly(.discard) where arguments.count != 1:
      send(client, frame, .client, on: link)
      return .done
    case .pinnedOnly(.exec) where client.pinned.isPoisoned || client.pinned.rejected.watch != nil:
      return abortTransaction(client, link)
    case .pinnedOnly(.exec) where isFenced && client.pinned.isWriting:
      guard client.order.isSettled else { return .wait(.settle) }
      let taken = awaitFence(client)
      // For the client, any reply to `EXEC` ends the transaction.
      if case .rejected = taken { discard(client, link) }
      return taken
    case .pinnedOnly(.exec), .pinnedOnly(.discard):
      if client.pinned.isWriting { noteWrite(client) }
      client.pinned.sentEnd()
      send(client, frame, .transactionEnd, on: link)
      return .done
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden: break
    }
    guard budget.admits(frame.count, configuration) else { return refuseOverload(client) }
    client.pinned.queued(isWrite: table.facts(index).isWrite)
    switch reader.route(of: index, table.facts(index), arguments, configuration) {
    // Redis answers `UNSUBSCRIBE` with messages, and nothing says which of them end the reply.
    case .pinnedOnly(.unsubscribe):
      poison(client, refusalInTransaction(index))
    case .pass, .pinnedOnly, .pinned(.blocking), .pinned(.watch), .pinned(.transaction),
      .pinned(.interrupt):
      withRepairs(index, arguments, frame) { send(client, $0, .client, on: link) }
    case .local(.reset), .local(.quit):
      guard hasArity(client, index, arguments) else {
        client.pinned.refusedOne()
        return .done
      }
      return takeLocal(
        client, table.facts(index).route == .local(.reset) ? .reset : .quit, arguments)
    // There, `WAIT` does not wait.
    case .local(.ping), .local(.echo), .local(.time), .local(.role), .local(.info), .local(.wait):
      send(client, frame, .client, on: link)
    case .local(let command) where command == .unknownSubcommand:
      client.pinned.refusedOne()
      // Without a subcommand, the error about missing arguments comes first.
      return hasArity(client, index, arguments) ? takeLocal(client, command, arguments) : .done
    case .local, .session, .pinned(.subscription), .pinned(.tracking):
      poison(client, refusalInTransaction(index))
    case .refused, .forbidden:
      let hasArity = self.hasArity(client, index, arguments)
      if hasArity { refuse(client, index, arguments) }
      client.pinned.refusedOne()
    }
    return .done
  }

  private func refusalInTransaction(_ index: CommandIndex) -> String {
    "\(ErrorWord.denied) \(reader.displayName(index)) is not allowed inside MULTI; "
      + "send it outside the transaction"
  }

  /// As Redis does: a transaction with a refused command executes nothing.
  func poison(_ client: Client, _ text: String) {
    client.pinned.refusedOne()
    reply(client) { $0.writeError(text) }
  }

  /// Answers `EXEC` without running it. After a rejected `WATCH`, the keys count as changed.
  private func abortTransaction(_ client: Client, _ link: Link) -> Taken {
    guard client.order.isSettled else { return .wait(.settle) }
    let (isPoisoned, version) = (client.pinned.isPoisoned, client.version)
    discard(client, link)
    if isPoisoned {
      replyNotExecuted(client, ErrorReply.transactionPoisoned)
    } else {
      reply(client) { $0.writeNullArray(version) }
    }
    return .done
  }

  private func discard(_ client: Client, _ link: Link) {
    Self.command(["DISCARD"]).withUnsafeBytes { enqueue($0, client.id, 0, .own, on: link) }
    client.pinned.ended()
  }

  /// Answers `MULTI`, or one more `WATCH`, of a client whose watched keys were lost with their
  /// connection. Nil: this is another case.
  func takeBehindBrokenWatch(_ client: Client, _ reason: PinReason) -> Taken? {
    guard client.pinned.watch == .broken, reason == .transaction || reason == .watch else {
      return nil
    }
    if reason == .transaction { client.pinned.beganBroken() }
    reply(client) { $0.writeSimple("OK") }
    return .done
  }

  /// The connection of this transaction is lost; nothing of it was executed.
  func takeInFailedTransaction(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments, _ isWatchBroken: Bool
  ) -> Taken {
    if let index, !hasFittingArity(index, arguments) {
      if table.facts(index).route == .pinnedOnly(.exec) { client.pinned.notBegun() }
      _ = hasArity(client, index, arguments)
      return .done
    }
    switch index.map({ table.facts($0).route }) ?? .pass {
    case .pinnedOnly(.exec):
      client.pinned.ended()
      let version = client.version
      if isWatchBroken {
        reply(client) { $0.writeNullArray(version) }
      } else {
        replyNotExecuted(client, ErrorReply.transactionLost)
      }
    case .pinnedOnly(.discard):
      client.pinned.ended()
      reply(client) { $0.writeSimple("OK") }
    case .pinned(.transaction): reply(client) { $0.writeError("ERR MULTI calls can not be nested") }
    case .local(.quit): return takeLocal(client, .quit, arguments)
    case .local(.reset): return takeLocal(client, .reset, arguments)
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden:
      reply(client) { $0.writeSimple("QUEUED") }
    }
    return .done
  }
}
