// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// Errors of Redis that mean "not executed, not now": their commands are tried again.
extension Shard {
  /// After this many attempts, `NOSCRIPT` is passed on instead of loading the script again.
  private static let scriptTriesMax = 4

  /// Operators are told of a master that answers and refuses, whatever becomes of the command.
  private func noteTrouble(_ reply: UnsafeRawBufferPointer, isScript: Bool) {
    guard let text = ServerReply.trouble(reply, isScript: isScript),
      meter.refused(text, atMilliseconds: now)
    else { return }
    note(.masterRefuses(text), about: text)
  }

  /// Looks at an error of Redis. True: it was dealt with.
  func interceptError(_ link: Link, _ reply: UnsafeRawBufferPointer) -> Bool {
    guard let entry = link.queue.entries.first, entry.kind != .kill, entry.kind != .interrupt
    else { return false }
    let isAppScript = isAppScriptFirst(link)
    let isScript = isAppScript || entry.kind == .native || isRepairScriptFirst(link)
    noteTrouble(reply, isScript: isScript)
    let rejection = ServerReply.rejection(reply, isScript: isScript)
    func deferRejected(refusal: UnsafeRawBufferPointer?, pause: Int64) -> Bool {
      guard isAppScript, let rejection else {
        return deferFirst(link, refusal: refusal, retryMilliseconds: now + pause)
      }
      return deferScript(
        link, .rejected(rejection), reply, refusal: refusal, retryMilliseconds: now + pause)
    }
    switch ServerReply.read(reply, isScript: isScript) {
    case .passThrough: return ServerReply.isOutOfMemory(reply) && endUncertainRetry(link, entry)
    case .notMaster:
      report(link, .readOnly)
      return deferRejected(refusal: nil, pause: 50)
    case .demoted:
      report(link, .readOnly)
      // The deadline from before the command blocked is long over.
      clients[entry.client]?.deadlineMilliseconds = 0
      return deferFirst(link, retryMilliseconds: now + 50)
    case .unblocked: return receiveUnblocked(link)
    case .tryLater:
      report(link, rejection == .loading ? .loading : .busy)
      return deferRejected(refusal: reply, pause: 100)
    case .noScript: return loadScript(link, entry, reply)
    }
  }

  /// Answers `UNCERTAIN` to a rejected retry whose first attempt may have been executed. Returns
  /// false for any other command.
  private func endUncertainRetry(_ link: Link, _ entry: InFlightEntry) -> Bool {
    guard link.isShared, entry.kind == .client, let client = clients[entry.client],
      client.deferred.hasUncertainAttempt(at: entry.position + UInt64(entry.answered)),
      let due = link.queue.takeReply()
    else { return false }
    refund(due)
    answerUncertain(client, due)
    return true
  }

  /// Loads the missing script, if it is known, and sends its command again behind it.
  private func loadScript(
    _ link: Link, _ entry: InFlightEntry, _ reply: UnsafeRawBufferPointer
  ) -> Bool {
    guard entry.kind.hasPosition, entry.tries < Self.scriptTriesMax || entry.kind == .native,
      let load = scriptOfFirst(link)
    else { return false }
    if isAppScriptFirst(link), ScriptProbe.mayImitateErrors(load) {
      return deferScript(
        link, .missing(load: load), reply, refusal: reply,
        retryMilliseconds: entry.tries == 0 ? now : now + 100)
    }
    if case .leased = link.purpose { return repeatLeased(link, entry, behind: load) }
    load.withUnsafeBytes { enqueue($0, .nobody, 0, .own, on: link) }
    // Sent again at once, but after a pause if loading the script has not helped.
    let isFirst = !hasLoaded(entry)
    return deferFirst(link, refusal: reply, retryMilliseconds: isFirst ? now : now + 100)
  }

  /// Repeats the command that is being answered on its client's own connection, so that watched
  /// keys stay watched.
  private func repeatLeased(_ link: Link, _ entry: InFlightEntry, behind load: [UInt8]) -> Bool {
    guard !isFenced, link.queue.replyCount == 1, entry.kind == .client,
      let client = clients[entry.client],
      let command = reader.first(of: link), let due = link.queue.takeReply()
    else { return false }
    refund(due)
    load.withUnsafeBytes { enqueue($0, .nobody, 0, .own, on: link) }
    budget.charge(client, command.count)
    command.withUnsafeBytes {
      enqueue(
        $0, client.id, due.position, due.kind, on: link, isSilent: due.isSilent, isSingle: true)
    }
    link.queue.noteTries(due.tries + 1)
    return true
  }

  /// Whether the script of the command that is being answered may have been loaded for it before.
  private func hasLoaded(_ entry: InFlightEntry) -> Bool {
    guard entry.kind == .native, let client = clients[entry.client] else { return entry.tries > 0 }
    defer { client.natives[entry.position]?.loadedGeneration = view.generation }
    return client.natives[entry.position]?.loadedGeneration == view.generation
  }

