// SPDX-License-Identifier: Apache-2.0
import RESP

/// An entry of a user's index, with its score.
struct IndexEntry: Sendable {
  let member: [UInt8]
  var score: [UInt8] = []

  /// The entries of a reply `WITHSCORES`.
  static func all(in reply: RESPValue) -> [IndexEntry] {
    let words = (reply.elements ?? []).map { $0.bulk ?? [] }
    return stride(from: 0, to: words.count - 1, by: 2).map {
      IndexEntry(member: words[$0], score: words[$0 + 1])
    }
  }

  /// The stored id, if the entry is a native session.
  var stored: [UInt8]? { IndexMember.isSession(member) ? Array(member.dropFirst(2)) : nil }

  /// When an attached key was attached.
  var attachedMilliseconds: Int64 { RESPValue.bulk(score).clampedInteger ?? 0 }

  /// The database and key, if the entry is an attached key: `k<database>:<key>`.
  var attached: (database: [UInt8], key: [UInt8])? {
    guard member.first == UInt8(ascii: "k"), let colon = member.firstIndex(of: UInt8(ascii: ":")),
      colon > 1, member[1..<colon].allSatisfy({ (0x30...0x39).contains($0) })
    else { return nil }
    return (Array(member[1..<colon]), Array(member[(colon + 1)...]))
  }
}

/// The observed state of the session or key behind an index entry.
struct EntryStatus: Sendable {
  enum State {
    case live
    /// An epoch has revoked it, but it has no tombstone yet.
    case loggedOut
    /// It has a new id, which may not be indexed yet.
    case regenerated
    case gone
  }

  let entry: IndexEntry
  let state: State
  /// Its creation time, last use, TTL, address and `META`, as far as they were read.
  let details: [RESPValue]

  var isLive: Bool { state == .live }
  /// The entry of the session's new id, if it was regenerated for the same user.
  var successor: IndexEntry? {
    guard state == .regenerated, let member = details.dropFirst().first?.bulk else { return nil }
    return IndexMember.isSession(member) ? IndexEntry(member: member) : nil
  }
  var createdMilliseconds: Int64 { details.first?.clampedInteger ?? 0 }
  var seenMilliseconds: Int64 { details.dropFirst().first?.clampedInteger ?? 0 }
  var ttlMilliseconds: Int64 { details.dropFirst(2).first?.clampedInteger ?? 0 }

  init(_ entry: IndexEntry, _ reply: RESPValue) {
    self.entry = entry
    if let ttl = reply.clampedInteger {
      state = ttl == -2 ? .gone : .live
      let attached = RESPValue.bulk(entry.score).clampedInteger
      details = [attached.map { .integer($0) } ?? .null, .null, .integer(ttl)]
      return
    }
    let answer = ScriptAnswer(reply)
    details = answer?.rest ?? []
    state =
      if answer?.word == .ok { .live } else if answer?.word == .epoch { .loggedOut } else {
        answer?[0].text == EndReason.regenerated.rawValue ? .regenerated : .gone
      }
  }
}

/// The parameters for revoking index entries.
struct Revocation: Sendable {
  /// Empty for any user.
  let user: [UInt8]
  /// The index to remove them from. If nil, later commands remove them lazily.
  let index: [UInt8]?
  let reason: EndReason
  let nonce: [UInt8]
  /// Sessions of this epoch are spared. Empty spares none.
  var sparedEpoch: [UInt8] = []
}

/// The result of scanning a user's sessions.
struct IndexTally: Sendable {
  var count: Int64 = 0
  /// The most recent use of any live session.
  var seenMilliseconds: Int64 = 0
  /// When the first live session expires unless it is used, by the daemon's clock.
  var firstExpiryMilliseconds = Int64.max
  /// Whether the index contains attached keys, as in key format 1.
  var hasAttached = false
  fileprivate var pages = 0
}

/// The progress of ``Procedure/countLive(of:except:sampleMax:then:)``.
private struct LiveCount: Sendable {
  let user: [UInt8]
  let spared: [UInt8]?
  let sampleMax: Int64
  var examined: Int64 = 0
  var live: Int64 = 0
}

// Steps that examine and revoke a user's sessions, a page at a time.
extension Procedure {
  /// Bounds a scan, whatever Redis returns.
  static var pagesMax: Int { 100_000 }

