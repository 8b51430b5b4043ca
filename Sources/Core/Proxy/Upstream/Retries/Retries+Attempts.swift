// SPDX-License-Identifier: Apache-2.0
import Failover

/// One client's commands that may have run, by position. Each stays until it is answered, because
/// its stamp must be looked up on each new master before a retry.
struct ClientAttempts {
  var byPosition: [UInt64: WriteAttempt] = [:]
  /// The master for which the client's deferred commands were judged.
  var judgedGeneration: UInt64?
}

// If a client has a stamped write in doubt, its lost commands are deferred without a verdict.
// They are judged together once the stamps have been looked up.
extension Retries {
  func record(_ attempt: WriteAttempt?, of due: DueReply) {
    upstream.attempts[due.client, default: ClientAttempts()].judgedGeneration = nil
    guard let attempt, due.kind.isAppCommand else { return }
    upstream.attempts[due.client]?.byPosition[due.position] = attempt
  }

  func attempt(of due: DueReply) -> WriteAttempt? {
    upstream.attempts[due.client]?.byPosition[due.position]
  }

  func isInDoubt(_ client: ClientID) -> Bool {
    upstream.attempts[client].map { $0.judgedGeneration != upstream.view.generation } ?? false
  }

  /// Judges the clients whose stamps are known, and looks up the others.
  func resolveAttempts() {
    for id in upstream.attempts.keys.sorted(by: { $0.slot < $1.slot }) {
      if isInDoubt(id), let client = clients[id], !resolve(client) { continue }
      let answered = clients[id]?.order.answered ?? .max
      let open = upstream.attempts[id]?.byPosition.filter { $0.key >= answered } ?? [:]
      upstream.attempts[id] =
        open.isEmpty
        ? nil : ClientAttempts(byPosition: open, judgedGeneration: upstream.view.generation)
    }
  }

  private func resolve(_ client: Client) -> Bool {
    let links = Array(upstream.pool.all.filter { !$0.deferred.commands(of: client.id).isEmpty })
    let facts = links.map { self.facts(of: client, on: $0) }
    guard facts.joined().allSatisfy({ $0.evidence.finding != nil }) else { return false }
    for (link, facts) in zip(links, facts) { judge(facts, of: client, on: link) }
    return true
  }

  /// The facts of a client's deferred commands, with the evidence about their earlier attempts.
  private func facts(of client: Client, on link: Link) -> [Unanswered] {
    let commands = link.deferred.commands(of: client.id)
    var facts = commands.map(\.facts)
    for (index, command) in commands.enumerated() { facts[index].wasSent = command.isUnknown }
    for (index, isChangedLater) in Replay.areChangedLater(facts).enumerated() {
      let evidence = attempt(of: commands[index].due).map {
        upstream.stamps.evidence(
          of: $0, command: commands[index].bytes, client, isChangedLater: isChangedLater)
      }
      facts[index].evidence = evidence ?? RecoveryEvidence()
    }
    return facts
  }

  private func judge(_ facts: [Unanswered], of client: Client, on link: Link) {
    let commands = link.deferred.commands(of: client.id)
    var behind = [client.id: WritesBehind()]
    behind[client.id]?.addFinal(
      client.deferred.abandonedKeys(after: commands.first?.due.position ?? 0))
    let verdicts = Replay.verdicts(facts, policy: configuration.replay, behind: &behind)
    var remaining = verdicts[...]
    _ = link.deferred.take(of: client.id) { _ in remaining.popFirst() != .resend }
    for (command, verdict) in zip(commands, verdicts) {
      var isResolved = verdict == .resend
      if case .keep(let reply) = verdict {
        isResolved = true
        recordWait(command)
        releaseBudget(command)
        client.deferred.removeOne()
        upstream.holdAgain(
          reply, of: client, command.due, command.bytes, attempt(of: command.due)?.stamp)
        context.reconsider(client)
      } else if !isResolved {
        client.deferred.noteAbandoned(
          command.facts.keys, at: command.due.position, answered: client.order.answered)
        giveUp(command, ErrorReply.overtaken)
      }
      if command.facts.isWrite, attempt(of: command.due)?.stamp != nil {
        upstream.meter.judgedWrite(isResolved: isResolved)
      }
    }
  }
}
