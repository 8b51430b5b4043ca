// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

/// Handles commands that need a dedicated connection for as long as Redis keeps state on it.
struct DedicatedCommands: WorkerComponent {
  let context: WorkerContext
  let access: AccessControl
  let local: LocalCommands
  let sessions: SessionRunner

  /// Assigns a dedicated connection to a client, then handles the command there.
  func pin(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer, from budget: DedicatedBudget = .short
  ) -> Disposition {
    let upstream = route(client)
    client.pinned.budget = budget
    // The shared link must have answered the client first, so that replies keep their order.
    guard client.order.isSettled else { return .wait(.settle) }
    guard upstream.view.isServing, !upstream.mayStillExecute(client) else {
      return upstream.awaitMaster(client)
    }
    if let text = upstream.pool.databases.refusal(of: client.group) {
      return context.reject(client, .database, text)
    }
    if client.isFailingFast, let refusal = client.pinned.setupRefusal {
      return context.reject(client, .noMaster, refusal)
    }
    guard upstream.admits(DedicatedClaim(client)),
      let spare = upstream.pool.takeSpare(for: client.group)
    else { return upstream.awaitDedicatedLink(client) }
    guard upstream.dedicatedLinks.assign(spare, to: client) else { return .wait(.setup) }
    return handle(client, index, arguments, frame)
  }

  /// Handles a command of a client that has a dedicated connection, or has lost one.
  func handle(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    switch client.pinned.transaction {
    case .ending: return .wait(.settle)
    case .failed(let isWatchBroken):
      return handleInFailedTransaction(client, index, arguments, isWatchBroken)
    case .open:
      return judgeEarlierAttempt(client, index, frame)
        ?? handleInTransaction(client, index, arguments, frame)
    case .postponed:
      return judgeEarlierAttempt(client, index, frame)
        ?? handlePostponed(client, index, arguments, frame)
    case .none: break
    }
    guard let link = client.dedicatedLink.flatMap({ links[$0] }) else { return missingLink() }
    if let result = route(client).admit(client, index, arguments) { return result }
    if client.pinned.stream != .none,
      let result = handleWhileSubscribed(client, link, index, arguments, frame)
    {
      return result
    }
    guard let index else {
      return arguments.isOwnCommand
        ? context.answerUnknownOwn(client, arguments)
        : send(client, frame, .client, on: link)
    }
    let facts = table.facts(index)
    switch reader.route(of: index, facts, arguments, configuration) {
    case .pass:
      return route(client).withRewrites(index, arguments, frame) {
        send(client, $0, reader.kind(of: index, arguments, configuration), on: link)
      }
    case .local(.hello), .local(.select):
      guard context.checkArity(client, index, arguments) else { return .done }
      return handleStateChange(client, link, index, arguments)
    case .local(let command):
      guard context.checkArity(client, index, arguments) else { return .done }
      return local.handle(client, command, arguments)
    case .session(let kind): return sessions.handle(client, kind, arguments)
    case .pinned(let reason):
      guard context.checkArity(client, index, arguments) else { return .done }
      return beginPinned(reason, table[index].name, client, link, arguments, frame)
    case .pinnedOnly(.exec) where arguments.count != 1:
      // A malformed `EXEC` ends what is watched too (`multi.c`, `execCommandAbort`).
      return send(client, frame, .transactionEnd, on: link) { $0.sentEnd() }
    case .pinnedOnly(let command):
      guard context.checkArity(client, index, arguments) else { return .done }
      return handlePinnedOnly(client, link, command, index, arguments, frame)
    case .refused, .forbidden:
      guard context.checkArity(client, index, arguments) else { return .done }
      access.refuseForbidden(client, index, arguments)
      return .done
    }
  }

  /// - Parameter note: Updates the client's state. It is called only if the command is sent.
  private func send(
    _ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind, on link: Link,
    _ note: (inout Pinned) -> Void = { _ in }
  ) -> Disposition {
    if let result = checkLimits(client, frame.count) { return result }
    note(&client.pinned)
    link.upstream.send(client, frame, kind, on: link)
    return .done
  }

  /// Delays or rejects a command for a dedicated connection. Returns nil if it can be sent.
  private func checkLimits(_ client: Client, _ byteCount: Int) -> Disposition? {
    guard context.hasRoom(client, byteCount) else { return .wait(.inFlight) }
    // Session commands use a different connection.
    guard client.sessionRuns.isEmpty else { return .wait(.settle) }
    return context.admits(client, byteCount) ? nil : context.refuseOverload(client)
  }

