// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func set(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    let target = target(&reader)
    let data = reader.next()
    if let tooBig = tooBig(data) { throw tooBig }
    var condition = WriteCondition()
    var keepsTTL = false
    var base: [UInt8]?
    while let option = try reader.option() {
      if option == "KEEPTTL" {
        keepsTTL = true
      } else if option == "MERGE" {
        base = try reader.value(of: option)
      } else if try !condition.read(option, &reader) {
        throw reader.unknown("VERSION, TOKEN, KEEPTTL, MERGE")
      }
    }
    guard base == nil || condition.version != nil else {
      throw reader.failure("MERGE requires VERSION")
    }
    guard let target else { return ImmediateReply(reply: .noSession) }
    let stored = reader.stored(data, of: target.stored, configuration)
    return SessionSet(
      target, self, nonce: SessionSet.nonce(&random), stored,
      version: condition.requiredVersion(of: target, self, reader), token: condition.token,
      slides: !keepsTTL,
      merge: base.map { SessionMerge(base: $0, data: data, stored: stored) })
  }
}

extension SessionReply {
  /// The session no longer has the expected version.
  static func conflict(_ version: Int64) -> SessionReply {
    .error(
      "\(ErrorWord.conflict) \(version) is the current version; read the session and try again")
  }

  fileprivate static func tooManyMembers(_ version: Int64) -> SessionReply {
    .error(
      "\(ErrorWord.conflict) \(version) is the current version, and MERGE supports at most "
        + "\(JSONMembers.countMax) top-level members; read the session and try again")
  }

  static let lockLost = SessionReply.error(
    "\(ErrorWord.lockLost) the lock is no longer held; nothing was written")

  fileprivate static let writeUncertain = SessionReply.error(
    "\(ErrorWord.uncertain) the write may have been executed; read the session before retrying")
}

/// `SESSION.SET`. During a grace period, it applies to the session's successor.
///
/// The session is usually cached here. Unchanged data is then only compared, and new data is
/// written by the short script ``SessionScript/write``. ``SessionScript/set`` handles every other
/// case.
struct SessionSet: Procedure {
  /// Short, because a session stores the nonces of its last writes.
  static let nonceLength = 8

  /// No character of it is special in a Lua pattern.
  static func nonce(_ random: inout some RandomNumberGenerator) -> [UInt8] {
    let bits = UInt64.random(in: 0...UInt64.max, using: &random)
    return (0..<nonceLength).map { letters[Int(bits >> (6 * $0) & 63)] }
  }

  private static let letters = Array(
    "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_,".utf8)

  private enum Stage {
    case comparing(PlainRead)
    /// The short script is running. `awaitsEpochs` holds until the preceding read confirms the
    /// epochs.
    case writing(SessionHint, SessionHint.Content, awaitsEpochs: Bool)
    case script
  }

  var flow: Flow<Self>
  private var followed: SessionTarget
  private let nonce: [UInt8]
  private var data: StoredData
  /// Cached, because computing it reads all of the data.
  private var digest: UInt64
  private var required: RequiredVersion?
  /// The token of the lock that must be held, or empty.
  private let token: [UInt8]
  private let slides: Bool
  private var merge: SessionMerge?
  private var stage = Stage.script
  private var known: SessionHint?
  private var beganMilliseconds: Int64 = 0
  private var hint: SessionHint?
  /// A version that the session had before this write. Nil if unknown.
  private var baseVersion: Int64?
  /// An earlier attempt may have run. The script then writes only if its history rules that out.
  private var mayHaveWritten = false
  /// The short script's result, while the full script checks that the session was not revoked.
  private var writtenVersion: Int64?
  /// The current call does not check the history, so it must be rebuilt instead of retried.
  private(set) var isOutdated = false
  /// The ``VersionReads/changeCount`` when ``version`` was last checked.
  private var checkedChangeCount: Int?

  init(
    _ target: SessionTarget, _ context: SessionContext, nonce: [UInt8], _ data: StoredData,
    version: RequiredVersion?, token: [UInt8], slides: Bool, merge: SessionMerge? = nil
  ) {
    followed = target
    flow = Flow(context, canRestart: false)
    self.nonce = nonce
    self.data = data
    digest = data.digest
    required = version
    self.token = token
    self.slides = slides
    self.merge = merge
  }

