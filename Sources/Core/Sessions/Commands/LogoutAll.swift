// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func logoutAll(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    if reader.keyword([SessionCommand.everybody]) != nil {
      try reader.finish()
      try reader.requireAllNamespaces(SessionCommand.everybody)
      return EverybodyLogout(self, nonce: nonce(&random))
    }
    let user = try reader.user(configuration)
    var except: SessionTarget?
    var spared: [UInt8] = []
    let skipsWait: Bool = reader.keyword(["NOWAIT"]) != nil
    if skipsWait { try reader.finish() }
    while let option = try reader.option() {
      guard option == "EXCEPT" else { throw reader.unknown("EXCEPT, or NOWAIT by itself") }
      if reader.keyword(["KEY"]) != nil {
        spared = try attachable(try reader.value(of: "EXCEPT KEY"), reader)
      } else {
        // An invalid id spares nothing.
        except = SessionID(try reader.value(of: option)).map { target($0, reader) }
      }
    }
    return UserLogout(
      self, user: user, nonce: nonce(&random), except: except, spared: spared, skipsWait: skipsWait)
  }
}

/// `SESSION.LOGOUTALL uid`. A new epoch revokes all of the user's sessions atomically; a spared
/// session is given that epoch first. Before the reply, the first page of sessions is replaced with
/// tombstones, and all attached keys are deleted.
struct UserLogout: Procedure {
  /// Bounds how long counting delays the reply.
  private static let countedMax: Int64 = 10_000

  var flow: Flow<Self>
  private let user: [UInt8]
  private let nonce: [UInt8]
  private var except: SessionTarget?
  /// The index entry of the attached key to keep.
  private let spared: [UInt8]
  /// The option `NOWAIT`.
  private let skipsWait: Bool
  private var tries = 0
  /// The index entries beyond the first page, whose sessions have no tombstone yet.
  private var left: Int64 = 0
  /// How many of those sessions were live.
  private var liveLeft: Int64 = 0
  /// Nil until the epoch has changed.
  private var revocation: PendingRevocation?
  private(set) var pendingRevocations: [PendingRevocation] = []

  init(
    _ context: SessionContext, user: [UInt8], nonce: [UInt8], except: SessionTarget?,
    spared: [UInt8], skipsWait: Bool
  ) {
    flow = Flow(context)
    self.user = user
    self.nonce = nonce
    self.except = except
    self.spared = spared
    self.skipsWait = skipsWait
  }

  func incident(in reply: SessionReply) -> SessionIncident? {
    var incident = SessionIncident(.logout, of: user, endedIn: reply)
    incident?.sparesOne = except != nil || !spared.isEmpty
    return incident
  }

  var remainder: (any SessionWork)? {
    left > 0 ? IndexCleanup(flow: Flow(context), user: user) : nil
  }

  mutating func begin() -> SessionStep {
    if skipsWait, flow.restarts == 0 { return changeEpochWithoutWait() }
    guard let except else { return changeEpoch(to: nonce) }
    let (context, user, nonce) = (context, user, nonce)
    return readEpochs(of: user) { work, _ in
      // Logins on this host already use a pending logout's epoch. That logout is applied first, so
      // that this one replaces its epoch instead of sharing it.
      if let earlier = context.pendingEpochs.unappliedLogout(work.flow.epochs) {
        return work.repeatLogout(earlier) { $0.tryAgain() }
      }
      return work.runWithEpochs {
        let epochs = context.pendingEpochs.adjust($0, for: except.stored)
        return context.keeping(
          except.stored, of: user, epochs, for: epochs.successor(nonce: nonce))
      } then: {
        $0.kept($1)
      }
    }
  }

  private mutating func kept(_ answer: ScriptAnswer) -> SessionStep {
    let epochs = context.pendingEpochs.adjust(flow.epochs, for: except?.stored)
    if answer.word == .ok, let coming = answer.bytes(0), let epoch = epochs.ofUser {
      return afterReplication { $0.changeEpoch(to: coming, from: epoch) }
    }
    if answer.word != .moved || except?.follow(answer) != true { except = nil }
    return begin()
  }

