// SPDX-License-Identifier: Apache-2.0
import RESP

/// A session that is put into its user's index, once it is written: an entry without a session is
/// dropped by whoever meets it.
///
/// It is added first, and then ends the oldest of the others. So no login waits for another one,
/// and the last one leaves no more than the limit.
struct Enrolment: Sendable {
  /// So often it looks again for the entry of a session that has just got another id.
  fileprivate static let waitsMax = 6
  /// So often it does that at once: a pause lasts until the shard's next tick.
  fileprivate static let quickWaitsMax = 3

  var user: [UInt8]
  let member: [UInt8]
  let absoluteMilliseconds: Int64
  let nonce: [UInt8]
  /// How many sessions the user may have; 0: as many as `sessions.perUserMax` says.
  var limit: Int64 = 0
  /// Whether it is refused beyond the limit; else the oldest sessions end.
  var isRejecting = false
  /// The entry of the same session's former id, which does not count; empty: none.
  var former: [UInt8] = []
  /// Whether the former id has ended, and its entry goes.
  var isReplacing = false
  /// The dead among very many entries were dropped.
  fileprivate var isTidy = false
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

  /// The same for a session that nothing may refuse any more.
  var admitted: Enrolment {
    var enrolment = self
    if isRejecting { (enrolment.limit, enrolment.isRejecting) = (0, false) }
    return enrolment
  }

  /// How many sessions the user may have.
  fileprivate func room(_ configuration: SessionConfiguration) -> Int64 {
    limit > 0 ? min(limit, configuration.perUserMax) : configuration.perUserMax
  }

  /// As ``UserScript/enrol`` takes it. A limit above the setting's is never reached: the setting
  /// ends the oldest before.
  fileprivate func mode(_ configuration: SessionConfiguration) -> String {
    isAdded ? "look" : isRejecting && limit <= configuration.perUserMax ? "refuse" : "add"
  }
}

extension Procedure {
  /// Tells whether the session was let in. Those that were ended for it are in ``Flow/ended``.
  mutating func enrol(
    _ enrolment: Enrolment, behind others: [RedisCall] = [], then next: @escaping Then<Bool>
  ) -> SessionStep {
    guard enrolment.rounds < Self.pagesMax else { return .contended }
    let (user, room) = (enrolment.user, enrolment.room(context.configuration))
    let call = RedisCall(
      UserScript.enrol,
      [keys.index(ofUser: user), keys.epoch(ofUser: user), keys.evicting(ofUser: user)],
      [
        enrolment.member, bytes(enrolment.absoluteMilliseconds), enrolment.former,
        enrolment.isReplacing ? enrolment.former : [], bytes(room),
        bytes(enrolment.mode(context.configuration)),
      ] + (enrolment.skipsAttached ? [flag(true)] : []))
    return run(call, behind: others) { work, answer in
      guard answer.word == .ok || answer.word == .limit, let count = answer.integer(0) else {
        return .unexpected
      }
      let page = IndexPage(
        isAdmitted: answer.word == .ok, count: count, entries: IndexEntry.all(in: answer[1]),
        marked: Set((answer[2].elements ?? []).compactMap(\.bulk)))
      return work.send(work.notingCrowd(of: user, count + 1)) { work, _ in
        page.entries.isEmpty
          ? next(&work, page.isAdmitted) : work.makeRoom(for: enrolment, page, then: next)
      }
    }
  }

  private func notingCrowd(of user: [UInt8], _ count: Int64) -> [RedisCall] {
    guard count >= StatisticsScript.crowdedFrom else { return [] }
    return [
      RedisCall(StatisticsScript.crowded, [keys.crowded], [user, bytes(count)], .aside).optional
    ]
  }

