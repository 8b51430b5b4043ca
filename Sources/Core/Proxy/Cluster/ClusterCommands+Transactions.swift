// SPDX-License-Identifier: Apache-2.0
import RESP

/// The commands between `MULTI` and `EXEC`, before any shard has seen them.
struct QueuedTransaction {
  /// Whether its keys may be in several slots.
  let maySplit: Bool
  var commands: [UInt8] = []
  var count = 0
  /// The slot of the first key; nil while no command has named one.
  private(set) var slot: HashSlot?
  private(set) var spansSlots = false

  init(maySplit: Bool) { self.maySplit = maySplit }

  mutating func add(_ command: UnsafeRawBufferPointer, _ keys: CommandPlanner.Keys) {
    commands += command
    count += 1
    switch keys {
    case .none: break
    case .slot(let own, _):
      slot = slot ?? own
      spansSlots = spansSlots || own != slot
    case .severalSlots: spansSlots = true
    }
  }
}

// Without `WATCH`, a transaction is queued here and sent as a whole at `EXEC`. Its slots are then
// known, and a redirect can repeat it. With `WATCH`, it runs on the connection that watches.
extension ClusterCommands {
  private static let nestedWatch = "ERR WATCH inside MULTI is not allowed"

  /// Returns nil if the transaction belongs on the client's dedicated connection.
  func beginTransaction(_ client: Client) -> Disposition? {
    let state = client.joinCluster()
    defer { state.hasRefusedWatch = false }
    guard client.pinned.watch == .none else { return nil }
    state.transaction = QueuedTransaction(
      maySplit: configuration.cluster?.splitsTransactions == true && !state.hasRefusedWatch)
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
    case .pinned(.watch): return refuse(client, Self.nestedWatch)
    default: break
    }
    if let index, let result = dedicated.handleUnqueueable(client, index, arguments) {
      return result
    }
    let maySplit = state.transaction?.maySplit ?? false
    if let refusal = refusal(index, arguments, slot: state.transaction?.slot, maySplit: maySplit) {
      return dedicated.poison(client, refusal)
    }
    let frame = arguments.frame
    guard state.keptBytes + frame.count <= client.admission.bytesMax,
      context.budget.admits(frame.count, configuration)
    else { return context.refuseOverload(client) }
    state.transaction?.add(frame, cluster.planner.keys(of: index, arguments))
    cluster.keep(frame.count, for: client, state)
    context.reply(client) { $0.writeSimple("QUEUED") }
    return .done
  }

  /// Refuses a command whose keys are not in the slot of the watched keys. Returns nil otherwise.
  func checkWatchedSlot(
    _ client: Client, _ index: CommandIndex?, _ route: Route, _ arguments: RequestArguments
  ) -> Disposition? {
    guard client.pinned.isOpen else { return nil }
    // The node would check the keys' slot first, and abort the transaction.
    if route == .pinned(.watch), arguments.count > 1 { return refuse(client, Self.nestedWatch) }
    guard route == .pass || route == .pinned(.blocking) else { return nil }
    return refusal(index, arguments, slot: client.cluster?.watchedSlot, maySplit: false).map {
      dedicated.poison(client, $0)
    }
  }

  /// Why a command cannot be part of a transaction in this slot.
  private func refusal(
    _ index: CommandIndex?, _ arguments: RequestArguments, slot: HashSlot?, maySplit: Bool
  ) -> String? {
    if let index, cluster.planner.needsAllShards(index) {
      return dedicated.refusalInTransaction(index)
    }
    switch cluster.planner.keys(of: index, arguments) {
    case .none: return nil
    case .slot(let own, _): return maySplit || own == slot ?? own ? nil : ErrorReply.crossSlot
    case .severalSlots:
      switch maySplit ? cluster.planner.decideByKeys(index, arguments) : nil {
      case .plan: return nil
      case .refused(let text): return text
      case .rename, .anyShard, .noShards, nil: return ErrorReply.crossSlot
      }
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
    let home = cluster.homeUpstream(of: client).id.index
    let plan = TransactionPlan(transaction, home: home, cluster.planner)
    if let result = checkAdmission(client, plan) {
      // For the client, any reply to `EXEC` ends the transaction.
      if case .rejected = result { end(client, state) }
      return result
    }
    end(client, state)
    let request = cluster.beginRequest(
      of: client, plan.merge, partCount: plan.parts.count, isWrite: true)
    for part in plan.parts { request.keptBytes += part.commands.count }
    cluster.keep(request.keptBytes, for: client, state)
    for (index, part) in plan.parts.enumerated() {
      let payload = ClusterPart.Payload.transaction(part.commands, count: part.count)
      cluster.submit(ClusterPart(request, index: index, part.target, payload), of: client)
    }
    return .doneBefore(.settle)
  }

  private func checkAdmission(_ client: Client, _ plan: TransactionPlan) -> Disposition? {
    for part in plan.parts { if let result = awaitShard(client, part.target) { return result } }
    return context.budget.admits(0, configuration) ? nil : context.refuseOverload(client)
  }

  private func end(_ client: Client, _ state: ClusterClient) {
    dropTransaction(of: client, state)
    client.pinned.ended()
    if let link = client.dedicatedLink.flatMap({ links[$0] }) {
      link.upstream.dedicatedLinks.releaseIfOver(client, link)
    }
  }
}
