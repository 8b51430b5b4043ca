// SPDX-License-Identifier: Apache-2.0
import RESP

/// Adds a session to its user's index. The session must exist first, because any command may drop
/// an entry that has no session.
///
/// The entry is added before the oldest others are evicted. No login therefore waits for another,
/// and the last one leaves the index within the limit.
struct IndexAddition: Sendable {
  /// Maximum retries while a regenerated session's index entry is still missing.
  fileprivate static let waitsMax = 6
  /// Retries without a pause, which would last until the worker's next tick.
  fileprivate static let quickWaitsMax = 3
  /// How long a pruned index counts as having no expired entry, if no TTL ends sooner. A worker
  /// cannot know of an even shorter TTL that another one sets meanwhile.
  fileprivate static let prunedMillisecondsMax: Int64 = 10_000

  var user: [UInt8]
  let member: [UInt8]
  let absoluteMilliseconds: Int64
  let nonce: [UInt8]
  /// Maximum sessions of the user. 0 means `sessions.perUserMax`.
  var limit: Int64 = 0
  /// Whether a session over the limit is refused. Otherwise the oldest are evicted.
  var isRejecting = false
  /// The entry of the same session's former id, which does not count. Empty if there is none.
  var former: [UInt8] = []
  /// The former id is retired, so its entry is removed.
  var isReplacing = false
  /// Whether the addition is the write that the client's reply acknowledges.
  var effect = RedisCall.Effect.write
  /// The dead entries of a large index were already removed.
  fileprivate var isPruned = false
  fileprivate var isAdded = false
  /// The index contains attached keys (key format 1), which do not count toward a limit.
  fileprivate var skipsAttached = false
  fileprivate var waits = 0
  fileprivate var rounds = 0

  init(user: [UInt8], stored: [UInt8], absoluteMilliseconds: Int64, nonce: [UInt8]) {
    self.user = user
    member = IndexMember.session(stored)
    self.absoluteMilliseconds = absoluteMilliseconds
    self.nonce = nonce
  }

  /// A copy for a session that can no longer be refused.
  var admitted: IndexAddition {
    var addition = self
    if isRejecting { (addition.limit, addition.isRejecting) = (0, false) }
    return addition
  }

  /// The effective session limit.
  fileprivate func room(_ configuration: SessionConfiguration) -> Int64 {
    limit > 0 ? min(limit, configuration.perUserMax) : configuration.perUserMax
  }

  /// The mode for ``UserScript/addToIndex``. A limit above the setting never refuses, because the
  /// setting evicts the oldest sessions first.
  fileprivate func mode(_ configuration: SessionConfiguration) -> String {
    isAdded ? "look" : isRejecting && limit <= configuration.perUserMax ? "refuse" : "add"
  }
}

extension Procedure {
  /// Passes whether the session was admitted. Evicted sessions are added to ``Flow/revoked``.
  mutating func addToIndex(
    _ addition: IndexAddition, behind others: [RedisCall] = [], then next: @escaping Then<Bool>
  ) -> SessionStep {
    guard addition.rounds < Self.pagesMax else { return .contended }
    return run(adding(addition), behind: others) { $0.added(addition, $1, then: next) }
  }

  /// Indexes a session that cannot be refused, and counts its login in the same round trip.
  ///
  /// - Parameter nowMilliseconds: A recent time of Redis' clock.
  /// - Parameter indexed: Called as soon as the session is indexed.
  mutating func addToIndex(
    _ addition: IndexAddition, behind others: [RedisCall], counting login: Login?,
    at nowMilliseconds: Int64, indexed: @escaping @Sendable (inout Self) -> Void,
    then next: @escaping Next
  ) -> SessionStep {
    let day = Day(number: Int(max(0, nowMilliseconds) / 86_400_000))
    let count = login.map { [counting($0, on: day, hasKeys: true, wasHere: nil).upkeep] } ?? []
    // The addition is last, because the last reply decides whether the replies are held.
    return send(count + others + [adding(addition)]) { work, replies in
      guard let answer = replies.last.flatMap(ScriptAnswer.init) else { return .unexpected }
      return work.added(addition, answer) { work, _ in
        indexed(&work)
        guard let login, ScriptAnswer(replies[0])?.word == .more else { return next(&work) }
        return work.countWithEarlierDays(login, on: day, hasKeys: true) { work, _ in next(&work) }
      }
    }
  }

  private func adding(_ addition: IndexAddition) -> RedisCall {
    let (user, room) = (addition.user, addition.room(context.configuration))
    let names = [keys.index(ofUser: user), keys.epoch(ofUser: user), keys.evicting(ofUser: user)]
    return RedisCall(
      UserScript.addToIndex, keys.outsideMigration(names),
      [
        addition.member, bytes(addition.absoluteMilliseconds), addition.former,
        addition.isReplacing ? addition.former : [], bytes(room),
        bytes(addition.mode(context.configuration)),
      ] + (addition.skipsAttached ? [flag(true)] : []), addition.effect)
  }

  private mutating func added(
    _ addition: IndexAddition, _ answer: ScriptAnswer, then next: @escaping Then<Bool>
  ) -> SessionStep {
    guard answer.word == .ok || answer.word == .limit, let count = answer.integer(0) else {
      return .unexpected
    }
    let page = IndexPage(
      isAdmitted: answer.word == .ok, count: count, entries: IndexEntry.all(in: answer[1]),
      marked: Set((answer[2].elements ?? []).compactMap(\.bulk)))
    return send(notingCrowd(of: addition.user, count + 1)) { work, _ in
      page.entries.isEmpty
        ? next(&work, page.isAdmitted) : work.makeRoom(for: addition, page, then: next)
    }
  }

