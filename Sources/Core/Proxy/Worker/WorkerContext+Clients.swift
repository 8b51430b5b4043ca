// SPDX-License-Identifier: Apache-2.0

// Pausing, resuming and closing clients.
extension WorkerContext {
  /// Makes a client wait before its next command, at most until that command's deadline.
  func wait(_ client: Client, for block: Client.Block) {
    waiting.begin(client, block)
    if block != .master { client.awaitedGroup = nil }
    switch block {
    case .master, .fence, .retry, .answer: _ = deadline(of: client, client.order.issued)
    case .dedicatedLink:
      _ = deadline(of: client, client.order.issued)
      client.upstream.makeLinks()
      client.upstream.notePool()
    case .setup, .inFlight, .deferred, .settle, .reply, .marker, .password, .moving, .compressing,
      .turn, .throttle, .handOver, .closing:
      break
    }
  }

  /// Dispatches a client's next command again at the given time.
  func retry(_ client: Client, atMilliseconds time: Int64) {
    client.retryMilliseconds = time
    wait(client, for: .retry)
  }

  /// How long `INFO` waits for a connection to the master, and how long `INFO` and locks wait for
  /// the first master after the start.
  private static let timeoutMilliseconds: Int64 = 1_000

  /// Schedules a quick retry for something that arrives soon or never. Returns false after the
  /// timeout.
  func waitsBriefly(_ client: Client) -> Bool {
    let deadline = masterDeadline(of: client, client.order.issued)
    let waited = now - (deadline - configuration.waitMilliseconds)
    guard waited < Self.timeoutMilliseconds, !hasTimedOut(client) else { return false }
    client.retryMilliseconds = now + 20
    return true
  }

  /// Leaves a client's next commands to the new process. Returns false if there is none or the
  /// client's state cannot be transferred, so that it must reconnect.
  func beginHandOver(_ client: Client) -> Bool {
    if client.block == .handOver { return true }
    guard mayHandOver(client) else { return false }
    if client.block != .closing { drain.countHandOver() }
    waiting.begin(client, .handOver)
    return true
  }

  func mayHandOver(_ client: Client) -> Bool {
    drain.handOversLeft > 0 && client.mayBeHandedOver(configuration)
  }

  /// Stops dispatching a client's commands, and closes it once all are answered.
  func finish(_ client: Client) {
    guard !client.order.isSettled else { return close(client) }
    waiting.begin(client, .closing)
  }

  /// Closes a client once the replies that have come are written.
  func close(_ client: Client) {
    guard !client.isClosed else { return }
    client.markClosed()
    waiting.begin(client, .closing)
    outbox.queue(client)
    outbox.append(.closeClient(client.id))
  }

  func abort(_ client: Client) {
    if let lane = client.lane {
      // A lane's replies are its owner's.
      if let owner = clients[lane.owner], !owner.isInternal { abort(owner) }
      return
    }
    guard !client.isAborted else { return }
    silence(client)
    outbox.append(.abortClient(client.id))
  }

  /// Stops dispatching a client's commands, and drops its unread replies.
  func silence(_ client: Client) {
    client.markAborted()
    waiting.begin(client, .closing)
    client.output = []
    client.unsentBytes = 0
    budget.outputChanged(client)
  }

  func closeIfSettled(_ client: Client) {
    guard client.hasInputEnded, client.order.isSettled, !client.isBeingRead,
      !client.wait.isResumeQueued, client.block != .password
    else { return }
    // If the client is not waiting, the remaining input is a partial request that will never
    // complete.
    let isTaken = client.inputCount == 0 || (client.block == nil && client.isWritable)
    if isTaken { close(client) }
  }

  /// Ends a client's wait if its reason has ended.
  func reconsider(_ client: Client) {
    switch client.block {
    case nil, .master, .fence, .dedicatedLink, .setup, .reply, .marker, .retry, .answer, .password,
      .moving,
      .compressing, .turn, .throttle, .handOver:
      return
    case .closing:
      if client.order.isSettled { close(client) }
      return
    case .deferred: guard client.deferred.count == 0 else { return }
    case .settle: guard client.order.isSettled else { return }
    case .inFlight: guard hasRoomAgain(client) else { return }
    }
    waiting.end(client)
  }

