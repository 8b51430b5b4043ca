// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

/// Schedules the commands that wait to be retried, and ends those that never will be.
struct Retries: UpstreamComponent {
  let upstream: Upstream

  /// Queues a command for a retry. Its client's later commands wait behind it.
  ///
  /// - Parameter isReplyLost: Whether it is retried because its connection was lost after sending.
  func deferCommand(
    _ due: DueReply, _ bytes: [UInt8], _ facts: Unanswered? = nil, of client: Client, on link: Link,
    isUnknown: Bool, isReplyLost: Bool = false, refusal: [UInt8]? = nil, retryMilliseconds: Int64,
    deadlineMilliseconds: Int64? = nil, probe: ScriptProbe? = nil,
    unconfirmed: UnconfirmedError? = nil
  ) {
    guard due.kind.hasPosition || due.kind == .keysScan else { return }
    // The retry may reach another process.
    let restartedScan =
      due.position < client.scansEnd ? reader.withArguments(bytes, ProcessCursor.restarted) : nil
    let bytes = due.kind == .client ? restartedScan ?? bytes : bytes
    // The reads before the call may be stale by the time of the retry.
    if due.kind == .sessionCall, let run = client.sessionRuns[due.position] {
      run.origin.leadReplies = nil
      if isUnknown, run.call?.isWrite == true { run.writeReplyWasLost() }
    }
    let facts = facts ?? upstream.retryFacts(bytes, of: due.client, due.position, due.kind)
    // The first attempt of an idempotent write may also have been on a dedicated connection.
    let isIdempotentWrite = facts.replay != .read && facts.replay != .once
    if isUnknown || due.position < client.deferred.mayHaveRunBefore && isIdempotentWrite {
      client.deferred.noteUncertainAttempt(at: due.position, answered: client.order.answered)
    }
    let retryMilliseconds = client.deferred.retry(retryMilliseconds)
    let command = DeferredCommand(
      due: due, bytes: bytes, facts: facts, refusal: refusal, isReplyLost: isReplyLost,
      isUnknown: client.deferred.hasUncertainAttempt(at: due.position),
      deadlineMilliseconds: deadlineMilliseconds
        ?? context.masterDeadline(of: client, due.position, sentMicroseconds: due.sentMicroseconds),
      isPaused: retryMilliseconds > now, retryMilliseconds: retryMilliseconds, probe: probe,
      unconfirmed: unconfirmed)
    link.deferred.add(command, isLast: client.deferred.add(command))
    if due.kind.hasPosition { context.budget.charge(client, bytes.count) }
  }

  /// Whether this command counts as an app's wait for the master. A lock retry waits for the
  /// holder.
  func isCounted(_ command: DeferredCommand) -> Bool {
    command.due.kind != .driverLock && clients[command.due.client]?.origin != .statistics
  }

  /// Sends the commands that are due; each client's commands keep their order. On a new connection
  /// all are due immediately, except for writes under a fence.
  func resendDue(_ link: Link, isNew: Bool = false) {
    guard link.isReady, upstream.view.isServing, !link.deferred.isEmpty else { return }
    // A command must not overtake others of its client that are in flight.
    var mustWait = isNew ? [] : Set(link.queue.entries.map(\.client))
    for command in link.deferred.commands where command.unconfirmed != nil {
      mustWait.insert(command.due.client)
    }
    let due = link.deferred.take { command in
      guard let client = clients[command.due.client] else { return true }
      let isDue =
        (isNew || command.retryMilliseconds <= now) && !mustWait.contains(client.id)
        && !isPaused(command, of: client)
      if !isDue { mustWait.insert(client.id) }
      return isDue
    }
    for command in due { resend(command, on: link) }
    if upstream.held.gate.isClosed, !link.deferred.isEmpty { upstream.probeReplicas() }
  }

  /// Sends the commands that a batch of replies has made due. This looks at every deferred command,
  /// so it must not run for each reply.
  func resendAfterBatch(_ link: Link) {
    link.deferred.hasDueCommand = false
    resendDue(link)
  }

  func resend(_ command: DeferredCommand, on link: Link) {
    guard let client = clients[command.due.client] else { return releaseBudget(command) }
    client.deferred.removeOne()
    upstream.noteWrite(client)
    if command.isReplyLost, isCounted(command) { upstream.meter.resent() }
    // A command that Redis keeps rejecting counts as one wait.
    if command.due.tries == 0 { recordWait(command) }
    if command.due.kind == .keysScan { return upstream.keysScanner.restartKeys(client, on: link) }
    if command.due.kind == .sessionCall,
      client.sessionRuns[command.due.position]?.mustRebuildCall == true
    {
      releaseBudget(command)
      upstream.delegate?.sessionCallOutdated(client, command.due.position)
      return
    }
    if command.due.kind != .sessionCall {
      reader.withArguments(command.bytes) { upstream.scriptLoader.loadAhead(of: $0, on: link) }
    }
    command.bytes.withUnsafeBytes {
      upstream.enqueue(
        $0, client.id, command.due.position, command.due.kind, on: link,
        isSilent: command.due.isSilent, isSingle: true)
    }
    link.queue.noteTries(command.due.tries)
    // In the same write, so that the node's state cannot change between the script and its probe.
    command.probe?.command.withUnsafeBytes { upstream.enqueue($0, .nobody, 0, .own, on: link) }
    context.reconsider(client)
  }

