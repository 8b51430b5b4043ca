// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Routes a client's commands in a cluster.
///
/// Most commands go through lanes, so one client can use all shards at the same time. For a
/// command that needs a dedicated connection or must wait for a shard, the client itself is bound
/// to that shard's upstream, and is then handled as with a single master.
struct ClusterCommands: WorkerComponent {
  let cluster: ClusterRouter
  let dedicated: DedicatedCommands

  var context: WorkerContext { cluster.context }

  /// Returns nil if the command is now handled as with a single master.
  func handle(_ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments)
    -> Disposition?
  {
    cluster.leaveFastPath(client)
    let route =
      index.map { reader.route(of: $0, table.facts($0), arguments, configuration) } ?? .pass
    if let state = client.cluster, state.transaction != nil {
      if client.pinned.isOpen { return queue(client, state, index, route, arguments) }
      dropTransaction(of: client, state)
    }
    if !client.pinned.isPlain {
      guard client.pinned.transaction == .none else {
        return checkWatchedSlot(client, index, route, arguments)
      }
      // A lane could overtake a subscription command, which may also have to be repeated.
      if awaitsConfirmation(client) { return .wait(.marker) }
      if let result = dedicated.handleAfterRejection(client, index, arguments) { return result }
      if route == .pinnedOnly(.unsubscribe), let index,
        let result = unsubscribeOnOtherShard(client, index, arguments)
      {
        return result
      }
      // Such a connection accepts only subscription commands.
      if client.pinned.stream != .none, client.version == .two, route != .pinned(.subscription) {
        return nil
      }
    }
    guard let index else { return arguments.isHTTP ? nil : forward(client, nil, arguments) }
    guard route == .pass || context.hasFittingArity(index, arguments) else {
      // A subscriber gets this error as a message, which could overtake a lane's reply.
      return client.pinned.stream == .none || client.order.isSettled ? nil : .wait(.settle)
    }
    switch route {
    case .pass, .local(.keys): return forward(client, index, arguments)
    case .local(.wait): return forwardWait(client, arguments)
    case .local(.select): return select(client, arguments) ?? bindToHome(client)
    case .local: return bindToHome(client)
    // The session runner decides what may follow other session commands.
    case .session
    where !client.sessionRuns.isEmpty && client.awaitsOnlySessionCommands
      && client.upstream.isUsable:
      return nil
    case .session, .pinnedOnly: return client.order.isSettled ? bindToHome(client) : .wait(.settle)
    case .pinned(let reason):
      return client.order.isSettled ? pin(client, reason, index, arguments) : .wait(.settle)
    case .refused, .forbidden: return nil
    }
  }

  func refuse(_ client: Client, _ text: String) -> Disposition {
    context.reply(client) { $0.writeError(text) }
    return .done
  }

  // MARK: Commands that go through lanes

  private func forward(_ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments)
    -> Disposition
  {
    if isFolding, arguments.matches(0, "FLUSHDB") { return refuse(client, ErrorReply.foldedFlush) }
    let plan: CommandPlan
    switch cluster.planner.decideByKeys(index, arguments)
      ?? cluster.planner.decideByName(index, arguments, cluster.map, keysMax: configuration.keysMax)
    {
    case .plan(let decided): plan = decided
    case .anyShard:
      let home = ClusterTarget.shard(cluster.homeUpstream(of: client).id.index)
      plan = CommandPlan(parts: [.init(target: home, command: Array(arguments.frame))])
    case .noShards: return awaitOwner(client, of: nil)
    case .rename(let rename): return begin(rename, of: client)
    case .refused(let text): return refuse(client, text)
    }
    // An earlier `SCRIPT LOAD` is remembered only once it is answered.
    let isScriptFlush = arguments.isScriptFlush
    if isScriptFlush, !client.order.isSettled { return .wait(.settle) }
    let isWrite = reader.isWrite(index, arguments)
    let byteCount = arguments.frame.count
    if let result = checkAdmission(client, plan, isWrite: isWrite, byteCount: byteCount) {
      return result
    }
    if case .existing = plan.merge { loadScripts(namedBy: arguments, of: client, ahead: plan) }
    if isScriptFlush { forgetScripts() }
    return submit(plan, of: client, isWrite: isWrite, byteCount: byteCount)
  }

