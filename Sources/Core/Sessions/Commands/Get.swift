// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func get(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    let target = target(&reader)
    var options = SessionGet.Options()
    var route: AppRoute?
    var wait: Int64? = TurnTable.waitMillisecondsMax
    var hasWaitOption = false
    while let option = try reader.option() {
      switch option {
      case "IP": options.address = try reader.address()
      case "ANYIP": options.ignoresBinding = true
      case "NOTOUCH": options.slides = false
      case "FULL": options.isFull = true
      case "REASON": options.wantsReason = true
      case "SLIDE":
        options.intervalMilliseconds =
          try reader.number(of: option, in: 0...ArgumentReader.secondsMax, unit: "seconds") * 1000
      case "TURN": (route, options.wantsReason) = (try reader.route(of: option), true)
      case "WAIT" where !hasWaitOption: (wait, hasWaitOption) = (try reader.wait(), true)
      case "NOWAIT" where !hasWaitOption: (wait, hasWaitOption) = (nil, true)
      default: throw reader.unknown("IP, NOTOUCH, FULL, REASON, SLIDE, ANYIP, TURN, WAIT or NOWAIT")
      }
    }
    guard route != nil || !hasWaitOption else {
      throw reader.failure("WAIT and NOWAIT require TURN")
    }
    guard route == nil || !options.isFull else {
      throw reader.failure("TURN and FULL cannot be combined")
    }
    guard options.slides || options.intervalMilliseconds == nil else {
      throw reader.failure("SLIDE and NOTOUCH cannot be combined")
    }
    guard !options.ignoresBinding || options.address == nil else {
      throw reader.failure("IP and ANYIP cannot be combined")
    }
    guard let target else { return ImmediateReply(reply: options.missing(.unknown)) }
    options.turn = route.map { ($0, wait) }
    return SessionGet(target, self, options)
  }
}

/// `SESSION.GET`. It tries a ``PlainRead`` first, and runs ``SessionScript/get`` if that is
/// inconclusive. The script handles every case.
struct SessionGet: Procedure {
  struct Options {
    var address: Address?
    var ignoresBinding = false
    var slides = true
    /// The `SLIDE` option: the expiry slides once the last slide is this old.
    var intervalMilliseconds: Int64?
    var isFull = false
    var wantsReason = false
    var turn: (route: AppRoute, waitMilliseconds: Int64?)?

    func missing(_ end: EndReason, ageMilliseconds: Int64? = nil) -> SessionReply {
      wantsReason ? end.reply(ageMilliseconds: ageMilliseconds) : .value(.null)
    }
  }

  private enum Stage {
    case plain
    /// The plain read found an unexpected user, whose epoch is being read.
    case epoch(SessionRecord, ttlMilliseconds: Int64)
    case script
  }

  var flow: Flow<Self>
  private var followed: SessionTarget
  private(set) var notes: [SessionNote] = []
  private let options: Options
  private var isFenced = false
  /// This host has a pending revocation of the session, which overrides what the master has.
  private var isRevoked = false
  private var stage = Stage.script
  /// Not a payload of ``Stage``, which would copy it for each reply on the hot path.
  private var plain: PlainRead?
  private var hint: SessionHint?
  private var known: SessionHint?

  init(_ target: SessionTarget, _ context: SessionContext, _ options: Options) {
    flow = Flow(context, canRestart: false)
    followed = target
    self.options = options
  }

  var target: SessionTarget? { followed }
  var learned: SessionHint? { if case .script = stage { hint ?? flow.epochs.hint } else { hint } }
  var turnOption: TurnOption? {
    options.turn.map { TurnOption(route: $0, target: followed, waitMilliseconds: $1) }
  }
  private var isSliding: Bool { options.slides && !isFenced }

  mutating func expect(_ hints: SessionHints) {
    known = hints[followed.stored]
    flow.epochs.global = hints.globalEpoch
  }

