// SPDX-License-Identifier: Apache-2.0
import RESP

// Writing replies to clients, in order and within the output limits.
extension WorkerContext {
  /// Answers a client's command locally, after the replies that are due before it.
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
    let mayHaveRun = client.order.issued < client.deferred.mayHaveRunBefore
    if mayHaveRun { client.upstream.meter.uncertain() }
    reply(client) { $0.writeError(mayHaveRun ? ErrorReply.uncertain : text) }
  }

  func reject(_ client: Client, _ cause: Rejection, _ text: String) -> Disposition {
    replyNotExecuted(client, text)
    return .rejected(cause)
  }

  /// Whether the worker's total limits allow a command. A lane's was admitted for its owner.
  func admits(_ client: Client, _ byteCount: Int) -> Bool {
    budget.admits(byteCount, configuration) || client.origin == .commandLane
  }

  /// Answers `OVERLOADED`, because the worker has reached its total in-flight limit.
  func refuseOverload(_ client: Client) -> Disposition {
    client.upstream.meter.overloaded()
    return reject(client, .overloaded, ErrorReply.overloaded)
  }

  func rejectNoMaster(_ client: Client, _ reason: String) -> Disposition {
    client.upstream.meter.noMaster()
    return reject(client, .noMaster, ErrorReply.noMaster(reason))
  }

  /// - Parameter count: How many replies `reply` contains.
  func answer(
    _ client: Client, _ position: UInt64, _ reply: UnsafeRawBufferPointer, count: UInt32 = 1
  ) {
    if reply.first == UInt8(ascii: "-") { countError(reply, to: client) }
    client.activeMilliseconds = now
    outbox.provideBuffer(to: client)
    let isLargeAndDue = reply.count >= [UInt8].largeBytes && position == client.order.answered
    let rest = isLargeAndDue ? outbox.place(large: reply, at: client) : reply
    client.order.answer(position, with: rest, count: count, into: &client.output)
    budget.outputChanged(client)
    outbox.queue(client)
    limitOutput(client)
    if client.block != nil { reconsider(client) }
    if client.hasInputEnded { closeIfSettled(client) }
  }

  func answerSimple(_ client: Client, _ due: DueReply, _ text: StaticString) {
    var bytes: [UInt8] = []
    if due.isSeen { bytes.writeSimple(text) }
    bytes.withUnsafeBytes { answer(client, due.position, $0) }
  }

  /// Gives a client bytes that answer none of its commands, such as a message.
  func passPush(_ client: Client, _ reply: UnsafeRawBufferPointer) {
    guard !Barrier.isOwn(message: reply),
      !AccessControl(context: self).withholds(reply, from: client),
      !subscriberGaps.closes(client, before: reply)
    else { return }
    if reply.first == UInt8(ascii: "-") { countError(reply, to: client) }
    // An invalidation must not overtake the old value, which a client's cache would then keep.
    let isKept =
      !client.order.isSettled
      && client.order.append(
        message: reply, behind: client.usage.heldEnd > 0 ? client.usage.heldEnd - 1 : nil)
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

  /// Cuts off the client with the most unread bytes, even if it is already closing. Returns false
  /// if no client has at least `byteCount`.
  func cutLargestOutput(atLeast byteCount: Int) -> Bool {
    let largest = clients.all.lazy.filter { !$0.isAborted }.max { $0.unreadBytes < $1.unreadBytes }
    guard let largest, largest.unreadBytes >= byteCount else { return false }
    noteClientRefused(largest, "limits.outputBytesTotal")
    abort(largest)
    return true
  }

  /// Whether `CLIENT REPLY` suppresses the reply to the current command.
  func consumeReplyMode(_ client: Client) -> Bool {
    switch client.replyMode {
    case .on: return false
    case .off: return true
    case .skipNext:
      client.replyMode = .on
      return true
    }
  }

  func hasFittingArity(_ index: CommandIndex, _ arguments: RequestArguments) -> Bool {
    let arity = Int(table.facts(index).arity)
    return arity >= 0 ? arguments.count == arity : arguments.count >= -arity
  }

  /// Replies with an error and returns false if the argument count is wrong.
  func checkArity(_ client: Client, _ index: CommandIndex, _ arguments: RequestArguments) -> Bool {
    if hasFittingArity(index, arguments) { return true }
    reply(client) { $0.writeError(ErrorReply.arity(self.table[index].name)) }
    return false
  }

  /// Answers an unknown command that begins with one of the daemon's own names.
  func answerUnknownOwn(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    client.pinned.refusedOne()
    reply(client) { $0.writeError(ErrorReply.unknownOwn(arguments)) }
    return .done
  }

  /// The maximum number of names in one local command, because building the reply blocks the
  /// worker.
  private static let namesMax = 10_000

  /// Replies with an error and returns true if a command has too many names.
  func refusesNames(_ client: Client, _ arguments: RequestArguments) -> Bool {
    guard arguments.count - 1 > Self.namesMax else { return false }
    reply(client) { $0.writeError("ERR too many names; send at most \(Self.namesMax) per command") }
    return true
  }

  /// Logs an event, at most once in ten seconds per subject.
  func note(_ note: WorkerNote, about what: String) {
    guard meter.notes.admits(what, at: now) else { return }
    outbox.append(.note(note))
  }

  func noteClientRefused(_ client: Client, _ limit: String) {
    meter.refusedClient()
    note(.clientRefused(limit: limit, pid: client.peer?.pid ?? 0), about: limit)
  }

  /// Releases a command's budget. The daemon's own commands have none.
  func refund(_ due: DueReply) {
    guard due.kind.hasPosition else { return }
    budget.refund(clients[due.client], due.releasedBytes)
  }
}
