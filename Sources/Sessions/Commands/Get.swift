// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func get(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    let target = target(&reader)
    var address: Address?
    var slides = true
    var isFull = false
    var asksWhy = false
    var interval: Int64?
    while let option = try reader.option() {
      switch option {
      case "IP": address = try reader.address()
      case "NOTOUCH": slides = false
      case "FULL": isFull = true
      case "REASON": asksWhy = true
      case "SLIDE":
        interval =
          try reader.number(of: option, in: 0...ArgumentReader.secondsMax, unit: "seconds") * 1000
      default: throw reader.unknown("IP, NOTOUCH, FULL, REASON, SLIDE")
      }
    }
    guard slides || interval == nil else {
      throw reader.failure("SLIDE and NOTOUCH cannot be combined")
    }
    guard let target else {
      return Settled(reply: asksWhy ? SessionEnd.unknown.reply : .value(.null))
    }
    let answer: SessionRead.Answer =
      isFull || asksWhy ? .details(isFull: isFull, asksWhy: asksWhy) : .data
    return SessionRead(
      target, self, address, slides: slides, intervalMilliseconds: interval, answer)
  }

  func touch(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    let target = target(&reader)
    var address: Address?
    var changes = SessionRead.Changes()
    while let option = try reader.option() {
      switch option {
      case "IP": address = try reader.address()
      case "IDLE": changes.idle = bytes(try reader.seconds(of: option) * 1000)
      case "ABSOLUTE": changes.absolute = bytes(try reader.seconds(of: option) * 1000)
      case "META": changes.meta = try reader.meta(configuration)
      default: throw reader.unknown("IP, IDLE, ABSOLUTE, META")
      }
    }
    guard let target else { return Settled(reply: .value(.null)) }
    let isChanging = !(changes.idle + changes.absolute + changes.meta).isEmpty
    return SessionRead(
      target, self, address, slides: true, .ttl(changing: isChanging ? changes : nil))
  }

  /// How much of a session ``SessionScript/get`` answers.
  enum Extent: String { case ttl, data, full }

  /// - Parameter isSliding: Whether the expiry may slide. A read must not wait while writes are
  ///   fenced; the next one slides. No reader waits for replicas to have the new expiry.
  func reading(
    _ extent: Extent, of stored: [UInt8], _ epochs: Epochs, from address: Address?, isSliding: Bool,
    intervalMilliseconds: Int64? = nil
  ) -> RedisCall {
    RedisCall(
      SessionScript.get, [keys.session(stored)],
      epochs.arguments + [
        address?.hexadecimal ?? [], flag(isSliding), slidingPercent,
        address.map { bytes($0.text) } ?? [], bytes(extent.rawValue),
      ] + (intervalMilliseconds.map { [bytes($0)] } ?? []), isSliding ? .aside : .read)
  }

  fileprivate func changing(
    _ stored: [UInt8], _ epochs: Epochs, from address: Address?, _ changes: SessionRead.Changes
  ) -> RedisCall {
    RedisCall(
      SessionScript.change, [keys.session(stored)],
      epochs.arguments + [
        address?.hexadecimal ?? [], address.map { bytes($0.text) } ?? [], changes.idle,
        changes.absolute, changes.meta,
      ])
  }
}

/// Why a session is no more, by the word that its tombstone has.
enum SessionEnd: String {
  case destroyed, killed, logout, evicted, regenerated, expired, denied, unknown

  private var text: String {
    switch self {
    case .destroyed: "the session was destroyed"
    case .killed: "the session was revoked"
    case .logout, .denied: "the user logged out everywhere"
    case .evicted: "the user logged in on too many devices"
    case .regenerated: "the session has a new ID"
    case .expired: "the session reached its maximum lifetime"
    case .unknown: "the session has expired or never existed"
    }
  }

  var reply: SessionReply {
    .error("\(ErrorWord.noSession) \(self == .denied ? Self.logout.rawValue : rawValue): \(text)")
  }
}

extension SessionReply {
  static func bindingMismatch(hasAddress: Bool) -> SessionReply {
    let text =
      hasAddress
      ? "the session is bound to a different address or network"
      : "the session is bound to an address or network; pass the client's address with IP"
    return .error("\(ErrorWord.bindingMismatch) \(text)")
  }
}

/// `SESSION.GET` and `SESSION.TOUCH`.
struct SessionRead: Procedure {
  var flow: Flow<Self>
  private var followed: SessionTarget
  private(set) var notes: [SessionNote] = []
  private let address: Address?
  private let slides: Bool
  /// The `SLIDE` option: the expiry slides once the last slide is this old.
  private let intervalMilliseconds: Int64?
  private let wanted: Answer
  private var isFenced = false
  /// Its session has ended, whatever this master says.
  private var isDenied = false
  /// Its session has a new deadline, of which its user's index is still to hear.
  private var isChanged = false
  private var stage = Stage.script
  private var plain: PlainRead?
  private var hint: SessionHint?
  private var known: SessionHint?

  private enum Stage {
    case plain
    /// The epoch of an unexpected user is asked for.
    case epoch(PlainRead.Living, ttlMilliseconds: Int64)
    case script
  }

