// SPDX-License-Identifier: Apache-2.0
import RESP

/// An entry of a user's index, with its score.
struct IndexEntry: Sendable {
  let member: [UInt8]
  /// Empty: not known.
  var score: [UInt8] = []

  /// The entries of a reply `WITHSCORES`.
  static func all(in reply: RESPValue) -> [IndexEntry] {
    let words = (reply.elements ?? []).map { $0.bulk ?? [] }
    return stride(from: 0, to: words.count - 1, by: 2).map {
      IndexEntry(member: words[$0], score: words[$0 + 1])
    }
  }

  /// The stored id, where it is one of Holdfast's sessions.
  var stored: [UInt8]? { IndexMember.isSession(member) ? Array(member.dropFirst(2)) : nil }

  /// Database and key, where it is a framework's session: `k<database>:<key>`.
  var attached: (database: [UInt8], key: [UInt8])? {
    guard member.first == UInt8(ascii: "k"), let colon = member.firstIndex(of: UInt8(ascii: ":")),
      colon > 1, member[1..<colon].allSatisfy({ (0x30...0x39).contains($0) })
    else { return nil }
    return (Array(member[1..<colon]), Array(member[(colon + 1)...]))
  }
}

/// What an entry stands for, as it was seen.
struct Sighting: Sendable {
  enum State {
    case living
    /// An epoch has ended it, and it still lies there.
    case loggedOut
    /// It has another id, whose entry may be about to come.
    case regenerated
    case gone
  }

  let entry: IndexEntry
  let state: State
  /// When it was made and seen, its ttl, address and `META`: as many as are known.
  let details: [RESPValue]

  var isLiving: Bool { state == .living }
  /// The entry of the session's new id, if it was regenerated for the same user.
  var successor: IndexEntry? {
    guard state == .regenerated, let member = details.dropFirst().first?.bulk else { return nil }
    return IndexMember.isSession(member) ? IndexEntry(member: member) : nil
  }
  var createdMilliseconds: Int64 { details.first?.clampedInteger ?? 0 }
  var seenMilliseconds: Int64 { details.dropFirst().first?.clampedInteger ?? 0 }

  init(_ entry: IndexEntry, _ reply: RESPValue) {
    self.entry = entry
    if let ttl = reply.clampedInteger {
      state = ttl == -2 ? .gone : .living
      let attached = RESPValue.bulk(entry.score).clampedInteger
      details = [attached.map { .integer($0) } ?? .null, .null, .integer(ttl)]
      return
    }
    let answer = ScriptAnswer(reply)
    details = answer?.rest ?? []
    state =
      if answer?.word == .ok { .living } else if answer?.word == .epoch { .loggedOut } else {
        answer?[0].text == SessionEnd.regenerated.rawValue ? .regenerated : .gone
      }
  }
}

/// How entries are ended.
struct Ending: Sendable {
  /// Empty: whoever's they are.
  let user: [UInt8]
  /// The index that they are dropped from; nil: they are dropped when they are met.
  let index: [UInt8]?
  let why: SessionEnd
  let nonce: [UInt8]
  /// Sessions of this epoch stay; empty: none do.
  var sparedEpoch: [UInt8] = []
}

/// What a walk through a user's sessions has found.
struct IndexTally: Sendable {
  /// How many live.
  var count: Int64 = 0
  /// The latest use of any.
  var seenMilliseconds: Int64 = 0
  /// Whether the index contains attached keys, as in key format 1.
  var hasAttached = false
  fileprivate var pages = 0
}

// Steps that look at a user's sessions and end them, a page at a time.
extension Procedure {
  /// A walk must end, whatever Redis answers.
  static var pagesMax: Int { 100_000 }

  /// Looks at each entry. `withDetails`: also at ttl, address and `META`.
  mutating func examine(
    _ entries: [IndexEntry], of user: [UInt8], withDetails: Bool = false, tries: Int = 1,
    then next: @escaping Then<[Sighting]>
  ) -> SessionStep {
    guard tries <= Self.asksMax else { return .contended }
    let look: Next = { work in
      let used = work.flow.epochs
      return work.send(entries.map { work.peeking($0, of: user, withDetails) }) { work, replies in
        let sightings = zip(entries, replies).map { Sighting($0, $1) }
        guard sightings.contains(where: { $0.state == .loggedOut }) else {
          return next(&work, sightings)
        }
        return work.readEpochs(of: user) { work, _ in
          work.flow.epochs.isSame(as: used)
            ? next(&work, sightings)
            : work.examine(
              entries, of: user, withDetails: withDetails, tries: tries + 1, then: next)
        }
      }
    }
    return entries.contains { $0.stored != nil } ? knowEpochs(of: user, then: look) : look(&self)
  }

