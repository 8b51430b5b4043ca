// SPDX-License-Identifier: Apache-2.0
import RESP

/// What a native command needs next.
public enum SessionStep: Sendable, Equatable {
  /// Send this to the master; its reply goes to
  /// ``SessionOperation/received(_:isWhole:nowMilliseconds:)``.
  case call(RedisCall)
  /// Wait until a replica has all that was written so far, or the time is over; whether it has goes
  /// to ``SessionOperation/confirmed(_:nowMilliseconds:)``.
  case confirm(timeoutMilliseconds: Int64)
  /// Go on with ``SessionOperation/resumed(nowMilliseconds:)`` after this time.
  case pause(milliseconds: Int64)
  /// Answer the client with this: it is over.
  case reply(SessionReply)
}

/// One native command under way: a pure state machine between a client's arguments and its answer.
///
/// The caller carries out each ``SessionStep`` and hands its outcome back, which gives the next
/// step, until a step is a reply. A command that was called again because its outcome was unknown
/// gets the second run's reply: its calls are made so that this is the first one's.
///
/// It prints nothing of its arguments: they hold ids, tokens and data.
public struct SessionOperation: Sendable, CustomStringConvertible, CustomReflectable {
  /// What arguments became.
  public enum Parsed: Sendable {
    /// To be started.
    case operation(SessionOperation)
    /// To be answered at once: an error.
    case refused(SessionReply)
  }

  /// What it runs.
  public let command: SessionCommand
  private var work: any SessionWork
  /// The error of a call that may have been executed, while another one is to find it out.
  private var doubt: String?

  init(_ command: SessionCommand, _ work: consuming any SessionWork) {
    self.command = command
    self.work = work
  }

  /// The command's name.
  public var description: String { command.name }
  /// No children: `dump` shows nothing.
  public var customMirror: Mirror { Mirror(self, children: [:]) }

  /// Reads a command; `arguments[0]` is its name, in any case. Nothing of the view is kept.
  ///
  /// The commands of locks are not read here.
  /// - Parameters:
  ///   - random: Where ids and nonces come from: `SystemRandomNumberGenerator`, but in tests.
  ///   - clientDatabase: The database that the client selected: `SESSION.ATTACH` looks for its key
  ///     there. Sessions themselves are on that of the configuration.
  public static func parse(
    _ arguments: RequestArguments, _ context: SessionContext,
    clientDatabase: Int64? = nil, random: inout some RandomNumberGenerator
  ) -> Parsed {
    guard let name = arguments.argument(0), let command = SessionCommand.named(name) else {
      return .refused(.error("ERR unknown SESSION command; see SESSION.HELP"))
    }
    return parse(command, arguments, context, clientDatabase: clientDatabase, random: &random)
  }

  /// The same for a command that is known already.
  ///
  /// - Parameter packed: Its data, compressed before (``SessionContext/dataToPack(_:_:)``).
  public static func parse(
    _ command: SessionCommand, _ arguments: RequestArguments, _ context: SessionContext,
    packed: StoredData? = nil, clientDatabase: Int64? = nil,
    random: inout some RandomNumberGenerator
  ) -> Parsed {
    do throws(Refusal) {
      var reader = try ArgumentReader(command, arguments, clientDatabase: clientDatabase)
      reader.packed = packed
      let work = try context.work(for: command, &reader, &random)
      try reader.finish()
      return .operation(SessionOperation(command, consume work))
    } catch {
      return .refused(.error(error.text))
    }
  }

  /// The first step; also the first step anew, before a reply came.
  ///
  /// - Parameter isFenced: A write fence stands: `SESSION.GET` then reads without sliding the
  ///   expiry instead of waiting. Other commands that write do so, and their calls say it.
  public mutating func start(
    nowMilliseconds: Int64, isFenced: Bool = false, hints: SessionHints = SessionHints()
  ) -> SessionStep {
    work.expect(hints)
    return work.start(isFenced: isFenced, nowMilliseconds: nowMilliseconds)
  }

  /// The reply to the next of the requests before the last call, as Redis sent it.
  public mutating func receivedLead(_ reply: UnsafeRawBufferPointer) { work.receivedLead(reply) }

  /// The reply to the last call. An error that says that the command was not executed is the
  /// caller's to handle first; any error that comes here is the answer.
  ///
  /// - Parameter isWhole: Whether the replies to all reads before it came from the same master, and
  ///   right before it.
  public mutating func received(
    _ reply: RESPValue, isWhole: Bool = true, nowMilliseconds: Int64
  ) -> SessionStep {
    if case .error(let text) = reply {
      let word = ErrorWord(of: text)
      let step = work.failed(word)
      guard word == .noMaster else {
        if word?.wasExecuted == .perhaps { doubt = text }
        return step ?? .reply(.error(Self.withoutScript(text)))
      }
      // The time is over: no other call could end otherwise.
      if case .reply? = step, let step { return step }
      return .reply(.error(doubt ?? text))
    }
    if !isWhole, let step = work.missedLead() { return step }
    return work.received(reply, nowMilliseconds: nowMilliseconds)
  }

  /// Reports that the current call, a write, may have run without its reply arriving. The call is
  /// to be retried, unless it ``isOutdated``.
  public mutating func writeReplyWasLost() { work.writeReplyWasLost() }

  /// What it has found out about its session and was not known.
  public var learned: SessionHint? { work.learned }

