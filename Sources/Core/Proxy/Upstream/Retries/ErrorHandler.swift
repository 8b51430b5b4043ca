// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

/// Intercepts the errors by which Redis says that it did not execute a command, and retries it.
struct ErrorHandler: UpstreamComponent {
  let upstream: Upstream

  /// After this many attempts, `NOSCRIPT` is passed on instead of loading the script again.
  private static let scriptTriesMax = 4

  /// A server fault is logged even if the command later succeeds.
  private func noteTrouble(_ reply: UnsafeRawBufferPointer, isScript: Bool) {
    guard let text = ServerReply.trouble(reply, isScript: isScript),
      upstream.meter.refused(text, atMilliseconds: now)
    else { return }
    context.note(.masterRefuses(text), about: text)
  }

  /// Returns whether the error was handled, so that the client must not get it.
  func interceptError(_ link: Link, _ reply: UnsafeRawBufferPointer) -> Bool {
    guard let entry = link.queue.entries.first, ![.kill, .interrupt, .stamp].contains(entry.kind)
    else {
      return false
    }
    let isAppScript = isAppScriptFirst(link)
    let isScript = isAppScript || entry.kind == .sessionCall || isRewrittenScriptFirst(link)
    let rejection = ServerReply.rejection(reply, isScript: isScript)
    // The router skips such a master.
    if rejection == .noReplicas, clients[entry.client]?.lane?.key.purpose == .slotlessMaster {
      return false
    }
    noteTrouble(reply, isScript: isScript)
    if rejection != nil { upstream.unsteadyMilliseconds = now }
    func deferRejected(refusal: UnsafeRawBufferPointer?, pause: Int64) -> Bool {
      guard isAppScript, let rejection else {
        return deferFirst(link, refusal: refusal, retryMilliseconds: now + pause)
      }
      return isProvenBySource(link, rejection, reply)
        && deferFirst(link, refusal: refusal, retryMilliseconds: now + pause)
        || deferScript(
          link, .rejected(rejection), reply, refusal: refusal, retryMilliseconds: now + pause)
    }
    switch ServerReply.read(reply, isScript: isScript) {
    case .passThrough where redirectsUnrepeatableWrite(link, entry, reply):
      // The router would send the write as a new command, without its earlier attempt.
      return Redirect(reply) == .clusterDown && !isAppScript
        ? deferFirst(link, retryMilliseconds: now + 100) : endUncertainRetry(link, entry)
    case .passThrough: return ServerReply.isOutOfMemory(reply) && endUncertainRetry(link, entry)
    case .notMaster:
      upstream.report(link, .readOnly)
      return deferRejected(refusal: nil, pause: 50)
    case .demoted:
      upstream.report(link, .readOnly)
      // The deadline from before the command blocked has long passed.
      if let client = clients[entry.client] { context.restartDeadline(of: client) }
      return deferFirst(link, retryMilliseconds: now + 50)
    case .unblocked: return upstream.dedicatedLinks.receiveUnblocked(link)
    case .tryLater:
      upstream.report(link, rejection == .loading ? .loading : .busy)
      return deferRejected(refusal: reply, pause: 100)
    case .noScript: return loadScript(link, entry, reply)
    }
  }

  /// A stamp proves only that this shard lacks a write. The old master may have migrated the key,
  /// with the write, to the shard that a redirect leads to.
  private func redirectsUnrepeatableWrite(
    _ link: Link, _ entry: InFlightEntry, _ reply: UnsafeRawBufferPointer
  ) -> Bool {
    guard configuration.cluster != nil, clientOfUncertainRetry(link, entry) != nil,
      Redirect(reply) != nil, let command = reader.first(of: link)
    else { return false }
    let facts = upstream.retryFacts(command, of: entry.client, entry.position, entry.kind)
    return Replay.verdicts([facts], policy: configuration.replay) == [.uncertain]
  }

  /// Returns nil unless the reply is to a retry whose first attempt may have been executed.
  private func clientOfUncertainRetry(_ link: Link, _ entry: InFlightEntry) -> Client? {
    guard link.isShared, entry.kind.isAppCommand, let client = clients[entry.client],
      client.deferred.hasUncertainAttempt(at: entry.position + UInt64(entry.answered))
    else { return nil }
    return client
  }

  /// Ends such a retry after Redis has rejected it. Returns false for any other command.
  private func endUncertainRetry(_ link: Link, _ entry: InFlightEntry) -> Bool {
    guard let client = clientOfUncertainRetry(link, entry), let due = link.queue.takeReply()
    else { return false }
    context.refund(due)
    upstream.answerUnresolved(client, due, after: upstream.retries.attempt(of: due))
    return true
  }