  /// - Parameter expected: The epoch that the spared session matched. If another logout has
  ///   replaced it, that session must stay revoked.
  private mutating func changeEpoch(to epoch: [UInt8], from expected: [UInt8] = []) -> SessionStep {
    run(changingEpoch(to: epoch, from: expected, .write)) {
      $1.word == .ok ? $0.changedEpoch($1) : $0.tryAgain()
    }
  }

  /// Replies after one round trip if there is nothing that a failover could revive. A login writes
  /// the user's epoch first, so a login in progress counts as a session.
  private mutating func changeEpochWithoutWait() -> SessionStep {
    let reads: [RedisCall] = checkingAttachedKeys(of: user)
    // In a cluster, only an optional write is not held for the replicas.
    let calls: [RedisCall] = reads + [changingEpoch(to: nonce, from: [], .background)]
    return send(calls.map(\.optional)) { work, replies in
      guard let answer = replies.last.flatMap(ScriptAnswer.init), answer.word == .ok else {
        return work.changeEpoch(to: work.nonce)
      }
      let hasKeys: Bool = replies.dropLast().contains { $0 != .integer(0) }
      guard !hasKeys, work.recordEpoch(answer).former.isEmpty, answer.integer(3) == 0 else {
        // A cluster asks only the shards of required calls about evictions.
        return work.changedEpoch(answer, checksEvictionsEarly: !work.keys.isCluster)
      }
      return .reply(Confirmation.reply(count: 0, isConfirmed: true))
    }
  }

  private func changingEpoch(to epoch: [UInt8], from expected: [UInt8], _ effect: RedisCall.Effect)
    -> RedisCall
  {
    let index = keys.index(ofUser: user)
    return RedisCall(
      UserScript.logoutAll,
      [
        index, keys.epoch(ofUser: user), keys.once(nonce, beside: index),
        keys.logoutMarker(ofUser: user),
      ],
      [
        epoch, expected, context.tombstone, except?.member ?? [],
        context.events.user(user, sparing: except?.member ?? spared),
      ], effect)
  }

  private mutating func tryAgain() -> SessionStep {
    tries += 1
    return tries < Self.attemptsMax ? begin() : .contended
  }

  private mutating func recordEpoch(_ answer: ScriptAnswer) -> PendingRevocation.Epoch {
    let (former, current) = (answer.bytes(0) ?? [], answer.bytes(1) ?? [])
    let epoch = PendingRevocation.Epoch(
      user: user, former: former, current: current, spared: except?.stored ?? [])
    // Even without a former epoch, the logout marker must survive a failover.
    revocation = PendingRevocation(members: [], epoch: epoch, hasPlainIDs: context.storesPlainIDs)
    return epoch
  }

  private mutating func changedEpoch(_ answer: ScriptAnswer, checksEvictionsEarly: Bool = true)
    -> SessionStep
  {
    let epoch: PendingRevocation.Epoch = recordEpoch(answer)
    let (former, current) = (epoch.former, epoch.current)
    let page = IndexEntry.all(in: answer[2]).filter { $0.member != except?.member }
    left = max(0, (answer.integer(3) ?? 0) - Int64(page.count))
    let revocation = Revocation(
      user: user, index: keys.index(ofUser: user), reason: .logout, nonce: nonce,
      sparedEpoch: current)
    let settling = except.map { context.settling($0.stored, of: user, by: current) }
    let checks = checkingAttachedKeys(of: user)
    let calls = (settling.map { [$0] } ?? []) + checks + [Self.readingEvictions]
    return readEpochs(of: nil, along: calls) { work, replies in
      // Only sessions of the former epoch count.
      work.flow.epochs.ofUser = former
      let hasKeys = replies.dropLast().suffix(checks.count).contains { $0 != .integer(0) }
      let isComplete = checksEvictionsEarly && !hasKeys && work.left == 0
      return work.end(page.filter { $0.member != work.spared }, revocation) { work, _ in
        // The check for evictions must follow the last read of an index.
        if isComplete { return work.finish(hasEvicted: Self.hasEvicted(replies.last)) }
        return work.countLeft { work in
          work.detach(work.user, sparing: work.spared) { $0.detachFromIndex(after: page) }
        }
      }
    }
  }

