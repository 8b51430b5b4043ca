// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Commands that go to the session API, to the host's queue of locks or to its console.
extension Shard {
  /// Takes a `SESSION` command.
  func takeSession(
    _ client: Client, _ kind: SessionCommand.Kind, _ arguments: RequestArguments
  ) -> Taken {
    switch kind {
    case .lock, .extend, .unlock: takeLock(client, arguments)
    case .sweep where !maySweep(client, arguments): .done
    case .logoutAll where !mayLogOut(client, arguments): .done
    case .create, .get, .set, .touch, .regenerate, .destroy, .bind, .list, .kill, .logoutAll,
      .attach, .import, .login, .stats, .sweep, .help:
      takePacked(client, kind, arguments)
    }
  }

  /// Has large data compressed before the command is looked at: that would hold up all other
  /// clients.
  private func takePacked(
    _ client: Client, _ kind: SessionCommand.Kind, _ arguments: RequestArguments
  ) -> Taken {
    let packed = natives.packed(of: client)
    if packed == nil, let data = natives.context.dataToPack(kind, arguments) {
      if client.isFailingFast {
        // What cannot be sent needs no compressing, and the wait for it would begin anew.
        guard view.isServing, nativeLink(of: client)?.isReady == true else {
          return awaitMaster(client, for: nativeGroup)
        }
        if isFenced { return awaitFence(client) }
      }
      outbox.append(.pack(client.id, command: client.commandCount, data))
      return .wait(.packing)
    }
    return takeNative(client, kind, arguments, packed)
  }

  /// Takes a `SESSION` command that is run here, step by step.
  private func takeNative(
    _ client: Client, _ kind: SessionCommand.Kind, _ arguments: RequestArguments,
    _ packed: StoredData?
  ) -> Taken {
    let link = nativeLink(of: client)
    // On another link the command might overtake what was sent before it.
    let isThere = link != nil && (client.nativeLink === link || client.link === link)
    let scope = SessionScope(kind, arguments)
    let mayFollow = isThere && client.lease == nil && isApart(scope, from: client.natives)
    guard client.order.isSettled || mayFollow else { return .wait(.settle) }
    guard !mayStillExecute(client) else { return awaitMaster(client) }
    guard hasRoom(client, 0) else { return .wait(.inFlight) }
    var operation: SessionOperation
    switch SessionOperation.parse(
      .of(kind), arguments, natives.context, packed: packed,
      clientDatabase: Int64(client.database), random: &host.random)
    {
    case .operation(let parsed): operation = parsed
    case .refused(let answer):
      if case .error(let text) = answer, text.hasPrefix(ErrorWord.tooBig.rawValue) {
        let limit = "sessions.dataBytes"
        note(.clientRefused(limit: limit, pid: client.peer?.pid ?? 0), about: limit)
      }
      let version = client.version
      reply(client) { answer.write(into: &$0, version) }
      return .done
    }
    // Revocations bypass the admission limits, as a client has only one in flight. That does
    // not limit them if clients keep disconnecting while their commands run.
    let isRevocation =
      (kind == .destroy || kind == .kill || kind == .logoutAll)
      && natives.absent.count < configuration.clientsMax
    if operation.isWalk, !isRevocation, let taken = holdUpWalk(client) { return taken }
    let step = operation.start(nowMilliseconds: now, isFenced: isFenced, hints: natives.hints)
    var keptBytes = 0
    if case .call(let call) = step {
      // Data that are only compared need no write.
      let mayWrite = call.isWrite || operation.isChange && !call.acknowledgesWrite
      if mayWrite, isFenced { return awaitFence(client) }
      guard let link, link.isReady, view.isServing else {
        return awaitMaster(client, for: nativeGroup)
      }
      if call.byteCount > RequestLimits.smallestBytes,
        case .stopped(let taken) = checkSize(client, argumentBytes: call.byteCount)
      {
        return taken
      }
      if operation.isChange {
        let argumentBytes = (0..<arguments.count).reduce(0) { $0 + arguments[$1].count }
        keptBytes = max(0, argumentBytes - call.byteCount)
      }
      guard isRevocation || budget.admits(call.byteCount + keptBytes, configuration) else {
        return refuseOverload(client)
      }
    }
    noteLogin(operation, of: client, arguments)
    if kind == .create, let activation = operation.activation {
      natives.activateWithTurn(
        activation, linkChoice: client.linkChoice % configuration.linksPerGroup)
    }
    beginNative(
      client, operation, step, .client(isSilent: consumeReplyMode(client)), scope,
      keeping: keptBytes, on: link)
    return .done
  }