  /// Loads a missing script if it is known, and retries the command after it.
  private func loadScript(_ link: Link, _ entry: InFlightEntry, _ reply: UnsafeRawBufferPointer)
    -> Bool
  {
    guard entry.kind.hasPosition, entry.tries < Self.scriptTriesMax || entry.kind == .sessionCall,
      let script = scriptOfFirst(link)
    else { return false }
    // If the script is being loaded, it is known to be missing, and a probe would come too late.
    if !upstream.scriptLoads.isLoading(script.digest, on: link.id) {
      let load = script.load()
      if isAppScriptFirst(link), ScriptSource(load).mayImitateErrors {
        return deferScript(
          link, .missing(script.digest, load: load), reply, refusal: reply,
          retryMilliseconds: entry.tries == 0 ? now : now + 100)
      }
      if case .dedicated = link.purpose { return repeatOnDedicated(link, entry, behind: load) }
      upstream.scriptLoader.load(script.digest, by: load, on: link)
    }
    // Retry immediately, or after a pause if loading the script has not helped.
    let isFirst = !hasLoaded(entry)
    return deferFirst(link, refusal: reply, retryMilliseconds: isFirst ? now : now + 100)
  }

  /// Repeats the command that is being answered on its client's dedicated connection, so that
  /// watched keys stay watched.
  private func repeatOnDedicated(_ link: Link, _ entry: InFlightEntry, behind load: [UInt8]) -> Bool
  {
    guard link.queue.replyCount == 1, entry.kind == .client,
      let client = clients[entry.client], upstream.maySend(.write, of: client),
      let command = reader.first(of: link),
      let due = link.queue.takeReply()
    else { return false }
    context.refund(due)
    load.withUnsafeBytes { upstream.enqueue($0, .nobody, 0, .own, on: link) }
    context.budget.charge(client, command.count)
    command.withUnsafeBytes {
      upstream.enqueue(
        $0, client.id, due.position, due.kind, on: link, isSilent: due.isSilent, isSingle: true)
    }
    link.queue.noteTries(due.tries + 1)
    return true
  }

  /// Whether the script of the command that is being answered may have been loaded for it before.
  private func hasLoaded(_ entry: InFlightEntry) -> Bool {
    guard entry.kind == .sessionCall, let client = clients[entry.client] else {
      return entry.tries > 0
    }
    defer { client.sessionRuns[entry.position]?.loadedGeneration = upstream.view.generation }
    return client.sessionRuns[entry.position]?.loadedGeneration == upstream.view.generation
  }

  /// The script of the `EVALSHA` that is being answered, if it is known, and its `SCRIPT LOAD`.
  private func scriptOfFirst(_ link: Link) -> (digest: ScriptDigest, load: () -> [UInt8])? {
    guard let entry = link.queue.entries.first, let command = reader.first(of: link),
      let digest = reader.withArguments(command, ScriptDigest.init(calledBy:))
    else { return nil }
    if entry.kind == .sessionCall {
      guard let script = clients[entry.client]?.sessionRuns[entry.position]?.call?.script else {
        return nil
      }
      return (digest, { .command(["SCRIPT", "LOAD", script.source]) })
    }
    let position = entry.position + UInt64(entry.answered)
    guard position >= clients[entry.client]?.deferred.unknownScriptsEnd ?? 0 else { return nil }
    return upstream.scriptLoader.reloadCommand(of: digest).map { load in (digest, { load }) }
  }

  /// Defers the rejected command that is being answered. The client's later reads are repeated too,
  /// so that they see its write.
  func deferFirst(
    _ link: Link, refusal: UnsafeRawBufferPointer? = nil, retryMilliseconds: Int64,
    deadlineMilliseconds: Int64? = nil
  ) -> Bool {
    guard let entry = link.queue.entries.first, entry.kind.hasPosition || entry.kind == .keysScan
    else { return false }
    if case .dedicated = link.purpose {
      return upstream.dedicatedLinks.deferFirst(link, retryMilliseconds: retryMilliseconds)
    }
    guard let command = reader.first(of: link), var due = link.queue.takeReply() else {
      return false
    }
    due.tries = min(due.tries, .max - 1) + 1
    context.refund(due)
    guard let client = clients[due.client] else { return true }
    upstream.retries.deferCommand(
      due, command, of: client, on: link, isUnknown: false, refusal: refusal.map { Array($0) },
      retryMilliseconds: retryMilliseconds, deadlineMilliseconds: deadlineMilliseconds)
    if client.deferred.last.retryMilliseconds <= now { link.deferred.hasDueCommand = true }
    return true
  }

  /// Repeats a read that followed a deferred command, so that it sees that command's write.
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
      upstream.retryFacts(
        command, of: entry.client, entry.position + UInt64(entry.answered), entry.kind
      ).replay == .read
    return isRead && deferFirst(link, retryMilliseconds: now)
  }
}