  func recordWait(_ command: DeferredCommand) {
    guard isCounted(command) else { return }
    upstream.meter.waited(
      .init(client: command.due.client, position: command.due.position),
      milliseconds: now - (command.deadlineMilliseconds - configuration.waitMilliseconds),
      for: .master)
  }

  /// Whether a command must wait for the end of a fence, for replicas or for a stamp.
  func isPaused(_ command: DeferredCommand, of client: Client) -> Bool {
    isInDoubt(client.id) || !upstream.maySend(effect(of: command, of: client), of: client)
  }

  private func effect(of command: DeferredCommand, of client: Client) -> Effect {
    guard command.due.kind == .sessionCall else { return reader.effect(of: command.bytes) }
    guard let run = client.sessionRuns[command.due.position], let call = run.call else {
      return .continuation
    }
    return Effect(of: call, in: run)
  }

  /// Ends the deferred commands that are superseded by the write that is being answered.
  func endSuperseded(_ link: Link) {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition,
      let client = clients[entry.client], client.deferred.count > 0,
      let command = reader.first(of: link)
    else { return }
    let position = entry.position + UInt64(entry.answered)
    endSuperseded(
      link, byExecuted: upstream.retryFacts(command, of: entry.client, position, entry.kind),
      at: position)
  }

  func endSuperseded(_ link: Link, byExecuted write: Unanswered, at position: UInt64) {
    guard write.isWrite, let client = clients[write.client],
      client.deferred.keys.mayTouch(write.keys)
    else { return }
    endSuperseded(link, of: client, by: WritesBehind(executed: write), before: position)
    client.deferred.forgetKeys()
    for command in link.deferred.commands(of: client.id) {
      client.deferred.note(command.facts.keys)
    }
  }

