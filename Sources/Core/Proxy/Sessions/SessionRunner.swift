// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// Runs `SESSION.*` commands. Each is an operation whose steps are sent to the session database.
final class SessionRunner: WorkerComponent {
  let context: WorkerContext
  /// Carries the daemon's own calls: revocation retries, cleanup, statistics and locks.
  let backgroundUpstream: Upstream
  var backlog: SessionBacklog
  /// In a cluster, this sends the calls, except for those that are already on a lane.
  let clusterCalls: ClusterCalls?
  /// Whether any call has been large. Until then, no call has to be ordered against such a call.
  private var hasLargeCalls = false

  var hostCommands: HostCommands { HostCommands(context: context) }

  init(context: WorkerContext, backgroundUpstream: Upstream, cluster: ClusterRouter? = nil) {
    clusterCalls = cluster.map(ClusterCalls.init)
    self.context = context
    self.backgroundUpstream = backgroundUpstream
    backlog = SessionBacklog(context.configuration)
  }

  func compressed(_ data: StoredData, for client: Client) {
    backlog.keepCompressed(data, of: client)
    context.waiting.end(client)
  }

  func discardCompressed(of client: Client) { backlog.forgetCompressed(of: client.id) }

  func begin(
    _ client: Client, _ operation: consuming SessionOperation?, _ step: SessionStep,
    _ purpose: SessionRun.Purpose, _ scope: SessionScope? = nil, keeping keptBytes: Int = 0,
    on link: Link? = nil, revocation: PostponedRevocations.Command? = nil
  ) {
    let position = client.order.issue()
    if client.origin != .statistics, client.origin != .callLane { context.meter.sent() }
    let run = SessionRun(operation: operation, purpose: purpose, scope: scope)
    run.keptBytes = keptBytes
    run.revocation = revocation
    if case .part(let part) = purpose {
      run.deadlineMilliseconds = part.request.deadlineMilliseconds
    }
    context.budget.keep(client, keptBytes)
    client.sessionRuns.append(run, at: position)
    carryOut(step, client, position, run, on: link)
  }

  private func carryOut(
    _ step: SessionStep, _ client: Client, _ position: UInt64, _ run: SessionRun,
    on link: Link? = nil
  ) {
    switch step {
    case .reply(let answer): return finishRun(client, position, run, answer)
    case .call(let call):
      run.call = call
      run.wait = .master
      run.loadedGeneration = nil
      sendCall(client, position, run, call, on: link)
    case .confirm(let timeout, let coversReads):
      run.call = nil
      run.wait = .confirmation
      if let clusterCalls, client.lane == nil {
        return clusterCalls.confirm(
          run, client, position, timeoutMilliseconds: timeout, coversReads: coversReads)
      }
      run.appliedGeneration = run.appliedGeneration ?? route(client).view.generation
      guard run.replicatedGeneration != route(client).view.generation else {
        return finishConfirmation(client, position, isConfirmed: true)
      }
      awaitReplica(client, position, timeoutMilliseconds: timeout)
    case .pause where context.drain.isActive && run.isKeyspaceScan: endScan(client, position, run)
    // A pause of zero would otherwise last until the next tick.
    case .pause(milliseconds: 0) where run.isKeyspaceScan: endPause(client, position, run)
    case .pause(let milliseconds):
      run.call = nil
      run.wait = .time(now + milliseconds)
      backlog.wait(client, position)
      listIfBlocked(run, client, position)
    }
  }