  private func peeking(_ entry: IndexEntry, of user: [UInt8], _ withDetails: Bool) -> RedisCall {
    guard let stored = entry.stored else {
      // What is damaged names no database.
      let (database, key) = entry.attached ?? (bytes("none"), entry.member)
      return RedisCall(KeyScript.lifetime, [key], [database], .read)
    }
    return RedisCall(
      SessionScript.peek, [keys.session(stored)],
      context.pendingEpochs.adjust(flow.epochs, for: stored).arguments + [user, flag(withDetails)],
      .read)
  }

  /// Ends entries, and then drops them and the `dead` from their index. Those that lived by
  /// ``Flow/epochs`` are added to ``Flow/ended``. Tells whether one has just got another id.
  mutating func end(
    _ entries: [IndexEntry], _ ending: Ending, dropping dead: [IndexEntry] = [],
    then next: @escaping Then<Bool>
  ) -> SessionStep {
    recall(entries, ending)
    return erase(entries, ending, flow.epochs) { work, words in
      let gone = entries.filter { words[$0.member] != "spared" }
      let calls =
        work.context.deactivating(gone.compactMap(\.stored))
        + work.dropping(gone, dead: dead, ending)
      let isMissed = words.values.contains(SessionEnd.regenerated.rawValue)
      return work.send(calls) { work, _ in next(&work, isMissed) }
    }
  }

  /// Has these ended at the next master too, if this one is lost (``Flow/recall``).
  mutating func recall(_ entries: [IndexEntry], _ ending: Ending) {
    let epochs = flow.epochs
    flow.recall = { work, next in work.erase(entries, ending, epochs) { work, _ in next(&work) } }
  }

  /// Tells what ``SessionScript/end`` has said of each session.
  private mutating func erase(
    _ entries: [IndexEntry], _ ending: Ending, _ epochs: Epochs,
    then next: @escaping Then<[[UInt8]: String]>
  ) -> SessionStep {
    let attached = entries.filter { $0.attached != nil }
    let sessions = entries.filter { $0.stored != nil }
    let arguments = [
      ending.user, bytes(ending.why.rawValue), context.tombstone, ending.nonce, ending.sparedEpoch,
    ]
    let ends =
      sessions.compactMap(\.stored).map {
        RedisCall(SessionScript.end, [keys.session($0)], epochs.arguments + arguments)
      } + attached.compactMap(\.attached).map { RedisCall(KeyScript.erase, [$1], [$0]) }
    // A second run cannot tell that it has deleted a key, so the keys are looked at before.
    let first = attached.map { peeking($0, of: ending.user, false) } + context.marking(attached)
    return send(first) { work, replies in
      for (entry, reply) in zip(attached, replies) where Sighting(entry, reply).isLiving {
        work.flow.ended.add(entry.member)
      }
      return work.send(ends) { work, replies in
        var words: [[UInt8]: String] = [:]
        for (entry, reply) in zip(sessions, replies) {
          words[entry.member] = ScriptAnswer(reply)?[0].text
          if words[entry.member] == "lived" { work.flow.ended.add(entry.member) }
        }
        return next(&work, words)
      }
    }
  }

  private func dropping(_ ended: [IndexEntry], dead: [IndexEntry], _ ending: Ending) -> [RedisCall]
  {
    // Any other member belongs to an application that uses the same key name.
    let entries = (ended + dead).filter { $0.stored != nil || $0.attached != nil }
    guard let index = ending.index, !entries.isEmpty else { return [] }
    // A changed score means that a key was attached again, or a reserved session was created.
    let revoked = Set(ended.filter { $0.stored != nil }.map(\.member))
    let pairs = entries.flatMap { [$0.member, revoked.contains($0.member) ? [] : $0.score] }
    let drop = RedisCall(UserScript.drop, [index], pairs, .aside)
    let attached = entries.filter { $0.stored == nil }.map(\.member)
    guard !attached.isEmpty else { return [drop] }
    let about = keys.aboutAttached(toUser: ending.user)
    let copies =
      index == keys.attached(toUser: ending.user) ? droppingCopies(attached, of: ending.user) : []
    return [.command("HDEL", [about] + attached, .aside).optional] + copies + [drop]
  }

