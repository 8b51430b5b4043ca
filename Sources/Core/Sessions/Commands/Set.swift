// SPDX-License-Identifier: Apache-2.0
import Cryptography
import RESP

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

  /// A client's retry gets the same nonce, and so the first attempt's result instead of `LOCKLOST`.
  /// The id is a secret, which keeps the nonce from revealing anything about encrypted data.
  static func nonce(from token: [UInt8], of id: SessionID, data: [UInt8]) -> [UInt8] {
    Digest.sha256(id.text + token + data).prefix(nonceLength).map { letters[Int($0 & 63)] }
  }

  private static let letters = Array(
    "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_,".utf8)

  enum Stage {
    case comparing(PlainRead)
    /// The short script is running. `awaitsEpochs` holds until the preceding read confirms the
    /// epochs.
    case writing(SessionHint, SessionHint.Content, awaitsEpochs: Bool)
    case script
  }

  var flow: Flow<Self>
  var followed: SessionTarget
  let nonce: [UInt8]
  var data: StoredData
  /// Cached, because computing it reads all of the data.
  var digest: UInt64
  var required: RequiredVersion?
  /// The token of the lock that must be held, ``SessionScript/unlocked``, or empty.
  var token: [UInt8]
  let parallel: Parallel
  /// When the wait for another request's lock ends. Nil until it has begun.
  var lockWaitEndMilliseconds: Int64?
  /// With the option `UNLOCK`, the client's lock and the id under which it holds that.
  let unlocked: (id: SessionID, token: [UInt8])?
  /// The script has answered a retry, and so says nothing about the lock.
  var hasRepeatedResult = false
  let slides: Bool
  var merge: SessionMerge?
  var stage = Stage.script
  private(set) var known: SessionHint?
  private var beganMilliseconds: Int64 = 0
  var hint: SessionHint?
  /// A version that the session had before this write. Nil if unknown.
  var baseVersion: Int64?
  /// An earlier attempt may have run. The script then writes only if its history rules that out.
  var mayHaveWritten = false
  /// The short script's result, while the full script checks that the session was not revoked.
  var writtenVersion: Int64?
  /// The current call does not check the history, so it must be rebuilt instead of retried.
  var isOutdated = false
  /// The ``VersionReads/changeCount`` when ``version`` was last checked.
  var checkedChangeCount: Int?

  init(
    _ target: SessionTarget, _ context: SessionContext, nonce: [UInt8], _ data: StoredData,
    version: RequiredVersion?, token: [UInt8], unlocks: Bool, slides: Bool,
    merge: SessionMerge? = nil, parallel: Parallel = Parallel()
  ) {
    followed = target
    flow = Flow(context, canRestart: false)
    self.nonce = nonce
    self.data = data
    digest = data.digest
    required = version
    self.token = token
    unlocked = unlocks ? (target.id, token) : nil
    self.slides = slides
    self.merge = merge
    self.parallel = parallel
    if token.isEmpty { self.token = tokenWithoutLock }
  }

  /// Data that is not merged cannot be examined, so a client names its route only with a change.
  var isChange: Bool { merge?.isChange ?? (parallel.route != nil) }

  /// A lock's holder overwrites concurrent changes, so a change must not be written meanwhile.
  var tokenWithoutLock: [UInt8] {
    parallel.waitMilliseconds != nil && merge?.isChange != false ? SessionScript.unlocked : []
  }

  func outcome(of reply: SessionReply) -> SaveOutcome {
    var end: TurnRequest?
    if let turn = parallel.turn, case .value(let version) = reply {
      let saved = isChange ? version.integerValue : nil
      end = TurnRequest(ending: turn, of: followed, savedVersion: saved, keys)
    }
    return SaveOutcome(writingRoute: isChange ? parallel.route : nil, turnEnd: end)
  }

  /// Returns nil unless the save was finally refused because of another request.
  func incident(in reply: SessionReply) -> SessionIncident? {
    let kind: SessionIncident.Kind =
      reply == .stillLocked() ? .lock : reply == .idReplaced ? .newID : .conflict
    guard reply.errorWord == .lockBusy, kind != .lock || !parallel.waitsLater else { return nil }
    var incident = SessionIncident(kind, of: storedUser)
    incident.route = parallel.label.map(SessionIncident.label)
    // A key's name can hold a secret, as in OAuth libraries, and reports include the journal.
    if kind == .conflict {
      incident.cause = "another request has changed the same key"
    } else {
      incident.explain(reply)
    }
    return incident
  }

  private var storedUser: [UInt8] {
    flow.epochs.user.flatMap { $0.isEmpty ? nil : $0 } ?? followed.namespace.stored(user: [])
  }
  var version: Int64? { required?.number }
  var target: SessionTarget? { followed }
  var learned: SessionHint? { if case .script = stage { hint ?? flow.epochs.hint } else { hint } }

  /// The lock table must repeat the release unless the script is known to have freed the lock that
  /// the client named.
  var lockRelease: LockRelease? {
    guard let unlocked else { return nil }
    let unlock = [bytes(SessionCommand.of(.unlock).name), unlocked.id.text, unlocked.token]
    return LockRelease(
      arguments: SessionRequest.wrap(unlock, in: followed.namespace),
      isExecuted: followed.hops == 0 && !hasRepeatedResult)
  }

  var lockWait: BlockedSave.Wait? {
    lockWaitEndMilliseconds.map { end in
      BlockedSave.Wait(
        name: LockName(keys.lock(followed.stored)), user: Namespace.split(user: storedUser).user,
        route: parallel.label.map(SessionIncident.label), endMilliseconds: end)
    }
  }

  var needsVersionCheck: Bool {
    version != nil && flow.outcome == nil && checkedChangeCount != context.reads?.changeCount
  }

  mutating func expect(_ hints: SessionHints) {
    known = hints[followed.stored]
    flow.epochs = Epochs(user: known?.user, global: hints.globalEpoch)
  }

  mutating func start(isFenced: Bool, nowMilliseconds now: Int64) -> SessionStep {
    if let key = parallel.overlap { return .reply(.overlap(name: key)) }
    beganMilliseconds = now
    baseVersion = version ?? known?.content?.version
    checkedChangeCount = context.reads?.changeCount
    if parallel.isDryRun || required?.mayBeDiscarded(at: now) == true { return runScript(now) }
    guard context.pendingEpochs.isEmpty else { return runScript(now) }
    let global = flow.epochs.global
    guard followed.hops == 0, let known, let content = known.content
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
}
