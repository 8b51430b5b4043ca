// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// The end of a session command: its reply, and the revocations that it leaves to be enforced.
extension SessionRunner {
  func finishRun(_ client: Client, _ position: UInt64, _ run: SessionRun, _ answer: SessionReply) {
    if run.delay != nil { endDelay(of: run, client, position) }
    if let activation = run.operation?.activation {
      let linkChoice = client.linkChoice % configuration.linksPerGroup
      backlog.queueActivation(activation, linkChoice: linkChoice)
    }
    // The command is taken, because a run whose reply waits for the state file finishes twice.
    let postponed = run.revocation.take().flatMap { finishRevocation($0, run, answer) }
    // Moved out, because each access in place would copy it.
    if case .client = run.purpose, let operation = run.operation.take() {
      let isApplied =
        clusterCalls == nil
        ? run.appliedGeneration == route(client).view.generation : run.isAppliedOnShards
      learn(from: operation, answer, isApplied: isApplied)
      if operation.command.kind == .set { noteSave(operation.outcome(of: answer), of: client) }
      if run.isListedAsWaiter { hostCommands.ask(.save(.finished), of: client, position) }
      if let incident = operation.incident(in: answer) {
        if incident.kind == .lock, let wait = operation.lockWait {
          (run.refusal, run.wait, run.call) = (incident, .host, nil)
          return hostCommands.ask(.save(.refused(wait)), of: client, position)
        }
        report(incident, of: client)
      }
      if case .value = answer, let release = operation.lockRelease {
        run.savedReply = answer
        return hostCommands.finish(release, of: client, position, run)
      }
      if !operation.pendingRevocations.isEmpty || postponed != nil,
        context.host.acknowledgesRevocations,
        let revocation = operation.pendingRevocations.last ?? postponed?.record
      {
        run.unsaved = (revocation, answer)
        run.wait = .time(now + Self.saveTimeoutMilliseconds)
        return backlog.wait(client, position)
      }
    }
    client.sessionRuns.remove(position)
    context.budget.keep(client, -run.keptBytes)
    var bytes = context.outbox.takeScratch()
    defer { context.outbox.reuseScratch(&bytes) }
    switch run.purpose {
    case .client(let isSilent):
      if !isSilent { (run.savedReply ?? answer).write(into: &bytes, client.version) }
    case .end(let attempt):
      let isConfirmed = SessionOperation.isConfirmed(answer)
      if isConfirmed == true {
        let revocations = backlog.revocationRetries.confirmed(
          attempt, isSharded: clusterCalls != nil)
        for revocation in revocations { stopRetrying(revocation) }
      } else {
        let oldest = backlog.revocationRetries.failed(
          attempt, isWritten: isConfirmed != nil, countMax: configuration.pendingRevocationsMax,
          at: now)
        if let oldest { stopRetrying(oldest) }
      }
    case .asked(let isSilent):
      let reply = run.savedReply ?? reply(toLock: run, answer, client.version)
      if case .error(let text) = reply { noteRefusal(reply, ErrorWord(of: text), run, of: client) }
      if !isSilent { reply.write(into: &bytes, client.version) }
    case .readAhead(let readAhead): finish(readAhead, run, answer)
    case .part(let part):
      part.isReplicated = run.replicatedGeneration != nil
      finishPart(part, answer, on: client)
    case .call, .cleanup, .keyFormat: break
    }
    if client.isInternal { bytes.removeAll(keepingCapacity: true) }
    bytes.withUnsafeBytes { context.answer(client, position, $0) }
    if case .keyFormat = run.purpose { finishKeyFormatCheck(answer) }
  }

  func learn(from operation: SessionOperation, _ answer: SessionReply, isApplied: Bool) {
    context.meter.answered(session: operation.command.kind, answer)
    if let hint = operation.learned { backlog.learn(hint) }
    for note in operation.notes { log(note) }
    for revocation in operation.pendingRevocations {
      backlog.enforce(revocation, at: now)
      ensureReplicated(revocation, isApplied: isApplied)
      context.outbox.append(.deny(revocation))
    }
    for logout in operation.logouts {
      context.host.rememberLogout(logout, operation.command.isRevocation)
    }
    if let remainder = operation.remainder { backlog.queueCleanup(remainder) }
  }

  /// Retries a revocation until a replica has it. If too many are pending, the oldest is dropped.
  private func ensureReplicated(_ revocation: PendingRevocation, isApplied: Bool = false) {
    let oldest = backlog.revocationRetries.add(
      revocation, isApplied: isApplied, countMax: configuration.pendingRevocationsMax, at: now)
    if let oldest { stopRetrying(oldest) }
  }

  /// A disk that hangs must not block logouts: after this time the reply is sent anyway.
  private static let saveTimeoutMilliseconds: Int64 = 5_000

  /// Sends the replies that waited for the host to save this revocation.
  func releaseReplies(awaiting revocation: PendingRevocation) {
    for (id, position) in backlog.waiters {
      guard let client = clients[id], let run = client.sessionRuns[position],
        let unsaved = run.unsaved, unsaved.revocation == revocation
      else { continue }
      finishRun(client, position, run, unsaved.answer)
    }
  }

  private func stopRetrying(_ revocation: PendingRevocation) {
    backlog.stopEnforcing(revocation)
    context.outbox.append(.allow(revocation))
  }

  func enforce(_ revocation: PendingRevocation, isOwner: Bool) {
    backlog.enforce(revocation, at: now)
    guard isOwner else { return }
    ensureReplicated(revocation)
    backlog.postponedRevocations.restore(revocation)
  }

  func stopEnforcing(_ revocation: PendingRevocation) { backlog.stopEnforcing(revocation) }
}
