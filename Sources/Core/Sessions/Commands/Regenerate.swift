// SPDX-License-Identifier: Apache-2.0
import RESP

/// `SESSION.REGENERATE`. Reads the session and writes a copy under the new id. The commit then
/// retires the old id atomically, provided that the session has not changed.
///
/// After a conflict, the next attempt freezes the session, so that writes cannot starve a login.
struct SessionRegenerate: Procedure {
  /// The command's arguments and all of its random values.
  struct Request {
    let options: LoginOptions
    let condition: WriteCondition
    /// Nil keeps the current data.
    let data: StoredData?
    let graceMilliseconds: Int64
    let sealNonce: [UInt8]
    let nonce: [UInt8]
    /// Used if the user has no epoch yet.
    let epoch: [UInt8]
    let loginNonce: [UInt8]?
  }

  /// How far the command has come. A restart after a failover continues from here.
  enum Phase {
    /// Reading the session and writing its copy. A conflict returns to this phase.
    case copying
    /// This host has a pending revocation of the old id, so only an earlier run can have won.
    case revoked
    /// A concurrent regeneration won, and its id is the reply.
    case following
    /// The commit for the current copy may have run.
    case committing
    /// The old id is retired.
    case committed
    /// The new id is in its user's index too.
    case indexed

    var hasWon: Bool { self == .committed || self == .indexed }
    var mayHaveCommitted: Bool { self == .committing || hasWon }
  }

  private static let triesMax = 32

  var flow: Flow<Self>
  var followed: SessionTarget
  var new: SessionTarget
  let request: Request
  private(set) var given: GivenID?
  private var required: RequiredVersion?
  var phase = Phase.copying
  private var tries = 0
  /// The most recent copy, which must be deleted unless it is committed.
  private var copy: SessionCopy?
  /// The user in whose index the new id was reserved before there was a copy.
  var reservedUser: [UInt8]?
  private var cachedEpoch: [UInt8]?
  /// The state of the copy. Nil if an earlier attempt or run may have written it.
  private var content: SessionHint.Content?
  private(set) var pendingRevocations: [PendingRevocation] = []

  init(
    _ target: SessionTarget, _ context: SessionContext, new: SessionTarget, _ request: Request,
    given: GivenID?, version: RequiredVersion?
  ) {
    required = version
    self.given = given
    flow = Flow(context)
    followed = target
    self.new = new
    self.request = request
  }

  /// Nil once the old id may be retired, because the client must then get the new one.
  var target: SessionTarget? { phase.mayHaveCommitted ? nil : followed }
  var isLogin: Bool { request.loginNonce != nil }

  var learned: SessionHint? {
    guard phase.hasWon, let copy, let user = copy.user else { return flow.epochs.hint }
    return loginHint(
      new.stored, user: user, content, globalEpoch: copy.globalEpoch,
      ttlMilliseconds: copy.expiryMilliseconds - copy.nowMilliseconds)
  }

  func incident(in reply: SessionReply) -> SessionIncident? {
    SessionIncident(.evicted, of: request.options.user, endedIn: reply)
  }

  mutating func expect(_ hints: SessionHints) {
    let known = hints[followed.stored]
    flow.epochs = Epochs(user: known?.user, global: hints.globalEpoch)
    flow.prunedUntilMilliseconds = hints.prunedUntilMilliseconds(of: request.options.user)
    cachedEpoch = known?.content?.epoch
  }

  var remainder: (any SessionWork)? {
    guard phase != .indexed else { return nil }
    guard let copy else {
      return reservedUser.map { ReservationCleanup(flow: Flow(context), new: new.stored, user: $0) }
    }
    // The copy of an anonymous session can expire by itself, unless the client knows its id.
    guard copy.user != nil || given != nil && !phase.hasWon else { return nil }
    return RegenerationCleanup(
      flow: Flow(context), former: followed.stored, new: new.stored, nonce: request.nonce,
      addition: addition(of: copy)?.replacing, hasWon: phase.hasWon, given: given)
  }

