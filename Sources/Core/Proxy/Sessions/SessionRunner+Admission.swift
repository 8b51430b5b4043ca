// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Parsing a `SESSION.*` command and deciding whether it can start now.
extension SessionRunner {
  func handle(_ client: Client, _ kind: SessionCommand.Kind, _ arguments: RequestArguments)
    -> Disposition
  {
    guard let request = SessionRequest(arguments) else {
      context.reply(client) { $0.writeError(SessionRequest.refusal(of: arguments)) }
      return .done
    }
    if kind == .create || kind == .import, let reason = configuration.newSessionRefusal {
      context.reply(client) { $0.writeError("\(ErrorWord.denied) \(reason)") }
      return .done
    }
    if kind == .unlock, let end = TurnRequest(unlocking: request, backlog.context) {
      endTurn(end, of: client)
      context.reply(client) { $0.writeInteger(1) }
      return .done
    }
    return switch kind {
    case .lock: handleLock(client, request, on: startingShard(ofLock: request))
    case .extend, .unlock:
      hostCommands.handleLock(client, request.copied, on: startingShard(ofLock: request))
    case .sweep where !access.maySweep(client, request.arguments): .done
    case .logoutAll where !access.mayLogOut(client, request.arguments): .done
    case .create, .get, .set, .touch, .regenerate, .destroy, .bind, .list, .kill, .logoutAll,
      .attach, .import, .login, .stats, .sweep, .help:
      compressAndStart(client, kind, request)
    }
  }

  /// Large data is first compressed off this thread, because that would stall all other clients.
  private func compressAndStart(
    _ client: Client, _ kind: SessionCommand.Kind, _ request: SessionRequest
  ) -> Disposition {
    let upstream = route(client)
    let packed = backlog.packed(of: client)
    if packed == nil, let data = backlog.context.dataToPack(kind, request.arguments) {
      if client.isFailingFast {
        // A command that cannot be sent needs no compression, which would restart its wait.
        guard upstream.view.isServing, upstream.sessionLink(of: client)?.isReady == true else {
          return upstream.awaitMaster(client, for: upstream.sessionGroup)
        }
        if !upstream.maySend(.background, of: client) { return upstream.awaitWrites(client) }
      }
      context.outbox.append(.pack(client.id, command: client.commandCount, data))
      return .wait(.compressing)
    }
    return startOperation(client, kind, request, packed)
  }

  private func startOperation(
    _ client: Client, _ kind: SessionCommand.Kind, _ request: SessionRequest,
    _ packed: StoredData?
  ) -> Disposition {
    let (upstream, arguments) = (route(client), request.arguments)
    let link = upstream.sessionLink(of: client)
    let scope = SessionScope(kind, arguments)
    guard client.order.isSettled || mayFollow(scope, of: client, on: link) else {
      return .wait(.settle)
    }
    guard !upstream.mayStillExecute(client) else { return upstream.awaitMaster(client) }
    guard context.hasRoom(client, 0) else { return .wait(.inFlight) }
    var operation: SessionOperation
    switch SessionOperation.parse(
      .of(kind), request, backlog.context, packed: packed, clientDatabase: Int64(client.database),
      unixMilliseconds: kind == .set ? context.host.wallClockMicroseconds() / 1000 : 0,
      random: &context.host.random)
    {
    case .operation(let parsed): operation = parsed
    case .refused(let answer):
      if case .error(let text) = answer, text.hasPrefix(ErrorWord.tooBig.rawValue) {
        let limit = "sessions.dataBytes"
        context.note(.clientRefused(limit: limit, pid: client.peer?.pid ?? 0), about: limit)
      }
      let version = client.version
      context.reply(client) { answer.write(into: &$0, version) }
      return .done
    }
    if kind == .get, let turn = operation.turnOption, !backlog.routes.onlyReads(turn.route) {
      return open(client, taking: turn, read: operation, scope)
    }
    // Revocations bypass the admission limits, as a client has only one in flight. That does
    // not limit them if clients keep disconnecting while their commands run.
    let isRevocation =
      operation.command.isRevocation && backlog.absent.count < configuration.clientsMax
    if operation.isKeyspaceScan, !isRevocation, let result = limitScans(client) { return result }
    // Each call gets its own verdict later, so only a fence keeps a command from starting.
    let isFenced = upstream.sendVerdict(.background, of: client) != .send
    let step = operation.start(
      nowMilliseconds: now, isFenced: isFenced, hints: backlog.hints)
    var keptBytes = 0
    if case .call(let call) = step {
      // Data that is only compared needs no write.
      let mayWrite = call.isWrite || operation.isChange && !call.acknowledgesWrite
      if mayWrite, isFenced { return upstream.awaitWrites(client) }
      guard let link, link.isReady, upstream.view.isServing else {
        return upstream.awaitMaster(client, for: upstream.sessionGroup)
      }
      if call.byteCount > RequestLimits.smallestBytes,
        case .stopped(let result) = upstream.checkSize(client, argumentBytes: call.byteCount)
      {
        return result
      }
      if operation.isChange {
        let argumentBytes = (0..<arguments.count).reduce(0) { $0 + arguments[$1].count }
        keptBytes = max(0, argumentBytes - call.byteCount)
      }
      guard isRevocation || context.budget.admits(call.byteCount + keptBytes, configuration) else {
        return context.refuseOverload(client)
      }
    }
    noteLogin(operation, of: client, arguments)
    // These depend on what they find. The other revocations are repeated as pending ones.
    let isSearch =
      clusterCalls != nil && (kind == .kill || kind == .logoutAll && !operation.isKeyspaceScan)
    begin(
      client, operation, step, .client(isSilent: context.consumeReplyMode(client)), scope,
      keeping: keptBytes, on: link,
      revocation: isSearch ? backlog.postponedRevocations.command(kind, request) : nil)
    return .done
  }

