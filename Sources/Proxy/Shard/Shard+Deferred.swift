// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import Sessions
import RESP

// Commands that wait to be sent again: when they are sent, and how they end if they are not.
extension Shard {
  /// Sends the commands that are due; each client's commands keep their order. On a new connection
  /// all are due at once, except for writes under a fence.
  func resendDue(_ link: Link, isNew: Bool = false) {
    guard link.isReady, view.isServing, !link.deferred.isEmpty else { return }
    // A command must not overtake others of its client that are under way.
    var mustWait = isNew ? [] : Set(link.queue.entries.map(\.client))
    for command in link.deferred.commands where command.unconfirmed != nil {
      mustWait.insert(command.due.client)
    }
    let due = link.deferred.take { command in
      guard let client = clients[command.due.client] else { return true }
      let isDue =
        (isNew || command.retryMilliseconds <= now) && !mustWait.contains(client.id)
        && !(isFenced && isWrite(command, of: client))
      if !isDue { mustWait.insert(client.id) }
      return isDue
    }
    for command in due { resend(command, on: link) }
  }

  func resend(_ command: DeferredCommand, on link: Link) {
    guard let client = clients[command.due.client] else { return refund(command) }
    client.deferred.removeOne()
    noteWrite(client)
    if command.isReplyLost, isCounted(command) { meter.resent() }
    // One that Redis refuses is tried again and again, and has waited once.
    if command.due.tries == 0 { noteWait(command) }
    if command.due.kind == .keysScan { return restartKeys(client, on: link) }
    if command.due.kind == .native, client.natives[command.due.position]?.isOutdated == true {
      refund(command)
      return continueNative(client, command.due.position, .null)
    }
    command.bytes.withUnsafeBytes {
      enqueue(
        $0, client.id, command.due.position, command.due.kind, on: link,
        isSilent: command.due.isSilent, isSingle: true)
    }
    link.queue.noteTries(command.due.tries)
    // In the same write, so that the node's state cannot change between the script and its probe.
    command.probe?.command.withUnsafeBytes { enqueue($0, .nobody, 0, .own, on: link) }
    reconsider(client)
  }

  private func noteWait(_ command: DeferredCommand) {
    guard isCounted(command) else { return }
    meter.waited(
      milliseconds: now - (command.deadlineMilliseconds - configuration.waitMilliseconds),
      for: .master)
  }

  func isWrite(_ command: DeferredCommand, of client: Client) -> Bool {
    guard command.due.kind == .native else { return reader.isWrite(command.bytes) }
    return client.natives[command.due.position]?.call?.isWrite ?? true
  }

  /// Says when drivers ask for their locks again: of all that wait for one lock, only the first
  /// asks.
  func orderDriverWaiters(asking freed: LockName? = nil) {
    let retries = driverLocks.retries(freed: freed, at: now)
    for link in links.all { link.deferred.retryLocks(retries) }
  }

  /// Ends the deferred commands that are superseded by the write that is being answered.
  func endSuperseded(_ link: Link) {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition,
      let client = clients[entry.client], client.deferred.count > 0,
      let command = reader.first(of: link)
    else { return }
    let position = entry.position + UInt64(entry.answered)
    endSuperseded(
      link, byExecuted: facts(command, of: entry.client, position, entry.kind), at: position)
  }

  private func endSuperseded(_ link: Link, byExecuted write: Unanswered, at position: UInt64) {
    guard write.isWrite, let client = clients[write.client],
      client.deferred.keys.mayTouch(write.keys)
    else { return }
    var behind = WritesBehind()
    behind.add(write, .uncertain)
    endSuperseded(link, by: [client.id: behind], before: [client.id: position])
    client.deferred.forgetKeys()
    for command in link.deferred.commands where command.due.client == client.id {
      client.deferred.note(command.facts.keys)
    }
  }

  /// Decides which commands of a lost connection are retried, and ends the deferred commands that
  /// they supersede.
  func judgeLost(_ lost: [LostCommand], on link: Link) -> [Verdict] {
    var behind: [ClientID: WritesBehind] = [:]
    let verdicts = Replay.verdicts(lost.map(\.facts), policy: configuration.replay, behind: &behind)
    for (command, verdict) in zip(lost, verdicts)
    where verdict == .uncertain && command.facts.isWrite && !held.isEmpty {
      guard let client = clients[command.due.client] else { continue }
      client.deferred.noteAbandoned(
        command.facts.keys, at: command.due.position, answered: client.order.answered)
    }
    guard !link.deferred.isEmpty else { return verdicts }
    let positions = lost.filter(\.due.kind.hasPosition).map { ($0.due.client, $0.due.position) }
    endSuperseded(link, by: behind, before: Dictionary(positions, uniquingKeysWith: min))
    return verdicts
  }