  mutating func continuesIfRevoked() -> Bool {
    isRevoked = options.wantsReason
    return isRevoked
  }

  mutating func start(isFenced: Bool, nowMilliseconds now: Int64) -> SessionStep {
    self.isFenced = isFenced
    let mustSlide = isSliding && context.configuration.slidingPercent == 0
    guard !options.isFull, !mustSlide, context.pendingEpochs.isEmpty, followed.hops == 0
    else { return runScript(now) }
    return readPlainly(now)
  }

  // MARK: Without a script

  private mutating func readPlainly(_ now: Int64) -> SessionStep {
    let read = PlainRead(
      slides: isSliding, slidingPercent: context.configuration.slidingPercent,
      intervalMilliseconds: options.intervalMilliseconds, known: known,
      globalEpoch: flow.epochs.global, nowMilliseconds: now)
    plain = read
    stage = .plain
    return .call(read.query.call(followed.stored, keys))
  }

  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) {
    if case .script = stage { handle(lead: reply) } else { plain?.receiveLead(reply) }
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds now: Int64) -> SessionStep {
    switch stage {
    case .script: return handle(answer, nowMilliseconds: now)
    case .plain:
      switch plain?.receive(answer, nowMilliseconds: now) {
      case .live(let record, let ttl): return .reply(found(record, ttl, now))
      case .missing: return .reply(options.missing(.unknown))
      case .needsEpoch(let user, let record, let ttl):
        stage = .epoch(record, ttlMilliseconds: ttl)
        return .call(ReadQuery.epochCall(of: user, keys))
      case .inconclusive where plain?.query.reliesOnCache == true:
        known?.content = nil
        return readPlainly(now)
      case .inconclusive, nil: break
      }
    case .epoch(let record, let ttl):
      if case .bulk(let epoch) = answer, epoch == record.epoch {
        return .reply(found(record, ttl, now))
      }
    }
    return runScript(now)
  }

  /// After an error in a plain read, the script reports the real cause.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? { missedLead() ?? handle(error: word) }

  mutating func missedLead() -> SessionStep? {
    if case .script = stage { return nil }
    let began = plain.take()?.beganMilliseconds ?? 0
    flow.epochs.forget()
    return runScript(began)
  }

  private mutating func found(_ record: SessionRecord, _ ttl: Int64, _ now: Int64) -> SessionReply {
    if isRevoked { return options.missing(.denied) }
    hint = plain?.hint(
      followed.stored, record, ttlMilliseconds: ttl, nowMilliseconds: now, known: known,
      flow.epochs.global)
    // Record the read only if there is a new hint. Otherwise this worker has already read or
    // written this version.
    if let digest = hint?.content?.digest {
      context.reads?.record(followed.stored, version: record.version, digest: digest, at: now)
    }
    return decode(record.data) { data in
      fields(
        data: data, version: .integer(record.version), user: record.user,
        ttl: .integer(ttl))
    }
  }

  // MARK: With the script

  private mutating func runScript(_ now: Int64) -> SessionStep {
    if let plain { flow.epochs = plain.epochs } else { flow.epochs.user = known?.user }
    if case .epoch(let record, _) = stage { flow.epochs = Epochs(user: record.user) }
    stage = .script
    return begin(nowMilliseconds: now)
  }

  mutating func begin() -> SessionStep {
    runWithEpochs { [context, options, isSliding, stored = followed.stored] epochs in
      context.reading(
        options.isFull || options.wantsReason ? .full : .data, of: stored, epochs,
        from: options.address, ignoresBinding: options.ignoresBinding, isSliding: isSliding,
        intervalMilliseconds: options.intervalMilliseconds)
    } then: {
      $0.scriptAnswered($1)
    }
  }

  private mutating func scriptAnswered(_ answer: ScriptAnswer) -> SessionStep {
    if isRevoked, answer.word == .ok { return .reply(options.missing(.denied)) }
    notes += answer.bindingNotes(of: followed, from: options.address)
    switch answer.word {
    case .ok:
      let calls = upkeep(of: followed, after: answer, isFenced: isFenced)
      return reply(found(answer), after: calls)
    case .none:
      let reason = answer[0].text.flatMap(EndReason.init) ?? .unknown
      return .reply(options.missing(reason, ageMilliseconds: answer.integer(1)))
    case .moved:
      if !isRevoked, followed.follow(answer) { return begin() }
      return followed.limitError ?? .reply(options.missing(.regenerated))
    case .mismatch: return .reply(.bindingMismatch(hasAddress: options.address != nil))
    case .conflict, .lockLost, .limit, .taken, .more, .epoch, .wait: return .unexpected
    }
  }

  private mutating func found(_ answer: ScriptAnswer) -> SessionReply {
    let user = answer.bytes(5)
    let stored = StoredData(
      bytes: answer.bytes(2) ?? [], expandedBytes: answer.integer(3).map { Int($0) })
    let version = answer[4].clampedInteger ?? 0
    // After a slide, the TTL is the idle timeout. Near the absolute deadline it is less, which only
    // makes the hint useless.
    let content = flow.activation.map {
      freshContent(
        stored, version: version, idleMilliseconds: $0.expiryMilliseconds - $0.nowMilliseconds,
        epoch: user == nil ? nil : flow.epochs.ofUser)
    }
    if content != nil || user != known?.user {
      hint = SessionHint(
        stored: followed.stored, user: user, content: content, globalEpoch: flow.epochs.global)
    }
    context.reads?.record(
      followed.stored, version: version, digest: content?.digest ?? stored.digest,
      at: flow.nowMilliseconds)
    var more: [SessionReply.Field] = []
    if options.isFull {
      more = zip(["created", "seen", "absolute", "authenticated", "ip", "meta"], 6...).map {
        .init($0, answer[$1])
      }
      more.append(.init("handle", .text(followed.handle)))
    }
    return decode(stored) { data in
      fields(
        data: data, version: answer[4], user: user, ttl: answer[0], more,
        isMismatch: answer.integer(1) == 0)
    }
  }

  // MARK: The reply

  private func decode(
    _ stored: StoredData, _ reply: (RESPValue) -> SessionReply
  ) -> SessionReply {
    do throws(StoredData.Damage) {
      let plain = try context.configuration.encryptionKeys.open(stored)
      return reply(.bulk(try plain.decompressed(atMost: context.configuration.dataBytesMax)))
    } catch .tooBig {
      return .error(
        "\(ErrorWord.tooBig) the stored session data exceeds sessions.dataBytes "
          + "(\(context.configuration.dataBytesMax) bytes); raise the limit or destroy the session")
    } catch .keyMissing {
      if context.configuration.encryptionKeys.isUnescaped(stored) {
        return reply(.bulk(stored.bytes))
      }
      return .error(
        "ERR the session data is encrypted with an unknown key; add the key to "
          + "sessions.encryptionKeyFiles"
      )
    } catch {
      return .error("ERR the session data in Redis is corrupt; destroy the session")
    }
  }

  /// The field `mismatch` is present only if a `REPORT` binding does not match.
  private func fields(
    data: RESPValue, version: RESPValue, user: [UInt8]?, ttl: RESPValue,
    _ more: [SessionReply.Field] = [], isMismatch: Bool = false
  ) -> SessionReply {
    let user: RESPValue = user.map { .bulk(followed.namespace.user(stored: $0)) } ?? .null
    var fields: [SessionReply.Field] = [
      .init("data", data), .init("version", version), .init("user", user), .init("ttl", ttl),
      .init("id", followed.hops > 0 ? .bulk(followed.id.text) : .null),
    ]
    if !more.isEmpty { fields += more }
    if isMismatch { fields.append(.init("mismatch", .integer(1))) }
    return options.turn == nil ? .fields(fields) : SessionOpening.reply(.fields(fields), token: nil)
  }
}
