// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func get(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    let target = target(&reader)
    var address: Address?
    var slides = true
    var isFull = false
    var asksWhy = false
    while let option = try reader.option() {
      switch option {
      case "IP": address = try reader.address()
      case "NOTOUCH": slides = false
      case "FULL": isFull = true
      case "REASON": asksWhy = true
      default: throw reader.unknown("IP, NOTOUCH, FULL, REASON")
      }
    }
    guard let target else {
      return Settled(reply: asksWhy ? SessionEnd.unknown.reply : .value(.null))
    }
    let answer: SessionRead.Answer =
      isFull || asksWhy ? .details(isFull: isFull, asksWhy: asksWhy) : .data
    return SessionRead(target, self, address, slides: slides, answer)
  }

  func touch(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    let target = target(&reader)
    var address: Address?
    var idle: [UInt8] = []
    var absolute: [UInt8] = []
    var meta: [UInt8] = []
    while let option = try reader.option() {
      switch option {
      case "IP": address = try reader.address()
      case "IDLE": idle = bytes(try reader.seconds(of: option) * 1000)
      case "ABSOLUTE": absolute = bytes(try reader.seconds(of: option) * 1000)
      case "META": meta = try reader.meta(configuration)
      default: throw reader.unknown("IP, IDLE, ABSOLUTE, META")
      }
    }
    guard let target else { return Settled(reply: .value(.null)) }
    let changes = [idle, absolute, meta]
    return SessionRead(
      target, self, address, slides: true,
      .ttl(changing: changes.allSatisfy(\.isEmpty) ? nil : changes))
  }
}

/// Why a session is no more, by the word that its tombstone has.
enum SessionEnd: String {
  case destroyed, killed, logout, evicted, regenerated, expired, denied, unknown

  private var text: String {
    switch self {
    case .destroyed: "it was ended"
    case .killed: "it was ended from another device"
    case .logout, .denied: "its user logged out everywhere"
    case .evicted: "the user logged in on too many devices"
    case .regenerated: "it has another id since a login"
    case .expired: "it was as old as a session may be"
    case .unknown: "it was not used for too long, was as old as a session may be, or never was"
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
      ? "the session is bound to other addresses" : "the session is bound to addresses: give IP"
    return .error("\(ErrorWord.bindingMismatch) \(text)")
  }
}

/// `SESSION.GET` and `SESSION.TOUCH`.
struct SessionRead: SessionWork {
  private var followed: SessionTarget
  private(set) var notes: [SessionNote] = []
  private let context: SessionContext
  private let address: Address?
  private let slides: Bool
  private let wanted: Answer
  private var isFenced = false
  /// Its session has ended, whatever this master says.
  private var isDenied = false
  private var stage = Stage.script
  private var plain: PlainRead?
  private(set) var learned: SessionHint?
  private var known: SessionHint?
  private var globalEpoch = GlobalEpoch()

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
    case ttl(changing: [[UInt8]]?)
  }

  init(
    _ target: SessionTarget, _ context: SessionContext, _ address: Address?, slides: Bool,
    _ wanted: Answer
  ) {
    followed = target
    self.context = context
    self.address = address
    self.slides = slides
    self.wanted = wanted
  }

  var target: SessionTarget? { followed }

  mutating func expect(_ hints: SessionHints) {
    known = hints[followed.stored]
    globalEpoch = hints.globalEpoch
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    self.isFenced = isFenced
    switch wanted {
    case .data, .details(isFull: false, _): break
    case .ttl, .details: return call()
    }
    let percent = context.configuration.slidingPercent
    let slides = slides && !isFenced
    guard !slides || percent > 0, followed.hops == 0 else { return call() }
    return readPlainly(nowMilliseconds)
  }

  private mutating func readPlainly(_ now: Int64) -> SessionStep {
    let read = PlainRead(
      slides: slides && !isFenced, slidingPercent: context.configuration.slidingPercent,
      known: known, globalEpoch: globalEpoch, nowMilliseconds: now)
    plain = read
    stage = .plain
    return .call(read.call(followed.stored, context.keys))
  }