  /// Returns the writes that follow held replies and whose connection was lost earlier.
  func lostWritesBehindHeld() -> [ClientID: WritesBehind] {
    var behind: [ClientID: WritesBehind] = [:]
    for command in links.all.flatMap(\.deferred.commands) where command.isUnknown {
      behind[command.due.client, default: WritesBehind()].add(command.facts, .resend)
    }
    for item in held.items {
      guard let keys = clients[item.due.client]?.deferred.abandonedKeys(after: item.due.position)
      else { continue }
      behind[item.due.client, default: WritesBehind()].addFinal(keys)
    }
    return behind
  }

  /// - Parameter positions: For each client, the position of its first write in `writes`.
  private func endSuperseded(
    _ link: Link, by writes: [ClientID: WritesBehind], before positions: [ClientID: UInt64]
  ) {
    var writes = writes
    var decisions: [Bool] = []
    for command in link.deferred.commands.reversed() {
      let id = command.due.client
      let isSuperseded =
        command.due.position < positions[id] ?? 0 && clients[id]?.isAside == false
        && writes[id]?.supersedes(command.facts) == true
      if isSuperseded, command.isUnknown || command.unconfirmed != nil {
        writes[id]?.add(command.facts, .uncertain)
      }
      decisions.append(isSuperseded)
    }
    for command in link.deferred.take(where: { _ in decisions.removeLast() }) {
      giveUp(command, ErrorReply.overtaken)
    }
  }

  /// Answers scripts with their own error, because no probe has confirmed it as a rejection.
  ///
  /// - Parameter probeNumber: Selects the script that waits for this probe; nil selects all.
  func endUnconfirmed(_ link: Link, probeNumber: UInt64? = nil) {
    let scripts = link.deferred.take { command in
      command.unconfirmed.map { probeNumber == nil || $0.probeNumber == probeNumber } ?? false
    }
    for script in scripts {
      endSuperseded(link, byExecuted: script.facts, at: script.due.position)
      if let error = script.unconfirmed { endRefused(script, error.reply) }
    }
  }

  /// Answers `UNCERTAIN` to what a given-up connection may still execute, as it could not be ended.
  func giveUpUnknown(_ link: Link) {
    for command in link.deferred.take(where: \.isUnknown) { end(command, .uncertain) }
  }

  /// Answers deferred commands whose time is up, or all.
  func expire(_ link: Link, all: Bool = false) {
    expire(link) { all || $0.deadlineMilliseconds <= now }
  }

  func expire(_ link: Link, where isOver: (DeferredCommand) -> Bool) {
    for command in link.deferred.take(where: isOver) {
      noteWait(command)
      if let refusal = command.refusal, view.isServing, !command.isUnknown {
        endRefused(command, refusal)
      } else {
        giveUp(command, ErrorReply.noMaster(waitReason))
      }
    }
  }

  /// Answers all commands that wait to be sent again with an error: they never will be.
  func refuseDeferred(_ link: Link, _ text: String) {
    for command in link.deferred.take(where: { _ in true }) {
      noteWait(command)
      giveUp(command, text)
    }
  }

  /// - Parameter text: The error, unless the command may have been executed.
  private func giveUp(_ command: DeferredCommand, _ text: String) {
    if let error = command.unconfirmed { return endRefused(command, error.reply) }
    end(command, command.isUnknown ? .uncertain : .unexecuted(text))
  }

  /// The daemon stops: drivers that wait for a lock are told that it is not theirs.
  func refuseDriverLocks(_ link: Link) {
    expire(link) { $0.due.kind == .driverLock && $0.refusal != nil }
  }

  /// Answers with the master's own error: the master is there, but has refused the command until
  /// its deadline.
  private func endRefused(_ command: DeferredCommand, _ refusal: [UInt8]) {
    guard command.due.kind.hasPosition, let client = clients[command.due.client] else {
      let text = String(decoding: refusal.dropFirst().dropLast(2), as: UTF8.self)
      return end(command, .unexecuted(text))
    }
    refund(command)
    client.deferred.removeOne()
    driverLocks.remove(command.due)
    refusal.withUnsafeBytes { answer(client, command.due, $0) }
    reconsider(client)
  }

  /// What is known of a command that is not sent again.
  private enum Ending {
    case uncertain
    /// The command was not executed; the error says why.
    case unexecuted(String)
  }

  private func end(_ command: DeferredCommand, _ ending: Ending) {
    refund(command)
    guard let client = clients[command.due.client] else { return }
    client.deferred.removeOne()
    driverLocks.remove(command.due)
    switch ending {
    case .uncertain: answerUncertain(client, command.due)
    case .unexecuted(let text):
      if !client.isAside { meter.noMaster() }
      if command.due.kind == .keysScan {
        endKeys(client, error: text)
      } else {
        answerError(client, command.due, text)
      }
    }
    reconsider(client)
  }

  func refund(_ command: DeferredCommand) {
    guard command.due.kind.hasPosition else { return }
    budget.refund(clients[command.due.client], command.bytes.count)
  }
}
