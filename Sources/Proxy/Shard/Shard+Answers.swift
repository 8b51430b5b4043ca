// SPDX-License-Identifier: Apache-2.0
import RESP

// What clients are told, how much they may have under way, and how they end.
extension Shard {
  /// Gives the daemon's own answer to a client's command, behind the replies that are due before
  /// it.
  func reply(_ client: Client, _ build: (inout [UInt8]) -> Void) {
    var bytes = outbox.takeScratch()
    let isSilent = consumeReplyMode(client)
    let position = client.order.issue()
    meter.answeredHere()
    if !isSilent { build(&bytes) }
    budget.answered(bytes.count)
    bytes.withUnsafeBytes { answer(client, position, $0) }
    outbox.reuseScratch(&bytes)
  }

  /// Answers that the current command was not executed, unless an earlier attempt may have run it.
  func replyNotExecuted(_ client: Client, _ text: String) {
    let mayHaveRun = client.order.issued < client.mayHaveRunBefore
    if mayHaveRun { meter.uncertain() }
    reply(client) { $0.writeError(mayHaveRun ? ErrorReply.uncertain : text) }
  }

  /// Answers the current command with an error instead of sending it.
  func reject(_ client: Client, _ cause: Rejection, _ text: String) -> Taken {
    replyNotExecuted(client, text)
    return .rejected(cause)
  }

  /// Answers the command at a position of the client's order.
  func answer(_ client: Client, _ position: UInt64, _ reply: UnsafeRawBufferPointer) {
    client.activeMilliseconds = now
    outbox.provideBuffer(to: client)
    let isLargeAndDue = reply.count >= [UInt8].largeBytes && position == client.order.answered
    let rest = isLargeAndDue ? outbox.place(large: reply, at: client) : reply
    client.order.answer(position, with: rest, into: &client.output)
    budget.outputChanged(client)
    outbox.queue(client)
    limitOutput(client)
    if client.block != nil { reconsider(client) }
    if client.hasInputEnded { closeIfSettled(client) }
  }

  /// Gives a client bytes that answer none of its commands, such as a message.
  func passPush(_ client: Client, _ reply: UnsafeRawBufferPointer) {
    // A cache that hears of a change before it has the old value would keep that.
    let isKept =
      !client.order.isSettled
      && client.order.append(message: reply, behind: held.lastPosition(of: client.id))
    if !isKept {
      outbox.provideBuffer(to: client)
      client.output.append(contentsOf: reply)
      outbox.queue(client)
    }
    budget.outputChanged(client)
    limitOutput(client)
  }

  /// Cuts off a client with too many unread bytes. If all clients together have too many, the one
  /// with the most is cut off.
  func limitOutput(_ client: Client) {
    if client.unreadBytes > configuration.outputBytesPerClientMax {
      noteClientRefused(client, "limits.outputBytesPerClient")
      abort(client)
    }
    if budget.outputBytes > configuration.outputBytesMax { _ = cutLargestOutput(atLeast: 1) }
  }

  /// Cuts off the client with the most unread bytes, even if it is already closed and only takes
  /// its last replies. False: no client has so many.
  func cutLargestOutput(atLeast byteCount: Int) -> Bool {
    let largest = clients.all.lazy.filter { !$0.isAborted }.max { $0.unreadBytes < $1.unreadBytes }
    guard let largest, largest.unreadBytes >= byteCount else { return false }
    noteClientRefused(largest, "limits.outputBytesTotal")
    abort(largest)
    return true
  }

  /// Whether the command that is being taken gets no reply (`CLIENT REPLY`).
  func consumeReplyMode(_ client: Client) -> Bool {
    switch client.replyMode {
    case .on: return false
    case .off: return true
    case .skipNext:
      client.replyMode = .on
      return true
    }
  }

  /// Tells the log, at most once in ten seconds about one thing.
  func note(_ note: ShardNote, about what: String) {
    guard meter.notes.admits(what, at: now) else { return }
    outbox.append(.note(note))
  }

  func noteClientRefused(_ client: Client, _ limit: String) {
    meter.refusedClient()
    note(.clientRefused(limit: limit, pid: client.peer?.pid ?? 0), about: limit)
  }

  // MARK: The end of a client

  /// Leaves a client's next commands to the next daemon. False: the client must connect again, as
  /// there is no such daemon, or the client's connection carries what only this one knows.
  func leaveToNextDaemon(_ client: Client) -> Bool {
    if client.block == .nextDaemon { return true }
    guard mayHandOver(client) else { return false }
    waiting.begin(client, .nextDaemon)
    return true
  }

  /// Whether the next daemon can take a client.
  func mayHandOver(_ client: Client) -> Bool {
    waiting.handOversLeft > 0 && client.mayBeHandedOver(configuration)
  }

  /// Takes no more commands of a client, and closes it once all are answered.
  func finish(_ client: Client) {
    guard !client.order.isSettled else { return close(client) }
    waiting.begin(client, .closing)
  }