  /// Decides which commands of a lost connection are retried, and ends the deferred commands that
  /// they supersede.
  func judgeLost(_ lost: [LostCommand], on link: Link) -> [RecoveryVerdict] {
    var behind: [ClientID: WritesBehind] = [:]
    let verdicts = Replay.verdicts(lost.map(\.facts), policy: configuration.replay, behind: &behind)
    for (command, verdict) in zip(lost, verdicts)
    where command.facts.isWrite && !upstream.held.isEmpty {
      guard case .uncertain = verdict, let client = clients[command.due.client] else { continue }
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
    for command in upstream.pool.all.flatMap(\.deferred.commands) where command.isUnknown {
      behind[command.due.client, default: WritesBehind()].add(command.facts, .resend)
    }
    for item in upstream.held.items {
      guard let keys = clients[item.due.client]?.deferred.abandonedKeys(after: item.due.position)
      else { continue }
      behind[item.due.client, default: WritesBehind()].addFinal(keys)
    }
    return behind
  }

  /// - Parameter positions: For each client, the position of its first write in `writes`.
  func endSuperseded(
    _ link: Link, by writes: [ClientID: WritesBehind], before positions: [ClientID: UInt64]
  ) {
    for (id, position) in positions.sorted(by: { $0.key.slot < $1.key.slot }) {
      guard let client = clients[id], let behind = writes[id] else { continue }
      endSuperseded(link, of: client, by: behind, before: position)
    }
  }

  private func endSuperseded(
    _ link: Link, of client: Client, by writes: WritesBehind, before position: UInt64
  ) {
    guard client.origin.keepsOrder else { return }
    var writes = writes
    var decisions: [Bool] = []
    for command in link.deferred.commands(of: client.id).reversed() {
      let isSuperseded = command.due.position < position && writes.supersedes(command.facts)
      if isSuperseded, command.isUnknown || command.unconfirmed != nil {
        writes.add(command.facts, .uncertain)
      }
      decisions.append(isSuperseded)
    }
    for command in link.deferred.take(of: client.id, where: { _ in decisions.removeLast() }) {
      giveUp(command, ErrorReply.overtaken)
    }
  }

  /// Answers all scripts whose probes are lost or abandoned.
  func endUnconfirmed(_ link: Link) {
    for script in link.deferred.take(where: { $0.unconfirmed != nil }) {
      endSuperseded(link, byExecuted: script.facts, at: script.due.position)
      if let error = script.unconfirmed { endUnprobed(script, error) }
    }
  }

  /// Answers a script with its own error, because its probe has not confirmed it as a rejection.
  func endUnconfirmed(_ link: Link, of client: ClientID, probeNumber: UInt64) {
    let scripts = link.deferred.take(of: client) { $0.unconfirmed?.probeNumber == probeNumber }
    for script in scripts {
      endSuperseded(link, byExecuted: script.facts, at: script.due.position)
      if let error = script.unconfirmed { endRefused(script, error.reply) }
    }
  }

  /// Answers a script without its probe's reply. A failover must not show an app the errors of a
  /// demoted master, on which some clients repeat a command.
  private func endUnprobed(_ script: DeferredCommand, _ error: UnconfirmedError) {
    switch script.probe?.claim {
    case .rejected(.readOnly), .rejected(.masterDown): end(script, .uncertain)
    default: endRefused(script, error.reply)
    }
  }

  /// Answers `UNCERTAIN` to the commands that a stale connection may still execute, because it
  /// could not be killed.
  func giveUpUnknown(_ link: Link) {
    for command in link.deferred.take(where: \.isUnknown) { end(command, .uncertain) }
  }

  func expire(_ link: Link, all: Bool = false) {
    if all { endUnconfirmed(link) }
    expire(link) { command in
      // A script that awaits its probe is still in flight, so the command timeout applies.
      if command.unconfirmed != nil { return false }
      let deadline = command.deadlineMilliseconds
      return all || deadline <= now && (command.isPaused || !upstream.hasGrace(after: deadline))
    }
  }

  func expire(_ link: Link, where isOver: (DeferredCommand) -> Bool) {
    for command in link.deferred.take(where: isOver) {
      recordWait(command)
      if command.deadlineMilliseconds <= now, let client = clients[command.due.client] {
        context.deadlinePassed(command.deadlineMilliseconds, of: client)
      }
      if let refusal = command.refusal, upstream.view.isServing, !command.isUnknown {
        endRefused(command, refusal)
      } else {
        let pause = clients[command.due.client].flatMap(upstream.pauseReason)
        giveUp(command, ErrorReply.noMaster(pause ?? upstream.waitReason))
      }
    }
  }

  /// Answers all deferred commands with an error.
  func refuseDeferred(_ link: Link, _ text: String) {
    for command in link.deferred.take(where: { _ in true }) {
      recordWait(command)
      giveUp(command, text)
    }
  }

  /// - Parameter text: The error, unless the command may have been executed.
  func giveUp(_ command: DeferredCommand, _ text: String) {
    if let error = command.unconfirmed { return endUnprobed(command, error) }
    // Client libraries recover from `NOSCRIPT`, and the master is not at fault.
    if let refusal = command.refusal, command.due.kind != .sessionCall, !command.isUnknown,
      upstream.view.isServing, refusal.withUnsafeBytes(ServerReply.isScriptNotStarted)
    {
      return endRefused(command, refusal)
    }
    end(command, command.isUnknown ? .uncertain : .unexecuted(text))
  }

  /// Tells the drivers that wait for a lock that they did not get it, for a shutdown.
  func refuseDriverLocks(_ link: Link) {
    expire(link) { $0.due.kind == .driverLock && $0.refusal != nil }
  }

  /// Answers with the master's own error, after it has rejected the command until the deadline.
  private func endRefused(_ command: DeferredCommand, _ refusal: [UInt8]) {
    // The script is Holdfast's own, so the app could not recover from `NOSCRIPT`.
    if command.due.kind == .sessionCall, refusal.withUnsafeBytes(ServerReply.isScriptNotStarted) {
      let reason = "a session script was not loaded in time; the ACL must allow SCRIPT LOAD"
      return end(command, .unexecuted(ErrorReply.noMaster(reason)))
    }
    guard command.due.kind.hasPosition, let client = clients[command.due.client] else {
      let text = String(decoding: refusal.dropFirst().dropLast(2), as: UTF8.self)
      return end(command, .unexecuted(text))
    }
    releaseBudget(command)
    client.deferred.removeOne()
    upstream.delegate?.commandAbandoned(command.due)
    refusal.withUnsafeBytes { upstream.complete(client, command.due, $0) }
    context.reconsider(client)
  }

  /// What is known of a command that is not retried.
  private enum Ending {
    case uncertain
    /// The command was not executed; the error says why.
    case unexecuted(String)
  }

  private func end(_ command: DeferredCommand, _ ending: Ending) {
    let earlier = attempt(of: command.due)
    releaseBudget(command)
    guard let client = clients[command.due.client] else { return }
    client.deferred.removeOne()
    upstream.delegate?.commandAbandoned(command.due)
    switch ending {
    case .unexecuted(let text) where earlier?.data == nil:
      if client.origin != .statistics { upstream.meter.noMaster() }
      if command.due.kind == .keysScan {
        upstream.keysScanner.endKeys(client, error: text)
      } else {
        upstream.answerError(client, command.due, text)
      }
    case .uncertain, .unexecuted: upstream.answerUnresolved(client, command.due, after: earlier)
    }
    context.reconsider(client)
  }

  func releaseBudget(_ command: DeferredCommand) {
    guard command.due.kind.hasPosition else { return }
    context.budget.refund(clients[command.due.client], command.bytes.count)
  }
}