  /// Sends a call, or queues it until it can be sent. `link` saves a lookup if it is already known.
  private func sendCall(
    _ client: Client, _ position: UInt64, _ run: SessionRun, _ call: RedisCall, on link: Link? = nil
  ) {
    let upstream = route(client)
    // The handle is a hash, so it is computed only while there are revoked sessions.
    if backlog.hasRevokedSessions, let operation = run.operation,
      let handle = operation.sessionHandle,
      backlog.isRevoked(handle, at: now), let reply = run.operation?.markRevoked()
    {
      return finishRun(client, position, run, reply)
    }
    if let clusterCalls, client.lane == nil {
      guard !run.isOutdated else { return advance(client, position, .null) }
      run.wait = .reply
      run.call?.forgetFrame()
      return clusterCalls.send(call, of: run, client, position, backlog.context.keys)
    }
    if call.byteCount > RequestLimits.smallestBytes { hasLargeCalls = true }
    let chosen =
      hasLargeCalls
      ? linkAmongLargeCalls(client, position, run, call) : link ?? upstream.sessionLink(of: client)
    guard let usual = chosen, upstream.isOpen(usual), client.deferred.count == 0,
      !upstream.mayStillExecuteSessionWrites(of: client),
      upstream.maySend(upstream.effect(ofNext: call, in: run), of: client),
      upstream.checkSessionLease(for: run), backlog.reads == nil || !run.needsVersionCheck,
      backlog.keyFormat == .passed || mayPrecedeKeyFormatCheck(run)
    else {
      upstream.expectResumption(of: client)
      // This keeps the client's later commands from overtaking the call.
      if client.sessionLink == nil { client.sessionLink = link }
      _ = context.deadline(of: client, position)
      if run.delay == nil { run.delay = (now, upstream.view.isFenced ? .fence : .master) }
      backlog.wait(client, position)
      return
    }
    if run.delay != nil { endDelay(of: run, client, position) }
    run.wait = .reply
    client.sessionLink = usual
    let link = run.isIsolated ? usual : upstream.writeLink(for: call, of: client) ?? usual
    if call.needsConfirmation { run.replicatedGeneration = nil }
    if call.isWrite {
      upstream.noteWrite(client)
      run.origin.writtenMaster = (upstream.id, upstream.view.generation)
    }
    context.budget.charge(client, call.byteCount)
    if client.origin != .statistics { upstream.noteSender(client.id, on: link) }
    run.leadReplies = 0
    if client.isAsking { upstream.sendAsking(for: client, on: link) }
    call.forEachRequest { request, isLead in
      upstream.enqueue(
        request, client.id, position, isLead ? .lead : .sessionCall, on: link,
        traffic: isLead || client.origin == .statistics ? nil : .session)
    }
    run.call?.forgetFrame()
  }

  /// Continues a command with the reply to its call, which may be an error of the daemon's.
  func advance(_ client: Client, _ position: UInt64, _ reply: UnsafeRawBufferPointer) {
    let value = RESPValue(reply: reply, limits: configuration.replyLimits)
    advance(client, position, value ?? .error("ERR Redis sent a reply that could not be parsed"))
  }

  func advance(_ client: Client, _ position: UInt64, _ value: RESPValue) {
    guard let run = client.sessionRuns[position] else { return }
    let leadCount = run.call?.leadCount ?? 0
    let isWhole = leadCount == 0 || run.leadReplies == leadCount
    guard let step = run.operation?.received(value, isWhole: isWhole, nowMilliseconds: now) else {
      return endCall(client, position, run, value)
    }
    if case .error(let text) = value, case .call = step, run.operation?.isUndoing == true {
      // Undo nothing for a client that may have left: it may have retried with the same session id,
      // and now be using the session.
      if client.mayHaveLeft { return finishRun(client, position, run, .error(text)) }
      run.deadlineMilliseconds = context.undoDeadline
    }
    carryOut(step, client, position, run)
  }

  private func awaitReplica(_ client: Client, _ position: UInt64, timeoutMilliseconds: Int64) {
    let upstream = route(client)
    guard upstream.view.replicaCount > 0 || upstream.view.roster != nil else {
      return finishConfirmation(client, position, isConfirmed: true)
    }
    let due = DueReply(
      client: client.id, position: position, kind: .sessionCall, isSilent: false, releasedBytes: 0)
    // A cluster has no roster to tell replicas apart, and may promote any of them.
    let replicas: ReplicaChoice =
      configuration.durability.isInSync ? .inSync : clusterCalls == nil ? .count(1) : .all
    upstream.awaitReplicas(
      replicas, for: .confirmation, client, due, timeout: Milliseconds(timeoutMilliseconds))
  }

  /// Continues a command after its wait for a replica. If not `isConfirmed`, the outcome is
  /// unknown.
  func finishConfirmation(_ client: Client, _ position: UInt64, isConfirmed: Bool) {
    guard let run = client.sessionRuns[position] else { return }
    guard let step = run.operation?.confirmed(isConfirmed, nowMilliseconds: now) else {
      return finishRun(client, position, run, .value(.integer(isConfirmed ? 1 : 0)))
    }
    carryOut(step, client, position, run)
  }