  /// The pending revocation may come from an earlier run of this command, which Redis can tell.
  mutating func continuesIfRevoked() -> Bool {
    guard given != nil, copy == nil else { return false }
    phase = .revoked
    return true
  }

  mutating func begin() -> SessionStep {
    switch phase {
    case .copying, .revoked: break
    case .following: return readSuccessor()
    case .committing, .committed, .indexed:
      // A new master may have the commit but not the copy.
      if let copy { return prepare(copy) }
      phase = .copying
    }
    return readSession()
  }

  private mutating func readSession() -> SessionStep {
    guard tries < Self.triesMax else { return giveUp(.contended) }
    let names = [keys.session(followed.stored), keys.lock(followed.stored)]
    let (condition, freezes) = (request.condition, tries > 0)
    let arguments: [[UInt8]] = [
      request.options.address?.hexadecimal ?? [], required?.argument ?? [], condition.token,
      flag(freezes),
    ]
    let call: @Sendable (Epochs) -> RedisCall = {
      RedisCall(
        RegenerationScript.read, names, $0.arguments + arguments, freezes ? .background : .read)
    }
    // A login prepares its user's keys in the same round trip.
    let user = request.options.user
    let early =
      user.isEmpty || phase == .revoked
      ? [] : preparing(user, isNew: true, lifeMilliseconds: expectedLifeMilliseconds)
    return runWithCachedEpochs(ofUser: cachedEpoch, call, along: early) { work, result in
      let (answer, replies) = result
      guard work.given != nil, answer.word == .none || answer.word == .moved else {
        return work.read(answer, prepared: replies)
      }
      return work.unlessRepeated { $0.read(answer, prepared: replies) }
    }
  }

  private mutating func read(_ answer: ScriptAnswer, prepared: [RESPValue]) -> SessionStep {
    if phase == .revoked { return giveUp(.reply(.noSession)) }
    switch answer.word {
    case .ok:
      guard let copy = SessionCopy(answer, request) else { return .unexpected }
      var data: [UInt8]? { answer[2].dictionary?["data"]?.bulk }
      guard required?.isReused(by: data, at: flow.nowMilliseconds) == true else {
        guard !prepared.isEmpty else { return prepare(copy) }
        let isLonger = copy.lifeMilliseconds > expectedLifeMilliseconds
        let extensions = isLonger ? preparing(copy) : []
        return write(copy, prepared: prepared, along: extensions)
      }
      // The next attempt raises the session's version and reports the conflict.
      required?.isRejected = true
      tries += 1
      return begin()
    case .none: return giveUp(.reply(.noSession))
    case .moved:
      guard followed.follow(answer) else {
        return giveUp(followed.limitError ?? .reply(.noSession))
      }
      required?.addRead(of: followed.stored)
      // A login applies to the successor and retires its id immediately. So do new data, a write
      // condition and a given id.
      guard request.options.user.isEmpty, request.data == nil, request.condition.isEmpty,
        given == nil
      else { return begin() }
      phase = .following
      return discardCopy { $0.readSuccessor() }
    case .mismatch: return giveUp(.reply(.bindingMismatch(hasAddress: true)))
    case .conflict: return giveUp(.reply(.conflict(answer.integer(0) ?? 0)))
    case .lockLost: return giveUp(.reply(.lockLost))
    case .limit, .taken, .more, .epoch, .wait: return .unexpected
    }
  }

  private mutating func prepare(_ copy: SessionCopy) -> SessionStep {
    let calls = preparing(copy)
    return send(calls) { $0.write(copy, prepared: $1) }
  }

  /// A session keeps its epoch unless its user changes, so that a new id cannot undo a logout.
  ///
  /// - Parameter extensions: Calls that extend what was prepared for too short a lifetime.
  private mutating func write(
    _ copy: SessionCopy, prepared: [RESPValue], along extensions: [RedisCall] = []
  ) -> SessionStep {
    guard let user = copy.user, user != copy.formerUser else { return write(copy, extensions) }
    return useEpoch(prepared[0], of: user) { $0.write(copy.with(epoch: $1), extensions) }
  }

