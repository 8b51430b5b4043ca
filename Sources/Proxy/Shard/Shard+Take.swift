// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// A command's way down: from a client's bytes to its link.
extension Shard {
  /// Keeps bytes that cannot be taken yet. The limit on a request's length is the scanner's.
  func bufferInput(_ client: Client, _ bytes: UnsafeRawBufferPointer) {
    guard client.block != .closing else { return }
    client.input.makeRoom(for: bytes.count)
    client.input.append(contentsOf: bytes)
    budget.inputChanged(client)
    if budget.isInputOver(configuration) { refuseLargestInput() }
    budget.inputLeft(client, at: now)
    pauseReading(client)
  }

  /// Stops reading from a client that must wait, beyond a little, so that the kernel holds it back.
  private func pauseReading(_ client: Client) {
    let isHeldBack = budget.holdsBack(client, configuration)
    let mustWait = (client.block != nil || isHeldBack) && client.inputCount > 16 << 10
    if isHeldBack { budget.noteHeldBack(client) }
    guard mustWait != client.isReadPaused else { return }
    client.isReadPaused = mustWait
    outbox.append(.setReading(client.id, !mustWait))
  }

  /// Takes what a client has sent so far.
  func resume(_ client: Client) {
    guard client.block == nil, client.inputCount > 0 else { return }
    guard !budget.holdsBack(client, configuration) else { return budget.noteHeldBack(client) }
    // The input is moved out, so that nothing changes it while it is read.
    var input: [UInt8] = []
    var offset = 0
    swap(&input, &client.input)
    swap(&offset, &client.inputOffset)
    budget.inputChanged(client)
    outbox.offer(collected: input)
    let taken = input.withUnsafeBytes {
      process(client, UnsafeRawBufferPointer(rebasing: $0[offset...]))
    }
    outbox.offer(collected: [])
    swap(&input, &client.input)
    client.inputOffset = offset
    client.consumeInput(taken)
    budget.inputChanged(client)
    if taken > 0 { client.unfinishedSinceMilliseconds = nil }
    if client.block == nil { client.pacedMilliseconds = nil }
    budget.inputLeft(client, at: now)
    pauseReading(client)
    if client.hasInputEnded { closeIfSettled(client) }
  }

  /// Looks again at clients whose reason to wait has ended.
  func runResumeQueue() {
    while let id = waiting.takeResumable() {
      guard let client = clients[id] else { continue }
      client.isResumeQueued = false
      resume(client)
      // The client may have got its last reply, and have nothing left to be taken.
      if client.hasInputEnded { closeIfSettled(client) }
    }
  }

  private static let turnBytesMax = 64 << 10

  /// Takes requests one by one; returns how many bytes were taken.
  func process(_ client: Client, _ bytes: UnsafeRawBufferPointer) -> Int {
    client.isBeingRead = true
    defer { client.isBeingRead = false }
    let turnEnd = budget.answeredBytes + Self.turnBytesMax
    var offset = 0
    reading: while client.block == nil
      && (client.isWritable || !budget.holdsBack(client, configuration))
    {
      do throws(ProtocolError) {
        guard let request = try client.scanner.next(in: bytes, from: offset) else { break reading }
        if !request.isEmpty {
          switch take(client, request, bytes, offset) {
          case .done, .rejected:
            // The daemon's own answers cost time: after a certain amount, others have their turn.
            if budget.answeredBytes > turnEnd, !client.isFailingFast { wait(client, for: .turn) }
          case .doneBefore(let block): wait(client, for: block)
          case .wait(let block):
            wait(client, for: block)
            break reading
          }
        }
        offset += request.byteCount
      } catch {
        let limit = RequestLimit(
          error, in: bytes, from: offset, limits: configuration.requestLimits,
          isUnauthenticated: client.isLocked)
        if let limit { noteClientRefused(client, limit.name) }
        let cause = limit.map { "; the request exceeds \($0.name) (\($0.amount))" } ?? ""
        reply(client) { $0.writeError("ERR \(error.message)\(cause)") }
        finish(client)
        return bytes.count
      }
    }
    return client.block == .closing ? bytes.count : offset
  }

