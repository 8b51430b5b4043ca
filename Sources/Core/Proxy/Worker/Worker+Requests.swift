// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Request dispatch: from a client's bytes to the component that handles each command.
extension Worker {
  /// Buffers bytes that cannot be processed yet. The scanner limits a request's length.
  func bufferInput(_ client: Client, _ bytes: UnsafeRawBufferPointer) {
    guard client.block != .closing else { return }
    client.input.makeRoom(for: bytes.count)
    client.input.append(contentsOf: bytes)
    context.budget.inputChanged(client)
    if context.budget.isInputOver(configuration) { refuseLargestInput() }
    context.budget.inputLeft(client, at: now)
    pauseReading(client)
  }

  /// Stops reading from a waiting client once it has buffered some input, for backpressure.
  private func pauseReading(_ client: Client) {
    let isSlowReader = context.budget.needsBackpressure(client, configuration)
    let mustWait = (client.block != nil || isSlowReader) && client.inputCount > 16 << 10
    if isSlowReader { context.budget.noteBackpressure(client) }
    guard mustWait != client.isReadPaused else { return }
    client.isReadPaused = mustWait
    context.outbox.append(.setReading(client.id, !mustWait))
  }

  /// Processes a client's buffered input.
  func resume(_ client: Client) {
    guard client.block == nil, client.inputCount > 0 else { return }
    guard !context.budget.needsBackpressure(client, configuration) else {
      return context.budget.noteBackpressure(client)
    }
    // The input is moved out, so that nothing changes it while it is read.
    var input: [UInt8] = []
    var offset = 0
    swap(&input, &client.input)
    swap(&offset, &client.inputOffset)
    context.budget.inputChanged(client)
    context.outbox.offer(collected: input)
    let taken = input.withUnsafeBytes {
      process(client, UnsafeRawBufferPointer(rebasing: $0[offset...]))
    }
    context.outbox.offer(collected: [])
    swap(&input, &client.input)
    client.inputOffset = offset
    client.consumeInput(taken)
    context.budget.inputChanged(client)
    if taken > 0 { context.budget.requestEnded(client) }
    if client.block == nil { client.throttledMilliseconds = nil }
    context.budget.inputLeft(client, at: now)
    pauseReading(client)
    if client.hasInputEnded { context.closeIfSettled(client) }
  }

  /// Resumes the clients whose wait has ended.
  func runResumeQueue() {
    while let id = context.waiting.takeResumable() {
      guard let client = clients[id] else { continue }
      context.waiting.dequeued(client)
      resume(client)
      // The client may have its last reply and no input left.
      if client.hasInputEnded { context.closeIfSettled(client) }
    }
  }

  private static let turnBytesMax = 64 << 10

  /// Dispatches requests one by one, and returns how many bytes were consumed.
  func process(_ client: Client, _ bytes: UnsafeRawBufferPointer) -> Int {
    client.isBeingRead = true
    defer { client.isBeingRead = false }
    let turnEnd = context.budget.answeredBytes + Self.turnBytesMax
    var offset = 0
    reading: while client.block == nil
      && (client.isWritable || !context.budget.needsBackpressure(client, configuration))
    {
      do throws(ProtocolError) {
        guard let request = try client.scanner.next(in: bytes, from: offset) else { break reading }
        if batchesRequests, let byteCount = forwardBatch(client, request, bytes, from: offset) {
          offset += byteCount
          continue
        }
        if !request.isEmpty {
          switch dispatch(client, request, bytes, offset) {
          case .done, .rejected:
            // Local replies cost time, so other clients get a turn after a certain amount.
            if context.budget.answeredBytes > turnEnd, !client.isFailingFast {
              context.wait(client, for: .turn)
            }
          case .doneBefore(let block): context.wait(client, for: block)
          case .wait(let block):
            context.wait(client, for: block)
            break reading
          }
        }
        offset += request.byteCount
      } catch {
        let limit = RequestLimit(
          error, in: bytes, from: offset, limits: configuration.requestLimits,
          isUnauthenticated: client.admission.isRestricted)
        if let limit { context.noteClientRefused(client, limit.name) }
        let cause = limit.map { "; the request exceeds \($0.name) (\($0.amount))" } ?? ""
        context.reply(client) { $0.writeError("ERR \(error.message)\(cause)") }
        context.finish(client)
        return bytes.count
      }
    }
    return client.block == .closing ? bytes.count : offset
  }

