// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Commands that need a connection of their own, for as long as Redis keeps state on it.
extension Shard {
  /// Gives a client a connection of its own, then takes the command there.
  func pin(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    // The shared link must have answered the client first, so that replies keep their order.
    guard client.order.isSettled else { return .wait(.settle) }
    guard view.isServing, !mayStillExecute(client) else { return awaitMaster(client) }
    if let text = links.databases.refusal(of: client.group) {
      return reject(client, .database, text)
    }
    if client.isFailingFast, let refusal = client.pinned.setupRefusal {
      return reject(client, .noMaster, refusal)
    }
    guard !isShareLeased(client), let spare = links.takeSpare(for: client.group) else {
      return awaitLease(client)
    }
    guard lease(spare, to: client) else { return .wait(.setup) }
    return takePinned(client, index, arguments, frame)
  }

  /// Takes a command of a client that has a connection of its own, or has lost one.
  func takePinned(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    switch client.pinned.transaction {
    case .ending: return .wait(.settle)
    case .failed(let isWatchBroken):
      return takeInFailedTransaction(client, index, arguments, isWatchBroken)
    case .open: return takeInTransaction(client, index, arguments, frame)
    case .postponed: return takePostponed(client, index, arguments, frame)
    case .none: break
    }
    guard let lease = client.lease, let link = links[lease] else { return .done }
    if isFenced, writesOnLease(index, arguments) { return awaitFence(client) }
    if index.map({ table.facts($0).isWrite }) ?? true { noteWrite(client) }
    if client.pinned.stream != .none,
      let taken = takeWhileSubscribed(client, link, index, arguments, frame)
    {
      return taken
    }
    guard let index else {
      return arguments.isOwnCommand
        ? answerUnknownOwn(client, arguments) : forward(client, frame, .client, on: link)
    }
    let facts = table.facts(index)
    switch reader.route(of: index, facts, arguments, configuration) {
    case .pass:
      return withRepairs(index, arguments, frame) {
        forward(client, $0, reader.kind(of: index, arguments, configuration), on: link)
      }
    case .local(.hello), .local(.select):
      guard hasArity(client, index, arguments) else { return .done }
      return takeStateOnLease(client, link, index, arguments)
    case .local(let command):
      guard hasArity(client, index, arguments) else { return .done }
      return takeLocal(client, command, arguments)
    case .session(let kind): return takeSession(client, kind, arguments)
    case .pinned(let reason):
      guard hasArity(client, index, arguments) else { return .done }
      return beginPinned(reason, table[index].name, client, link, arguments, frame)
    case .pinnedOnly(.exec) where arguments.count != 1:
      // A malformed `EXEC` ends what is watched too (`multi.c`, `execCommandAbort`).
      return forward(client, frame, .transactionEnd, on: link) { $0.sentEnd() }
    case .pinnedOnly(let command):
      guard hasArity(client, index, arguments) else { return .done }
      return takePinnedOnly(client, link, command, index, arguments, frame)
    case .refused, .forbidden:
      guard hasArity(client, index, arguments) else { return .done }
      refuse(client, index, arguments)
      return .done
    }
  }

  /// Begins a transaction anew with its first command: its client was told of `MULTI` already.
  private func takePostponed(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    if let link = client.lease.flatMap({ links[$0] }) {
      client.pinned.began(at: client.order.issued)
      setUp(link, client, ["MULTI"])
      return .wait(.setup)
    }
    return isFenced ? awaitFence(client) : pin(client, index, arguments, frame)
  }

  /// Whether a command of a client with a connection of its own may change data.
  private func writesOnLease(_ index: CommandIndex?, _ arguments: RequestArguments) -> Bool {
    guard let index else { return true }
    let facts = table.facts(index)
    guard case .pinned(let reason) = reader.route(of: index, facts, arguments, configuration) else {
      return facts.isWrite
    }
    return mayWrite(reason, facts)
  }

  /// - Parameter note: What the command begins or ends; called only where it is sent.
  private func forward(
    _ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind, on link: Link,
    _ note: (inout Pinned) -> Void = { _ in }
  ) -> Taken {
    if let taken = holdUpOnLease(client, frame.count) { return taken }
    note(&client.pinned)
    send(client, frame, kind, on: link)
    return .done
  }