  /// Whether a replica has all that was written before the last step,
  /// ``SessionStep/confirm(timeoutMilliseconds:)``.
  public mutating func confirmed(_ isConfirmed: Bool, nowMilliseconds: Int64) -> SessionStep {
    work.confirmed(isConfirmed)
  }

  /// The pause of the last step is over.
  public mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    work.resumed(nowMilliseconds: nowMilliseconds)
  }

  /// The master's generation changed: a scan begins again at its next step, and counts each key
  /// once; what was done in several steps is said again from the first one. The call under way is
  /// to be sent (again), unless it ``isOutdated``.
  public mutating func masterChanged() { work.masterChanged() }

  /// Whether the call under way stands on steps that the present master may lack. It must not be
  /// sent there: null in the place of its reply lets the command begin again.
  public var isOutdated: Bool { work.isOutdated }

  /// The handle of the session that the command is about now (after a grace period's successor it
  /// is that one's): to be compared with handles denied on this host, before the first and each
  /// later call. Nil for commands that name no session.
  public var sessionHandle: String? { work.target.map { IndexMember.handle(of: $0.member) } }

  /// The answer where ``sessionHandle`` is denied on this host: as if there were no such session.
  var denial: SessionReply { SessionOperation.denial(of: command) }

  /// Its session was ended, which no replica has confirmed yet: what to answer; nil: Redis is to be
  /// asked why it ended, and whatever lives there is not given out.
  public mutating func deny() -> SessionReply? { work.asksWhyDenied() ? nil : denial }

  /// Whether it is there to change something. Such a command does not begin under a fence, though
  /// its first step may be a read, and is finished where its client leaves.
  public var isChange: Bool { command.isWrite && command.kind != .get && command.kind != .sweep }

  /// Whether it goes through all keys: few of its kind may at a time.
  public var isWalk: Bool { work.isWalk }

  /// Whether it counts a good login, besides what it is called.
  public var isLogin: Bool { work.isLogin }

  /// What is to be logged, once the command was answered.
  public var notes: [SessionNote] { work.notes }

  /// What the answer `pending` stands for; empty unless it was given. To be denied on this host at
  /// once, and made so by ``retry(_:_:)`` until that answers `confirmed`.
  public var pendingDenials: [PendingDenial] { work.pendingDenials }

  /// The session that the first step makes, where the caller is to have it counted, in the same
  /// write: ``activating(_:_:)`` takes those of many commands at once.
  public var activation: Activation? { work.activation }

  /// What is left to be tidied up once the client has its answer, which holds already; nil:
  /// nothing.
  public var remainder: SessionOperation? {
    work.remainder.map { SessionOperation(command, $0) }
  }

  /// Makes sure that what was ended stays so, though the master that heard of it may be lost.
  public static func retry(
    _ denial: PendingDenial, _ context: SessionContext
  ) -> SessionOperation {
    let earlier = denial.epoch.map(context.pendingEpochs.epochs(before:)) ?? []
    // A retry must see the epochs that Redis really has.
    let context = SessionContext(context.configuration)
    if let epoch = denial.epoch, epoch.user.isEmpty, !epoch.current.isEmpty {
      return SessionOperation(
        .of(.logoutAll), EverybodyLogout(context, retrying: epoch, after: earlier))
    }
    return SessionOperation(.of(.logoutAll), DenialRetry(denial, context, after: earlier))
  }

  /// Whether the answer of ``retry(_:_:)`` says that a replica has it; nil: perhaps not even the
  /// master has.
  public static func isConfirmed(_ reply: SessionReply) -> Bool? {
    guard case .fields(let fields) = reply else { return nil }
    return fields.contains { $0.name == "state" && $0.value == Confirmation.value(true) }
  }

  /// Whether a script has refused what it was asked for: it has written nothing.
  public static func isRefusal(_ reply: RESPValue) -> Bool {
    guard let answer = ScriptAnswer(reply) else { return false }
    return switch answer.word {
    case .ok, .more: false
    case .none, .moved, .mismatch, .conflict, .lockLost, .limit, .taken, .epoch, .wait: true
    }
  }

  static func denial(of command: SessionCommand) -> SessionReply {
    switch command.kind {
    case .get, .touch: .value(.null)
    case .destroy: Confirmation.reply(count: 0, isConfirmed: false)
    case .create, .set, .regenerate, .bind, .list, .kill, .logoutAll, .attach, .import, .login,
      .stats, .sweep, .lock, .extend, .unlock, .help:
      .noSession
    }
  }

  /// Redis' own words without the place in the script, which says nothing to a client.
  static func withoutScript(_ text: String) -> String {
    // The arguments of a disabled command may include session ids.
    let text = Redaction.withoutArguments(text)
    for mark in [" script: ", ", on @user_script"] {
      if let end = text.firstRange(of: mark) { return String(text[..<end.lowerBound]) }
    }
    // Redis 6.2 has it in front: `ERR Error running script (call to f_…): @user_script:7: words`.
    guard let place = text.firstRange(of: "): @user_script:") else { return text }
    let words = text[place.upperBound...].drop { $0.isNumber || ": -".contains($0) }
    return words.prefix(3).allSatisfy(\.isUppercase) && !words.isEmpty ? String(words) : text
  }
}

/// Something that happened in a command and belongs into a log. It names sessions by handle.
public enum SessionNote: Sendable, Equatable {
  /// A session was used from where it is not bound to, or without `IP`; refused if enforced.
  case bindingMismatch(handle: String, address: String?, isEnforced: Bool)
}
