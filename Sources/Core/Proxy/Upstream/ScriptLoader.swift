// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Gives a master the apps' scripts before they are called.
///
/// Loading a script after `NOSCRIPT` is only the fallback for a flushed cache. It comes too late if
/// the call is part of a transaction, or if a later write of its pipeline has been executed.
struct ScriptLoader: UpstreamComponent {
  let upstream: Upstream

  /// Loads all known scripts, once for each master.
  func loadAll(on link: Link) {
    guard upstream.primed.needsScripts(for: upstream.view.generation) else { return }
    for digest in context.scripts.digests {
      if let command = context.scripts.loadCommand(of: digest) {
        load(digest, by: command, on: link)
      }
    }
  }

  /// Loads the script that a client is about to call, if the master may lack it. Returns nil if the
  /// call can be sent now.
  func prepare(_ client: Client, _ call: RequestArguments, isWrite: Bool) -> Disposition? {
    guard let digest = missingScript(of: call) else { return nil }
    guard let command = loadCommand(of: digest) else {
      client.deferred.unknownScriptsEnd = client.order.issued + 1
      return nil
    }
    guard upstream.view.isServing else { return nil }
    guard client.dedicatedLink != nil else {
      if let link = upstream.sharedLink(of: client, isWrite: isWrite), link.isReady {
        load(digest, by: command, on: link)
      }
      return nil
    }
    // Inside `MULTI`, the client's own connection would only queue the load.
    guard !context.hasTimedOut(client) else { return nil }
    if let link = upstream.pool.all.first(where: { $0.isShared && $0.isReady }) {
      load(digest, by: command, on: link)
    }
    client.retryMilliseconds = now
    return .wait(.retry)
  }

  /// Loads the script of a command that is about to be sent on this link.
  func loadAhead(of call: RequestArguments, on link: Link) {
    guard let digest = missingScript(of: call), let command = loadCommand(of: digest) else {
      return
    }
    load(digest, by: command, on: link)
  }

  /// Sends `SCRIPT LOAD` on a link, unless it is already in flight there.
  func load(_ digest: ScriptDigest, by command: [UInt8], on link: Link) {
    guard !upstream.scriptLoads.isLoading(digest, on: link.id) else { return }
    upstream.scriptLoads.sent(digest, on: link.id, number: link.queue.countAtEnd)
    command.withUnsafeBytes { upstream.enqueue($0, .nobody, 0, .own, on: link) }
  }

  /// Whether apps may flush scripts. They must then see that the scripts are gone.
  private var mayBeFlushed: Bool { configuration.opened.contains("SCRIPT|FLUSH") }

  /// Returns the command that gives the master an app's script for the first time, or nil if the
  /// script must stay missing. A cluster needs it in any case, because `EVAL` reaches one master.
  func loadCommand(of digest: ScriptDigest) -> [UInt8]? {
    guard let command = context.scripts.loadCommand(of: digest) else { return nil }
    return mayBeFlushed && configuration.cluster == nil ? nil : command
  }

  /// The same after the master has reported the script as missing.
  func reloadCommand(of digest: ScriptDigest) -> [UInt8]? {
    mayBeFlushed ? nil : loadCommand(of: digest)
  }

  /// Remembers the script of a client's `SCRIPT LOAD` that is being answered.
  func remember(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard let text = RESPValue(reply: reply, limits: configuration.replyLimits)?.text,
      let digest = ScriptDigest(text), let command = link.queue.firstEntryBytes({ Array($0) })
    else { return }
    context.scripts.loaded(digest, by: command)
    upstream.scriptLoads.noteLoaded(digest)
  }

  private func missingScript(of call: RequestArguments) -> ScriptDigest? {
    ScriptDigest(calledBy: call).flatMap { upstream.scriptLoads.isLoaded($0) ? nil : $0 }
  }
}