  private mutating func write(_ copy: SessionCopy, _ extensions: [RedisCall]) -> SessionStep {
    self.copy = copy
    let claim = given?.nextClaim()
    let call = copy.writing(new.stored, keys, mayBeKnown: phase.mayHaveCommitted, claim: claim)
    return run(call, behind: extensions) { $0.wrote(copy, $1) }
  }

  private mutating func wrote(_ copy: SessionCopy, _ answer: ScriptAnswer) -> SessionStep {
    given?.stamp = answer.bytes(0) ?? []
    if answer.word == .taken {
      (self.copy, phase) = (nil, .copying)
      return refuseTakenID(new.stored, reservedFor: reservedUser.take())
    }
    guard answer.word == .ok else {
      tries += 1
      return begin()
    }
    content =
      phase.mayHaveCommitted
      ? nil
      : freshContent(
        copy.data, version: copy.version, idleMilliseconds: copy.idleMilliseconds, epoch: copy.epoch
      )
    guard keys.isCluster, !phase.mayHaveCommitted, copy.user == copy.formerUser else {
      return admit(copy)
    }
    // With an outdated global epoch, the session could escape the scan of `SESSION.LOGOUTALL *` by
    // moving behind its cursor. A change of user is a new login, which that logout need not revoke.
    return verifyGlobalEpoch { work, isCurrent in
      if isCurrent { return work.admit(copy) }
      work.tries += 1
      return work.begin()
    }
  }

  /// A `REJECT` limit is checked before the old id is retired.
  private mutating func admit(_ copy: SessionCopy) -> SessionStep {
    guard request.options.isRejecting, !phase.mayHaveCommitted, let addition = addition(of: copy)
    else {
      return afterReplication { $0.commit(copy) }
    }
    return addToIndex(addition) { work, isAdmitted in
      guard isAdmitted else { return work.giveUp(.reply(LoginOptions.limitReached)) }
      return work.afterReplication { $0.commit(copy) }
    }
  }

  private mutating func commit(_ copy: SessionCopy) -> SessionStep {
    let sealed = Seal.seal(new.id, under: followed.id, nonce: request.sealNonce)
    // A new master that lacks the commit may still have an earlier attempt's copy, so an empty
    // stamp forces another attempt. In a cluster, the commit has waited for the copy's replication.
    let mayHaveEarlierCopy = phase.mayHaveCommitted && tries > 0 && !keys.isCluster
    let stamp = mayHaveEarlierCopy ? [] : copy.stamp
    if !phase.hasWon { phase = .committing }
    let call = RedisCall(
      RegenerationScript.commit, [keys.session(followed.stored), keys.lock(followed.stored)],
      [
        request.nonce, stamp, bytes(copy.lockEndsMilliseconds), sealed,
        bytes(copy.graceMilliseconds), context.tombstone, keys.legacyLock(new.stored),
        copy.keptUser == nil ? [] : new.member,
        context.events.session(followed.member, .regenerated),
      ])
    return run(call) { work, answer in
      guard answer.word == .ok else {
        work.phase = .copying
        work.tries += 1
        return work.begin()
      }
      if !work.phase.hasWon { work.phase = .committed }
      return work.rename(for: copy.keptUser) { $0.updateIndexes(copy) }
    }
  }

