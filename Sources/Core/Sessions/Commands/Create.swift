// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  /// Parses `SESSION.CREATE` and `SESSION.IMPORT`.
  func create(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    let isImport = reader.command.kind == .import
    let first = reader.next()
    if !isImport, let tooBig = tooBig(first) { throw tooBig }
    var options = LoginOptions()
    var id: SessionID?
    var replacement: [UInt8]?
    var (isLogin, checksLogouts) = (false, false)
    while let option = try reader.option() {
      switch option {
      case "ID": id = try reader.givenID()
      case "LOGIN" where !isImport: isLogin = true
      case "DATA" where isImport: replacement = try reader.value(of: option)
      case "IFNOTREVOKED": checksLogouts = true
      default:
        guard try options.read(option, &reader, configuration) else {
          throw reader.unknown(
            LoginOptions.names
              + (isImport ? ", ID, DATA, IFNOTREVOKED" : ", ID, LOGIN, IFNOTREVOKED"))
        }
      }
    }
    try options.validate(reader)
    guard !isLogin || !options.user.isEmpty else { throw reader.failure("LOGIN requires USER") }
    guard isImport || !checksLogouts || id != nil else {
      throw reader.failure("IFNOTREVOKED requires ID")
    }
    if let replacement, let tooBig = tooBig(replacement) { throw tooBig }
    let target = target(id ?? SessionID(random: &random), reader)
    // Compressing large data here would stall the worker's other clients.
    let stored = replacement.map {
      reader.stored(
        $0, of: target.stored, configuration, isCompressed: $0.count < Self.largeDataBytesMin)
    }
    let source: SessionCreate.Source =
      isImport
      ? .key(IndexEntry(member: try attachable(first, reader)), replacement: stored)
      : .data(reader.stored(first, of: target.stored, configuration))
    let needsNonce = !options.user.isEmpty || id != nil
    return SessionCreate(
      self, target, source, options, nonce: needsNonce ? nonce(&random) : [], isGiven: id != nil,
      isLogin: isLogin, checksLogouts: checksLogouts)
  }
}

/// `SESSION.CREATE` and `SESSION.IMPORT`. Writes the user's epoch, the session and its index entry,
/// in that order.
///
/// If the daemon is killed during a login, the user can exceed `LIMIT` until the next login, and an
/// unused session can count until it expires. A session created with both `ID` and `REJECT` can be
/// missing from `SESSION.LIST`, but `SESSION.LOGOUTALL` revokes it.
struct SessionCreate: Procedure {
  /// Where the data comes from.
  enum Source {
    case data(StoredData)
    /// A framework's session key, which is deleted. `replacement` is stored instead of its value.
    case key(IndexEntry, replacement: StoredData?)
  }

  /// Redis computes a shorter lifetime itself, because a call may be retried for minutes.
  private static let knownMillisecondsMin: Int64 = 3_600_000

  var flow: Flow<Self>
  private let new: SessionTarget
  private let options: LoginOptions
  private let nonce: [UInt8]
  private let isGiven: Bool
  let isLogin: Bool
  private let imported: IndexEntry?
  private var replacement: StoredData?
  /// The option `IFNOTREVOKED`.
  private let checksLogouts: Bool
  private var data: StoredData?

  func incident(in reply: SessionReply) -> SessionIncident? {
    SessionIncident(.evicted, of: options.user, endedIn: reply)
  }

  private var idleMilliseconds: Int64
  private var lifeMilliseconds: Int64
  private var clock: RedisClock?
  private var isClockNew = false
  /// The epochs that the session has. Nil unless it exists.
  private var madeWith: Epochs?
  /// The call that creates the session is in flight.
  private var isCreating = false
  private(set) var isUndoing = false
  /// The imported key may have been deleted.
  private var mayHaveDeletedKey = false

  init(
    _ context: SessionContext, _ new: SessionTarget, _ source: Source, _ options: LoginOptions,
    nonce: [UInt8], isGiven: Bool, isLogin: Bool, checksLogouts: Bool
  ) {
    flow = Flow(context)
    self.new = new
    self.options = options
    self.nonce = nonce
    self.isGiven = isGiven
    self.isLogin = isLogin
    self.checksLogouts = checksLogouts
    switch source {
    case .data(let stored): (data, imported) = (stored, nil)
    case .key(let entry, let replacement):
      (data, imported) = (nil, entry)
      self.replacement = replacement
    }
    idleMilliseconds = (options.idleSeconds ?? context.configuration.idleSeconds) * 1000
    lifeMilliseconds = (options.absoluteSeconds ?? context.configuration.absoluteSeconds) * 1000
  }