  /// An index entry outlives a session that expires by idle time, so the entries are examined.
  private mutating func countLeft(then next: @escaping Next) -> SessionStep {
    guard left > 0 else { return next(&self) }
    return countLive(of: user, except: except?.member, sampleMax: Self.countedMax) { work, count in
      work.liveLeft = count
      return next(&work)
    }
  }

  /// Deletes the attached keys that key format 1 put in the session index beyond its first page.
  private mutating func detachFromIndex(after page: [IndexEntry]) -> SessionStep {
    guard left > 0 else { return detachStranded() }
    let alreadyCounted = Int64(page.count { $0.member == spared })
    return detach(from: keys.index(ofUser: user)) { work, count in
      // `left` counted these entries as sessions; the deleted ones are now in `flow.revoked`.
      work.left = max(0, work.left - count + alreadyCounted)
      return work.detachStranded()
    }
  }

  private mutating func detachStranded() -> SessionStep {
    findStrandedIndex(of: user) { work, index in
      guard let index else { return work.finish() }
      return work.detach(from: index) { work, _ in work.finish() }
    }
  }

  private mutating func detach(from index: [UInt8], then next: @escaping Then<Int64>) -> SessionStep
  {
    let spared = spared
    return revoke(
      IndexScan(index), of: user, reason: .logout, where: { $0.member != spared }, then: next)
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    guard revocation != nil else { return nil }
    markPending()
    return word == .noMaster ? Confirmation.interrupted : nil
  }

  /// In a cluster, a login may have pruned a deleted key's entry before a failover restored the
  /// key. A restart does not find that key, so the retry must cover it.
  private var mayHaveLostDeletions: Bool {
    guard keys.isCluster, flow.restarts > 0 else { return false }
    return flow.revoked.all.contains(where: { !IndexMember.isSession($0) })
  }

  private mutating func finish() -> SessionStep { checkEviction { $0.finish(hasEvicted: $1) } }

  private mutating func finish(hasEvicted: Bool) -> SessionStep {
    confirmRevocation { work, isReplicated in
      let isConfirmed = isReplicated && !work.mayHaveLostDeletions
      if !isConfirmed { work.markPending() }
      let count = work.liveLeft.addingClamped(Int64(work.flow.revoked.all.count))
      return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed && !hasEvicted))
    }
  }

  var logouts: [PendingRevocation] {
    guard var logout = revocation else { return [] }
    logout.members = flow.revoked.all
    return [logout]
  }

  private mutating func markPending() {
    pendingRevocations = logouts
  }
}

extension SessionContext {
  /// Lets a session that matches `epochs` also match `coming`. See ``SessionScript/keep``.
  func keeping(
    _ stored: [UInt8], of user: [UInt8], _ epochs: Epochs, for coming: [UInt8],
    insists: Bool = false
  ) -> RedisCall {
    let arguments = epochs.arguments + [user, coming, flag(insists)]
    return RedisCall(SessionScript.keep, [keys.session(stored)], arguments, .background)
  }

  /// Makes the new epoch a spared session's primary one. Plain reads and earlier releases check no
  /// other.
  func settling(_ stored: [UInt8], of user: [UInt8], by epoch: [UInt8]) -> RedisCall {
    keeping(stored, of: user, Epochs(ofUser: epoch), for: []).optional
  }
}

/// Removes the revoked sessions beyond a logout's first page, in the background.
private struct IndexCleanup: Procedure {
  private static let pauseMilliseconds: Int64 = 20

  var flow: Flow<Self>
  let user: [UInt8]

  mutating func begin() -> SessionStep {
    scanSessions(of: user, prunes: true, pauseMilliseconds: Self.pauseMilliseconds) { _, _ in
      .reply(.value(.null))
    }
  }
}
