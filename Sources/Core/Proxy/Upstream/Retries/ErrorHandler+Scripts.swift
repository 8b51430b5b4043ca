// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP

// An app's script is retried only if its source or a probe shows that Redis rejected it.
//
// The limits of these retries:
// - After `SCRIPT FLUSH`, a failed `EVALSHA` is retried with its script. It keeps its `NOSCRIPT` in
//   a transaction, if a later write of its pipeline has run, or sometimes if another worker or host
//   loads the script first.
// - A script can imitate a temporary rejection or a cluster error after writing. Holdfast retries
//   it only if its source or a harmless probe shows that the error is real. If Redis' state changes
//   before the probe, the app gets the rejection, or `UNCERTAIN` for a cluster error. If the
//   probe's reply is missing, `READONLY` and `MASTERDOWN` also become `UNCERTAIN`.
// - A script without a `#!lua` line can publish before Redis rejects its first write. It is not
//   retried after `READONLY`, `NOREPLICAS` or `MISCONF` if its source is unknown or contains
//   `publish`, or if an argument is `PUBLISH`.
// - Redis runs `PUBLISH` and read-only scripts even while it rejects writes, so an earlier write of
//   the same pipeline can fail with `NOMASTER`. To avoid that, the first `PUBLISH` after a write
//   waits for the write's reply.
extension ErrorHandler {
  /// How long scripts are sent with their probes after a rejection or a change of the master.
  private static let probeAheadMilliseconds: Int64 = 2_000

  /// Whether the reply that is due may have been made by an app's script. Inside `MULTI` it cannot:
  /// the script is only queued.
  func isAppScriptFirst(_ link: Link) -> Bool {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition, entry.kind != .sessionCall,
      link.isShared || clients[entry.client]?.pinned.transaction == Pinned.Transaction.none,
      let command = reader.first(of: link)
    else { return false }
    return reader.isScript(command) && !isRewrittenScriptFirst(link)
  }

  /// Whether the reply that is due answers a script of ``CommandRewrites``.
  func isRewrittenScriptFirst(_ link: Link) -> Bool {
    guard configuration.rewrites != nil, let command = reader.first(of: link) else { return false }
    return reader.withArguments(command) {
      $0.matches(0, "EVAL") && $0.argument(1).map(CommandRewrites.isSettling) == true
    }
  }

  /// Whether the script that is being answered may have written before it failed with `error`.
  func mayScriptHaveRun(_ link: Link, _ error: UnsafeRawBufferPointer) -> Bool {
    isAppScriptFirst(link) && !ServerReply.isScriptNotStarted(error)
      && (configuration.cluster == nil || Redirect(error) == nil)
  }

  /// Whether the script that is being answered can neither have made up its rejection nor have had
  /// an effect before it. Unlike a probe, this still holds once the rejection has ended.
  func isProvenBySource(
    _ link: Link, _ rejection: ServerReply.Rejection, _ reply: UnsafeRawBufferPointer
  ) -> Bool {
    guard let command = reader.first(of: link) else { return false }
    return reader.withArguments(command) {
      scriptSource(of: $0)?.proves(rejection, in: reply, to: $0) ?? false
    }
  }

  /// Sends a probe right behind the script that a client has just sent, if Redis may be about to
  /// stop rejecting writes. A probe that is sent after the script's reply would then come too late.
  func probeAhead(_ client: Client, _ call: RequestArguments) {
    guard now - upstream.unsteadyMilliseconds < Self.probeAheadMilliseconds,
      client.dedicatedLink == nil,
      let link = client.link, let last = link.queue.entries.last, last.client == client.id,
      last.position + UInt64(last.count) == client.order.issued
    else { return }
    let source = scriptSource(of: call)
    if let source, !source.mayImitateErrors, !source.mayPublish(call) { return }
    let probe = ScriptProbe(.rejected(.noReplicas), call: call, source: source)
    sendOwn(probe.command, for: client, on: link)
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
      link.isShared || mayRetryOnDedicated(client, link, at: retryMilliseconds),
      let command = reader.first(of: link),
      var due = link.queue.takeReply()
    else { return false }
    let probe = reader.withArguments(command) {
      ScriptProbe(claim, call: $0, source: scriptSource(of: $0))
    }
    var probeNumber = link.queue.answeredCount
    // The script may already be followed by its probe.
    if link.queue.firstKind != .own || reader.first(of: link) != probe.command
      || link.deferred.script(awaiting: probeNumber) != nil
    {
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
    else {
      return upstream.retries.endUnconfirmed(link, of: script.due.client, probeNumber: number)
    }
    guard !link.isShared else {
      if case .missing(let digest, let load) = probe.claim {
        upstream.scriptLoader.load(digest, by: load, on: link)
      }
      link.deferred.confirm(number)
      if script.retryMilliseconds <= now { link.deferred.hasDueCommand = true }
      return
    }
    if case .missing(_, let load) = probe.claim { sendOwn(load, for: client, on: link) }
    // A dedicated connection may be gone by the time of the retry, so the script is handled as new.
    _ = link.deferred.take { _ in true }
    upstream.retries.releaseBudget(script)
    client.deferred.removeOne()
    context.retry(client, atMilliseconds: script.retryMilliseconds)
    context.requeue(client, [(script.due, script.bytes)])
  }

  /// On a dedicated connection, only the client's last command can be requeued.
  private func mayRetryOnDedicated(_ client: Client, _ link: Link, at time: Int64) -> Bool {
    guard link.queue.replyCount == 1, let entry = link.queue.entries.first else { return false }
    let position = entry.position + UInt64(entry.answered)
    guard position + 1 == client.order.issued else { return false }
    return context.mayRetry(client, position, isRejected: time > now)
  }

  /// On a dedicated connection the entry names the client, so that its reply can release the link.
  private func sendOwn(_ command: [UInt8], for client: Client, on link: Link) {
    command.withUnsafeBytes {
      upstream.enqueue($0, link.isShared ? .nobody : client.id, 0, .own, on: link)
    }
  }

  /// The source of the script that a command runs, if that is known.
  func scriptSource(of call: RequestArguments) -> ScriptSource? {
    if call.matches(0, "EVAL") || call.matches(0, "EVAL_RO") {
      return call.argument(1).map { ScriptSource($0) }
    }
    let load = ScriptDigest(calledBy: call).flatMap(context.scripts.loadCommand(of:))
    return load.map { ScriptSource($0) }
  }
}