  /// Records the wait of the command at `position`, by default the one that blocks the client.
  func noteWait(_ client: Client, position: UInt64? = nil) {
    let reason: WaitTimes.Reason =
      client.block == .fence ? .fence : client.block == .dedicatedLink ? .connection : .master
    client.upstream.meter.waited(
      .init(client: client.id, position: position ?? client.order.issued),
      milliseconds: now - (client.deadline.milliseconds - configuration.waitMilliseconds),
      for: reason)
  }

  /// A client's in-flight limit on a link that others also use. It delays them by a fraction of a
  /// millisecond, yet a pipeline is never bound by network latency.
  static let sharedRequestsMax = 128

  private static let sharedBytesMax = 256 << 10

  /// How long a link counts as shared after one client's command has followed another's.
  private static let sharedForMilliseconds: Int64 = 1_000

  /// Returns a client's current in-flight limits, which are lower if others use its link.
  private func room(of client: Client) -> (requests: Int, bytes: Int) {
    guard client.dedicatedLink == nil, let link = client.sessionLink ?? client.link,
      now - link.sharedMilliseconds < Self.sharedForMilliseconds
    else { return (client.admission.requestsMax, client.admission.bytesMax) }
    return (
      min(client.admission.requestsMax, Self.sharedRequestsMax),
      min(client.admission.bytesMax, Self.sharedBytesMax)
    )
  }

  /// Whether a client has room for one more command in flight; if not, it waits for its replies
  /// (``Client/Block/inFlight``).
  func hasRoom(_ client: Client, _ byteCount: Int) -> Bool {
    let (requests, bytes) = (client.order.outstanding, client.usage.inFlightBytes + byteCount)
    if requests > 0, withholdsTooMuch(client) { return false }
    // The common case needs no access to the link.
    if requests < min(Self.sharedRequestsMax, client.admission.requestsMax),
      bytes <= min(Self.sharedBytesMax, client.admission.bytesMax)
    {
      return true
    }
    let room = room(of: client)
    // One command at a time is always allowed, however large.
    return requests < room.requests && (bytes <= room.bytes || client.usage.inFlightBytes == 0)
  }

  /// A client at its limit resumes once half of its room is free, not after every reply.
  private func hasRoomAgain(_ client: Client) -> Bool {
    let room = room(of: client)
    return client.order.outstanding <= room.requests / 2
      && client.usage.inFlightBytes <= room.bytes / 2 && !withholdsTooMuch(client)
  }

  /// Further replies would only pile up behind those that the client cannot be given yet.
  private func withholdsTooMuch(_ client: Client) -> Bool {
    client.withheldBytes > configuration.outputBytesPerClientMax / 16
  }

  /// Puts a client's last commands back into its input, in order. They are inserted together,
  /// because each insertion moves the remaining input.
  func requeue(_ client: Client, _ commands: [(due: DueReply, bytes: [UInt8])]) {
    var bytes: [UInt8] = []
    for (due, sent) in commands {
      let command = withoutRewrites(sent)
      client.order.withdrawLast()
      client.commandCount &-= 1
      meter.withdrew(reader.index(of: command))
      // The client had skipped only this reply.
      if due.isSilent, client.replyMode != .off { bytes += Self.skipReply }
      bytes += command
    }
    // The pending skip applies to the next command, not to a requeued one before it.
    if client.replyMode == .skipNext {
      client.replyMode = .on
      bytes += Self.skipReply
    }
    client.unread(bytes)
    budget.inputChanged(client)
    // The data being compressed belongs to a later command, which is dispatched again after these.
    if client.block == nil || client.block == .compressing { waiting.end(client) }
  }

  /// Returns a command as its client sent it. Access rules must not see the rewritten form.
  func withoutRewrites(_ command: [UInt8]) -> [UInt8] {
    if let original = reader.withArguments(command, HiddenStamps.original) { return original }
    guard let rewrites = configuration.rewrites,
      let original = reader.withArguments(command, rewrites.original(of:)),
      let name = reader.name(of: original),
      // An app may have sent the same script itself, with other arguments.
      reader.withArguments(original, { rewrites.rewritten(name, $0) }) == command
    else { return command }
    return original
  }

  private static let skipReply = [UInt8].command(["CLIENT", "REPLY", "SKIP"])
}