  var learned: SessionHint? {
    var hint = flow.epochs.hint
    if let madeWith, !options.user.isEmpty, let data {
      let content = freshContent(
        data, version: 1, idleMilliseconds: idleMilliseconds, epoch: madeWith.ofUser)
      hint = loginHint(
        new.stored, user: options.user, content, globalEpoch: madeWith.global.value,
        ttlMilliseconds: min(idleMilliseconds, lifeMilliseconds))
    }
    if isClockNew { hint?.clock = clock }
    return hint
  }

  mutating func expect(_ hints: SessionHints) {
    flow.epochs.global = hints.globalEpoch
    flow.prunedUntilMilliseconds = hints.prunedUntilMilliseconds(of: options.user)
    clock = hints.clock
  }

  mutating func begin() -> SessionStep {
    isCreating = false
    guard let data else { return fetch() }
    guard options.user.isEmpty else {
      // A session that `IFNOTREVOKED` refuses must leave no reservation.
      let (early, late) = checksLogouts ? ([], reserving) : (reserving, [])
      return ensureEpoch(
        of: options.user, candidate: nonce, lifeMilliseconds: lifeMilliseconds, isUrgent: false,
        along: early
      ) { work, _ in
        work.unlessRevoked { $0.send(late) { work, _ in work.create(data) } }
      }
    }
    guard checksLogouts else { return createAnonymous(data) ?? create(data, readsEpoch: true) }
    return readEpochsIfNeeded(of: nil) { $0.unlessRevoked { $0.create(data) } }
  }

  /// The client knows a given id even if this command is interrupted, so the id is indexed first.
  /// With `REJECT` it is not, because an existing entry counts as admitted.
  private var reserving: [RedisCall] {
    guard isGiven, !options.user.isEmpty, !options.isRejecting else { return [] }
    return [
      context.reserving(new.stored, of: options.user, lifeMilliseconds: bytes(lifeMilliseconds))
    ]
  }

  /// The data, then other fields and their values.
  private func content(_ data: StoredData) -> [[UInt8]] {
    let size = data.expandedBytes.map { [bytes("size"), bytes($0)] } ?? []
    return [data.bytes] + size + options.fields.flatMap { [bytes($0.name), $0.value] }
  }

  /// The fast path for an anonymous session with a random id. If Redis' clock and the global epoch
  /// are cached, Redis only has to write.
  private mutating func createAnonymous(_ data: StoredData) -> SessionStep? {
    let global = flow.epochs.global
    guard !isGiven, imported == nil, let now = clock?.milliseconds(at: flow.nowMilliseconds),
      global.isFresh(at: flow.nowMilliseconds),
      lifeMilliseconds >= max(idleMilliseconds, Self.knownMillisecondsMin)
    else { return nil }
    let call = RedisCall(
      SessionScript.createAnonymous, [keys.session(new.stored)],
      [bytes(idleMilliseconds), bytes(now), bytes(now + lifeMilliseconds)] + content(data)
        + (global.value.map { [bytes("all"), $0] } ?? []))
    return send([call]) { work, replies in
      guard replies == [.integer(1)] else { return .unexpected }
      return work.finishAnonymous(at: now, until: now + work.idleMilliseconds)
    }
  }

  private mutating func finishAnonymous(at made: Int64, until expiry: Int64) -> SessionStep {
    flow.activation = Activation(
      stored: new.stored, nowMilliseconds: made, expiryMilliseconds: expiry)
    return .reply(result)
  }

  /// An adopted id gets a marker, because a signed cookie cannot be deleted like an imported key.
  private var createdKeys: [[UInt8]] {
    let isAdoption = checksLogouts && imported == nil
    return [keys.session(new.stored)] + (isAdoption ? [keys.adoptionMarker(new.stored)] : [])
  }

