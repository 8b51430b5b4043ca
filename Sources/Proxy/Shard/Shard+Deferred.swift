// SPDX-License-Identifier: Apache-2.0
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

  /// Ends commands that wait to be sent again, but were overtaken by the write that is being
  /// answered. Sent now, they would undo this write, or see it.
  func endOvertaken(_ link: Link) {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition,
      let client = clients[entry.client], client.deferred.count > 0, !client.isAside,
      let command = reader.first(of: link)
    else { return }
    let write = facts(
      command, of: entry.client, entry.position + UInt64(entry.answered), entry.kind)
    guard write.isWrite, client.deferred.keys.mayTouch(write.keys) else { return }
    client.deferred.forgetKeys()
    endDeferred(link) { earlier in
      guard earlier.due.client == write.client else { return false }
      let isOvertaken = write.keys.mayTouch(earlier.facts.keys)
      if !isOvertaken { client.deferred.note(earlier.facts.keys) }
      return isOvertaken
    }
  }

  /// Ends commands that were overtaken by writes whose connection is lost. If such a write is sent
  /// again, it sets its keys anew behind them, and only commands that read these keys end.
  func endOvertaken(_ link: Link, by lost: [LostCommand], _ verdicts: [Verdict]) {
    var behind: [ClientID: (again: KeyHashes, final: KeyHashes)] = [:]
    for (command, verdict) in zip(lost, verdicts)
    where command.facts.isWrite && command.facts.wasSent
      && clients[command.due.client].map({ $0.deferred.count > 0 }) ?? false
    {
      var keys = behind[command.due.client] ?? (.none, .none)
      if verdict == .resend {
        keys.again.formUnion(command.facts.keys)
      } else {
        keys.final.formUnion(command.facts.keys)
      }
      behind[command.due.client] = keys
    }
    guard !behind.isEmpty else { return }
    endDeferred(link) { earlier in
      guard let keys = behind[earlier.due.client] else { return false }
      return keys.final.mayTouch(earlier.facts.keys) || keys.again.mayTouch(earlier.facts.sources)
    }
  }

  private func endDeferred(_ link: Link, where isOvertaken: (DeferredCommand) -> Bool) {
    for command in link.deferred.take(where: isOvertaken) {
      giveUp(command, ErrorReply.overtaken)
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