  /// Lets a command for the client's own connection wait, or refuses it; nil: it can be sent.
  private func holdUpOnLease(_ client: Client, _ byteCount: Int) -> Taken? {
    guard hasRoom(client, byteCount) else { return .wait(.inFlight) }
    // Native commands go by another connection.
    guard client.natives.isEmpty else { return .wait(.settle) }
    return budget.admits(byteCount, configuration) ? nil : refuseOverload(client)
  }

  func beginPinned(
    _ reason: PinReason, _ name: String, _ client: Client, _ link: Link,
    _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    if let taken = takeBehindBrokenWatch(client, reason) { return taken }
    switch reason {
    case .transaction:
      let position = client.order.issued + 1
      return forward(client, frame, .transactionBegin, on: link) { $0.began(at: position) }
    case .watch:
      let position = client.order.issued
      return forward(client, frame, .client, on: link) { $0.watched(at: position) }
    case .tracking: return forward(client, frame, .tracking, on: link)
    case .interrupt: return forward(client, frame, .interrupt, on: link)
    case .subscription:
      return sendWithMarker(client, link, frame, isMonitor: name == "MONITOR")
    case .blocking:
      return beginBlocking(client, link, name, arguments, frame)
    }
  }

  private func takePinnedOnly(
    _ client: Client, _ link: Link, _ command: PinnedCommand, _ index: CommandIndex,
    _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    switch command {
    case .unwatch: forward(client, frame, .unwatch, on: link)
    case .trackingOff: forward(client, frame, .tracking, on: link)
    case .caching, .redirection, .trackingInfo: forward(client, frame, .client, on: link)
    case .exec, .discard, .unsubscribe: takeWithoutLease(client, command, index, arguments)
    }
  }

