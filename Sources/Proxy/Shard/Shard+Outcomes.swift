// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

// What becomes of a command that Redis has answered, or never will.
extension Shard {
  /// Answers a command with what Redis said, or with nothing where its client sees no reply.
  func answer(_ client: Client, _ due: DueReply, _ reply: UnsafeRawBufferPointer) {
    if due.kind == .native {
      client.deferred.forgetAttempts(at: due.position)
      return continueNative(client, due.position, reply)
    }
    answer(
      client, due.position,
      due.isSeen ? reply : UnsafeRawBufferPointer(start: nil, count: 0))
  }

  func answerError(_ client: Client, _ due: DueReply, _ text: String) {
    var bytes: [UInt8] = []
    bytes.writeError(text)
    bytes.withUnsafeBytes { answer(client, due, $0) }
  }

  func answerUncertain(
    _ client: Client, _ due: DueReply, _ text: String = ErrorReply.uncertain
  ) {
    guard due.kind.hasPosition else { return }
    driverLocks.remove(due)
    if client.isWorker, due.kind != .native, configuration.areLostPopsClosed {
      return closeWorker(client)
    }
    if !client.isAside { meter.uncertain() }
    answerError(client, due, text)
  }

  /// Closes a client whose writes are about to be retried although their lost connection could not
  /// be killed. That connection could still execute them, after the client's later writes.
  func abandonRetry(of client: Client) {
    guard client.mayHaveRunBefore > client.order.issued, !client.isClosed else { return }
    meter.uncertain()
    close(client)
  }

  /// Closes a queue's worker. Workers know what to do when their connection is lost, but end at an
  /// error that they do not know.
  private func closeWorker(_ client: Client) {
    guard !client.isClosed else { return }
    meter.closedBlocked()
    close(client)
  }

  func answerSimple(_ client: Client, _ due: DueReply, _ text: StaticString) {
    var bytes: [UInt8] = []
    if due.isSeen { bytes.writeSimple(text) }
    bytes.withUnsafeBytes { answer(client, due.position, $0) }
  }

  /// Whether an app waits for the master with this command. A driver's lock that is asked for again
  /// waits for its holder.
  func isCounted(_ command: DeferredCommand) -> Bool {
    command.due.kind != .driverLock && clients[command.due.client]?.isAside != true
  }

  /// Takes back what a command was charged, unless it is the daemon's own.
  func refund(_ due: DueReply) {
    guard due.kind.hasPosition else { return }
    budget.refund(clients[due.client], due.releasedBytes)
  }

  /// Every command without a reply, with the facts that decide whether it is sent again.
  func unanswered(_ queue: InFlightQueue) -> [LostCommand] {
    reader.unanswered(queue, isRepairing: configuration.repairs != nil) {
      clients[$0]?.natives[$1]?.call
    }
  }

  /// The facts that decide whether a command is sent again.
  func facts(
    _ command: [UInt8], of client: ClientID, _ position: UInt64, _ kind: EntryKind
  ) -> Unanswered {
    reader.facts(
      command, of: client, wasSent: true, isRepairing: configuration.repairs != nil,
      call: kind == .native ? clients[client]?.natives[position]?.call : nil)
  }

  /// The commands that were unanswered on a lost leased connection, with what becomes of each.
  func leasedVerdicts(_ queue: InFlightQueue) -> [(DueReply, [UInt8], Verdict)] {
    let lost = unanswered(queue)
    let verdicts = Replay.verdicts(lost.map(\.facts), policy: configuration.replay)
    for command in lost { refund(command.due) }
    return zip(lost, verdicts).filter { $0.0.due.kind.hasPosition }.map {
      ($0.0.due, $0.0.bytes, $0.1)
    }
  }

  // MARK: Taken again

  /// The last commands of a client are taken again as if they had just come, in their order. They
  /// are put back together: each for itself would move all behind it.
  func unreadLast(_ client: Client, _ commands: [(due: DueReply, bytes: [UInt8])]) {
    var bytes: [UInt8] = []
    for (due, command) in commands {
      client.order.withdrawLast()
      client.commandCount &-= 1
      meter.withdrew(reader.index(of: command))
      // The client has skipped this reply alone.
      if due.isSilent, client.replyMode != .off { bytes += Self.skipReply }
      bytes += command
    }
    // The next reply is skipped, not that of a command which comes again before it.
    if client.replyMode == .skipNext {
      client.replyMode = .on
      bytes += Self.skipReply
    }
    client.unread(bytes)
    budget.inputChanged(client)
    // What is being compressed belongs to a command behind these, which is taken again after them.
    if client.block == nil || client.block == .packing { waiting.end(client) }
  }

  private static let skipReply: [UInt8] = {
    var bytes: [UInt8] = []
    bytes.writeCommand(["CLIENT", "REPLY", "SKIP"])
    return bytes
  }()

