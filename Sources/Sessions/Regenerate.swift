// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func regenerate(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(Refusal) -> any SessionWork {
    let target = target(&reader)
    var grace: Int64?
    var options = LoginOptions()
    var condition = WriteCondition()
    var isLogin = false
    var data: [UInt8]?
    while let option = try reader.option() {
      switch option {
      case "GRACE": grace = try reader.number(of: option, in: 0...3_600_000, unit: "milliseconds")
      case "LOGIN": isLogin = true
      case "DATA", "CLEAR":
        guard data == nil else { throw reader.failure("give DATA or CLEAR, not both") }
        data = option == "DATA" ? try reader.value(of: option) : []
      default:
        if try condition.read(option, &reader) { continue }
        guard try options.read(option, &reader, configuration) else {
          throw reader.unknown("GRACE, LOGIN, DATA, CLEAR, VERSION, TOKEN, " + LoginOptions.names)
        }
      }
    }
    try options.validate(reader)
    guard !isLogin || !options.user.isEmpty else { throw reader.failure("LOGIN needs USER") }
    if let data, let tooBig = tooBig(data) { throw tooBig }
    guard let target else { return Settled(reply: .noSession) }
    let new = SessionID(random: &random)
    // A login's data are small: compressing large ones here would hold up others.
    let stored = data.map {
      reader.stored(
        $0, of: new.stored(as: configuration.idStorage), configuration,
        isCompressed: $0.count < Self.packingBytesMin)
    }
    return SessionRegenerate(
      target, self, new: new,
      // One for each id that may have to be sealed under: with a login the chain is followed.
      sealNonces: (0...SessionTarget.hopsMax).map { _ in
        (0..<12).map { _ in UInt8.random(in: 0...255, using: &random) }
      },
      nonce: nonce(&random), epoch: nonce(&random),
      graceMilliseconds: grace ?? (options.user.isEmpty ? configuration.graceMilliseconds : 0),
      options, condition, data: stored, loginNonce: isLogin ? nonce(&random) : nil)
  }
}

/// `SESSION.REGENERATE`.
struct SessionRegenerate: SessionWork {
  private enum Phase {
    case regenerating
    /// The user's dead sessions are dropped first, where there are many.
    case tidying(IndexWalk)
    case counting
    /// Another one has won: whether its session lives still.
    case following
  }

  private var followed: SessionTarget
  private let context: SessionContext
  private var new: SessionID
  private let sealNonces: [[UInt8]]
  private let nonce: [UInt8]
  private let epoch: [UInt8]
  /// As asked for; once it has won, as granted: none where the user changed.
  private var graceMilliseconds: Int64
  private let options: LoginOptions
  private let condition: WriteCondition
  /// New data; nil: they stay.
  private let data: StoredData?
  /// Nil: no login is counted.
  private let loginNonce: [UInt8]?
  private var phase = Phase.regenerating
  private var isTidy = false
  private var hasWon = false
  private var mustRepeat = false
  private var evicted: [RESPValue] = []
  private(set) var pendingDenials: [PendingDenial] = []

  init(
    _ target: SessionTarget, _ context: SessionContext, new: SessionID, sealNonces: [[UInt8]],
    nonce: [UInt8], epoch: [UInt8], graceMilliseconds: Int64, _ options: LoginOptions,
    _ condition: WriteCondition, data: StoredData?, loginNonce: [UInt8]?
  ) {
    followed = target
    self.context = context
    self.new = new
    self.sealNonces = sealNonces
    self.nonce = nonce
    self.epoch = epoch
    self.graceMilliseconds = graceMilliseconds
    self.options = options
    self.condition = condition
    self.data = data
    self.loginNonce = loginNonce
  }