  private func begin(_ rename: CrossSlotRename, of client: Client) -> Disposition {
    guard configuration.cluster?.renamesAcrossSlots == true else {
      return refuse(client, ErrorReply.crossSlot)
    }
    guard client.order.isSettled else { return .wait(.settle) }
    let parts = [rename.source, rename.destination].map {
      CommandPlan.Part(target: .slot(HashSlot(key: $0)), command: [])
    }
    if let result = checkAdmission(client, CommandPlan(parts: parts), isWrite: true, byteCount: 0) {
      return result
    }
    let (position, isSilent) = cluster.beginCommand(of: client)
    cluster.perform(rename.firstStep, of: rename, for: client, at: position, isSilent: isSilent)
    return .doneBefore(.settle)
  }

  private func forgetScripts() {
    context.scripts = AppScripts(configuration)
    for upstream in cluster.router.upstreams { upstream.scriptLoads.forgetLoaded() }
  }

  /// `EVAL` gives a script to only one master, but `SCRIPT EXISTS` asks all of them.
  private func loadScripts(
    namedBy arguments: RequestArguments, of client: Client, ahead plan: CommandPlan
  ) {
    let digests = (2..<max(2, arguments.count)).compactMap { ScriptDigest(arguments[$0]) }
    for case .shard(let shard) in plan.parts.map(\.target) {
      let key = Lane.Key(destination: .init(shard: shard))
      let lane = cluster.lane(key, of: client, client.joinCluster()).client
      let upstream = lane.upstream
      guard upstream.view.isServing, let link = upstream.sharedLink(of: lane), link.isReady else {
        continue
      }
      for digest in digests where !upstream.scriptLoads.isLoaded(digest) {
        guard let command = upstream.scriptLoader.loadCommand(of: digest) else { continue }
        upstream.scriptLoader.load(digest, by: command, on: link)
      }
    }
  }

  /// Delays or rejects a command. Returns nil if it can be sent.
  private func checkAdmission(
    _ client: Client, _ plan: CommandPlan, isWrite: Bool, byteCount: Int
  ) -> Disposition? {
    // Commands that bypass the lanes could be overtaken.
    if client.dedicatedLink != nil || client.link != nil || !client.sessionRuns.isEmpty {
      guard client.order.isSettled else { return .wait(.settle) }
      client.upstream.unbindLink(of: client)
    }
    guard client.cluster?.mayFollow(plan, isWrite: isWrite, revision: cluster.map.revision) ?? true
    else { return .wait(.settle) }
    for part in plan.parts {
      if let result = awaitShard(client, part.target) { return result }
    }
    guard context.hasRoom(client, byteCount) else { return .wait(.inFlight) }
    return context.budget.admits(byteCount, configuration) ? nil : context.refuseOverload(client)
  }

  private func submit(_ plan: CommandPlan, of client: Client, isWrite: Bool, byteCount: Int)
    -> Disposition
  {
    let request = cluster.beginRequest(
      of: client, plan.merge, partCount: plan.parts.count, isWrite: isWrite)
    request.keptBytes = byteCount
    cluster.keep(byteCount, for: client, client.joinCluster())
    for (index, planned) in plan.parts.enumerated() {
      let part = ClusterPart(request, index: index, planned.target, .command(planned.command))
      part.hasSeveralKeys = planned.hasSeveralKeys
      if let fallback = planned.fallback {
        (part.fallback, part.lanePurpose) = (fallback, .slotlessMaster)
      }
      cluster.submit(part, of: client)
    }
    return .done
  }

  /// `WAIT` asks every shard that the client has written to, and returns the lowest count.
  private func forwardWait(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    guard client.order.isSettled else { return .wait(.settle) }
    // A shard that has given away its last slot no longer has the client's keys.
    let written = cluster.writtenLanes(of: client, client.joinCluster()).filter {
      $0.upstream.ownsKeys || $0.upstream.held.barrier.isImporting && $0.upstream.view.isServing
    }
    let upstreams = written.isEmpty ? [cluster.homeUpstream(of: client)] : written.map(\.upstream)
    let command = Array(arguments.frame)
    let plan = CommandPlan(
      parts: upstreams.map { .init(target: .shard($0.id.index), command: command) }, merge: .minimum
    )
    if let result = checkAdmission(client, plan, isWrite: false, byteCount: 0) { return result }
    _ = submit(plan, of: client, isWrite: false, byteCount: 0)
    // A write to a former master is reported once, or `WAIT` would keep answering 0.
    for lane in written where lane.writeGeneration != lane.upstream.view.generation {
      lane.writeGeneration = 0
    }
    return .doneBefore(.settle)
  }

  // MARK: Binding a client to a shard