  /// Reads the status of each entry. `withDetails` adds the address and `META`.
  mutating func examine(
    _ entries: [IndexEntry], of user: [UInt8], withDetails: Bool = false, tries: Int = 1,
    then next: @escaping Then<[EntryStatus]>
  ) -> SessionStep {
    guard tries <= Self.attemptsMax else { return .contended }
    let look: Next = { work in
      let used = work.flow.epochs
      return work.send(entries.map { work.peeking($0, of: user, withDetails) }) { work, replies in
        let statuses = zip(entries, replies).map { EntryStatus($0, $1) }
        guard statuses.contains(where: { $0.state == .loggedOut }) else {
          return next(&work, statuses)
        }
        return work.readEpochs(of: user) { work, _ in
          guard work.flow.epochs.isSame(as: used) else {
            return work.examine(
              entries, of: user, withDetails: withDetails, tries: tries + 1, then: next)
          }
          return work.verifyMismatch { work, isRevoked in
            if isRevoked { return next(&work, statuses) }
            return work.examine(
              entries, of: user, withDetails: withDetails, tries: tries + 1, then: next)
          }
        }
      }
    }
    return entries.contains { $0.stored != nil }
      ? readEpochsIfNeeded(of: user, then: look) : look(&self)
  }

  private func peeking(_ entry: IndexEntry, of user: [UInt8], _ withDetails: Bool) -> RedisCall {
    guard let stored = entry.stored else {
      // A damaged entry names no database.
      let (database, key) = entry.attached ?? (bytes("none"), entry.member)
      return RedisCall(KeyScript.lifetime, [key], [database], .read)
    }
    return RedisCall(
      SessionScript.peek, [keys.session(stored)],
      context.pendingEpochs.adjust(flow.epochs, for: stored).arguments + [user, flag(withDetails)],
      .read)
  }

  /// Revokes entries, and then removes them and `dead` from their index. Those that were live under
  /// ``Flow/epochs`` are added to ``Flow/revoked``. Passes whether one of them was just
  /// regenerated.
  ///
  /// In a cluster, the entries of attached keys stay until ``confirmRevocation(then:)``.
  mutating func end(
    _ entries: [IndexEntry], _ revocation: Revocation, dropping dead: [IndexEntry] = [],
    then next: @escaping Then<Bool>
  ) -> SessionStep {
    revokeAgain(entries, revocation)
    return erase(entries, revocation, flow.epochs) { work, words in
      let gone = entries.filter { words[$0.member] != "spared" }
      let calls =
        work.context.deactivating(gone.compactMap(\.stored))
        + work.droppingOrPostponing(gone, dead: dead, revocation)
      let isMissed = words.values.contains(EndReason.regenerated.rawValue)
      return work.send(calls) { work, _ in next(&work, isMissed) }
    }
  }

  /// Arranges to revoke these entries again after a failover. See ``Flow/revokeAgain``.
  mutating func revokeAgain(_ entries: [IndexEntry], _ revocation: Revocation) {
    let epochs = flow.epochs
    flow.revokeAgain = { work, next in
      work.send(work.context.blockingAdoption(of: entries)) { work, _ in
        work.erase(entries, revocation, epochs) { work, _ in next(&work) }
      }
    }
  }

  /// Passes the result of ``SessionScript/end`` for each session.
  private mutating func erase(
    _ entries: [IndexEntry], _ revocation: Revocation, _ epochs: Epochs,
    then next: @escaping Then<[[UInt8]: String]>
  ) -> SessionStep {
    let attached = entries.filter { $0.attached != nil }
    let sessions = entries.filter { $0.stored != nil }
    let arguments = [
      revocation.user, bytes(revocation.reason.rawValue), context.tombstone, revocation.nonce,
      revocation.sparedEpoch,
    ]
    let ends: [RedisCall] = (sessions + attached).compactMap { entry in
      let namespace = entry.stored == nil ? Namespace(ofUser: revocation.user) : nil
      let event = context.events.session(entry.member, revocation.reason, in: namespace)
      guard let stored = entry.stored else {
        return entry.attached.map { RedisCall(KeyScript.erase, [$1], [$0, event]) }
      }
      let all: [[UInt8]] = epochs.arguments + arguments + [event]
      return RedisCall(SessionScript.end, [keys.session(stored)], all)
    }
    // A retry cannot tell whether it deleted a key, so the keys are examined first.
    let first = attached.map { peeking($0, of: revocation.user, false) } + context.marking(attached)
    return send(first) { work, replies in
      for (entry, reply) in zip(attached, replies) where EntryStatus(entry, reply).isLive {
        work.flow.revoked.add(entry.member, of: revocation.user)
      }
      return work.send(ends) { work, replies in
        var words: [[UInt8]: String] = [:]
        for (entry, reply) in zip(sessions, replies) {
          words[entry.member] = ScriptAnswer(reply)?[0].text
          if words[entry.member] == "lived" {
            work.flow.revoked.add(entry.member, of: revocation.user)
          }
        }
        return next(&work, words)
      }
    }
  }