  private func beginPinned(
    _ reason: PinReason, _ name: String, _ client: Client, _ link: Link,
    _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    if let result = handleAfterBrokenWatch(client, reason) { return result }
    switch reason {
    case .transaction:
      // A transaction cannot restart while an earlier command other than `WATCH` is unanswered.
      let followsWatch =
        client.order.outstanding == 1 && client.pinned.watch == .since(client.order.issued - 1)
      guard client.order.isSettled || followsWatch else { return .wait(.settle) }
      let position = client.order.issued + 1
      return send(client, frame, .transactionBegin, on: link) { $0.began(at: position) }
    case .watch:
      let position = client.order.issued
      return send(client, frame, .client, on: link) { $0.watched(at: position) }
    case .tracking: return send(client, frame, .tracking, on: link)
    case .interrupt: return send(client, frame, .interrupt, on: link)
    case .subscription: return sendWithMarker(client, link, frame, isMonitor: name == "MONITOR")
    case .blocking: return beginBlocking(client, link, name, arguments, frame)
    }
  }

  private func handlePinnedOnly(
    _ client: Client, _ link: Link, _ command: PinnedCommand, _ index: CommandIndex,
    _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    switch command {
    case .unwatch: send(client, frame, .unwatch, on: link)
    case .trackingOff: send(client, frame, .tracking, on: link)
    case .caching, .redirection, .trackingInfo: send(client, frame, .client, on: link)
    case .exec, .discard, .unsubscribe: handleWithoutLink(client, command, index, arguments)
    }
  }