  /// - Parameter readsEpoch: The cached global epoch is used while it is read again. If it has
  ///   changed, a second run of the script corrects the session before the reply.
  private mutating func create(_ data: StoredData, readsEpoch: Bool = false) -> SessionStep {
    let (sent, epochs) = (flow.nowMilliseconds, flow.epochs)
    let call = RedisCall(
      SessionScript.create, createdKeys,
      epochs.arguments + [
        bytes(idleMilliseconds), bytes(lifeMilliseconds), isGiven ? nonce : [], options.user,
      ] + content(data), options.user.isEmpty ? .write : .background)
    isCreating = true
    let created: Then<[RESPValue]> = { work, replies in
      work.isCreating = false
      guard let answer = replies.last.flatMap(ScriptAnswer.init) else { return .unexpected }
      guard work.flow.epochs.isSame(as: epochs) else { return work.create(data) }
      if answer.word == .taken {
        let user = work.reserving.isEmpty ? nil : work.options.user
        return work.refuseTakenID(work.new.stored, reservedFor: user)
      }
      guard answer.word == .ok else { return .unexpected }
      work.madeWith = epochs
      // This is a retry, and the session was revoked after the first attempt.
      guard let made = answer.integer(0), let absolute = answer.integer(1) else {
        return work.deleteImportedKey { .reply($0.result) }
      }
      if let now = answer.integer(2) {
        work.clock = RedisClock(
          now, sentMilliseconds: sent, answeredMilliseconds: work.flow.nowMilliseconds)
        work.isClockNew = true
      }
      return work.admit(madeMilliseconds: made, absoluteMilliseconds: absolute)
    }
    guard readsEpoch else { return send([call], then: created) }
    return readEpochsIfNeeded(of: nil, along: [call], then: created)
  }

  /// An imported key is deleted once the session cannot be refused, and before others are evicted.
  private mutating func admit(madeMilliseconds made: Int64, absoluteMilliseconds: Int64)
    -> SessionStep
  {
    let expiry = min(made.addingClamped(idleMilliseconds), absoluteMilliseconds)
    guard !options.user.isEmpty else {
      return deleteImportedKey { $0.finishAnonymous(at: made, until: expiry) }
    }
    let activation = [context.activating(new.stored, at: made, until: expiry)]
    let addition = options.addition(of: new.stored, absoluteMilliseconds, nonce: nonce)
    guard options.isRejecting, !mayHaveDeletedKey else {
      let login = isLogin ? Login(user: options.user, isSuccess: true, nonce: nonce) : nil
      return deleteImportedKey { work in
        work.addToIndex(
          addition.admitted, behind: activation, counting: login, at: made,
          indexed: { $0.flow.outcome = $0.result }, then: { .reply($0.result) })
      }
    }
    return addToIndex(addition, behind: activation) { work, isAdmitted in
      isAdmitted ? work.deleteImportedKey { $0.finish() } : work.discard(LoginOptions.limitReached)
    }
  }

  /// The session exists, so the client gets its id even if the login cannot be counted.
  private mutating func finish() -> SessionStep {
    guard isLogin else { return .reply(result) }
    flow.outcome = result
    return countLogin(Login(user: options.user, isSuccess: true, nonce: nonce)) { work, _ in
      .reply(work.result)
    }
  }

  private mutating func discard(_ refusal: SessionReply) -> SessionStep {
    (madeWith, mayHaveDeletedKey) = (nil, false)
    let dropping = options.user.isEmpty ? [] : context.dropping(new.member, of: options.user)
    let call = RedisCall(SessionScript.discard, createdKeys, [], .background)
    return reply(refusal, after: context.deactivating([new.stored]) + dropping + [call])
  }

  private var result: SessionReply {
    .fields([
      .init("id", .bulk(new.id.text)), .init("version", .integer(1)),
      .init("evicted", .array(flow.revoked.handles)), .init("handle", .text(new.handle)),
    ])
  }

  private var isMade: Bool { madeWith != nil }