  /// A failover can restore an attached key and leave its index, on another shard, unchanged. Only
  /// the key's entry then lets a later command find it.
  private mutating func droppingOrPostponing(
    _ revoked: [IndexEntry], dead: [IndexEntry], _ revocation: Revocation
  ) -> [RedisCall] {
    let removals = dropping(revoked, dead: dead, revocation)
    guard keys.isCluster, revocation.index == keys.attached(toUser: revocation.user) else {
      return removals
    }
    flow.postponedRemovals += removals.map(\.optional)
    return []
  }

  func dropping(_ revoked: [IndexEntry], dead: [IndexEntry], _ revocation: Revocation)
    -> [RedisCall]
  {
    // Any other member belongs to an application that uses the same key name.
    let entries = (revoked + dead).filter { $0.stored != nil || $0.attached != nil }
    guard let index = revocation.index, !entries.isEmpty else { return [] }
    // A changed score means that a key was attached again, or a reserved session was created.
    let revoked = Set(revoked.filter { $0.stored != nil }.map(\.member))
    let pairs = entries.flatMap { [$0.member, revoked.contains($0.member) ? [] : $0.score] }
    let names: [[UInt8]] = entries.count > 1 ? keys.outsideMigration([index]) : [index]
    var drop = RedisCall(UserScript.drop, names, pairs, .background)
    let attached = entries.filter { $0.stored == nil }.map(\.member)
    // Removing only sessions needs no confirmation: if a failover restores a revoked session's
    // entry, it is ignored like an expired one.
    drop.needsConfirmation = !attached.isEmpty
    guard !attached.isEmpty else { return [drop] }
    let about = keys.aboutAttached(toUser: revocation.user)
    let copies =
      index == keys.attached(toUser: revocation.user)
      ? droppingCopies(attached, of: revocation.user) : []
    return [.command("HDEL", [about] + attached, .background).optional] + copies + [drop]
  }

  /// Scans all sessions of a user, pausing after each page. `prunes` also removes the dead entries.
  mutating func scanSessions(
    of user: [UInt8], prunes: Bool, pauseMilliseconds: Int64 = 0, from cursor: [UInt8] = bytes(0),
    _ tally: IndexTally = IndexTally(), then next: @escaping Then<IndexTally>
  ) -> SessionStep {
    send([scanning(user, from: cursor)]) { work, replies in
      guard let parts = replies[0].elements, parts.count == 2, let cursor = parts[0].bulk else {
        return .unexpected
      }
      let entries = IndexEntry.all(in: parts[1])
      let hasAttached = tally.hasAttached || entries.contains { $0.attached != nil }
      let sessions = entries.filter { $0.stored != nil }
      let began = work.flow.nowMilliseconds
      return work.examineWithSuccessors(sessions, of: user) { work, statuses in
        let live = statuses.filter(\.isLive)
        let expiries = live.map { began.addingClamped($0.ttlMilliseconds) }
        let tally = IndexTally(
          count: tally.count + Int64(live.count),
          seenMilliseconds: live.map(\.seenMilliseconds).reduce(tally.seenMilliseconds, max),
          firstExpiryMilliseconds: expiries.reduce(tally.firstExpiryMilliseconds, min),
          hasAttached: hasAttached, pages: tally.pages + 1)
        let nextPage: Next = { work in
          work.scanSessions(
            of: user, prunes: prunes, pauseMilliseconds: pauseMilliseconds, from: cursor, tally,
            then: next)
        }
        return work.dropDead(prunes ? statuses : [], of: user) { work in
          guard cursor != bytes(0), tally.pages < Self.pagesMax else { return next(&work, tally) }
          guard pauseMilliseconds > 0 else { return nextPage(&work) }
          return work.pause(milliseconds: pauseMilliseconds, then: nextPage)
        }
      }
    }
  }

  /// Counts a user's sessions that are live under ``Flow/epochs``, and changes nothing. After
  /// `sampleMax` entries, the count is extrapolated to the whole index.
  mutating func countLive(
    of user: [UInt8], except spared: [UInt8]? = nil, sampleMax: Int64,
    then next: @escaping Then<Int64>
  ) -> SessionStep {
    let count = LiveCount(user: user, spared: spared, sampleMax: sampleMax)
    return send([scanning(user, from: bytes(0))]) { $0.countLive(count, in: $1[0], then: next) }
  }