  /// Closes a client once the replies that have come are written.
  func close(_ client: Client) {
    guard !client.isClosed else { return }
    client.isClosed = true
    waiting.begin(client, .closing)
    outbox.queue(client)
    outbox.append(.closeClient(client.id))
  }

  /// Closes a client at once.
  func abort(_ client: Client) {
    guard !client.isAborted else { return }
    silence(client)
    outbox.append(.abortClient(client.id))
  }

  /// Takes no more commands of a client, and drops the replies that it has not read.
  func silence(_ client: Client) {
    client.isAborted = true
    client.isClosed = true
    waiting.begin(client, .closing)
    client.output = []
    client.unsentBytes = 0
    budget.outputChanged(client)
  }

  func closeIfSettled(_ client: Client) {
    guard client.hasInputEnded, client.order.isSettled, !client.isBeingRead,
      !client.isResumeQueued, client.block != .guess
    else { return }
    // If a client waits for nothing, what is left is half a request, and the rest will never come.
    let isTaken = client.inputCount == 0 || (client.block == nil && client.isWritable)
    if isTaken { close(client) }
  }

  // MARK: Waits that end

  /// Ends a client's wait if its reason has ended.
  func reconsider(_ client: Client) {
    switch client.block {
    case nil, .master, .fence, .lease, .setup, .reply, .marker, .retry, .answer, .guess, .moving,
      .packing, .turn, .pace, .nextDaemon:
      return
    case .closing:
      if client.order.isSettled { close(client) }
      return
    case .deferred: guard client.deferred.count == 0 else { return }
    case .settle: guard client.order.isSettled else { return }
    case .inFlight:
      guard hasRoomAgain(client) else { return }
    }
    waiting.end(client)
  }

  func noteWait(_ client: Client) {
    let reason: WaitTimes.Reason =
      client.block == .fence ? .fence : client.block == .lease ? .connection : .master
    meter.waited(
      milliseconds: now - (client.deadlineMilliseconds - configuration.waitMilliseconds),
      for: reason)
  }

  /// Until when a command is tried, however often it waits or is sent. Commands behind it have the
  /// same deadline; but not the daemon's own, which have nothing to do with each other.
  ///
  /// - Parameter sentMicroseconds: When the command was sent, 0 if it was not: where the master
  ///   fell silent, the wait began long before the connection was given up.
  func deadline(
    of client: Client, _ position: UInt64, sentMicroseconds: Int64 = 0
  ) -> Int64 {
    // Kept there: the deadline that commands share is another one once the first of them is over.
    let run = client.natives[position]
    if let deadline = run?.deadlineMilliseconds { return deadline }
    if client.isInternal || client.order.answered > client.deadlinePosition
      || client.deadlineMilliseconds == 0
    {
      let wait = configuration.waitMilliseconds
      let silence =
        sentMicroseconds > 0 ? max(0, meter.nowMicroseconds - sentMicroseconds) / 1000 : 0
      client.deadlinePosition = position
      client.deadlineMilliseconds =
        now + max(wait - silence, min(wait, Self.lastChanceMilliseconds))
    }
    run?.deadlineMilliseconds = client.deadlineMilliseconds
    return client.deadlineMilliseconds
  }

  /// A new master that is there already is still asked, however long the old one was silent.
  private static let lastChanceMilliseconds: Int64 = 1000

  // MARK: Room

  /// Commands that a client may have in flight on a link that others use too. Few enough to delay
  /// the others by a fraction of a millisecond; enough that a pipeline never waits for the network
  /// alone.
  static let sharedRequestsMax = 128

  private static let sharedBytesMax = 256 << 10

  /// How long a link counts as shared after one client's command has followed another's.
  private static let sharedForMilliseconds: Int64 = 1_000

  /// Commands, and their bytes, that a client may have in flight now: its share where others use
  /// its link too.
  func room(of client: Client) -> (requests: Int, bytes: Int) {
    guard client.lease == nil, let link = client.nativeLink ?? client.link,
      now - link.sharedMilliseconds < Self.sharedForMilliseconds
    else { return (client.requestsMax, client.bytesMax) }
    return (
      min(client.requestsMax, Self.sharedRequestsMax), min(client.bytesMax, Self.sharedBytesMax)
    )
  }

  /// Whether a client has room for one more command in flight; if not, it waits for its replies
  /// (``Client/Block/inFlight``).
  func hasRoom(_ client: Client, _ byteCount: Int) -> Bool {
    let (requests, bytes) = (client.order.outstanding, client.inFlightBytes + byteCount)
    // The usual case, decided without a look at the link.
    if requests < min(Self.sharedRequestsMax, client.requestsMax),
      bytes <= min(Self.sharedBytesMax, client.bytesMax)
    {
      return true
    }
    let room = room(of: client)
    // One command at a time is always allowed, however large.
    return requests < room.requests && (bytes <= room.bytes || client.inFlightBytes == 0)
  }

  /// Whether a client that had no room may go on: not at every reply, but once half of its room is
  /// free.
  private func hasRoomAgain(_ client: Client) -> Bool {
    let room = room(of: client)
    return client.order.outstanding <= room.requests / 2 && client.inFlightBytes <= room.bytes / 2
  }
}