  /// The `SCRIPT LOAD` for the `EVALSHA` that is being answered, if an app once loaded that script
  /// here.
  private func scriptOfFirst(_ link: Link) -> [UInt8]? {
    guard let entry = link.queue.entries.first, let command = reader.first(of: link) else {
      return nil
    }
    if entry.kind == .native {
      guard
        let script = clients[entry.client]?.natives[entry.position]?.call?.script
      else { return nil }
      var load: [UInt8] = []
      load.writeCommand(["SCRIPT", "LOAD", script.source])
      return load
    }
    // A client that may flush scripts must see that they are gone.
    guard !configuration.opened.contains("SCRIPT|FLUSH") else { return nil }
    return reader.withArguments(command) { arguments in
      arguments.argument(1).flatMap {
        let digest = String(decoding: $0, as: UTF8.self)
        return memory.loadCommand(of: digest)
      }
    }
  }

  /// The command that is being answered was not executed: it will be sent again. Reads of the same
  /// client behind it are done again too, so that they see what it writes.
  private func deferFirst(
    _ link: Link, refusal: UnsafeRawBufferPointer? = nil, retryMilliseconds: Int64,
    deadlineMilliseconds: Int64? = nil
  ) -> Bool {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition || entry.kind == .keysScan
    else { return false }
    if case .leased = link.purpose {
      return deferLeased(link, retryMilliseconds: retryMilliseconds)
    }
    guard let command = reader.first(of: link), var due = link.queue.takeReply() else {
      return false
    }
    due.tries = min(due.tries, .max - 1) + 1
    refund(due)
    guard let client = clients[due.client] else { return true }
    deferCommand(
      due, command, of: client, on: link, isUnknown: false, refusal: refusal.map { Array($0) },
      retryMilliseconds: retryMilliseconds, deadlineMilliseconds: deadlineMilliseconds)
    // Behind other commands of its client, this one has to wait for them anyway.
    if client.deferred.last.retryMilliseconds <= now, link.queue.entries.first?.client != client.id,
      now < client.deadlineMilliseconds
    {
      resendDue(link)
    }
    return true
  }

  /// Repeats a read that came behind a command which will be sent again: the read must see what
  /// that command writes.
  func mustReadAgain(_ link: Link) -> Bool {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition,
      let client = clients[entry.client], client.deferred.count > 0
    else { return false }
    let position = entry.position + UInt64(entry.answered)
    guard client.deferred.firstPosition < position else { return false }
    // Commands that were the first may have been sent or ended since.
    client.deferred.firstIs(link.deferred.firstPosition(of: client.id) ?? .max)
    guard client.deferred.firstPosition < position, let command = reader.first(of: link) else {
      return false
    }
    let isRead =
      facts(command, of: entry.client, entry.position + UInt64(entry.answered), entry.kind).replay
      == .read
    return isRead && deferFirst(link, retryMilliseconds: now)
  }

  // MARK: Locks that frameworks' drivers take

  /// Asks again for a lock that was refused, for as long as the settings say. True: its driver gets
  /// no reply yet.
  func mustWaitForDriverLock(_ link: Link, _ reply: UnsafeRawBufferPointer) -> Bool {
    guard let locks = configuration.driverLocks, locks.waitMilliseconds > 0,
      let entry = link.queue.entries.first, entry.kind == .driverLock, ServerReply.isNull(reply),
      let client = clients[entry.client], let command = reader.first(of: link),
      let name = name(command, client)
    else { return false }
    let due = DueReply(
      client: entry.client, position: entry.position, kind: entry.kind, isSilent: false,
      releasedBytes: 0)
    let deadline = startDriverWait(due, name)
    guard now < deadline else { return false }
    let isFirst = driverLocks.isFirst(entry.client, for: name)
    let pause = Int64.random(in: 25...50, using: &host.random)
    return deferFirst(
      link, refusal: reply, retryMilliseconds: isFirst ? now + pause : .max,
      deadlineMilliseconds: deadline)
  }

  /// A driver has taken or freed a lock.
  func reportDriverLock(_ due: DueReply, _ command: [UInt8], _ reply: UnsafeRawBufferPointer) {
    guard let client = clients[due.client], let name = name(command, client) else { return }
    driverLocks.remove(due)
    if due.kind == .driverRelease {
      guard reply.first != UInt8(ascii: "-"), !reply.starts(with: ":0".utf8) else { return }
      outbox.append(.driverFreed(name))
    } else if reply.first == UInt8(ascii: "+"),
      let (token, milliseconds) = reader.withArguments(command, { DriverLocks.grant($0) })
    {
      client.hasLocks = true
      let lock = HeldLock(
        name: name, token: token, expiryMilliseconds: now + milliseconds,
        isConnectionScope: configuration.driverLocks?.isConnectionScope ?? false)
      outbox.append(.driverLock(client.id, client.peer, lock))
    }
  }

  func name(_ command: [UInt8], _ client: Client) -> LockName? {
    reader.withArguments(command) { arguments in
      DriverLocks.key(arguments).map { LockName(Array($0), database: client.database) }
    }
  }

  /// Puts a driver's command into the queue for a lock, or finds it there. Returns until when it
  /// waits.
  func startDriverWait(_ due: DueReply, _ name: LockName) -> Int64 {
    driverLocks.add(
      due, for: name,
      deadlineMilliseconds: now + (configuration.driverLocks?.waitMilliseconds ?? 0))
  }
}