  /// Takes commands again of which the last one waits for data. If the daemon stops, the next one
  /// does, or the client is closed.
  func blockAgain(
    _ client: Client, _ commands: [(due: DueReply, bytes: [UInt8])], until: Int64
  ) {
    guard !client.hasInputEnded, !waiting.isDraining || leaveToNextDaemon(client) else {
      return close(client)
    }
    // The deadline from before the command blocked is long over.
    client.deadlineMilliseconds = 0
    unreadLast(client, commands)
    client.pinned.blocksAgain(
      at: client.order.issued + UInt64(commands.count) - 1, untilMilliseconds: until)
    reconsider(client)
  }

  /// Keeps a command to be sent again; its client's later commands wait behind it.
  ///
  /// - Parameter isReplyLost: Whether it is sent again because nobody will answer what was sent.
  func deferCommand(
    _ due: DueReply, _ bytes: [UInt8], _ facts: Unanswered? = nil, of client: Client, on link: Link,
    isUnknown: Bool, isReplyLost: Bool = false, refusal: [UInt8]? = nil, retryMilliseconds: Int64,
    deadlineMilliseconds: Int64? = nil, probe: ScriptProbe? = nil,
    unconfirmed: UnconfirmedError? = nil
  ) {
    guard due.kind.hasPosition || due.kind == .keysScan else { return }
    // What was read before it may be old by then.
    if due.kind == .native, let run = client.natives[due.position] {
      run.leadReplies = nil
      if isUnknown, run.call?.isWrite == true { run.operation?.writeReplyWasLost() }
    }
    let facts = facts ?? self.facts(bytes, of: due.client, due.position, due.kind)
    // The first attempt of an idempotent write may also have been on a leased connection.
    let isIdempotentWrite = facts.replay != .read && facts.replay != .once
    if isUnknown || due.position < client.mayHaveRunBefore && isIdempotentWrite {
      client.deferred.noteUncertainAttempt(at: due.position, answered: client.order.answered)
    }
    let command = DeferredCommand(
      due: due, bytes: bytes, facts: facts, refusal: refusal,
      isReplyLost: isReplyLost, isUnknown: client.deferred.hasUncertainAttempt(at: due.position),
      deadlineMilliseconds: deadlineMilliseconds
        ?? deadline(of: client, due.position, sentMicroseconds: due.sentMicroseconds),
      retryMilliseconds: client.deferred.retry(retryMilliseconds), probe: probe,
      unconfirmed: unconfirmed)
    link.deferred.add(command, isLast: client.deferred.add(command))
    if due.kind.hasPosition { budget.charge(client, bytes.count) }
  }

  // MARK: `KEYS`, answered through `SCAN`

  func sendScan(_ client: Client, _ scan: KeysScan, cursor: String, on link: Link) {
    var bytes: [UInt8] = []
    bytes.writeCommand([
      Array("SCAN".utf8), Array(cursor.utf8), Array("MATCH".utf8), scan.pattern,
      Array("COUNT".utf8), Array("1000".utf8),
    ])
    bytes.withUnsafeBytes { enqueue($0, client.id, scan.position, .keysScan, on: link) }
  }

  /// A cursor means nothing to another process: the scan begins again.
  func restartKeys(_ client: Client, on link: Link) {
    guard var scan = client.keysScan else { return }
    scan.restart()
    client.keysScan = scan
    sendScan(client, scan, cursor: "0", on: link)
  }

  func continueKeys(_ client: Client, _ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard var scan = client.keysScan else { return }
    let value = try? RESPValue.parse(reply, from: 0, limits: configuration.replyLimits)?.value
    guard let parts = value?.elements, parts.count == 2, let cursor = parts[0].text,
      let keys = parts[1].elements
    else {
      if case .error(let text)? = value { return endKeys(client, error: text) }
      return endKeys(client, error: "ERR KEYS failed: Redis sent an unexpected reply to SCAN")
    }
    for case .bulk(let key) in keys { scan.add(key) }
    client.keysScan = scan
    if scan.keys.count > configuration.keysMax {
      return endKeys(
        client,
        error:
          "\(ErrorWord.denied) KEYS found more than \(configuration.keysMax) keys; use SCAN or raise "
          + "commands.keysMax"
      )
    }
    if cursor == "0" {
      endKeys(client, error: nil)
    } else {
      sendScan(client, scan, cursor: cursor, on: link)
    }
  }

  func endKeys(_ client: Client, error: String?) {
    guard let scan = client.keysScan else { return }
    client.keysScan = nil
    var bytes: [UInt8] = []
    if let error {
      bytes.writeError(error)
    } else {
      bytes.writeArrayHeader(scan.keys.count)
      for key in scan.keys { bytes.writeBulk(key) }
    }
    if scan.isSilent { bytes = [] }
    bytes.withUnsafeBytes { answer(client, scan.position, $0) }
    if client.block == .reply { waiting.end(client) }
  }
}