  /// Once the imported key is deleted, the client must get the session despite the error.
  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    if let outcome = flow.outcome { return .reply(outcome) }
    if mayHaveDeletedKey { return .reply(result) }
    // A refusal never waits for replicas, so a call that ends as unreplicated has created the
    // session.
    if word == .unreplicated, isMade || isCreating, isLimitedLogin { return discardUnconfirmed() }
    return isMade && word == .noMaster ? .interrupted : nil
  }

  /// Whether the session would count toward `LIMIT` even if its id never reaches the client.
  /// Imported and adopted sessions are excluded, because a browser already has their id.
  private var isLimitedLogin: Bool { options.limit > 0 && imported == nil && !checksLogouts }

  /// The calls are optional, so they do not wait for replicas. The index entry is removed only
  /// after the session.
  private mutating func discardUnconfirmed() -> SessionStep {
    let failure = SessionReply.error(
      "\(ErrorWord.unreplicated) too few replicas confirmed the new session; log in again")
    (flow.outcome, isUndoing) = (failure, true)
    return send(context.discarding(new.stored, of: nil)) { work, replies in
      guard replies != [.null] else { return .reply(failure) }
      let dropping = work.context.dropping(work.new.member, of: work.options.user)
      return work.reply(failure, after: dropping + work.context.deactivating([work.new.stored]))
    }
  }

  private mutating func fetch() -> SessionStep {
    guard let (database, key) = imported?.attached else { return .unexpected }
    if let replacement {
      let call = RedisCall(KeyScript.stringLifetime, [key], [database], .read)
      return send([call]) { work, replies in
        guard let ttl = replies[0].clampedInteger else { return .unexpected }
        return ttl == -2 ? work.keyIsMissing() : work.fetched(replacement, ttl: ttl)
      }
    }
    let call = RedisCall(
      KeyScript.fetch, [key], [database, bytes(context.configuration.dataBytesMax)], .read)
    return run(call) { work, answer in
      guard let value = answer.bytes(0) else { return work.keyIsMissing() }
      let stored = work.context.configuration.encryptionKeys.seal(
        StoredData(bytes: value, expandedBytes: nil), of: work.new.stored)
      return work.fetched(stored, ttl: answer.integer(1) ?? 0)
    }
  }

  private mutating func keyIsMissing() -> SessionStep {
    guard isGiven else { return .reply(.noKey) }
    // Another request may have imported it a moment ago.
    return send([.command("EXISTS", [keys.session(new.stored)])]) {
      .reply($1 == [.integer(1)] ? .idTaken : .noKey)
    }
  }

  /// Checks the logout markers for `IFNOTREVOKED`. This must follow the read of the epochs: a
  /// logout that the check misses then replaces an epoch of the new session, and so revokes it.
  private mutating func unlessRevoked(then next: @escaping Next) -> SessionStep {
    guard checksLogouts else { return next(&self) }
    let users: [[UInt8]] = options.user.isEmpty ? [[]] : [options.user, []]
    if users.contains(where: { context.pendingEpochs.hasLogout(of: $0) }) { return refuseRevoked() }
    return send(users.map { .command("EXISTS", [keys.logoutMarker(ofUser: $0)]) }) { work, found in
      found.allSatisfy { $0 == .integer(0) } ? next(&work) : work.refuseRevoked()
    }
  }

  private mutating func refuseRevoked() -> SessionStep {
    guard let imported, let (database, key) = imported.attached else {
      return .reply(EndReason.logout.reply)
    }
    // If an attempt on a previous master created the session, the logout has revoked it.
    (madeWith, mayHaveDeletedKey) = (nil, false)
    return send(context.marking([imported])) { work, _ in
      work.send([RedisCall(KeyScript.erase, [key], [database])]) { _, _ in .reply(.noKey) }
    }
  }

  /// The session lasts at least as long as the key would have, unless the options say otherwise.
  private mutating func fetched(_ value: StoredData, ttl: Int64) -> SessionStep {
    data = value
    if options.idleSeconds == nil {
      idleMilliseconds = max(idleMilliseconds, min(ttl, SessionKeys.lifetimeMillisecondsMax))
    }
    if options.absoluteSeconds == nil { lifeMilliseconds = max(lifeMilliseconds, idleMilliseconds) }
    return begin()
  }

  /// Deletes the imported key, if there is one. The first of several concurrent imports wins.
  private mutating func deleteImportedKey(then next: @escaping Next) -> SessionStep {
    guard let imported, let (database, key) = imported.attached else { return next(&self) }
    // A retry could not tell who deleted the key. If the outcome is unknown, this import wins.
    let call = RedisCall(
      .script(KeyScript.erase, keys: [key], arguments: [database]), replay: .once, isWrite: true)
    return send(context.marking([imported])) { work, _ in
      let mayHaveDeleted = work.mayHaveDeletedKey
      work.mayHaveDeletedKey = true
      return work.send([call.optional]) { work, replies in
        guard replies[0] != .null else {
          // The key may still exist, and its cookie could be imported again after a logout.
          let retry = RedisCall(KeyScript.erase, [key], [database])
          return work.send([retry]) { work, _ in next(&work) }
        }
        let isLost = ScriptAnswer(replies[0])?.integer(0) == 0 && !mayHaveDeleted
        return isLost ? work.discard(.noKey) : next(&work)
      }
    }
  }
}

extension SessionReply {
  static let idTaken = SessionReply.error(
    "\(ErrorWord.idTaken) this ID is in use or was used recently; generate a new one")
}