  private func scanning(_ user: [UInt8], from cursor: [UInt8]) -> RedisCall {
    let page = [cursor, bytes("COUNT"), bytes(Fragment.pageEntries)]
    return .command("ZSCAN", [keys.index(ofUser: user)] + page)
  }

  /// Examines a page of the index, and requests the next page in the same round trip.
  private mutating func countLive(
    _ earlier: LiveCount, in page: RESPValue, then next: @escaping Then<Int64>
  ) -> SessionStep {
    guard let parts = page.elements, parts.count == 2, let cursor = parts[0].bulk else {
      return .unexpected
    }
    let entries = IndexEntry.all(in: parts[1])
    let sessions = entries.filter { $0.stored != nil && $0.member != earlier.spared }
    let examined = earlier.examined + Int64(max(1, entries.count))
    let (isComplete, isSampled) = (cursor == bytes(0), examined >= earlier.sampleMax)
    var calls = sessions.map { peeking($0, of: earlier.user, false) }
    if !isComplete {
      let size = RedisCall.command("ZCARD", [keys.index(ofUser: earlier.user)])
      calls.append(isSampled ? size : scanning(earlier.user, from: cursor))
    }
    return send(calls) { work, replies in
      var count = earlier
      count.examined = examined
      count.live += Int64(zip(sessions, replies).count { EntryStatus($0, $1).isLive })
      guard !isComplete, let last = replies.last else { return next(&work, count.live) }
      guard isSampled else { return work.countLive(count, in: last, then: next) }
      let size = min(max(last.clampedInteger ?? 0, examined), 1 << 32)
      return next(&work, count.live * size / examined)
    }
  }

  /// Removes dead entries, and writes tombstones for sessions that only an epoch has revoked.
  mutating func dropDead(
    _ statuses: [EntryStatus], of user: [UInt8], then next: @escaping Next
  ) -> SessionStep {
    guard !statuses.allSatisfy(\.isLive) else { return next(&self) }
    let revocation = Revocation(
      user: user, index: keys.index(ofUser: user), reason: .logout, nonce: bytes(0))
    return send(context.renaming(statuses, of: user)) { work, _ in
      work.end(
        statuses.filter { $0.state == .loggedOut }.map(\.entry), revocation,
        dropping: statuses.filter { !$0.isLive && $0.state != .loggedOut }.map(\.entry)
      ) { work, _ in next(&work) }
    }
  }

  /// Deletes a user's attached keys, except `spared`. Epochs do not apply to them.
  mutating func detach(
    _ user: [UInt8], sparing spared: [UInt8] = [], from bound: [UInt8] = bytes("-inf"),
    pages: Int = 0, then next: @escaping Next
  ) -> SessionStep {
    let index = keys.attached(toUser: user)
    return run(RedisCall(RevocationScript.attached, [index], [bound], .read)) { work, answer in
      let nextBound = answer.bytes(1)
      let proceed: Next = { work in
        guard let nextBound, pages < Self.pagesMax else { return next(&work) }
        return work.detach(
          user, sparing: spared, from: nextBound, pages: pages + 1, then: next)
      }
      let entries = IndexEntry.all(in: answer[0]).filter {
        $0.attached != nil && $0.member != spared
      }
      guard !entries.isEmpty else { return proceed(&work) }
      let revocation = Revocation(user: user, index: index, reason: .logout, nonce: bytes(0))
      return work.end(entries, revocation) { work, _ in proceed(&work) }
    }
  }
}

extension SessionContext {
  /// Removes a revoked session's entry. If this fails, a later command removes it lazily.
  func dropping(_ member: [UInt8], of user: [UInt8]) -> [RedisCall] {
    [RedisCall(UserScript.drop, [keys.index(ofUser: user)], [member, []], .background).upkeep]
  }

  /// Deletes a session that no client knows, with its lock and its index entry.
  func discarding(_ stored: [UInt8], of user: [UInt8]?) -> [RedisCall] {
    let names = [keys.session(stored), keys.lock(stored)]
    return (user.map { dropping(IndexMember.session(stored), of: $0) } ?? [])
      + [RedisCall(SessionScript.discard, names, [], .background).optional]
  }

  /// Marks frameworks' keys as deleted, if command rewrites check such markers.
  func marking(_ entries: [IndexEntry]) -> [RedisCall] {
    guard configuration.erasedMilliseconds > 0 else { return [] }
    return entries.compactMap(\.attached).map { database, key in
      let marker = SessionKeys.deletionMarker(of: key, isCluster: keys.isCluster)
      return RedisCall(KeyScript.mark, [marker], [database, erased], .background).optional
    }
  }
}