  private var version: Int64? { required?.number }
  var target: SessionTarget? { followed }
  var learned: SessionHint? { if case .script = stage { hint ?? flow.epochs.hint } else { hint } }

  var needsVersionCheck: Bool {
    version != nil && flow.outcome == nil && checkedChangeCount != context.reads?.changeCount
  }

  mutating func expect(_ hints: SessionHints) {
    known = hints[followed.stored]
    flow.epochs = Epochs(user: known?.user, global: hints.globalEpoch)
  }

  mutating func start(isFenced: Bool, nowMilliseconds now: Int64) -> SessionStep {
    beganMilliseconds = now
    baseVersion = version ?? known?.content?.version
    checkedChangeCount = context.reads?.changeCount
    if required?.mayBeDiscarded(at: now) == true { return runScript(now) }
    guard context.pendingEpochs.isEmpty else { return runScript(now) }
    let global = flow.epochs.global
    guard followed.hops == 0, let known, let content = known.content, global.layout == .braces
    else { return runScript(now) }
    if content.digest == digest, token.isEmpty {
      let read = PlainRead(
        slides: slides, slidingPercent: context.configuration.slidingPercent,
        known: known, globalEpoch: global, nowMilliseconds: now)
      stage = .comparing(read)
      var call = read.query.call(followed.stored, keys)
      call.acknowledgesWrite = true
      return .call(call)
    }
    guard content.digest != digest, version ?? content.version == content.version,
      content.version < WriteCondition.versionMax, !slides || now < content.slidesMilliseconds,
      // The short script cannot remove the compression marker.
      !content.isCompressed || data.expandedBytes != nil
    else { return runScript(now) }
    let awaitsEpochs = known.user != nil || !global.isFresh(at: now)
    stage = .writing(known, content, awaitsEpochs: awaitsEpochs)
    guard awaitsEpochs else { return .call(writing(content)) }
    let epochs = flow.epochs.call(keys, withGlobal: !global.isFresh(at: now))
    return .call(RedisCall(together: [epochs, writing(content)]))
  }

  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) {
    switch stage {
    case .comparing(var read):
      read.receiveLead(reply)
      stage = .comparing(read)
    case .writing(let known, let content, awaitsEpochs: true):
      let isFresh = flow.epochs.global.isFresh(at: beganMilliseconds)
      guard let value = RESPValue(reply: reply),
        flow.epochs.receive(value, withGlobal: !isFresh, sentMilliseconds: beganMilliseconds),
        flow.epochs.ofUser == content.epoch, flow.epochs.global.value == known.globalEpoch.value
      else { return }
      stage = .writing(known, content, awaitsEpochs: false)
    case .writing: break
    case .script: handle(lead: reply)
    }
  }

  /// After an error, the full script reports the real cause, unless the write was executed.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    isOutdated = false
    if case .script = stage { return handle(error: word) }
    if case .writing = stage, word == .uncertain { mayHaveWritten = true }
    return word?.wasExecuted == .yes ? nil : startOver(beganMilliseconds)
  }

  mutating func writeReplyWasLost() {
    guard !mayHaveWritten, flow.outcome == nil else { return }
    (mayHaveWritten, isOutdated) = (true, true)
  }

  /// The new master may lack the short script's write.
  mutating func masterChanged() { writtenVersion = nil }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    if let outcome = flow.outcome { return .reply(outcome) }
    return mayHaveWritten && word?.wasExecuted ?? .no == .no ? .reply(.writeUncertain) : nil
  }

  mutating func missedLead() -> SessionStep? {
    switch stage {
    case .comparing: return startOver(beganMilliseconds)
    case .writing(let known, let content, _):
      // The reply is still needed: it tells whether the short script has written.
      flow.epochs.forget()
      stage = .writing(known, content, awaitsEpochs: true)
      return nil
    case .script: return nil
    }
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds now: Int64) -> SessionStep {
    if isOutdated || needsVersionCheck && answer == .null { return startOver(now) }
    switch stage {
    case .comparing(var read):
      guard case .live(let record, let ttl) = read.receive(answer, nowMilliseconds: now),
        record.data == data,
        version ?? record.version == record.version
      else {
        flow.epochs = read.epochs
        return runScript(now)
      }
      hint = read.hint(
        followed.stored, record, ttlMilliseconds: ttl, nowMilliseconds: now, known: known,
        flow.epochs.global)
      return .reply(.value(.integer(record.version)))
    case .writing(var known, var content, let awaitsEpochs):
      guard let written = Self.version(in: answer, cached: content.version) else {
        // The cached version was stale.
        baseVersion = version
        return runScript(now)
      }
      guard !awaitsEpochs else {
        (mayHaveWritten, writtenVersion, baseVersion) = (true, written, written - 1)
        return runScript(now)
      }
      content.version = written
      content.digest = digest
      content.isCompressed = data.expandedBytes != nil
      known.content = content
      known.globalEpoch = flow.epochs.global
      hint = known
      return .reply(.value(.integer(content.version)))
    case .script: return handle(answer, nowMilliseconds: now)
    }
  }

  // MARK: With the short script

  private func writing(_ content: SessionHint.Content) -> RedisCall {
    let next = content.version + 1
    var names = [keys.session(followed.stored)]
    var arguments = [
      Self.text(of: content.version, isCompressed: content.isCompressed),
      Self.nonceFields[Int(next & 7)], nonce + bytes(":\(next)"), data.bytes,
      version == nil ? state(of: content) : [],
    ]
    if !token.isEmpty {
      names.append(keys.lock(followed.stored))
      arguments.append(token)
    }
    if let size = data.expandedBytes { arguments.append(bytes(size)) }
    return RedisCall(SessionScript.write, names, arguments)
  }

  private static let nonceFields = (0..<8).map { bytes("w\($0)") }

  /// What must be unchanged for the short script to replace a later version than the cached one.
  private func state(of content: SessionHint.Content) -> [UInt8] {
    var state: [UInt8] = []
    state.reserveCapacity(64)
    state += String(content.idleMilliseconds).utf8
    state.append(UInt8(ascii: " "))
    state += content.epoch ?? []
    state.append(UInt8(ascii: " "))
    state += known?.globalEpoch.value ?? []
    return state
  }

  /// The version that the short script has left, or nil if it has refused.
  private static func version(in answer: RESPValue, cached: Int64) -> Int64? {
    if answer == .integer(1) { return cached + 1 }
    guard case .bulk = answer, let version = answer.integerValue else { return nil }
    return version > cached && version <= WriteCondition.versionMax ? version : nil
  }

  // MARK: With the full script

  /// Reads the epochs again first, because they may have come from another master.
  private mutating func startOver(_ now: Int64) -> SessionStep {
    isOutdated = false
    flow.epochs.forget()
    return runScript(now)
  }

  private mutating func runScript(_ now: Int64) -> SessionStep {
    stage = .script
    return begin(nowMilliseconds: now)
  }

  mutating func begin() -> SessionStep {
    guard baseVersion == nil else { return checkVersion() }
    return readLayoutIfNeeded { work in
      let (key, field) = (work.keys.session(work.followed.stored), bytes("version"))
      let call: RedisCall =
        work.flow.epochs.global.layout == .braces
        ? .command("HGET", [key, field]) : .command("HGET", movable: [key], [field])
      // Zero is a safe lower bound: it only makes a retry more likely to be uncertain.
      return work.send([call.optional]) { work, replies in
        work.baseVersion = replies[0].clampedInteger ?? 0
        return work.write(heldUntil: nil)
      }
    }
  }

  /// After a failover, the write may succeed only if the session still has the data that was read.
  private mutating func checkVersion() -> SessionStep {
    checkedChangeCount = context.reads?.changeCount
    required?.isRejected = false
    let now = flow.nowMilliseconds
    guard let required, required.mayBeDiscarded(at: now) else { return write(heldUntil: nil) }
    return readCurrent { work, answer in
      let hasNumber = answer.word == .ok && answer.integer(0) == required.number
      work.required?.isRejected = !hasNumber || required.isReused(by: answer.bytes(1), at: now)
      return work.write(heldUntil: nil)
    }
  }

  private mutating func readCurrent(then next: @escaping Then<ScriptAnswer>) -> SessionStep {
    let key = keys.session(followed.stored)
    return runWithEpochs(
      { RedisCall(SessionScript.current, [key], $0.arguments, .read) }, then: next)
  }

  private mutating func write(heldUntil: [UInt8]?) -> SessionStep {
    let names = [keys.session(followed.stored), keys.lock(followed.stored)]
    var arguments = [
      nonce, data.bytes, data.expandedBytes.map { bytes($0) } ?? [],
      required?.argument ?? [], token, flag(!slides), context.slidingPercent,
      mayHaveWritten ? bytes(baseVersion ?? 0) : [],
    ]
    if let heldUntil { arguments.append(heldUntil) }
    return runWithEpochs { [arguments] in
      RedisCall(SessionScript.set, names, $0.arguments + arguments)
    } then: {
      $0.scriptAnswered($1, hasCheckedFormerLock: heldUntil != nil)
    }
  }

  private mutating func scriptAnswered(_ answer: ScriptAnswer, hasCheckedFormerLock: Bool)
    -> SessionStep
  {
    switch answer.word {
    case .ok:
      learn(answer)
      return reply(.value(answer[0]), after: activating(followed.stored, after: answer))
    case .none: return .reply(.noSession)
    case .moved:
      // The tombstone's history has ruled out an earlier write, and it has no version.
      (mayHaveWritten, writtenVersion, baseVersion) = (false, nil, version)
      guard followed.follow(answer) else { return followed.limitError ?? .reply(.noSession) }
      required?.addRead(of: followed.stored)
      return begin()
    case .more: return .reply(writtenVersion.map { .value(.integer($0)) } ?? .writeUncertain)
    case .conflict:
      guard let merge, !merge.isExhausted else { return .reply(.conflict(answer.integer(0) ?? 0)) }
      // The script has ruled out that an earlier attempt was written.
      (mayHaveWritten, writtenVersion) = (false, nil)
      guard let backoff = merge.backoffMilliseconds(nonce: nonce) else { return readForMerge() }
      return pause(milliseconds: backoff) { $0.readForMerge() }
    case .lockLost where hasCheckedFormerLock: return .reply(.lockLost)
    case .lockLost:
      return checkFormerLock(answer, token: token) { work, expiry in
        expiry == nil ? .reply(.lockLost) : work.write(heldUntil: expiry)
      }
    case .mismatch, .limit, .taken, .epoch, .wait: return .unexpected
    }
  }

  private mutating func readForMerge() -> SessionStep { readCurrent { $0.writeMerged(into: $1) } }

  private mutating func writeMerged(into answer: ScriptAnswer) -> SessionStep {
    if answer.word == .moved {
      return followed.follow(answer) ? readForMerge() : followed.limitError ?? .reply(.noSession)
    }
    guard answer.word == .ok, let current = answer.integer(0) else { return .reply(.noSession) }
    let found = StoredData(
      bytes: answer.bytes(1) ?? [], expandedBytes: answer.integer(2).map { Int($0) })
    let (session, context) = (followed.stored, context)
    switch merge?.apply(to: found, of: session, context) {
    case .write(let merged):
      (data, digest, baseVersion) = (merged, merged.digest, current)
      required = RequiredVersion(current, data: found, context, at: flow.nowMilliseconds)
      return write(heldUntil: nil)
    case .refused(let refusal): return .reply(.error(refusal.text))
    case .tooManyMembers: return .reply(.tooManyMembers(current))
    case .unmergeable, nil: return .reply(.conflict(current))
    }
  }

  /// Caches the result. A retry returns only the version, because the session may have changed
  /// since.
  private mutating func learn(_ answer: ScriptAnswer) {
    guard let version = answer.integer(0), let rest = answer.integer(2),
      let idle = answer.integer(3)
    else { return }
    let user = answer.bytes(1)
    hint = SessionHint(
      stored: followed.stored, user: user,
      content: SessionHint.Content(
        version: version, digest: digest, isCompressed: data.expandedBytes != nil,
        idleMilliseconds: idle, epoch: user == nil ? nil : flow.epochs.ofUser,
        slidesMilliseconds: flow.nowMilliseconds.addingClamped(rest)),
      globalEpoch: flow.epochs.global)
  }

  /// The version in the format of ``SessionScript/write``.
  static func text(of version: Int64, isCompressed: Bool) -> [UInt8] {
    bytes(isCompressed ? "0\(version)" : "\(version)")
  }
}