  /// The general path. Its rules must also hold in ``forwardBatch(_:_:_:from:)``.
  private func dispatch(
    _ client: Client, _ request: Request, _ bytes: UnsafeRawBufferPointer, _ offset: Int
  ) -> Disposition {
    client.scanner.arguments.withUnsafeBufferPointer { ranges in
      if request.isInline {
        return client.scanner.rewritten.withUnsafeBytes {
          dispatch(client, RequestArguments(frame: $0, ranges: ranges), $0)
        }
      }
      let frame = UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + request.byteCount])
      return dispatch(client, RequestArguments(frame: frame, ranges: ranges), frame)
    }
  }

  /// Dispatches one command, and counts it unless it has to wait.
  private func dispatch(
    _ client: Client, _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    guard client.deferred.count == 0 else { return .wait(.deferred) }
    // This also bounds local replies, which are held behind pending ones.
    guard client.order.outstanding < client.admission.requestsMax else { return .wait(.inFlight) }
    let index = table.find(arguments)
    let taken = dispatch(client, index, arguments, frame)
    switch taken {
    case .done, .doneBefore: break
    case .wait: return taken
    case .rejected(let cause): dedicated.noteRejection(client, cause, index, arguments)
    }
    sessions.discardCompressed(of: client)
    client.commandCount += 1
    if client.origin != .commandLane { context.meter.took(index) }
    if configuration.countsCrossSlot { context.auditSlots(of: client, index, arguments) }
    return taken
  }

  /// Checks authentication, access and size, then dispatches the command.
  private func dispatch(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    if client.admission.isRestricted, let result = handleRestricted(client, index, arguments) {
      return result
    }
    if index.map({ table.facts($0).isContainer }) ?? true, table.isAmbiguous(arguments, index) {
      client.pinned.refusedOne()
      context.reply(client) { $0.writeError(ErrorReply.ambiguousName) }
      return .done
    }
    if index == nil, client.pinned.stream == .none, arguments.isOwnCommand {
      return context.answerUnknownOwn(client, arguments)
    }
    if let rule = client.admission.rule {
      // A `DENIED` error must not be attributed to the transaction that is just ending.
      if client.pinned.isEnding { return .wait(.settle) }
      if let refusal = access.accessRefusal(client, rule, index, arguments) {
        return context.reject(client, .denied, refusal)
      }
    }
    if let cluster, client.origin != .commandLane,
      let result = ClusterCommands(cluster: cluster, dedicated: dedicated)
        .handle(client, index, arguments)
    {
      return result
    }
    if index == nil, route(client).awaitsFlags(client, of: arguments) { return .wait(.answer) }
    if frame.count > RequestLimits.smallestBytes,
      let result = handleLarge(client, index, arguments, frame)
    {
      return result
    }
    if let index, table.facts(index).rule == .script {
      return dispatchScript(client, index, arguments, frame)
    }
    return dispatchByState(client, index, arguments, frame)
  }

  @inline(never) private func dispatchScript(
    _ client: Client, _ index: CommandIndex, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    let upstream = route(client)
    // This follows the access check, so that a refused script cannot be run by its digest.
    if index == reader.eval || index == reader.evalReadOnly, let text = arguments.argument(1) {
      context.scripts.ran(text)
    } else if let result = upstream.scriptLoader.prepare(
      client, arguments, isWrite: table.facts(index).isWrite)
    {
      return result
    }
    let result = dispatchByState(client, index, arguments, frame)
    if result == .done, table.facts(index).isWrite, table.facts(index).keys == .countedAtTwo {
      upstream.errorHandler.probeAhead(client, arguments)
    }
    return result
  }

  /// Dispatches a command according to the state of its client's connection.
  @inline(__always) private func dispatchByState(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    if !client.pinned.isPlain {
      if let result = dedicated.handleAfterRejection(client, index, arguments) { return result }
      if client.pinned.isInUse { return dedicated.handle(client, index, arguments, frame) }
    }
    guard let index else { return handleUnknown(client, arguments, frame) }
    return dispatchByRoute(client, index, arguments, frame)
  }

  /// Rejects a request above Redis' limits. If these are unknown, the request gets a dedicated
  /// connection. Returns nil if it can be handled like any other.
  private func handleLarge(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition? {
    let upstream = route(client)
    let route =
      index.map { reader.route(of: $0, table.facts($0), arguments, configuration) } ?? .pass
    guard route == .pass, !client.pinned.rejected.blocksCommands, !client.pinned.isEnding else {
      return nil
    }
    let longest = (0..<arguments.count).reduce(0) { max($0, arguments[$1].count) }
    guard longest + 2 > RequestLimits.smallestBytes else { return nil }
    switch upstream.checkSize(client, argumentBytes: longest) {
    case .fits: return nil
    case .stopped(let taken): return taken
    case .unknown:
      guard !client.pinned.isInUse else { return nil }
      guard upstream.maySend(reader.effect(of: index, arguments), of: client) else {
        return upstream.awaitWrites(client)
      }
      return dedicated.pin(client, index, arguments, frame)
    }
  }

  private func dispatchByRoute(
    _ client: Client, _ index: CommandIndex, _ arguments: RequestArguments,
    _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    let upstream = route(client)
    let facts = table.facts(index)
    context.meter.currentClass = facts.isWrite ? .write : .read
    switch reader.route(of: index, facts, arguments, configuration) {
    case .pass:
      if facts.rule == .scan, let result = dispatchScan(client, index, arguments) { return result }
      if facts.isWrite {
        if let result = upstream.admit(client, index, arguments) { return result }
      } else if !context.budget.largeReads.isEmpty {
        if context.budget.largeReads.breaksConnection(frame, database: client.database, at: now) {
          return dedicated.pin(client, index, arguments, frame)
        }
        if let result = upstream.throttleLargeRead(client, frame) { return result }
      }
      if let kind = configuration.driverLocks?.kind(of: table[index].name, arguments) {
        return upstream.withRewrites(index, arguments, frame) {
          locks.queueBehindWaiters(client, $0, kind) ?? forward(client, $0, kind, to: upstream)
        }
      }
      return upstream.withRewrites(index, arguments, frame) {
        forward(client, $0, reader.kind(of: index, arguments, configuration), to: upstream)
      }
    case .local(let command):
      guard context.checkArity(client, index, arguments) else { return .done }
      return local.handle(client, command, arguments)
    case .session(let kind): return sessions.handle(client, kind, arguments)
    case .pinned(let reason):
      guard context.checkArity(client, index, arguments) else { return .done }
      guard upstream.maySend(reader.effect(of: index, arguments), of: client) else {
        return upstream.awaitWrites(client)
      }
      if reason == .interrupt { return dedicated.interrupt(client, frame) }
      if let result = dedicated.handleAfterBrokenWatch(client, reason) { return result }
      return dedicated.pin(client, index, arguments, frame, from: configuration.budget(for: reason))
    case .pinnedOnly(let command):
      guard context.checkArity(client, index, arguments) else { return .done }
      return dedicated.handleWithoutLink(client, command, index, arguments)
    case .refused, .forbidden:
      guard context.checkArity(client, index, arguments) else { return .done }
      access.refuseForbidden(client, index, arguments)
      return .done
    }
  }

  /// Dispatches a scan without its cursor's tag. Returns nil if there is none.
  @inline(never) private func dispatchScan(
    _ client: Client, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Disposition? {
    client.scansEnd = client.order.issued + 1
    return ProcessCursor.command(arguments, forProcess: route(client).view.runID).map { command in
      // The dispatch uses the worker's own reader too.
      CommandReader().withArguments(command) { dispatchByRoute(client, index, $0, $0.frame) }
    }
  }

  private func forward(
    _ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind, to upstream: Upstream
  ) -> Disposition {
    guard context.hasRoom(client, frame.count) else { return .wait(.inFlight) }
    guard context.admits(client, frame.count) else { return context.refuseOverload(client) }
    let isWrite = context.meter.currentClass == .write
    guard let link = upstream.sharedLink(of: client, isWrite: isWrite), upstream.isOpen(link) else {
      return upstream.awaitMaster(client)
    }
    if client.sessionLink != nil, !sessions.leaveSessionLink(client, for: link) {
      return .wait(.settle)
    }
    upstream.send(client, frame, kind, on: link)
    return .done
  }

  /// Forwards an unknown command, which may be a module's. HTTP is refused, because Redis would
  /// close the shared connection.
  private func handleUnknown(
    _ client: Client, _ arguments: RequestArguments, _ frame: UnsafeRawBufferPointer
  ) -> Disposition {
    let upstream = route(client)
    guard !arguments.isHTTP else {
      context.reply(client) {
        $0.writeError("\(ErrorWord.denied) received an HTTP request, but this is a Redis socket")
      }
      context.finish(client)
      return .done
    }
    if let result = upstream.admit(client, nil, arguments) { return result }
    context.meter.currentClass = reader.isWrite(nil, arguments) ? .write : .read
    return forward(client, frame, .client, to: upstream)
  }

  /// Handles a command of a restricted client. Returns nil if the restriction has ended.
  private func handleRestricted(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> Disposition? {
    if client.admission.isReserved, let result = handleReserved(client, index, arguments) {
      return result
    }
    return client.admission.isRestricted ? handleUnauthenticated(client, index, arguments) : nil
  }

  private func handleUnauthenticated(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> Disposition {
    // A page in a browser must not be able to guess passwords.
    if arguments.isHTTP {
      context.reply(client) { $0.writeError(ErrorReply.noAuthentication) }
      context.finish(client)
      return .done
    }
    guard let index, case .local(let command) = table.facts(index).route,
      isOpenToAll(command) || access.isOpenToOperators(client, command)
    else {
      context.reply(client) { $0.writeError(ErrorReply.noAuthentication) }
      return .done
    }
    guard context.checkArity(client, index, arguments) else { return .done }
    return local.handle(client, command, arguments)
  }

  private func isOpenToAll(_ command: LocalCommand) -> Bool {
    command == .auth || command == .hello || command == .quit || command == .reset
  }

  /// Handles a command on a reserved connection. Returns nil if the client was promoted.
  private func handleReserved(
    _ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> Disposition? {
    if admission.promote(client) { return nil }
    if let index, case .local(let command) = table.facts(index).route,
      isHarmlessHello(command, arguments) || command == .quit
        || access.isOpenToOperators(client, command)
    {
      return context.checkArity(client, index, arguments)
        ? local.handle(client, command, arguments) : .done
    }
    admission.refuseAsFull(client)
    context.finish(client)
    return .done
  }

  /// Whether a command is a `HELLO` without `AUTH`. Reserved connections may not authenticate.
  private func isHarmlessHello(_ command: LocalCommand, _ arguments: RequestArguments) -> Bool {
    command == .hello
      && !(configuration.guarded.contains(.socket)
        && (1..<arguments.count).contains { arguments.matches($0, "AUTH") })
  }

  /// Closes the client with the most buffered input, because the total is over its limit.
  private func refuseLargestInput() {
    let largest = clients.all.lazy.filter { !$0.isClosed && $0.block != .closing }.max {
      $0.bufferedInputBytes < $1.bufferedInputBytes
    }
    guard let largest else { return }
    largest.upstream.meter.overloaded()
    let limit = "limits.inFlightBytesTotal"
    context.note(.clientRefused(limit: limit, pid: largest.peer?.pid ?? 0), about: limit)
    refuseInput(largest, ErrorReply.unfinishedTooLarge)
  }

  func refuseInput(_ client: Client, _ text: String) {
    client.consumeInput(client.inputCount)
    client.scanner.reset()
    context.budget.inputChanged(client)
    context.budget.requestEnded(client)
    context.reply(client) { $0.writeError(text) }
    context.finish(client)
  }
}
