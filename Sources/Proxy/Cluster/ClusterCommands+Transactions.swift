// SPDX-License-Identifier: Apache-2.0
import RESP

/// The commands between `MULTI` and `EXEC`, before any shard has seen them.
struct QueuedTransaction {
  var commands = [UInt8].command(["MULTI"])
  var count = 1
  /// Nil while no command has named a key.
  var slot: HashSlot?
}

// Without `WATCH`, a transaction is queued here and sent as a whole at `EXEC`. Its slot is then
// known, and a redirect can repeat it. With `WATCH`, it runs on the connection that watches.
extension ClusterCommands {
  /// Returns nil if the transaction belongs on the client's dedicated connection.
  func beginTransaction(_ client: Client) -> Disposition? {
    guard client.pinned.watch == .none else { return nil }
    let (state, transaction) = (client.joinCluster(), QueuedTransaction())
    state.transaction = transaction
    cluster.keep(transaction.commands.count, for: client, state)
    client.pinned.began(at: client.order.issued + 1)
    context.reply(client) { $0.writeSimple("OK") }
    return .done
  }

  func dropTransaction(of client: Client, _ state: ClusterClient) {
    cluster.keep(-(state.transaction?.commands.count ?? 0), for: client, state)
    state.transaction = nil
  }

  func queue(
    _ client: Client, _ state: ClusterClient, _ index: CommandIndex?, _ route: Route,
    _ arguments: RequestArguments
  ) -> Disposition {
    if let index, !context.checkArity(client, index, arguments) {
      // As in Redis, a malformed `EXEC` ends the transaction.
      if route == .pinnedOnly(.exec) { end(client, state) } else { client.pinned.refusedOne() }
      return .done
    }
    switch route {
    case .pinnedOnly(.exec): return execute(client, state)
    case .pinnedOnly(.discard):
      end(client, state)
      context.reply(client) { $0.writeSimple("OK") }
      return .done
    case .pinned(.transaction): return refuse(client, "ERR MULTI calls can not be nested")
    case .pinned(.watch): return refuse(client, "ERR WATCH inside MULTI is not allowed")
    default: break
    }
    if let index, let result = dedicated.handleUnqueueable(client, index, arguments) {
      return result
    }
    if let refusal = refusal(index, arguments, slot: state.transaction?.slot) {
      return dedicated.poison(client, refusal)
    }
    let frame = arguments.frame
    guard state.keptBytes + frame.count <= client.admission.bytesMax,
      context.budget.admits(frame.count, configuration)
    else { return context.refuseOverload(client) }
    if case .slot(let slot, _) = cluster.planner.keys(of: index, arguments) {
      state.transaction?.slot = slot
    }
    state.transaction?.commands += frame
    state.transaction?.count += 1
    cluster.keep(frame.count, for: client, state)
    context.reply(client) { $0.writeSimple("QUEUED") }
    return .done
  }

  /// Refuses a command whose keys are not in the slot of the watched keys. Returns nil otherwise.
  func checkWatchedSlot(
    _ client: Client, _ index: CommandIndex?, _ route: Route, _ arguments: RequestArguments
  ) -> Disposition? {
    guard client.pinned.isOpen, route == .pass || route == .pinned(.blocking) else { return nil }
    return refusal(index, arguments, slot: client.cluster?.watchedSlot).map {
      dedicated.poison(client, $0)
    }
  }

  /// Why a command cannot be part of a transaction in this slot.
  private func refusal(_ index: CommandIndex?, _ arguments: RequestArguments, slot: HashSlot?)
    -> String?
  {
    if let index, cluster.planner.needsAllShards(index) {
      return dedicated.refusalInTransaction(index)
    }
    switch cluster.planner.keys(of: index, arguments) {
    case .none: return nil
    case .slot(let own, _): return own == slot ?? own ? nil : ErrorReply.crossSlot
    case .severalSlots: return ErrorReply.crossSlot
    }
  }

  private func execute(_ client: Client, _ state: ClusterClient) -> Disposition {
    guard !client.pinned.isPoisoned, let transaction = state.transaction else {
      end(client, state)
      return refuse(client, ErrorReply.transactionPoisoned)
    }
    // After a rejected `WATCH`, the keys count as changed.
    guard client.pinned.rejected.watch == nil else {
      end(client, state)
      let version = client.version
      context.reply(client) { $0.writeNullArray(version) }
      return .done
    }
    let target =
      transaction.slot.map(ClusterTarget.slot) ?? .shard(cluster.homeUpstream(of: client).id.index)
    if let result = awaitShard(client, target) {
      // For the client, any reply to `EXEC` ends the transaction.
      if case .rejected = result { end(client, state) }
      return result
    }
    end(client, state)
    let commands = transaction.commands + .command(["EXEC"])
    let request = cluster.beginRequest(of: client, .first, partCount: 1, isWrite: true)
    request.keptBytes = commands.count
    cluster.keep(commands.count, for: client, state)
    let payload = ClusterPart.Payload.transaction(commands, count: transaction.count + 1)
    cluster.submit(ClusterPart(request, index: 0, target, payload), of: client)
    return .doneBefore(.settle)
  }

  private func end(_ client: Client, _ state: ClusterClient) {
    dropTransaction(of: client, state)
    client.pinned.ended()
    if let link = client.lease.flatMap({ links[$0] }) {
      link.upstream.leases.releaseLeaseIfOver(client, link)
    }
  }
}