  /// Makes a client wait for a shard that is down. Its commands stay unread meanwhile, so an outage
  /// does not use up the in-flight budget that the other shards need.
  func awaitShard(_ client: Client, _ target: ClusterTarget) -> Disposition? {
    guard let shard = cluster.map.shard(of: target) else { return awaitOwner(client, of: target) }
    let upstream = cluster.upstream(shard)
    // A client with a dedicated connection cannot leave its shard, so its lane waits instead.
    guard !upstream.view.isServing, client.dedicatedLink == nil else { return nil }
    return bind(client, to: upstream) ?? upstream.awaitMaster(client)
  }

  private func awaitOwner(_ client: Client, of target: ClusterTarget?) -> Disposition {
    guard !client.isFailingFast else {
      return context.rejectNoMaster(client, cluster.unassignedReason(target))
    }
    client.retryMilliseconds = now
    return .wait(.retry)
  }

  /// Returns nil once the client, which has no dedicated link, uses this upstream.
  private func bind(_ client: Client, to upstream: Upstream) -> Disposition? {
    guard client.upstream !== upstream else { return nil }
    guard client.order.isSettled else { return .wait(.settle) }
    cluster.bind(client, to: upstream)
    return nil
  }

  private func bindToHome(_ client: Client) -> Disposition? {
    client.dedicatedLink == nil ? bind(client, to: cluster.homeUpstream(of: client)) : nil
  }

  private func pin(
    _ client: Client, _ reason: PinReason, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Disposition? {
    switch reason {
    case .transaction: return beginTransaction(client)
    case .watch, .blocking: return bindToKeys(client, isWatch: reason == .watch, index, arguments)
    case .subscription where table[index].name == "SUBSCRIBE" || table[index].name == "PSUBSCRIBE":
      let isPattern = table[index].name == "PSUBSCRIBE"
      return cluster.listen(for: client, arguments, isPattern: isPattern) ?? bindToHome(client)
    case .subscription where table[index].name == "SSUBSCRIBE":
      return bindToKeys(client, isWatch: false, index, arguments)
    case .subscription, .tracking, .interrupt:
      return refuse(client, ErrorReply.notOnCluster(reader.displayName(index)))
    }
  }

  private func bindToKeys(
    _ client: Client, isWatch: Bool, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Disposition? {
    let state = client.joinCluster()
    let keys = cluster.planner.keys(of: index, arguments)
    // Redis reports a syntax error.
    guard keys != .none else { return bindToHome(client) }
    guard case .slot(let slot, _) = keys,
      !isWatch || !client.pinned.isWatching || slot == state.watchedSlot
    else {
      guard isWatch else { return context.reject(client, .denied, ErrorReply.crossSlot) }
      // As on a node, this error does not abort the next transaction.
      state.hasRefusedWatch = true
      return refuse(client, ErrorReply.crossSlot)
    }
    if isWatch {
      state.watchedSlot = slot
      if client.pinned.isWatching { return nil }
    }
    guard let shard = cluster.map.shard(of: .slot(slot)) else {
      return awaitOwner(client, of: .slot(slot))
    }
    var upstream = cluster.upstream(shard)
    if let asked = client.askedShard, cluster.upstream(asked).view.isServing {
      upstream = cluster.upstream(asked)
    }
    if client.dedicatedLink != nil, client.upstream !== upstream {
      guard client.pinned.isOver else {
        return context.reject(client, .denied, ErrorReply.dedicatedOnOtherShard)
      }
      client.upstream.dedicatedLinks.abandon(of: client)
    }
    return bind(client, to: upstream)
  }

  // MARK: Databases

  private var isFolding: Bool { configuration.cluster?.foldsDatabases ?? false }

  /// Returns nil for database 0, and for a number that no Redis accepts.
  private func select(_ client: Client, _ arguments: RequestArguments) -> Disposition? {
    guard let database = arguments.integer(1), (1...Int64(Int32.max)).contains(database) else {
      return nil
    }
    guard isFolding else { return refuse(client, ErrorReply.oneDatabase) }
    client.pinned.rejected.select = nil
    context.reply(client) { $0.writeSimple("OK") }
    return .done
  }
}

extension RequestArguments {
  /// Whether this is a well-formed `SCRIPT FLUSH`.
  fileprivate var isScriptFlush: Bool {
    matches(0, "SCRIPT") && matches(1, "FLUSH")
      && (count == 2 || count == 3 && (matches(2, "SYNC") || matches(2, "ASYNC")))
  }
}