  /// Counts a login, and logs a logout of all users.
  private func noteLogin(
    _ operation: borrowing SessionOperation, of client: Client, _ arguments: RequestArguments
  ) {
    let kind = operation.command.kind
    if kind == .login { context.meter.loggedIn(isGood: arguments.matches(2, "OK")) }
    if kind == .regenerate || kind == .create, operation.isLogin {
      context.meter.loggedIn(isGood: true)
    }
    if kind == .logoutAll, access.isAboutEverybody(arguments) {
      context.note(
        .everybodyLoggedOut(uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0),
        about: "LOGOUTALL")
    }
  }

  /// The maximum number of concurrent scans over all keys.
  private static let scansMax = 4

  /// Delays a scan over all keys, which is limited to one per client. Returns nil if it may start.
  private func limitScans(_ client: Client) -> Disposition? {
    guard client.order.isSettled else { return .wait(.settle) }
    let scans = clients.all.reduce(0) { count, client in
      count + client.sessionRuns.all.count(where: \.isKeyspaceScan)
    }
    guard scans >= Self.scansMax else { return nil }
    guard !client.isFailingFast else { return context.refuseOverload(client) }
    client.retryMilliseconds = now + 100
    return .wait(.retry)
  }

  /// Whether a command may be pipelined after the client's unanswered ones.
  private func mayFollow(_ scope: SessionScope?, of client: Client, on link: Link?) -> Bool {
    let runs = client.sessionRuns
    // On another link, or on a cluster's lanes, it might overtake a plain command.
    let isInOrder =
      clusterCalls == nil
      ? link != nil && (client.sessionLink === link || client.link === link)
      : client.awaitsOnlySessionCommands
    guard isInOrder, client.dedicatedLink == nil else { return false }
    if runs.isEmpty { return true }
    // Each session command may need a further call.
    guard let scope else { return false }
    return runs.all.allSatisfy { !$0.hasUnsentCall && $0.scope.map(scope.isApart) ?? false }
  }

  /// Returns false if a plain command must wait, so that it cannot overtake session commands.
  func leaveSessionLink(_ client: Client, for link: Link) -> Bool {
    guard client.sessionLink !== link || !client.sessionRuns.isEmpty else { return true }
    guard client.order.isSettled else { return false }
    client.sessionLink = nil
    return true
  }
}

extension SessionRunner {
  fileprivate var access: AccessControl { AccessControl(context: context) }
}