  /// Only living sessions count, whatever the index still has.
  private mutating func makeRoom(
    for enrolment: Enrolment, _ page: IndexPage, then next: @escaping Then<Bool>
  ) -> SessionStep {
    var again = enrolment
    again.rounds += 1
    again.isAdded = page.isAdmitted
    let isLimited = enrolment.limit > 0 && page.count >= enrolment.limit
    if isLimited, page.count > Fragment.pageEntries, !enrolment.isTidy {
      return pruneAndEnrol(again, then: next)
    }
    if !enrolment.skipsAttached, page.entries.contains(where: { $0.attached != nil }) {
      again.skipsAttached = true
      return enrol(again, then: next)
    }
    let entries = page.entries.filter { $0.stored != nil && $0.member != enrolment.former }
    return examine(entries, of: enrolment.user) { [again] work, sightings in
      let others = sightings.filter { $0.entry.member != enrolment.member }
      // Whoever has ended this session has made room too.
      if sightings.contains(where: { $0.entry.member == enrolment.member && !$0.isLiving }) {
        return next(&work, page.isAdmitted)
      }
      if others.contains(where: { $0.state == .regenerated }), again.waits < Enrolment.waitsMax {
        return work.send(work.context.renaming(others, of: enrolment.user)) { work, _ in
          work.enrolOnceMore(again, then: next)
        }
      }
      // No session is evicted for a damaged entry.
      let foreign = page.isAdmitted ? page.entries.count { $0.stored == nil } : 0
      let count = page.count - Int64(foreign + others.count { !$0.isLiving })
      let excess = count + 1 - enrolment.room(work.context.configuration)
      // Expired entries beyond this page must not cost a live session its place.
      if excess > 0, page.count > Fragment.pageEntries, !enrolment.isTidy {
        return work.pruneAndEnrol(again, then: next)
      }
      return work.dropDead(others, of: enrolment.user) { work in
        guard page.isAdmitted else {
          return excess > 0 ? next(&work, false) : work.enrol(again, then: next)
        }
        var living = others.filter(\.isLiving)
        if isLimited, page.count <= Fragment.pageEntries { living.sort(by: Sighting.isOlder) }
        let marked = living.filter { page.marked.contains($0.entry.member) }
        living = marked + living.filter { !page.marked.contains($0.entry.member) }
        return work.evict(excess, of: living, for: again, goesOn: isLimited, then: next)
      }
    }
  }

  /// Removes all dead entries from the index, and then counts again.
  private mutating func pruneAndEnrol(_ enrolment: Enrolment, then next: @escaping Then<Bool>)
    -> SessionStep
  {
    walkSessions(of: enrolment.user, tidies: true) { work, tally in
      var again = enrolment
      (again.isTidy, again.skipsAttached) = (true, tally.hasAttached)
      return work.enrol(again, then: next)
    }
  }

  /// - Parameter goesOn: Whether the next page follows, where this one has too few.
  private mutating func evict(
    _ count: Int64, of living: [Sighting], for enrolment: Enrolment, goesOn: Bool,
    then next: @escaping Then<Bool>
  ) -> SessionStep {
    guard count > 0, !living.isEmpty else { return next(&self, true) }
    let victims = living.prefix(Int(count)).map(\.entry)
    let index = keys.index(ofUser: enrolment.user)
    let claim = RedisCall(
      UserScript.claim, [index, keys.evicting(ofUser: enrolment.user)],
      [enrolment.member] + victims.map(\.member), .aside)
    let ending = Ending(user: enrolment.user, index: index, why: .evicted, nonce: enrolment.nonce)
    return run(claim) { work, answer in
      guard answer.word == .ok else { return next(&work, true) }
      return work.end(victims, ending) { work, isMissed in
        if isMissed, enrolment.waits < Enrolment.waitsMax {
          return work.enrolOnceMore(enrolment, mayHurry: false, then: next)
        }
        return goesOn && count > living.count
          ? work.enrol(enrolment, then: next) : next(&work, true)
      }
    }
  }

  private mutating func enrolOnceMore(
    _ enrolment: Enrolment, mayHurry: Bool = true, then next: @escaping Then<Bool>
  ) -> SessionStep {
    var again = enrolment
    again.waits += 1
    if mayHurry, again.waits <= Enrolment.quickWaitsMax { return enrol(again, then: next) }
    return pause(milliseconds: 20) { [again] work in work.enrol(again, then: next) }
  }

  /// Reads the epoch of a user who logs in, or gives that user a first one.
  ///
  /// - Parameter isUrgent: Whether that is done though Redis' memory is full.
  mutating func ensureEpoch(
    of user: [UInt8], candidate: [UInt8], lifeMilliseconds: Int64, isUrgent: Bool,
    then next: @escaping Then<[UInt8]>
  ) -> SessionStep {
    let call = RedisCall(
      UserScript.epoch, [keys.epoch(ofUser: user)],
      [candidate, bytes(max(1, lifeMilliseconds)), flag(isUrgent)], .aside)
    return readEpochs(of: nil, along: [call]) { work, replies in
      guard let stored = ScriptAnswer(replies[0])?.bytes(0) else { return .unexpected }
      let epoch = work.context.pendingEpochs.resolve(stored, of: user)
      (work.flow.epochs.user, work.flow.epochs.ofUser) = (user, epoch)
      work.flow.epochs.storedOfUser = stored
      return next(&work, epoch)
    }
  }
}

/// What ``UserScript/enrol`` has answered.
private struct IndexPage: Sendable {
  let isAdmitted: Bool
  /// How many other entries the index has.
  let count: Int64
  /// The first ones, where they are too many.
  let entries: [IndexEntry]
  /// The entries that other logins have chosen to evict.
  let marked: Set<[UInt8]>
}

extension Sighting {
  fileprivate static func isOlder(_ left: Sighting, than right: Sighting) -> Bool {
    left.createdMilliseconds == right.createdMilliseconds
      ? left.entry.member.lexicographicallyPrecedes(right.entry.member)
      : left.createdMilliseconds < right.createdMilliseconds
  }
}