  private func handleStateChange(
    _ client: Client, _ link: Link, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Disposition {
    guard client.order.isSettled else { return .wait(.settle) }
    guard case .local(let command) = table.facts(index).route else { return .done }
    let result = local.handle(client, command, arguments)
    return link.upstream.dedicatedLinks.prepare(link, for: client) || result != .done
      ? result : .doneBefore(.setup)
  }

  func handleWithoutLink(
    _ client: Client, _ command: PinnedCommand, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Disposition {
    switch command {
    case .unwatch:
      client.pinned.unwatched(at: client.order.issued)
      context.reply(client) { $0.writeSimple("OK") }
    case .exec: context.reply(client) { $0.writeError("ERR EXEC without MULTI") }
    case .discard: context.reply(client) { $0.writeError("ERR DISCARD without MULTI") }
    case .trackingOff: context.reply(client) { $0.writeSimple("OK") }
    case .redirection: context.reply(client) { $0.writeInteger(-1) }
    case .caching:
      context.reply(client) {
        $0.writeError(
          "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
            + "OPTOUT mode enabled")
      }
    case .trackingInfo: describeNoTracking(client)
    case .unsubscribe: answerUnsubscribe(client, table[index].name.lowercased(), arguments)
    }
    return .done
  }

  private func describeNoTracking(_ client: Client) {
    let version = client.version
    context.reply(client) { out in
      out.writeMapHeader(3, version)
      out.writeBulk("flags")
      out.writeSetHeader(1, version)
      out.writeBulk("off")
      out.writeBulk("redirect")
      out.writeInteger(-1)
      out.writeBulk("prefixes")
      out.writeArrayHeader(0)
    }
  }

  /// - Parameter count: How many subscriptions of this kind the client has.
  func answerUnsubscribe(
    _ client: Client, _ kind: String, _ arguments: RequestArguments, count: Int = 0
  ) {
    if context.refusesNames(client, arguments) { return }
    let version = client.version
    context.reply(client) { out in
      for index in 1..<max(2, arguments.count) {
        out.writePushHeader(3, version)
        out.writeBulk(kind)
        if let channel = arguments.argument(index) {
          out.writeBulk(channel)
        } else {
          out.writeNull(version)
        }
        out.writeInteger(Int64(count))
      }
    }
  }

  /// Sends a command that kills a script, on an unprepared spare connection. A busy Redis would
  /// answer `SELECT`, `PING` and `ROLE` with `BUSY`, and this command needs no preparation.
  func interrupt(_ client: Client, _ frame: UnsafeRawBufferPointer) -> Disposition {
    let upstream = route(client)
    guard client.order.isSettled else { return .wait(.settle) }
    client.pinned.budget = .short
    // No check for a verified master: it may be unverified just because the script keeps it busy.
    guard let spare = upstream.pool.takeSpare() else {
      return upstream.view.isServing
        ? upstream.awaitDedicatedLink(client) : upstream.awaitMaster(client)
    }
    upstream.pool.assign(spare, to: client)
    spare.isInterrupting = true
    upstream.send(client, frame, .interrupt, on: spare)
    upstream.makeSpares()
    return .doneBefore(.settle)
  }

  private func beginBlocking(
    _ client: Client, _ link: Link, _ name: String, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    // The client can no longer receive what the command would consume.
    guard !client.hasInputEnded else {
      context.finish(client)
      return .done
    }
    if let result = checkLimits(client, frame.count) { return result }
    if client.askedShard != nil { link.upstream.sendAsking(for: client, on: link) }
    let again = client.blockedUntilMilliseconds
    client.pinned.forgetBlockedAgain()
    let until = again ?? BlockingTimeout.milliseconds(of: name, arguments).map { now + $0 } ?? .max
    if again != nil, until != .max,
      let rest = BlockingTimeout.command(name, arguments, waitingMilliseconds: until - now)
    {
      rest.withUnsafeBytes { link.upstream.send(client, $0, .client, on: link) }
    } else {
      link.upstream.send(client, frame, .client, on: link)
    }
    let isWrite = table.find(arguments).map { table.facts($0).isWrite } ?? true
    client.pinned.blocks(Pinned.Blocking(untilMilliseconds: until, isWrite: isWrite))
    if isWrite { client.isQueueConsumer = true }
    return .doneBefore(.settle)
  }

  private static let subscribingBytesMax = 1 << 20

  /// Sends a command that is answered by messages, followed by a ``Marker``.
  private func sendWithMarker(
    _ client: Client, _ link: Link, _ frame: UnsafeRawBufferPointer, isMonitor: Bool = false
  ) -> Disposition {
    if link.queue.replyCount >= configuration.inFlightPerClientMax
      || link.queue.retainedBytes >= Self.subscribingBytesMax
    {
      if link.queue.entries.contains(where: { $0.kind == .marker || $0.kind == .move }) {
        return .wait(.marker)
      }
      if !client.order.isSettled { return .wait(.settle) }
    }
    guard context.budget.admits(frame.count, configuration) else {
      return context.refuseOverload(client)
    }
    // A message could not be distinguished from a pending reply.
    guard client.pinned.stream != .none || client.order.isSettled else { return .wait(.settle) }
    if isMonitor { client.pinned.monitors() } else { client.pinned.subscribed() }
    // The command gets no position, so the next one must not inherit its deadline.
    context.restartDeadline(of: client)
    // Pushed messages are delivered in any reply mode, and end a `SKIP` (`pubsub.c`,
    // `CLIENT_PUSHING`).
    _ = context.consumeReplyMode(client)
    let bytes = Array(frame) + Marker.ping
    bytes.withUnsafeBytes { link.upstream.enqueue($0, client.id, 0, .marker, on: link) }
    return .done
  }

  /// Handles a subscriber's command. Returns nil if it is handled as on any dedicated connection.
  private func handleWhileSubscribed(
    _ client: Client, _ link: Link, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition? {
    let name = index.map { table[$0].name } ?? ""
    let isOwn = arguments.isOwnCommand
    let route: Route =
      index.map { reader.route(of: $0, table.facts($0), arguments, configuration) }
      ?? (isOwn ? .local(.unknownSubcommand) : .pass)
    switch route {
    case .pinned(.subscription): return sendWithMarker(client, link, frame)
    case .pinnedOnly(.unsubscribe): return sendWithMarker(client, link, frame)
    case .local(.ping) where client.version == .two:
      return context.consumeReplyMode(client) ? .done : sendWithMarker(client, link, frame)
    case .pass where client.version == .three, .pinned where client.version == .three: return nil
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden: break
    }
    // The daemon's own answers must not overtake replies that are on their way. In RESP2 the client
    // may also have unsubscribed a moment ago.
    guard !link.queue.entries.contains(where: { $0.kind == .marker || $0.kind == .move }) else {
      return .wait(.marker)
    }
    if client.version == .three || route == .local(.quit) || route == .local(.reset) { return nil }
    if index == nil, isOwn { return context.answerUnknownOwn(client, arguments) }
    // A client's password must not reach Redis, which might quote it.
    let mayHavePassword = route == .local(.auth) || route == .local(.hello) && arguments.count > 2
    guard !client.pinned.subscriptions.isEmpty, !isOwn, !mayHavePassword else {
      context.reply(client) { $0.writeError(ErrorReply.subscribed(name)) }
      return .done
    }
    // Redis executes none of these commands, and knows best which error comes first.
    return send(client, frame, .client, on: link)
  }

  /// Fallback for a bug: losing a connection always clears its client's dedicated link.
  func missingLink() -> Disposition {
    assertionFailure("a pinned client has no dedicated connection")
    return .done
  }
}