  /// What is asked for.
  enum Answer {
    case data
    case details(isFull: Bool, asksWhy: Bool)
    /// Idle time, absolute time and `META` may change with it.
    case ttl(changing: Changes?)

    /// Only a new deadline takes a second step that depends on the first.
    var changesDeadline: Bool {
      if case .ttl(let changes?) = self { !changes.absolute.isEmpty } else { false }
    }
  }

  /// What `SESSION.TOUCH` changes; what is empty stays.
  struct Changes {
    var idle: [UInt8] = []
    var absolute: [UInt8] = []
    var meta: [UInt8] = []
  }

  init(
    _ target: SessionTarget, _ context: SessionContext, _ address: Address?, slides: Bool,
    intervalMilliseconds: Int64? = nil, _ wanted: Answer
  ) {
    flow = Flow(context, beginsAgain: wanted.changesDeadline)
    followed = target
    self.address = address
    self.slides = slides
    self.intervalMilliseconds = intervalMilliseconds
    self.wanted = wanted
  }

  var target: SessionTarget? { followed }

  var learned: SessionHint? { if case .script = stage { hint ?? flow.epochs.hint } else { hint } }

  mutating func expect(_ hints: SessionHints) {
    known = hints[followed.stored]
    flow.epochs.global = hints.globalEpoch
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    self.isFenced = isFenced
    switch wanted {
    case .data, .details(isFull: false, _): break
    case .ttl, .details: return runScript(nowMilliseconds)
    }
    guard context.pendingEpochs.isEmpty else { return runScript(nowMilliseconds) }
    let mustSlide = slides && !isFenced && context.configuration.slidingPercent == 0
    guard !mustSlide, followed.hops == 0, flow.epochs.global.layout != .former else {
      return runScript(nowMilliseconds)
    }
    return readPlainly(nowMilliseconds)
  }

  private mutating func readPlainly(_ now: Int64) -> SessionStep {
    let read = PlainRead(
      slides: slides && !isFenced, slidingPercent: context.configuration.slidingPercent,
      intervalMilliseconds: intervalMilliseconds, known: known, globalEpoch: flow.epochs.global,
      nowMilliseconds: now)
    plain = read
    stage = .plain
    return .call(read.call(followed.stored, keys))
  }

  private mutating func runScript(_ now: Int64) -> SessionStep {
    if let plain { flow.epochs = plain.epochs } else { flow.epochs.user = known?.user }
    if case .epoch(let living, _) = stage { flow.epochs = Epochs(user: living.user) }
    stage = .script
    return begin(nowMilliseconds: now)
  }