  /// Continues the commands that wait for a time, a master or the end of a fence.
  ///
  /// - Parameter refusal: An error to pass to the calls that have not been sent.
  func resumeWaiting(refusal: String? = nil) {
    for id in backlog.takeDeparted(where: hasFinished) { forget(id) }
    runOwnWork()
    clusterCalls?.watchEpochShard(backlog.context.keys)
    if let read = clusterCalls?.epochRefresh(backlog.context.keys) {
      begin(ownClient(for: .activations(linkChoice: 0)), nil, .call(read), .cleanup)
    }
    for (id, position) in backlog.takeWaiters() {
      guard let client = clients[id], let run = client.sessionRuns[position] else { continue }
      switch run.wait {
      case .reply, .confirmation, .host: continue
      case .time(let time):
        guard time <= now else {
          backlog.wait(client, position)
          continue
        }
        if let unsaved = run.unsaved {
          finishRun(client, position, run, unsaved.answer)
          continue
        }
        endPause(client, position, run)
      case .master:
        guard let call = run.call else { continue }
        guard now < context.deadline(of: client, position), !route(client).view.isFailoverImpossible
        else {
          if !client.isInternal || client.origin == .callLane { route(client).meter.noMaster() }
          let upstream = route(client)
          let reason =
            upstream.sessionLeaseReason(for: run) ?? keyFormatReason(of: client)
            ?? upstream.pauseReason(of: client) ?? upstream.waitReason
          advance(client, position, .error(ErrorReply.noMaster(reason)))
          continue
        }
        if let refusal {
          advance(client, position, .error(refusal))
        } else if run.mustRebuildCall {
          advance(client, position, .null)
        } else {
          sendCall(client, position, run, call)
        }
      }
    }
  }

  private func endPause(_ client: Client, _ position: UInt64, _ run: SessionRun) {
    guard let step = run.operation?.resumed(nowMilliseconds: now) else { return }
    // A scan can span minutes and several failovers. Commands that wait behind it keep their
    // deadline.
    run.deadlineMilliseconds = nil
    if !client.isWaitingForUpstream { context.restartDeadline(of: client) }
    carryOut(step, client, position, run)
  }

  /// Restarts scans, whose cursors are invalid on a new master.
  func masterReplaced(_ upstream: Upstream) {
    backlog.masterChanged(at: now)
    if upstream.view.generation > 1 { backlog.reads?.masterChanged(at: now) }
    guard clusterCalls == nil else {
      for client in clients.all {
        for run in client.sessionRuns.all { run.shardMasterChanged(upstream) }
      }
      return
    }
    for client in upstream.routedClients where !client.sessionRuns.isEmpty {
      for run in client.sessionRuns.all { run.operation?.masterChanged() }
    }
  }

  private func endCall(_ client: Client, _ position: UInt64, _ run: SessionRun, _ value: RESPValue)
  {
    if case .call(let ticket) = run.purpose {
      context.outbox.append(.callAnswered(ticket: ticket, value))
    }
    finishRun(client, position, run, .value(value))
  }

  /// Keeps a disconnected client until its commands finish, so that no login or logout is left half
  /// done. Returns false if it has no such command.
  func keepUntilFinished(_ client: Client) -> Bool {
    guard client.sessionRuns.all.contains(where: { $0.operation?.isChange ?? false }) else {
      return false
    }
    client.markDeparted()
    context.silence(client)
    backlog.noteDeparted(client.id)
    return true
  }

  /// The host drops a disconnected client's waits for locks and turns, and never answers them.
  private func hasFinished(_ id: ClientID) -> Bool {
    clients[id]?.sessionRuns.all.allSatisfy { if case .host = $0.wait { true } else { false } }
      ?? true
  }

  private func forget(_ id: ClientID) {
    guard let client = clients[id] else { return }
    clusterCalls?.cluster.removeLanes(of: client)
    context.budget.gone(client)
    context.clients.remove(id)
  }

  func endScans() {
    for (id, position) in backlog.waiters {
      guard let client = clients[id], let run = client.sessionRuns[position] else { continue }
      if case .time = run.wait, run.isKeyspaceScan { endScan(client, position, run) }
    }
  }

  private func endScan(_ client: Client, _ position: UInt64, _ run: SessionRun) {
    finishRun(
      client, position, run, .error("ERR holdfastd is shutting down; run the command again"))
  }

  func applyConfiguration() {
    let (old, new) = (backlog.sessions, configuration.sessions)
    backlog.reconfigure(new)
    if old.database != new.database || old.prefix != new.prefix { sessionsMoved() }
  }
}

extension Worker {
  /// Gives this worker the host's record of reads. With it, a write's `VERSION` check detects a
  /// version number that was reused after a failover, whichever worker did the read.
  package func share(_ reads: VersionReads) { sessions.backlog.reads = reads }

  /// Gives this worker the host's table of routes.
  package func share(_ routes: HostRoutes) { sessions.backlog.routes = routes }
}