  /// Goes through all sessions of a user. `tidies`: the dead go, with so long a pause behind each
  /// page.
  mutating func walkSessions(
    of user: [UInt8], tidies: Bool, pauseMilliseconds: Int64 = 0, from cursor: [UInt8] = bytes(0),
    _ tally: IndexTally = IndexTally(), then next: @escaping Then<IndexTally>
  ) -> SessionStep {
    let page = [cursor, bytes("COUNT"), bytes(Fragment.pageEntries)]
    return send([.command("ZSCAN", movable: [keys.index(ofUser: user)], page)]) { work, replies in
      guard let parts = replies[0].elements, parts.count == 2, let cursor = parts[0].bulk else {
        return .unexpected
      }
      let entries = IndexEntry.all(in: parts[1])
      let hasAttached = tally.hasAttached || entries.contains { $0.attached != nil }
      let sessions = entries.filter { $0.stored != nil }
      return work.examineWithSuccessors(sessions, of: user) { work, sightings in
        let living = sightings.filter(\.isLiving)
        let tally = IndexTally(
          count: tally.count + Int64(living.count),
          seenMilliseconds: living.map(\.seenMilliseconds).reduce(tally.seenMilliseconds, max),
          hasAttached: hasAttached, pages: tally.pages + 1)
        let nextPage: Next = { work in
          work.walkSessions(
            of: user, tidies: tidies, pauseMilliseconds: pauseMilliseconds, from: cursor, tally,
            then: next)
        }
        return work.dropDead(tidies ? sightings : [], of: user) { work in
          guard cursor != bytes(0), tally.pages < Self.pagesMax else { return next(&work, tally) }
          guard pauseMilliseconds > 0 else { return nextPage(&work) }
          return work.pause(milliseconds: pauseMilliseconds, then: nextPage)
        }
      }
    }
  }

  /// Drops the entries of dead sessions, and buries those that only an epoch has ended.
  mutating func dropDead(
    _ sightings: [Sighting], of user: [UInt8], then next: @escaping Next
  ) -> SessionStep {
    guard !sightings.allSatisfy(\.isLiving) else { return next(&self) }
    let ending = Ending(user: user, index: keys.index(ofUser: user), why: .logout, nonce: bytes(0))
    return send(context.renaming(sightings, of: user)) { work, _ in
      work.end(
        sightings.filter { $0.state == .loggedOut }.map(\.entry), ending,
        dropping: sightings.filter { !$0.isLiving && $0.state != .loggedOut }.map(\.entry)
      ) { work, _ in next(&work) }
    }
  }

  /// Deletes all frameworks' keys of a user but one: no epoch ends them.
  ///
  /// - Parameter rank: The number of leading members that stay: the spared key, and any that an
  ///   application wrote.
  mutating func detach(
    _ user: [UInt8], sparing spared: [UInt8] = [], from rank: Int = 0, pages: Int = 0,
    then next: @escaping Next
  ) -> SessionStep {
    let index = keys.attached(toUser: user)
    let range = [bytes(rank), bytes(rank + Fragment.pageEntries - 1)]
    return run(RedisCall(RevocationScript.attached, [index], range, .read)) { work, answer in
      let page = IndexEntry.all(in: answer[0])
      let entries = page.filter { $0.attached != nil && $0.member != spared }
      guard !entries.isEmpty || page.count == Fragment.pageEntries, pages < Self.pagesMax else {
        return next(&work)
      }
      let nextRank = rank + page.count - entries.count
      let ending = Ending(user: user, index: index, why: .logout, nonce: bytes(0))
      return work.end(entries, ending) { work, _ in
        work.detach(user, sparing: spared, from: nextRank, pages: pages + 1, then: next)
      }
    }
  }
}

extension SessionContext {
  /// Drops an ended session's entry, which is otherwise dropped when it is met.
  func dropping(_ member: [UInt8], of user: [UInt8]) -> [RedisCall] {
    [RedisCall(UserScript.drop, [keys.index(ofUser: user)], [member, []], .aside).optional]
  }

  /// Removes a session, with its lock and its entry, of which no client has heard.
  func discarding(_ stored: [UInt8], of user: [UInt8]?) -> [RedisCall] {
    let names = [keys.session(stored), keys.lock(stored)]
    return (user.map { dropping(IndexMember.session(stored), of: $0) } ?? [])
      + [RedisCall(SessionScript.discard, names, [], .aside).optional]
  }

  /// Marks frameworks' keys as deleted, where `Repairs` looks at such marks.
  func marking(_ entries: [IndexEntry]) -> [RedisCall] {
    guard configuration.erasedMilliseconds > 0 else { return [] }
    return entries.compactMap(\.attached).map { database, key in
      RedisCall(KeyScript.mark, [SessionKeys.deletedPrefix + key], [database, erased], .aside)
        .optional
    }
  }
}