  private func notingCrowd(of user: [UInt8], _ count: Int64) -> [RedisCall] {
    guard count >= StatisticsScript.crowdedFrom else { return [] }
    return [
      RedisCall(StatisticsScript.crowded, [keys.crowded], [user, bytes(count)], .background)
        .optional
    ]
  }

  /// Only live sessions count, whatever else the index contains.
  private mutating func makeRoom(
    for addition: IndexAddition, _ page: IndexPage, then next: @escaping Then<Bool>
  ) -> SessionStep {
    var again = addition
    again.rounds += 1
    again.isAdded = page.isAdmitted
    let isLimited = addition.limit > 0 && page.count >= addition.limit
    if isLimited, page.count > Fragment.pageEntries, !addition.isPruned {
      return pruneAndAdd(again, then: next)
    }
    if !addition.skipsAttached, page.entries.contains(where: { $0.attached != nil }) {
      again.skipsAttached = true
      return addToIndex(again, then: next)
    }
    let entries = page.entries.filter { $0.stored != nil && $0.member != addition.former }
    return examine(entries, of: addition.user) { [again] work, statuses in
      let others = statuses.filter { $0.entry.member != addition.member }
      // The command that revoked this session has also made room.
      if statuses.contains(where: { $0.entry.member == addition.member && !$0.isLive }) {
        return next(&work, page.isAdmitted)
      }
      if others.contains(where: { $0.state == .regenerated }), again.waits < IndexAddition.waitsMax
      {
        return work.send(work.context.renaming(others, of: addition.user)) { work, _ in
          work.retryAddition(again, then: next)
        }
      }
      // No session is evicted for a damaged entry.
      let foreign = page.isAdmitted ? page.entries.count { $0.stored == nil } : 0
      let count = page.count - Int64(foreign + others.count { !$0.isLive })
      let excess = count + 1 - addition.room(work.context.configuration)
      // Expired entries beyond this page must not cost a live session its place.
      let isPruned =
        addition.isPruned || work.flow.nowMilliseconds < work.flow.prunedUntilMilliseconds
      if excess > 0, page.count > Fragment.pageEntries, !isPruned {
        return work.pruneAndAdd(again, then: next)
      }
      return work.dropDead(others, of: addition.user) { work in
        guard page.isAdmitted else {
          return excess > 0 ? next(&work, false) : work.addToIndex(again, then: next)
        }
        var live = others.filter(\.isLive)
        if isLimited, page.count <= Fragment.pageEntries { live.sort(by: EntryStatus.isOlder) }
        let marked = live.filter { page.marked.contains($0.entry.member) }
        live = marked + live.filter { !page.marked.contains($0.entry.member) }
        return work.evict(excess, of: live, for: again, continues: isLimited, then: next)
      }
    }
  }

  /// Removes all dead entries from the index, and then counts again.
  private mutating func pruneAndAdd(_ addition: IndexAddition, then next: @escaping Then<Bool>)
    -> SessionStep
  {
    scanSessions(of: addition.user, prunes: true) { work, tally in
      work.flow.prunedUntilMilliseconds = min(
        tally.firstExpiryMilliseconds,
        work.flow.nowMilliseconds + IndexAddition.prunedMillisecondsMax)
      var again = addition
      (again.isPruned, again.skipsAttached) = (true, tally.hasAttached)
      return work.addToIndex(again, then: next)
    }
  }

  /// - Parameter continues: Whether to continue with the next page if this one has too few
  ///   sessions.
  private mutating func evict(
    _ count: Int64, of live: [EntryStatus], for addition: IndexAddition, continues: Bool,
    then next: @escaping Then<Bool>
  ) -> SessionStep {
    guard count > 0, !live.isEmpty else { return next(&self, true) }
    let victims = live.prefix(Int(count)).map(\.entry)
    let index = keys.index(ofUser: addition.user)
    let claim = RedisCall(
      UserScript.claim, keys.outsideMigration([index, keys.evicting(ofUser: addition.user)]),
      [addition.member] + victims.map(\.member), .background)
    let revocation = Revocation(
      user: addition.user, index: index, reason: .evicted, nonce: addition.nonce)
    return run(claim) { work, answer in
      guard answer.word == .ok else { return next(&work, true) }
      return work.end(victims, revocation) { work, isMissed in
        if isMissed, addition.waits < IndexAddition.waitsMax {
          return work.retryAddition(addition, mayRetryImmediately: false, then: next)
        }
        return continues && count > live.count
          ? work.addToIndex(addition, then: next) : next(&work, true)
      }
    }
  }

  private mutating func retryAddition(
    _ addition: IndexAddition, mayRetryImmediately: Bool = true, then next: @escaping Then<Bool>
  ) -> SessionStep {
    var again = addition
    again.waits += 1
    if mayRetryImmediately, again.waits <= IndexAddition.quickWaitsMax {
      return addToIndex(again, then: next)
    }
    return pause(milliseconds: 20) { [again] work in work.addToIndex(again, then: next) }
  }
}

/// The reply of ``UserScript/addToIndex``.
private struct IndexPage: Sendable {
  let isAdmitted: Bool
  /// How many other entries the index has.
  let count: Int64
  /// The first entries, if there are too many.
  let entries: [IndexEntry]
  /// The entries that other logins have chosen to evict.
  let marked: Set<[UInt8]>
}

extension EntryStatus {
  fileprivate static func isOlder(_ left: EntryStatus, than right: EntryStatus) -> Bool {
    left.createdMilliseconds == right.createdMilliseconds
      ? left.entry.member.lexicographicallyPrecedes(right.entry.member)
      : left.createdMilliseconds < right.createdMilliseconds
  }
}
