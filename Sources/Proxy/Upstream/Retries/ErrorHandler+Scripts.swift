// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP

// An app's script is retried only after a probe has confirmed that Redis rejected it.
extension ErrorHandler {
  /// Whether the reply that is due may have been made by an app's script. Inside `MULTI` it cannot:
  /// the script is only queued.
  func isAppScriptFirst(_ link: Link) -> Bool {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition, entry.kind != .sessionCall,
      link.isShared || clients[entry.client]?.pinned.transaction == Pinned.Transaction.none,
      let command = reader.first(of: link)
    else { return false }
    return reader.isScript(command) && !isRepairScriptFirst(link)
  }

  /// Whether the reply that is due answers a script of ``Repairs``.
  func isRepairScriptFirst(_ link: Link) -> Bool {
    guard configuration.repairs != nil, let command = reader.first(of: link) else { return false }
    return reader.withArguments(command) {
      $0.matches(0, "EVAL") && $0.argument(1).map(Repairs.isSettling) == true
    }
  }

  /// Defers the script that is being answered and sends its probe. Returns false if the script
  /// cannot be retried, so that its client gets `reply`.
  ///
  /// - Parameter refusal: The answer if the script is still rejected at its deadline.
  func deferScript(
    _ link: Link, _ claim: ScriptProbe.Claim, _ reply: UnsafeRawBufferPointer,
    refusal: UnsafeRawBufferPointer?, retryMilliseconds: Int64
  ) -> Bool {
    guard let entry = link.queue.entries.first, let client = clients[entry.client],
      link.isShared || mayRetryOnLease(client, link), let command = reader.first(of: link),
      var due = link.queue.takeReply()
    else { return false }
    let probe = reader.withArguments(command) {
      ScriptProbe(claim, call: $0, source: scriptSource(of: $0))
    }
    var probeNumber = link.queue.answeredCount
    // A retried script is already followed by its probe.
    if link.queue.firstKind != .own || reader.first(of: link) != probe.command {
      probeNumber = link.queue.countAtEnd
      sendOwn(probe.command, for: client, on: link)
    }
    due.tries = min(due.tries, .max - 1) + 1
    context.refund(due)
    upstream.retries.deferCommand(
      due, command, of: client, on: link, isUnknown: false, refusal: refusal.map { Array($0) },
      retryMilliseconds: retryMilliseconds, probe: probe,
      unconfirmed: UnconfirmedError(reply: Array(reply), probeNumber: probeNumber))
    return true
  }

  /// Handles the reply to one of the daemon's own commands, if that command is a probe.
  func receiveProbeReply(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    let number = link.queue.answeredCount
    guard let script = link.deferred.script(awaiting: number) else { return }
    guard let probe = script.probe, probe.isConfirmed(by: reply),
      let client = clients[script.due.client], link.isShared || !client.isClosed
    else { return upstream.retries.endUnconfirmed(link, probeNumber: number) }
    if case .missing(let load) = probe.claim { sendOwn(load, for: client, on: link) }
    guard !link.isShared else {
      link.deferred.confirm(number)
      if script.retryMilliseconds <= now { upstream.retries.resendDue(link) }
      return
    }
    // A leased connection may be gone by the time of the retry, so the script is handled as new.
    _ = link.deferred.take { _ in true }
    upstream.retries.releaseBudget(script)
    client.deferred.removeOne()
    context.retry(client, atMilliseconds: script.retryMilliseconds)
    context.requeue(client, [(script.due, script.bytes)])
  }

  /// On a leased connection, only the client's last command can be requeued.
  private func mayRetryOnLease(_ client: Client, _ link: Link) -> Bool {
    guard link.queue.replyCount == 1, let entry = link.queue.entries.first else { return false }
    let position = entry.position + UInt64(entry.answered)
    return position + 1 == client.order.issued && now < context.deadline(of: client, position)
  }

  /// On a leased connection the entry names the client, so that its reply can end the lease.
  private func sendOwn(_ command: [UInt8], for client: Client, on link: Link) {
    command.withUnsafeBytes {
      upstream.enqueue($0, link.isShared ? .nobody : client.id, 0, .own, on: link)
    }
  }

  /// Bytes that contain the source of the script that a command runs, if that is known.
  func scriptSource(of call: RequestArguments) -> [UInt8]? {
    guard let script = call.argument(1) else { return nil }
    if call.matches(0, "EVAL") || call.matches(0, "EVAL_RO") { return Array(script) }
    guard call.matches(0, "EVALSHA") || call.matches(0, "EVALSHA_RO") else { return nil }
    return context.scripts.loadCommand(of: String(decoding: script, as: UTF8.self))
  }
}