  /// `HELLO` and `SELECT` while something is watched, tracked or subscribed.
  private func takeStateOnLease(
    _ client: Client, _ link: Link, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Taken {
    guard client.order.isSettled else { return .wait(.settle) }
    guard case .local(let command) = table.facts(index).route else { return .done }
    let taken = takeLocal(client, command, arguments)
    return prepare(link, for: client) || taken != .done ? taken : .doneBefore(.setup)
  }

  /// Commands that end state which this client does not have.
  func takeWithoutLease(
    _ client: Client, _ command: PinnedCommand, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Taken {
    switch command {
    case .unwatch:
      client.pinned.unwatched(at: client.order.issued)
      reply(client) { $0.writeSimple("OK") }
    case .exec: reply(client) { $0.writeError("ERR EXEC without MULTI") }
    case .discard: reply(client) { $0.writeError("ERR DISCARD without MULTI") }
    case .trackingOff: reply(client) { $0.writeSimple("OK") }
    case .redirection: reply(client) { $0.writeInteger(-1) }
    case .caching:
      reply(client) {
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
    reply(client) { out in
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

  /// Answers `UNSUBSCRIBE` and its variants for a client without subscriptions.
  private func answerUnsubscribe(_ client: Client, _ kind: String, _ arguments: RequestArguments) {
    if refusesNames(client, arguments) { return }
    let version = client.version
    reply(client) { out in
      for index in 1..<max(2, arguments.count) {
        out.writePushHeader(3, version)
        out.writeBulk(kind)
        if let channel = arguments.argument(index) {
          out.writeBulk(channel)
        } else {
          out.writeNull(version)
        }
        out.writeInteger(0)
      }
    }
  }

  /// Sends a command that ends a script, on a spare connection that is not prepared. A busy Redis
  /// would refuse to prepare one (`SELECT`, `PING` and `ROLE` are answered `BUSY`), and such a
  /// command needs neither database nor protocol.
  func interrupt(_ client: Client, _ frame: UnsafeRawBufferPointer) -> Taken {
    guard client.order.isSettled else { return .wait(.settle) }
    // No check for a verified master: it may be unverified just because the script keeps it busy.
    guard let spare = links.takeSpare() else {
      return view.isServing ? awaitLease(client) : awaitMaster(client)
    }
    links.lease(spare, to: client)
    spare.isInterrupting = true
    send(client, frame, .interrupt, on: spare)
    makeSpares()
    return .doneBefore(.settle)
  }

  /// Sends a command that waits for data, alone on its connection.
  private func beginBlocking(
    _ client: Client, _ link: Link, _ name: String, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    // Nobody is left to take what it would wait for.
    guard !client.hasInputEnded else {
      finish(client)
      return .done
    }
    if let taken = holdUpOnLease(client, frame.count) { return taken }
    let again = client.blockedUntilMilliseconds
    client.pinned.forgetBlockedAgain()
    let until =
      again ?? BlockingTimeout.milliseconds(of: name, arguments).map { now + $0 } ?? .max
    if again != nil, until != .max,
      let rest = BlockingTimeout.command(name, arguments, waitingMilliseconds: until - now)
    {
      rest.withUnsafeBytes { send(client, $0, .client, on: link) }
    } else {
      send(client, frame, .client, on: link)
    }
    let isWrite = table.find(arguments).map { table.facts($0).isWrite } ?? true
    client.pinned.blocks(Pinned.Blocking(untilMilliseconds: until, isWrite: isWrite))
    if isWrite { client.isWorker = true }
    return .doneBefore(.settle)
  }

  /// Bytes of subscription commands that Redis has not answered.
  private static let subscribingBytesMax = 1 << 20

  /// Sends a command that is answered by messages, with a marker behind it.
  private func sendWithMarker(
    _ client: Client, _ link: Link, _ frame: UnsafeRawBufferPointer, isMonitor: Bool = false
  ) -> Taken {
    if link.queue.replyCount >= configuration.inFlightPerClientMax
      || link.queue.retainedBytes >= Self.subscribingBytesMax
    {
      if link.queue.entries.contains(where: { $0.kind == .marker || $0.kind == .move }) {
        return .wait(.marker)
      }
      if !client.order.isSettled { return .wait(.settle) }
    }
    guard budget.admits(frame.count, configuration) else { return refuseOverload(client) }
    // A message cannot be told from a reply that is still due.
    guard client.pinned.stream != .none || client.order.isSettled else { return .wait(.settle) }
    if isMonitor { client.pinned.monitors() } else { client.pinned.subscribed() }
    // The command takes no position: the one behind it must not inherit its deadline.
    client.deadlineMilliseconds = 0
    // What Redis pushes is seen in any mode, and ends a `SKIP` (`pubsub.c`, `CLIENT_PUSHING`).
    _ = consumeReplyMode(client)
    let bytes = Array(frame) + Self.markerPing
    bytes.withUnsafeBytes { enqueue($0, client.id, 0, .marker, on: link) }
    return .done
  }

  /// Takes a command of a client in subscribed mode. Nil: it is taken as on any leased connection.
  private func takeWhileSubscribed(
    _ client: Client, _ link: Link, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken? {
    let name = index.map { table[$0].name } ?? ""
    let isOwn = arguments.isOwnCommand
    let route: Route =
      index.map { reader.route(of: $0, table.facts($0), arguments, configuration) }
      ?? (isOwn ? .local(.unknownSubcommand) : .pass)
    switch route {
    case .pinned(.subscription): return sendWithMarker(client, link, frame)
    case .pinnedOnly(.unsubscribe): return sendWithMarker(client, link, frame)
    case .local(.ping) where client.version == .two:
      return consumeReplyMode(client) ? .done : sendWithMarker(client, link, frame)
    case .pass where client.version == .three, .pinned where client.version == .three: return nil
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden: break
    }
    // The daemon's own answers must not overtake replies that are on their way. In RESP2 the client
    // may also have unsubscribed a moment ago.
    guard !link.queue.entries.contains(where: { $0.kind == .marker || $0.kind == .move }) else {
      return .wait(.marker)
    }
    if client.version == .three || route == .local(.quit) || route == .local(.reset) { return nil }
    if index == nil, isOwn { return answerUnknownOwn(client, arguments) }
    // A client's password must not reach Redis, which might quote it.
    let mayHavePassword = route == .local(.auth) || route == .local(.hello) && arguments.count > 2
    guard !client.pinned.subscriptions.isEmpty, !isOwn, !mayHavePassword else {
      reply(client) { $0.writeError(ErrorReply.subscribed(name)) }
      return .done
    }
    // Redis executes none of these commands, and knows best which error comes first.
    return forward(client, frame, .client, on: link)
  }
}