  /// Whatever is wrong, the script says it as it is.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    if case .script = stage { return nil }
    stage = .script
    return call()
  }

  mutating func asksWhyDenied() -> Bool {
    guard case .details(_, asksWhy: true) = wanted else { return false }
    isDenied = true
    return true
  }

  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) { plain?.receiveLead(reply) }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    switch stage {
    case .script: return scriptAnswered(answer)
    case .plain:
      switch plain?.finding(ttl: answer) {
      case .living(let living, let ttl): return .reply(found(living, ttl, nowMilliseconds))
      case .nothing: return .reply(missing(.unknown))
      case .needsEpoch(let user, let living, let ttl):
        stage = .epoch(living, ttlMilliseconds: ttl)
        return .call(PlainRead.epochCall(of: user, context.keys))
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
    stage = .script
    return call()
  }

  /// What a read without a script has found.
  private mutating func found(
    _ living: PlainRead.Living, _ ttl: Int64, _ now: Int64
  ) -> SessionReply {
    if isDenied { return missing(.denied) }
    learned = plain?.hint(
      followed.stored, living, ttlMilliseconds: ttl, nowMilliseconds: now, known: known,
      globalEpoch)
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

  private mutating func scriptAnswered(_ answer: RESPValue) -> SessionStep {
    guard let answer = ScriptAnswer(answer) else { return .unexpected }
    switch answer.word {
    case .ok: return .reply(isDenied ? missing(.denied) : found(answer))
    case .none: return .reply(missing(answer[0].text.flatMap(SessionEnd.init) ?? .unknown))
    case .moved where isDenied: return .reply(missing(.regenerated))
    case .moved:
      // The grace may end, or the chain be too long: then there is no session.
      let isOpen = followed.follow(answer.bytes(0) ?? [])
      return isOpen ? call() : .reply(missing(.regenerated))
    case .mismatch:
      note(isEnforced: true)
      return .reply(.bindingMismatch(hasAddress: address != nil))
    case .conflict, .lockLost, .limit, .taken, .more: return .unexpected
    }
  }

  private func call() -> SessionStep {
    switch wanted {
    case .ttl(let changes?):
      return .call(
        SessionScript.change, keys: [context.keys.session(followed.stored)],
        [
          context.prefix, followed.stored, address?.hexadecimal ?? [],
          address.map { bytes($0.text) } ?? [],
        ] + changes)
    case .data:
      return look(by: SessionScript.get, isSliding: slides && !isFenced, wantsData: true)
    // TOUCH is there to slide.
    case .ttl: return look(by: SessionScript.get, isSliding: slides, wantsData: false)
    case .details: return look(by: SessionScript.full, isSliding: slides && !isFenced)
    }
  }

  private func look(
    by script: Script, isSliding: Bool, wantsData: Bool? = nil
  ) -> SessionStep {
    .call(
      context.look(
        at: followed, by: script, from: address, isSliding: isSliding, wantsData: wantsData))
  }

  private mutating func found(_ answer: ScriptAnswer) -> SessionReply {
    let isMismatch = answer.integer(1) == 0
    if isMismatch { note(isEnforced: false) }
    if case .ttl = wanted { return .value(answer[0]) }
    let user = answer.bytes(5)
    let currentEpoch = plain?.globalEpoch ?? globalEpoch
    if user != known?.user || currentEpoch.value != globalEpoch.value {
      learned = SessionHint(stored: followed.stored, user: user, globalEpoch: currentEpoch)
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
        "\(ErrorWord.tooBig) the session's data are larger than the \(context.configuration.dataBytesMax) bytes "
          + "that are allowed")
    } catch .keyMissing {
      return .error(
        "ERR the session's data are encrypted by a key that sessions.encryptionKeyFiles does not name"
      )
    } catch {
      return .error("ERR the session's data in Redis are damaged; destroy the session")
    }
  }

  /// The last field is there only where it says something: that a binding which reports does not
  /// fit.
  private func fields(
    data: RESPValue, version: RESPValue, user: RESPValue, ttl: RESPValue,
    _ more: [SessionReply.Field] = [], isMismatch: Bool = false
  ) -> SessionReply {
    let isFollowed = followed.hops > 0
    return .fields(
      [
        .init("data", data), .init("version", version), .init("user", user), .init("ttl", ttl),
        .init("id", isFollowed ? .bulk(followed.id.text) : .null),
      ] + more + (isMismatch ? [.init("mismatch", .integer(1))] : []))
  }

  private mutating func note(isEnforced: Bool) {
    notes.append(
      .bindingMismatch(
        handle: followed.handle, address: address?.text,
        isEnforced: isEnforced))
  }
}