  /// Continues with `next` unless an earlier run of this command retired the old id. That run may
  /// have been interrupted, so the steps after its commit are repeated.
  private mutating func unlessRepeated(then next: @escaping Next) -> SessionStep {
    let fields = ["nonce", "next", "grace"].map { bytes($0) }
    return send([.command("HMGET", [keys.session(followed.stored)] + fields)]) {
      work, replies in
      guard let found = replies[0].elements, found.count == 3, let nonce = found[0].bulk else {
        return next(&work)
      }
      guard nonce == work.request.nonce else {
        // During a grace period, the earlier run may have committed against the successor.
        guard found[2].clampedInteger ?? 0 == 0 else { return next(&work) }
        return work.removeAbandonedCopy(work.new.stored, madeBy: work.request.nonce, then: next)
      }
      // The copy is the live session now, and must not be cleaned up.
      (work.copy, work.content) = (nil, nil)
      let names = [work.keys.session(work.new.stored), work.keys.lock(work.new.stored)]
      return work.runWithEpochs {
        RedisCall(RegenerationScript.read, names, $0.arguments + [[], [], [], flag(false)], .read)
      } then: { work, answer in
        if answer.word == .none { return .reply(.noSession) }
        work.phase = .committed
        work.copy = SessionCopy(answer, work.request)
        work.copy?.graceMilliseconds = found[2].clampedInteger ?? 0
        guard let copy = work.copy else { return work.finish() }
        return work.rename(for: found[1] == .null ? nil : copy.user) { $0.updateIndexes(copy) }
      }
    }
  }

  // MARK: Losing to another command

  private mutating func giveUp(_ step: SessionStep) -> SessionStep {
    if case .reply(let reply) = step { flow.outcome = reply }
    return discardCopy { _ in step }
  }

  private mutating func discardCopy(then next: @escaping Next) -> SessionStep {
    let (copy, reserved) = (copy.take(), reservedUser.take())
    guard copy != nil || reserved != nil else { return next(&self) }
    return removeCopy(new.stored, of: copy?.user ?? reserved, given: given, then: next)
  }

  /// The successor may have been revoked or regenerated in turn.
  private mutating func readSuccessor() -> SessionStep {
    let (context, stored, address) = (context, followed.stored, request.options.address)
    return runWithEpochs {
      context.reading(.ttl, of: stored, $0, from: address, isSliding: false)
    } then: {
      $0.foundSuccessor($1)
    }
  }

  private mutating func foundSuccessor(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .mismatch where request.options.address != nil:
      return .reply(.bindingMismatch(hasAddress: true))
    case .ok, .mismatch:
      new = followed
      // The winner may have been interrupted before it indexed the new id.
      guard let previous = followed.previous, let user = flow.epochs.user else { return finish() }
      return send([context.renaming(previous, to: new.stored, of: user)]) { work, _ in work.finish()
      }
    case .moved:
      return followed.follow(answer) ? readSuccessor() : followed.limitError ?? .reply(.noSession)
    case .none: return .reply(.noSession)
    case .conflict, .lockLost, .limit, .taken, .more, .epoch, .wait: return .unexpected
    }
  }

  /// Once the old id is retired, the client must get the new one, even if it is not indexed.
  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    guard phase.hasWon else { return flow.outcome.map { .reply($0) } }
    return word == .noMaster ? answer(isConfirmed: false) : finish()
  }

  mutating func finish() -> SessionStep { confirm { $0.answer(isConfirmed: $1) } }

  var logouts: [PendingRevocation] { retirement + flow.revoked.revocations(context) }

  /// The revocation of the old id, if this command has retired it.
  private var retirement: [PendingRevocation] {
    guard phase.hasWon else { return [] }
    return [
      PendingRevocation(
        members: [followed.member], delayMilliseconds: copy?.graceMilliseconds ?? 0,
        hasPlainIDs: context.storesPlainIDs)
    ]
  }

  private mutating func answer(isConfirmed: Bool) -> SessionStep {
    if !isConfirmed { pendingRevocations = retirement }
    return .reply(
      .fields([
        .init("id", .bulk(new.id.text)), .init("won", .integer(phase.hasWon ? 1 : 0)),
        .init("state", Confirmation.value(isConfirmed)), .init("handle", .text(new.handle)),
        .init("evicted", .array(flow.revoked.handles)),
      ]))
  }
}