  /// Whatever is wrong, the script says it as it is.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    missedLead() ?? take(error: word)
  }

  mutating func missedLead() -> SessionStep? {
    if case .script = stage { return nil }
    let began = plain?.beganMilliseconds ?? 0
    plain = nil
    flow.epochs.forget()
    return runScript(began)
  }

  mutating func asksWhyDenied() -> Bool {
    guard case .details(_, asksWhy: true) = wanted else { return false }
    isDenied = true
    return true
  }

  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) {
    if case .script = stage { take(lead: reply) } else { plain?.receiveLead(reply) }
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    switch stage {
    case .script: return take(answer, nowMilliseconds: nowMilliseconds)
    case .plain:
      switch plain?.receive(answer, nowMilliseconds: nowMilliseconds) {
      case .living(let living, let ttl): return .reply(found(living, ttl, nowMilliseconds))
      case .nothing: return .reply(missing(.unknown))
      case .needsEpoch(let user, let living, let ttl):
        stage = .epoch(living, ttlMilliseconds: ttl)
        return .call(PlainRead.epochCall(of: user, keys))
      case .unclear where plain?.isShort == true:
        known?.content = nil
        return readPlainly(nowMilliseconds)
      case .unclear, nil: break
      }
    case .epoch(let living, let ttl):
      if case .bulk(let epoch) = answer, epoch == living.epoch {
        return .reply(found(living, ttl, nowMilliseconds))
      }
    }
    return runScript(nowMilliseconds)
  }

  /// What a read without a script has found.
  private mutating func found(
    _ living: PlainRead.Living, _ ttl: Int64, _ now: Int64
  ) -> SessionReply {
    if isDenied { return missing(.denied) }
    hint = plain?.hint(
      followed.stored, living, ttlMilliseconds: ttl, nowMilliseconds: now, known: known,
      flow.epochs.global)
    return unpack(living.data) { data in
      fields(
        data: data, version: .integer(living.version), user: living.user.map { .bulk($0) } ?? .null,
        ttl: .integer(ttl))
    }
  }

  private func missing(_ end: SessionEnd) -> SessionReply {
    guard case .details(_, asksWhy: true) = wanted else { return .value(.null) }
    return end.reply
  }

  // MARK: By a script

  /// The index entry is extended before the deadline is, so that the session cannot outlive it.
  mutating func begin() -> SessionStep {
    guard case .ttl(let changes?) = wanted, wanted.changesDeadline else { return askScript() }
    let (context, stored, address) = (context, followed.stored, address)
    return ask {
      context.reading(.ttl, of: stored, $0, from: address, isSliding: false)
    } then: { work, answer in
      guard answer.word == .ok else { return work.scriptAnswered(answer) }
      guard let user = work.flow.epochs.user else { return work.askScript() }
      let call = context.reserving(stored, of: user, lifeMilliseconds: changes.absolute)
      return work.send([call]) { work, _ in work.askScript() }
    }
  }

  private mutating func askScript() -> SessionStep {
    let (context, stored, address) = (context, followed.stored, address)
    let isSliding = slides && !isFenced
    return ask { [wanted, slides, interval = intervalMilliseconds] epochs in
      switch wanted {
      case .ttl(let changes?): context.changing(stored, epochs, from: address, changes)
      // TOUCH is there to slide.
      case .ttl: context.reading(.ttl, of: stored, epochs, from: address, isSliding: slides)
      case .data:
        context.reading(
          .data, of: stored, epochs, from: address, isSliding: isSliding,
          intervalMilliseconds: interval)
      case .details:
        context.reading(
          .full, of: stored, epochs, from: address, isSliding: isSliding,
          intervalMilliseconds: interval)
      }
    } then: {
      $0.scriptAnswered($1)
    }
  }

  private mutating func scriptAnswered(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .ok where isDenied: return .reply(missing(.denied))
    case .ok: return finish(answer)
    case .none: return .reply(missing(answer[0].text.flatMap(SessionEnd.init) ?? .unknown))
    case .moved:
      if !isDenied, followed.follow(answer) { return begin() }
      return followed.limitError ?? .reply(missing(.regenerated))
    case .mismatch:
      note(isEnforced: true)
      return .reply(.bindingMismatch(hasAddress: address != nil))
    case .conflict, .lockLost, .limit, .taken, .more, .epoch, .wait: return .unexpected
    }
  }

  /// The reply reveals the new id, which an interrupted regeneration may not have indexed.
  private var reindexing: [RedisCall] {
    guard !isFenced, let previous = followed.previous, let user = flow.epochs.user else {
      return []
    }
    return [context.renaming(previous, to: followed.stored, of: user, mayWait: false)]
  }

  /// With a new deadline the user's index and epoch must last as long.
  private mutating func finish(_ answer: ScriptAnswer) -> SessionStep {
    let (result, calls) = (found(answer), activating(followed.stored, after: answer) + reindexing)
    guard wanted.changesDeadline, let user = answer.bytes(2),
      let absolute = answer.integer(3)
    else { return reply(result, after: calls) }
    isChanged = true
    let enrolment = Enrolment(
      user: user, stored: followed.stored, absoluteMilliseconds: absolute, nonce: bytes(0))
    return enrol(enrolment, behind: calls) { _, _ in .reply(result) }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    if let outcome = flow.outcome { return .reply(outcome) }
    return isChanged && word == .noMaster ? .interrupted : nil
  }

  private mutating func found(_ answer: ScriptAnswer) -> SessionReply {
    let isMismatch = answer.integer(1) == 0
    if isMismatch { note(isEnforced: false) }
    if case .ttl = wanted { return .value(answer[0]) }
    let user = answer.bytes(5)
    if user != known?.user {
      hint = SessionHint(stored: followed.stored, user: user, globalEpoch: flow.epochs.global)
    }
    let stored = StoredData(
      bytes: answer.bytes(2) ?? [], expandedBytes: answer.integer(3).map { Int($0) })
    var more: [SessionReply.Field] = []
    if case .details(isFull: true, _) = wanted {
      more = zip(["created", "seen", "absolute", "authenticated", "ip", "meta"], 6...).map {
        .init($0, answer[$1])
      }
      more.append(.init("handle", .text(followed.handle)))
    }
    return unpack(stored) { data in
      fields(
        data: data, version: answer[4], user: answer[5], ttl: answer[0], more,
        isMismatch: isMismatch)
    }
  }

  private func unpack(
    _ stored: StoredData, _ reply: (RESPValue) -> SessionReply
  ) -> SessionReply {
    do throws(StoredData.Damage) {
      let plain = try context.configuration.encryptionKeys.open(stored)
      return reply(.bulk(try plain.unpacked(atMost: context.configuration.dataBytesMax)))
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

  /// The last field is there only where it says something: that a binding which reports does not
  /// fit.
  private func fields(
    data: RESPValue, version: RESPValue, user: RESPValue, ttl: RESPValue,
    _ more: [SessionReply.Field] = [], isMismatch: Bool = false
  ) -> SessionReply {
    var fields: [SessionReply.Field] = [
      .init("data", data), .init("version", version), .init("user", user), .init("ttl", ttl),
      .init("id", followed.hops > 0 ? .bulk(followed.id.text) : .null),
    ]
    if !more.isEmpty { fields += more }
    if isMismatch { fields.append(.init("mismatch", .integer(1))) }
    return .fields(fields)
  }

  private mutating func note(isEnforced: Bool) {
    notes.append(
      .bindingMismatch(
        handle: followed.handle, address: address?.text,
        isEnforced: isEnforced))
  }
}
