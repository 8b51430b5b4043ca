// SPDX-License-Identifier: Apache-2.0
import RESP

/// What a session command needs next.
package enum SessionStep: Sendable, Equatable {
  /// Send this call to the master, and pass the reply to
  /// ``SessionOperation/received(_:isWhole:nowMilliseconds:)``.
  case call(RedisCall)
  /// Wait until a replica has all writes so far or the timeout passes, and pass the result to
  /// ``SessionOperation/confirmed(_:nowMilliseconds:)``. In a cluster, `coversReads` includes the
  /// shards that the command has only read, where it may have seen an earlier command's revocation.
  case confirm(timeoutMilliseconds: Int64, coversReads: Bool = true)
  /// Call ``SessionOperation/resumed(nowMilliseconds:)`` after this delay.
  case pause(milliseconds: Int64)
  /// Send this reply to the client. The command is finished.
  case reply(SessionReply)
}

/// A session command in progress, as a pure state machine.
///
/// The caller performs each ``SessionStep`` and reports its outcome to get the next one, until a
/// step is a reply. The caller may retry a call whose outcome is unknown; the retry returns the
/// first attempt's result.
///
/// Its description omits the arguments, which contain ids, tokens and data.
package struct SessionOperation: Sendable, CustomStringConvertible, CustomReflectable {
  /// The result of parsing a command.
  package enum Parsed: Sendable {
    /// A command that is ready to start.
    case operation(SessionOperation)
    /// An error to send immediately.
    case refused(SessionReply)
  }

  /// The command that it runs.
  package let command: SessionCommand
  private var work: any SessionWork
  /// The error of a call that may have been executed, kept while another call checks the outcome.
  private var uncertainError: String?

  init(_ command: SessionCommand, _ work: consuming any SessionWork) {
    self.command = command
    self.work = work
  }

  /// The command's name.
  package var description: String { command.name }
  /// No children: `dump` shows nothing.
  package var customMirror: Mirror { Mirror(self, children: [:]) }

  /// Parses any session command except the lock commands. `arguments[0]` is its name, in any case.
  /// The view is not retained.
  ///
  /// - Parameters:
  ///   - random: The source of ids and nonces: `SystemRandomNumberGenerator`, except in tests.
  ///   - clientDatabase: The client's selected database, where attached and imported keys are.
  ///   - unixMilliseconds: The time of day, by which a save recognizes a refreshed time.
  package static func parse(
    _ arguments: RequestArguments, _ context: SessionContext,
    clientDatabase: Int64? = nil, unixMilliseconds: Int64 = 0,
    random: inout some RandomNumberGenerator
  ) -> Parsed {
    guard let request = SessionRequest(arguments) else {
      return .refused(.error(SessionRequest.refusal(of: arguments)))
    }
    guard let name = request.arguments.argument(0), let command = SessionCommand.named(name) else {
      return .refused(.error("ERR unknown SESSION command; see SESSION.HELP"))
    }
    return parse(
      command, request, context, clientDatabase: clientDatabase, unixMilliseconds: unixMilliseconds,
      random: &random)
  }

  /// Parses the arguments of a command that was already looked up.
  ///
  /// - Parameter packed: Its data, if compressed in advance. See
  ///   ``SessionContext/dataToPack(_:_:)``.
  package static func parse(
    _ command: SessionCommand, _ request: SessionRequest, _ context: SessionContext,
    packed: StoredData? = nil, clientDatabase: Int64? = nil, unixMilliseconds: Int64 = 0,
    random: inout some RandomNumberGenerator
  ) -> Parsed {
    do throws(CommandError) {
      var reader = try ArgumentReader(command, request, clientDatabase: clientDatabase)
      (reader.packed, reader.unixMilliseconds) = (packed, unixMilliseconds)
      let work = try context.work(for: command, &reader, &random)
      try reader.finish()
      return .operation(SessionOperation(command, consume work))
    } catch {
      return .refused(.error(error.text))
    }
  }

  /// Returns the first step. It may be called again until the first reply arrives.
  ///
  /// - Parameter isFenced: Writes are fenced. `SESSION.GET` then skips sliding the expiry instead
  ///   of waiting. Other commands' calls wait if they write.
  package mutating func start(
    nowMilliseconds: Int64, isFenced: Bool = false, hints: SessionHints = SessionHints()
  ) -> SessionStep {
    work.expect(hints)
    return work.start(isFenced: isFenced, nowMilliseconds: nowMilliseconds)
  }

  /// Handles the raw reply to the next leading request of the current call.
  package mutating func receivedLead(_ reply: UnsafeRawBufferPointer) { work.receivedLead(reply) }

  /// Handles the reply to the current call. The caller must first handle errors that mean the call
  /// was not executed; an error passed here is final.
  ///
  /// - Parameter isWhole: Whether all leading replies came from the same master, directly before
  ///   it.
  package mutating func received(
    _ reply: RESPValue, isWhole: Bool = true, nowMilliseconds: Int64
  ) -> SessionStep {
    if case .error(let text) = reply {
      let word = ErrorWord(of: text)
      let step = work.failed(word)
      guard word == .noMaster else {
        if word?.wasExecuted == .perhaps { uncertainError = text }
        // The refusal of a retry says nothing about the first attempt.
        let earlier = word?.wasExecuted ?? .no == .no ? uncertainError : nil
        return step ?? .reply(.error(earlier ?? Self.withoutScript(text)))
      }
      // The wait has timed out, so another call would fail the same way.
      if case .reply? = step, let step { return step }
      return .reply(.error(uncertainError ?? text))
    }
    if !isWhole, let step = work.missedLead() { return step }
    return work.received(reply, nowMilliseconds: nowMilliseconds)
  }

  /// Reports that the current call, a write, may have run without its reply arriving. The call is
  /// to be retried, unless it ``isOutdated``.
  package mutating func writeReplyWasLost() {
    if isChange { uncertainError = uncertainError ?? SessionStep.interruptedError }
    work.writeReplyWasLost()
  }

  /// New information for the cache, if any.
  package var learned: SessionHint? { work.learned }

  /// Reports the result of ``SessionStep/confirm(timeoutMilliseconds:coversReads:)``.
  package mutating func confirmed(_ isConfirmed: Bool, nowMilliseconds: Int64) -> SessionStep {
    work.confirmed(isConfirmed)
  }

  /// Continues after a pause.
  package mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    work.resumed(nowMilliseconds: nowMilliseconds)
  }

  /// Reports a new master. A scan restarts at its next step and still counts each key once, and a
  /// command of several steps restarts from its first. Send the current call, unless it
  /// ``isOutdated``.
  package mutating func masterChanged() { work.masterChanged() }

  /// Whether the current call depends on steps that the current master may lack. Do not send it;
  /// pass null as its reply to restart the command.
  package var isOutdated: Bool { work.isOutdated }

  /// Whether a master has changed since the required version was checked. An unsent write must then
  /// be answered with a null. Unlike with ``isOutdated``, a reply that has arrived stays valid.
  package var needsVersionCheck: Bool { work.needsVersionCheck }

  /// The handle of the current session, which changes when the command follows a successor. Check
  /// it against this host's pending revocations before every call. Nil if the command names no
  /// session.
  package var sessionHandle: String? { work.target.map { IndexMember.handle(of: $0.member) } }

  /// The reply if ``sessionHandle`` has a pending revocation: the same as for a missing session.
  var revokedReply: SessionReply { SessionOperation.revokedReply(of: command) }

  /// Reports that the session has a pending revocation, and returns the reply. If it returns nil,
  /// the command continues to read the reason from Redis, but never returns the session.
  package mutating func markRevoked() -> SessionReply? {
    work.continuesIfRevoked() ? nil : revokedReply
  }

  /// Whether the command's purpose is to write. It then does not start during a write fence, even
  /// if its first step is a read, and it completes if its client disconnects.
  package var isChange: Bool { command.isWrite && command.kind != .get && command.kind != .sweep }

  /// Whether it scans the keyspace. Only a few such commands may run at a time.
  package var isKeyspaceScan: Bool { work.isKeyspaceScan }

  /// Whether it converts key format 1. No other command may run on that format.
  package var convertsKeys: Bool { work.convertsKeys }

  /// Whether it also counts a successful login.
  package var isLogin: Bool { work.isLogin }

  /// Whether the command has failed with `UNREPLICATED`, and its remaining calls undo its writes.
  /// Send those calls even without replicas.
  package var isUndoing: Bool { work.isUndoing }

  /// Whether it found nothing to revoke, possibly because of an earlier revocation on any shard.
  package var confirmsEarlierRevocations: Bool { work.confirmsEarlierRevocations }

  /// The events to log after the reply.
  package var notes: [SessionNote] { work.notes }

  /// The revocations behind a `pending` reply. Enforce them on this host immediately, and run
  /// ``retry(_:_:)`` until it replies `confirmed`.
  package var pendingRevocations: [PendingRevocation] { work.pendingRevocations }

  /// The revocations to repeat if Redis loses data, whether or not a replica has confirmed them.
  package var logouts: [PendingRevocation] { work.logouts }

  /// A session that was created or whose expiry has slid. After the reply, the caller records it in
  /// `sessions:active` with ``activating(_:_:)``, so that no client waits for statistics.
  package var activation: Activation? { work.activation }

  /// The lock to release after a successful write.
  package var lockRelease: LockRelease? { work.lockRelease }

  /// Nil unless this is a save that has found another request's lock held.
  package var lockWait: BlockedSave.Wait? { work.lockWait }

  /// The turn that a read asks for.
  package var turnOption: TurnOption? { work.turnOption }

  /// What a `SESSION.SET` with this reply says about its request.
  package func outcome(of reply: SessionReply) -> SaveOutcome { work.outcome(of: reply) }

  /// What this reply means for the visitor, if an operator may be asked about it.
  package func incident(in reply: SessionReply) -> SessionIncident? { work.incident(in: reply) }

  /// The user that a read has found, for the session's lock. Nil for a guest.
  package func lockUser(in reply: SessionReply, _ keys: SessionKeys) -> LockUser? {
    guard let user = reply.field("user")?.bulk, let target = work.target else { return nil }
    return LockUser(name: LockName(keys.lock(target.stored)), user: user)
  }

  /// Cleanup to run after the reply, which does not depend on it.
  package var remainder: SessionOperation? {
    work.remainder.map { SessionOperation(command, $0) }
  }

  /// Repeats a revocation, which a failover may have lost.
  package static func retry(
    _ revocation: PendingRevocation, _ context: SessionContext
  ) -> SessionOperation {
    let earlier = revocation.epoch.map(context.pendingEpochs.epochs(before:)) ?? []
    // A retry must see the epochs that Redis really has.
    let context = SessionContext(context.configuration)
    if let epoch = revocation.epoch, epoch.user.isEmpty, !epoch.current.isEmpty {
      return SessionOperation(
        .of(.logoutAll),
        EverybodyLogout(
          context, retrying: epoch, wasComplete: revocation.wasComplete, after: earlier))
    }
    return SessionOperation(.of(.logoutAll), RevocationRetry(revocation, context, after: earlier))
  }

  /// Whether a reply of ``retry(_:_:)`` says that a replica has the revocation. Nil if even the
  /// master may lack it.
  package static func isConfirmed(_ reply: SessionReply) -> Bool? {
    guard case .fields(let fields) = reply else { return nil }
    return fields.contains { $0.name == "state" && $0.value == Confirmation.value(true) }
  }

  /// Whether a script refused its request. Nothing that it wrote then needs to be replicated.
  package static func isRefusal(_ reply: RESPValue) -> Bool {
    guard let answer = ScriptAnswer(reply) else { return false }
    return switch answer.word {
    case .ok, .more: false
    case .none, .moved, .mismatch, .conflict, .lockLost, .limit, .taken, .epoch, .wait: true
    }
  }

  static func revokedReply(of command: SessionCommand) -> SessionReply {
    switch command.kind {
    case .get, .touch: .value(.null)
    case .destroy: Confirmation.reply(count: 0, isConfirmed: false)
    case .create, .set, .regenerate, .bind, .list, .kill, .logoutAll, .attach, .import, .login,
      .stats, .sweep, .lock, .extend, .unlock, .help:
      .noSession
    }
  }

  /// Removes the script location from a Redis error, because it means nothing to a client.
  static func withoutScript(_ text: String) -> String {
    // The arguments of a disabled command may include session ids.
    let text = Redaction.withoutArguments(text)
    for mark in [" script: ", ", on @user_script"] {
      if let end = text.firstRange(of: mark) { return String(text[..<end.lowerBound]) }
    }
    // Redis 6.2 puts it first: `ERR Error running script (call to f_…): @user_script:7: words`.
    guard let location = text.firstRange(of: "): @user_script:") else { return text }
    let words = text[location.upperBound...].drop { $0.isNumber || ": -".contains($0) }
    return words.prefix(3).allSatisfy(\.isUppercase) && !words.isEmpty ? String(words) : text
  }
}

/// A log event from a session command. It identifies sessions by handle.
package enum SessionNote: Sendable, Equatable {
  /// A session was used outside its binding, or without `IP`. If enforced, the command was refused.
  case bindingMismatch(handle: String, address: String?, isEnforced: Bool)
  /// The process ID is the client's, or 0 if unknown.
  case incident(SessionIncident, pid: Int32)
}