  var target: SessionTarget? { followed }
  var isLogin: Bool { loginNonce != nil }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep { call() }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    guard let answer = ScriptAnswer(answer) else { return .unexpected }
    switch phase {
    case .regenerating: return regenerated(answer)
    case .tidying(var walk):
      guard walk.receivePage(answer) else { return .unexpected }
      if let next = walk.next() {
        phase = .tidying(walk)
        return next
      }
      phase = .regenerating
      isTidy = true
      return call()
    case .counting: return finish()
    case .following: return foundSuccessor(answer)
    }
  }

  /// The old id may be gone already: the client must hear of the new one, counted or not.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    guard hasWon else { return nil }
    if case .counting = phase, word != .noMaster { return finish() }
    return confirmed(false)
  }

  mutating func masterChanged() {
    switch phase {
    case .regenerating, .following: break
    case .tidying(var walk):
      walk.restart()
      phase = .tidying(walk)
    case .counting: mustRepeat = true
    }
  }

  /// Another master may not have heard of the new id: it is told again, by the same nonce.
  private mutating func finish() -> SessionStep {
    guard mustRepeat else { return context.confirm }
    (mustRepeat, isTidy, phase) = (false, false, .regenerating)
    return call()
  }

  private mutating func regenerated(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .ok:
      // Told to another master, it names the same ones again.
      if !hasWon { evicted += answer.handles(1) }
      hasWon = true
      graceMilliseconds = min(max(0, answer.integer(0) ?? 0), graceMilliseconds)
      guard let loginNonce else { return context.confirm }
      phase = .counting
      return .call(
        StatisticsScript.login, keys: [],
        context.loginArguments(options.user, "ok", nonce: loginNonce))
    case .none: return .reply(.noSession)
    case .moved:
      guard followed.follow(answer.bytes(0) ?? []) else { return .reply(.noSession) }
      // A login is more than a new id: it happens to the successor, and ends its id at once. So do
      // new data, and what they depend on.
      guard options.user.isEmpty, data == nil, condition.isEmpty else { return call() }
      phase = .following
      return askForSuccessor()
    case .limit: return .reply(LoginOptions.limitReached)
    case .more where answer[0] != .null:
      evicted += answer.handles(0)
      return call()
    case .more where !isTidy:
      var walk = IndexWalk(context, user: options.user, drops: true)
      let step = walk.next()
      phase = .tidying(walk)
      return step ?? .unexpected
    case .mismatch: return .reply(.bindingMismatch(hasAddress: true))
    case .conflict: return .reply(.conflict(answer.integer(0) ?? 0))
    case .lockLost: return .reply(.lockLost)
    case .taken, .more: return .unexpected
    }
  }

  private func askForSuccessor() -> SessionStep {
    .call(
      context.look(
        at: followed, by: SessionScript.get, from: options.address, isSliding: false,
        wantsData: false))
  }

  /// It may have been ended since, or have got another id in turn.
  private mutating func foundSuccessor(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .mismatch where options.address != nil:
      return .reply(.bindingMismatch(hasAddress: true))
    case .ok, .mismatch:
      new = followed.id
      return context.confirm
    case .moved:
      return followed.follow(answer.bytes(0) ?? []) ? askForSuccessor() : .reply(.noSession)
    case .none: return .reply(.noSession)
    case .conflict, .lockLost, .limit, .taken, .more: return .unexpected
    }
  }

  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    if !isConfirmed && hasWon {
      pendingDenials = [
        PendingDenial(
          members: [followed.member], delayMilliseconds: graceMilliseconds,
          hasPlainIDs: context.storesPlainIDs)
      ]
    }
    let handle = SessionTarget(new, context.configuration.idStorage).handle
    return .reply(
      .fields([
        .init("id", .bulk(new.text)), .init("won", .integer(hasWon ? 1 : 0)),
        .init("state", Confirmation.value(isConfirmed)), .init("handle", .text(handle)),
        .init("evicted", .array(evicted)),
      ]))
  }

  private func call() -> SessionStep {
    guard let sealed = Seal.seal(new, under: followed.id, nonce: sealNonces[followed.hops]) else {
      return .unexpected
    }
    let stored = new.stored(as: context.configuration.idStorage)
    return .call(
      SessionScript.regenerate,
      keys: [context.keys.session(followed.stored), context.keys.session(stored)],
      [
        context.prefix, followed.stored, nonce, stored, sealed, bytes(graceMilliseconds),
        options.user, epoch, context.tombstone,
      ] + Binding.scriptArguments(options.binding) + changes)
  }

  /// What else the login changes.
  private var changes: [[UInt8]] {
    [
      options.idleSeconds.map { bytes($0 * 1000) } ?? [],
      options.absoluteSeconds.map { bytes($0 * 1000) } ?? [], options.meta,
      options.address.map { bytes($0.text) } ?? [],
    ] + options.room + [
      bytes(isTidy ? 1 : 0), context.perUserMax, bytes(data == nil ? 0 : 1),
      data?.bytes ?? [], data?.expandedBytes.map { bytes($0) } ?? [],
      condition.version.map { bytes($0) } ?? [], condition.token,
      options.address?.hexadecimal ?? [],
    ]
  }
}
