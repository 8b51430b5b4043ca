// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func kill(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    let user = try reader.user(configuration)
    let handle = reader.next()
    guard handle.count == 24, handle.allSatisfy(Hexadecimal.isDigit) else {
      return ImmediateReply(reply: Confirmation.reply(count: 0, isConfirmed: true))
    }
    return SessionKill(self, user: user, nonce: nonce(&random), handle: handle)
  }
}

/// `SESSION.KILL`. Searches the user's sessions and then the attached keys for the handle, a page
/// at a time. If the session was regenerated since it was listed, its current id is revoked.
struct SessionKill: Procedure {
  var flow: Flow<Self>
  private let user: [UInt8]
  private let nonce: [UInt8]
  private let handle: [UInt8]
  private var pages = 0
  private var hops = 0
  /// The session was found live. After a failover, ``Flow/revokeAgain`` revokes it again.
  private var isFound = false
  private var hasTriedStrandedIndex = false
  private(set) var logouts: [PendingRevocation] = []
  private(set) var pendingRevocations: [PendingRevocation] = []

  init(_ context: SessionContext, user: [UInt8], nonce: [UInt8], handle: [UInt8]) {
    flow = Flow(context)
    self.user = user
    self.nonce = nonce
    self.handle = handle
  }

  func incident(in reply: SessionReply) -> SessionIncident? {
    SessionIncident(.killed, of: user, endedIn: reply)
  }

  var confirmsEarlierRevocations: Bool { !isFound }

  mutating func begin() -> SessionStep {
    hasTriedStrandedIndex = false
    return isFound ? finish() : find(in: [keys.index(ofUser: user), keys.attached(toUser: user)])
  }

  private mutating func findInStrandedIndex() -> SessionStep {
    guard !hasTriedStrandedIndex else { return followAlias(of: handle) }
    hasTriedStrandedIndex = true
    return findStrandedIndex(of: user) { work, index in work.find(in: index.map { [$0] } ?? []) }
  }

  private mutating func find(in indexes: [[UInt8]], from cursor: [UInt8] = bytes(0)) -> SessionStep
  {
    guard pages < Self.pagesMax else { return finish() }
    guard let index = indexes.first else { return findInStrandedIndex() }
    pages += 1
    return run(RedisCall(UserScript.find, [index], [handle, cursor], .read)) { work, answer in
      let found = IndexEntry.all(in: answer[0])
      if let entry = found.first { return work.revoke(entry, foundIn: index) }
      guard let next = answer.bytes(1) else { return .unexpected }
      return work.find(in: next == bytes(0) ? Array(indexes.dropFirst()) : indexes, from: next)
    }
  }

  /// An attached key may be in both indexes. Dropping it from the attached-key index drops both.
  private mutating func revoke(_ entry: IndexEntry, foundIn index: [UInt8]) -> SessionStep {
    let attached = keys.attached(toUser: user)
    let isCopy = entry.attached != nil && index != attached
    return send(isCopy ? [.command("ZSCORE", [attached, entry.member])] : []) { work, scores in
      let original = scores.first?.bulk.map { IndexEntry(member: entry.member, score: $0) }
      return work.examine([original ?? entry], of: work.user) {
        $0.kill($1, original == nil ? index : attached)
      }
    }
  }

  private mutating func kill(_ found: [EntryStatus], _ index: [UInt8]) -> SessionStep {
    if let successor = found.first?.successor { return follow(successor) }
    let live = found.filter(\.isLive).map(\.entry)
    isFound = !live.isEmpty
    let revocation = Revocation(user: user, index: index, reason: .killed, nonce: nonce)
    return end(live, revocation, dropping: found.filter { !$0.isLive }.map(\.entry)) {
      work, isMissed in
      guard let entry = found.first?.entry, entry.stored != nil, work.flow.revoked.all.isEmpty
      else {
        return work.finish()
      }
      return isMissed
        ? work.follow(entry) : work.followAlias(of: bytes(IndexMember.handle(of: entry.member)))
    }
  }

  private mutating func followAlias(of handle: [UInt8]) -> SessionStep {
    send([.command("GET", [keys.alias(ofHandle: handle, user: user)])]) { work, replies in
      guard let member = replies[0].bulk, IndexMember.isSession(member) else {
        return work.finish()
      }
      return work.follow(IndexEntry(member: member))
    }
  }

  private mutating func follow(_ entry: IndexEntry) -> SessionStep {
    guard hops < SessionTarget.hopsMax else { return .reply(.error(SessionTarget.tooManyHops)) }
    hops += 1
    isFound = false
    return examine([entry], of: user) { $0.kill($1, $0.keys.index(ofUser: $0.user)) }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    word == .noMaster && !flow.revoked.all.isEmpty ? answer(isConfirmed: false) : nil
  }

  private mutating func finish() -> SessionStep {
    guard !isFound else { return confirmRevocation { $0.answer(isConfirmed: $1) } }
    return checkEviction { work, hasEvicted in
      work.confirmRevocation { $0.answer(isConfirmed: $1 && !hasEvicted) }
    }
  }

  private mutating func answer(isConfirmed: Bool) -> SessionStep {
    logouts = flow.revoked.revocations(context)
    if !isConfirmed { pendingRevocations = logouts }
    let count = Int64(flow.revoked.all.count)
    return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed))
  }
}