  /// Counts a login that begins, and tells of a logout of everybody.
  private func noteLogin(
    _ operation: borrowing SessionOperation, of client: Client, _ arguments: RequestArguments
  ) {
    let kind = operation.command.kind
    if kind == .login { meter.loggedIn(isGood: arguments.matches(2, "OK")) }
    if kind == .regenerate || kind == .create, operation.isLogin { meter.loggedIn(isGood: true) }
    if kind == .logoutAll, isAboutEverybody(arguments) {
      note(
        .everybodyLoggedOut(uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0),
        about: "LOGOUTALL")
    }
  }

  /// Scans over all keys that all clients may have under way at one time.
  private static let walksMax = 4

  /// Lets a scan over all keys wait: each client may have one at a time, and all together a few.
  /// Nil: the scan may begin.
  private func holdUpWalk(_ client: Client) -> Taken? {
    guard client.order.isSettled else { return .wait(.settle) }
    let walks = clients.all.reduce(0) { count, client in
      count + client.natives.all.count(where: \.isWalk)
    }
    guard walks >= Self.walksMax else { return nil }
    guard !client.isFailingFast else { return refuseOverload(client) }
    client.retryMilliseconds = now + 100
    return .wait(.retry)
  }

  /// Whether a native command may be sent behind these: each may need another call first.
  private func isApart(_ scope: SessionScope?, from natives: NativeRuns) -> Bool {
    if natives.isEmpty { return true }
    guard let scope else { return false }
    return natives.all.allSatisfy { run in
      !run.isHeldBack && run.scope.map(scope.isApart) ?? false
    }
  }

  /// A plain command behind native ones must not overtake them. False: it waits for all replies.
  func leaveNativeLink(_ client: Client, for link: Link) -> Bool {
    guard client.nativeLink !== link || !client.natives.isEmpty else { return true }
    guard client.order.isSettled else { return false }
    client.nativeLink = nil
    return true
  }

  /// Hands a command about a lock to the queue of locks.
  ///
  /// The client's earlier commands are answered by then, and its later ones wait for the answer.
  func takeLock(_ client: Client, _ arguments: RequestArguments) -> Taken {
    guard client.order.isSettled else { return .wait(.settle) }
    guard !mayStillExecute(client) else { return awaitMaster(client) }
    // A lock without `WAIT` is refused where there is no master. Right after the start nobody knows
    // yet, and clients of the daemon before have seen no restart.
    if isFirstMasterAwaited, waitsBriefly(client) { return .wait(.retry) }
    client.hasLocks = true
    outbox.append(.lock(beginHostAsk(client, arguments)))
    return .doneBefore(.settle)
  }

  /// Hands an operator's command to the console.
  func takeConsole(_ client: Client, _ arguments: RequestArguments) -> Taken {
    guard client.order.isSettled else { return .wait(.settle) }
    outbox.append(.console(beginHostAsk(client, arguments)))
    return .doneBefore(.settle)
  }

  /// `CLIENT LIST`: the connections of the client's own user, or of all users for administrators.
  /// The host knows the connections of other shards.
  func takeClientList(_ client: Client, _ arguments: RequestArguments) -> Taken {
    let mayAll = configuration.access.map { isAdministrator(client, $0) } ?? true
    var filter = ClientFilter(uid: mayAll ? nil : client.peer?.uid ?? .max)
    if let complaint = filter.read(arguments) {
      reply(client) { $0 += complaint }
      return .done
    }
    guard client.order.isSettled else { return .wait(.settle) }
    var question = beginHostAsk(client, arguments)
    question.arguments = ["CLIENT", "LIST", filter.text].map { Array($0.utf8) }
    outbox.append(.console(question))
    return .doneBefore(.settle)
  }
}