  func take(
    _ client: Client, _ request: Request, _ bytes: UnsafeRawBufferPointer, _ offset: Int
  ) -> Taken {
    client.scanner.arguments.withUnsafeBufferPointer { ranges in
      if request.isInline {
        return client.scanner.rewritten.withUnsafeBytes {
          take(client, RequestArguments(frame: $0, ranges: ranges), $0)
        }
      }
      let frame = UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + request.byteCount])
      return take(client, RequestArguments(frame: frame, ranges: ranges), frame)
    }
  }

  /// Takes one command, and counts it once it is taken.
  func take(
    _ client: Client, _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    guard client.deferred.count == 0 else { return .wait(.deferred) }
    // Local replies too are held while those before them are due.
    guard client.order.outstanding < client.requestsMax else { return .wait(.inFlight) }
    let index = table.find(arguments)
    let taken = take(client, index, arguments, frame)
    switch taken {
    case .done, .doneBefore: break
    case .wait: return taken
    case .rejected(let cause): noteRejection(client, cause, index, arguments)
    }
    natives.forgetPacked(of: client.id)
    client.commandCount += 1
    meter.took(index)
    return taken
  }

  /// Refuses a command that the client may not run, and takes any other.
  func take(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    if client.isLocked, let taken = takeRestricted(client, index, arguments) { return taken }
    if index.map({ table.facts($0).isContainer }) ?? true, table.isAmbiguous(arguments, index) {
      client.pinned.refusedOne()
      reply(client) { $0.writeError(ErrorReply.ambiguousName) }
      return .done
    }
    if index == nil, client.pinned.stream == .none, arguments.isOwnCommand {
      return answerUnknownOwn(client, arguments)
    }
    if let rule = client.rule {
      // A denial must not be attributed to the transaction that is just ending.
      if client.pinned.isEnding { return .wait(.settle) }
      if let refusal = accessRefusal(client, rule, index, arguments) {
        return reject(client, .denied, refusal)
      }
    }
    if frame.count > RequestLimits.smallestBytes,
      let taken = takeLarge(client, index, arguments, frame)
    {
      return taken
    }
    // Only behind the access check: a refused script must not become known by its digest.
    if index == reader.eval || index == reader.evalReadOnly, let text = arguments.argument(1) {
      memory.ran(text)
    }
    if !client.pinned.isPlain {
      if let taken = takeAfterRejection(client, index, arguments) { return taken }
      if client.pinned.isInUse { return takePinned(client, index, arguments, frame) }
    }
    guard let index else {
      meter.takenClass = .write
      return takeUnknown(client, arguments, frame)
    }
    return takeByRoute(client, index, arguments, frame)
  }

  /// Rejects a request above Redis' limits. If these are unknown, the request gets a connection of
  /// its own. Returns nil if it can be handled like any other.
  private func takeLarge(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken? {
    let route =
      index.map { reader.route(of: $0, table.facts($0), arguments, configuration) } ?? .pass
    guard route == .pass, !client.pinned.rejected.blocksCommands, !client.pinned.isEnding else {
      return nil
    }
    let longest = (0..<arguments.count).reduce(0) { max($0, arguments[$1].count) }
    guard longest + 2 > RequestLimits.smallestBytes else { return nil }
    switch checkSize(client, argumentBytes: longest) {
    case .fits: return nil
    case .stopped(let taken): return taken
    case .unknown:
      guard !client.pinned.isInUse else { return nil }
      if isFenced, index.map({ table.facts($0).isWrite }) ?? true { return awaitFence(client) }
      return pin(client, index, arguments, frame)
    }
  }

  /// Takes a known command that the client may run.
  private func takeByRoute(
    _ client: Client, _ index: CommandIndex, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    let facts = table.facts(index)
    meter.takenClass = facts.isWrite ? .write : .read
    switch reader.route(of: index, facts, arguments, configuration) {
    case .pass:
      if facts.isWrite {
        if isFenced { return awaitFence(client) }
        noteWrite(client)
      } else if !budget.largeReads.isEmpty {
        if budget.largeReads.breaksConnection(frame, database: client.database, at: now) {
          return pin(client, index, arguments, frame)
        }
        if let taken = paceLargeRead(client, frame) { return taken }
      }
      if let kind = configuration.driverLocks?.kind(of: table[index].name, arguments) {
        return withRepairs(index, arguments, frame) { forwardDriver(client, $0, kind) }
      }
      return withRepairs(index, arguments, frame) {
        forward(client, $0, reader.kind(of: index, arguments, configuration))
      }
    case .local(let command):
      guard hasArity(client, index, arguments) else { return .done }
      return takeLocal(client, command, arguments)
    case .session(let kind): return takeSession(client, kind, arguments)
    case .pinned(let reason):
      guard hasArity(client, index, arguments) else { return .done }
      if isFenced, mayWrite(reason, facts) { return awaitFence(client) }
      if reason == .interrupt { return interrupt(client, frame) }
      if let taken = takeBehindBrokenWatch(client, reason) { return taken }
      return pin(client, index, arguments, frame)
    case .pinnedOnly(let command):
      guard hasArity(client, index, arguments) else { return .done }
      return takeWithoutLease(client, command, index, arguments)
    case .refused, .forbidden:
      guard hasArity(client, index, arguments) else { return .done }
      refuse(client, index, arguments)
      return .done
    }
  }

  /// Puts a command on the client's shared link.
  private func forward(_ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind)
    -> Taken
  {
    guard hasRoom(client, frame.count) else { return .wait(.inFlight) }
    guard budget.admits(frame.count, configuration) else { return refuseOverload(client) }
    guard let link = sharedLink(of: client), link.isReady, view.isServing else {
      return awaitMaster(client)
    }
    if client.nativeLink != nil, !leaveNativeLink(client, for: link) { return .wait(.settle) }
    send(client, frame, kind, on: link)
    return .done
  }

  /// Whether a client speaks HTTP, by the words that Redis itself looks for (`server.c`,
  /// `processCommand`).
  private func isHTTP(_ arguments: RequestArguments) -> Bool {
    arguments.matches(0, "POST") || arguments.matches(0, "HOST:")
  }

  /// Takes an unknown command, which may be a module's. HTTP is refused: Redis closes a connection
  /// that speaks it, and other clients share this one.
  private func takeUnknown(
    _ client: Client, _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Taken {
    guard !isHTTP(arguments) else {
      reply(client) {
        $0.writeError("\(ErrorWord.denied) received an HTTP request, but this is a Redis socket")
      }
      finish(client)
      return .done
    }
    if isFenced { return awaitFence(client) }
    noteWrite(client)
    return forward(client, frame, .client)
  }

  /// Sends a driver's command, unless others wait for the same lock already.
  private func forwardDriver(
    _ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind
  ) -> Taken {
    guard kind == .driverLock, !driverLocks.isEmpty, let link = sharedLink(of: client),
      link.isReady,
      view.isServing, !isFenced, client.nativeLink == nil,
      let name = name(Array(frame), client), driverLocks.hasWaiters(name)
    else { return forward(client, frame, kind) }
    guard hasRoom(client, frame.count) else { return .wait(.inFlight) }
    guard budget.admits(frame.count, configuration) else { return refuseOverload(client) }
    let due = DueReply(
      client: client.id, position: client.order.issue(), kind: kind,
      isSilent: consumeReplyMode(client),
      releasedBytes: 0)
    meter.sent()
    var refusal: [UInt8] = []
    refusal.writeNull(client.version)
    deferCommand(
      due, Array(frame), of: client, on: link, isUnknown: false, refusal: refusal,
      retryMilliseconds: .max, deadlineMilliseconds: startDriverWait(due, name))
    return .done
  }

  // MARK: Before a password, or without a place

  /// Takes a command of a client that may not send all commands; nil: the client may send it.
  private func takeRestricted(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> Taken? {
    if client.isSurplus, let taken = takeSurplus(client, index, arguments) { return taken }
    return client.isLocked ? takeUnauthenticated(client, index, arguments) : nil
  }

  /// A command of a client that has not given the password yet.
  private func takeUnauthenticated(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> Taken {
    // A page in a browser must not be able to guess passwords.
    if isHTTP(arguments) {
      reply(client) { $0.writeError(ErrorReply.noAuthentication) }
      finish(client)
      return .done
    }
    guard let index, case .local(let command) = table.facts(index).route,
      isOpenToAll(command) || isOpenToOperators(client, command)
    else {
      reply(client) { $0.writeError(ErrorReply.noAuthentication) }
      return .done
    }
    guard hasArity(client, index, arguments) else { return .done }
    return takeLocal(client, command, arguments)
  }

  private func isOpenToAll(_ command: LocalCommand) -> Bool {
    command == .auth || command == .hello || command == .quit || command == .reset
  }

  /// Takes a command of a client without a place; nil: the client has got a place.
  private func takeSurplus(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> Taken? {
    budget.places.removeSurplus(client.id)
    guard isWithoutPlace(client) else {
      client.isSurplus = false
      budget.places.count(client, for: client.rule)
      client.isLocked = configuration.guarded.contains(client.entrance)
      client.lockedMilliseconds = now
      if client.isLocked {
        budget.places.locked(client)
      } else {
        client.scanner = RequestScanner(limits: configuration.requestLimits)
      }
      return nil
    }
    budget.places.addSurplus(client.id)
    if let index, case .local(let command) = table.facts(index).route,
      isHarmlessHello(command, arguments) || command == .quit || isOpenToOperators(client, command)
    {
      return hasArity(client, index, arguments) ? takeLocal(client, command, arguments) : .done
    }
    refusePlace(client)
    finish(client)
    return .done
  }

  /// Whether a command is a `HELLO` that does not log in: without a place, no client may do that.
  private func isHarmlessHello(_ command: LocalCommand, _ arguments: RequestArguments) -> Bool {
    command == .hello
      && !(configuration.guarded.contains(.socket)
        && (1..<arguments.count).contains { arguments.matches($0, "AUTH") })
  }

  // MARK: Too much input

  /// Refuses the client that holds the most input: all clients together hold too much.
  private func refuseLargestInput() {
    let largest = clients.all.lazy.filter { !$0.isClosed && $0.block != .closing }
      .max { $0.heldInputBytes < $1.heldInputBytes }
    guard let largest else { return }
    meter.overloaded()
    let limit = "limits.inFlightBytesTotal"
    note(.clientRefused(limit: limit, pid: largest.peer?.pid ?? 0), about: limit)
    refuseInput(largest, ErrorReply.unfinishedTooLarge)
  }

  func refuseInput(_ client: Client, _ text: String) {
    client.consumeInput(client.inputCount)
    client.scanner.reset()
    budget.inputChanged(client)
    client.unfinishedSinceMilliseconds = nil
    reply(client) { $0.writeError(text) }
    finish(client)
  }
}
