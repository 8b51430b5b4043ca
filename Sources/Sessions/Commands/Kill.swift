// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func kill(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(Refusal) -> any SessionWork {
    let user = try reader.user(configuration)
    let handle = reader.next()
    guard handle.count == 24, handle.allSatisfy(Hexadecimal.isDigit) else {
      return Settled(reply: Confirmation.reply(count: 0, isConfirmed: true))
    }
    return SessionKill(self, user: user, nonce: nonce(&random), handle: handle)
  }

  func logoutAll(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(Refusal) -> any SessionWork {
    if reader.keyword([SessionCommand.everybody]) != nil {
      try reader.finish()
      return EverybodyLogout(self, nonce: nonce(&random))
    }
    let user = try reader.user(configuration)
    var except: SessionTarget?
    var spared: [UInt8] = []
    while let option = try reader.option() {
      guard option == "EXCEPT" else { throw reader.unknown("EXCEPT") }
      if reader.keyword(["KEY"]) != nil {
        spared = try attachable(try reader.value(of: "EXCEPT KEY"), reader)
      } else {
        // An id that can be none excepts nothing.
        except = SessionID(try reader.value(of: option)).map {
          SessionTarget($0, configuration.idStorage)
        }
      }
    }
    return UserLogout(self, user: user, nonce: nonce(&random), except: except, spared: spared)
  }

  func attach(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    let user = try reader.user(configuration)
    let member = try attachable(reader.next(), reader)
    var address: Address?
    var meta: [UInt8] = []
    while let option = try reader.option() {
      switch option {
      case "IP": address = try reader.address()
      case "META": meta = try reader.meta(configuration)
      default: throw reader.unknown("IP, META")
      }
    }
    let ip = address.map { bytes($0.text) } ?? []
    return SessionAttach(
      self, user: user, IndexEntry(member: member),
      about: ip.isEmpty && meta.isEmpty ? nil : ip + bytes("\n") + meta)
  }

  /// A framework's own session key in the client's database, as an entry of a user's index.
  func attachable(_ key: [UInt8], _ reader: ArgumentReader) throws(Refusal) -> [UInt8] {
    guard (1...1024).contains(key.count) else {
      throw reader.failure("the key must be 1 to 1024 bytes long")
    }
    // A logout deletes what is attached: not what Holdfast itself lives on.
    let database = reader.clientDatabase ?? configuration.database
    if database == configuration.database && keys.isOwn(key) {
      throw reader.failure("this key belongs to Holdfast; use USER to assign a native session")
    }
    return bytes("k\(database):") + key
  }
}

/// `SESSION.ATTACH`.
struct SessionAttach: Procedure {
  var flow: Flow<Self>
  private let user: [UInt8]
  private let entry: IndexEntry
  /// Its address, a line feed, and its `META`; nil: it has neither.
  private let about: [UInt8]?
  private var isPruned = false

  init(_ context: SessionContext, user: [UInt8], _ entry: IndexEntry, about: [UInt8]?) {
    flow = Flow(context)
    self.user = user
    self.entry = entry
    self.about = about
  }

  mutating func begin() -> SessionStep {
    knowLayout { work in
      work.examine([work.entry], of: work.user) {
        guard let key = $1.first, key.isLiving else { return .reply(.noKey) }
        return $0.attach(ttlMilliseconds: key.details.last?.clampedInteger ?? 0)
      }
    }
  }

  private mutating func attach(ttlMilliseconds: Int64) -> SessionStep {
    let describing = about.map {
      RedisCall(UserScript.describe, [keys.aboutAttached(toUser: user)], [entry.member, $0])
    }
    let index = keys.index(ofUser: user)
    let life = min(
      max(ttlMilliseconds, context.configuration.absoluteSeconds * 1000),
      SessionKeys.lastingMilliseconds)
    let mirroring = RedisCall(
      LegacyScript.mirror, [index], [entry.member, bytes(life), index], .aside)
    let others = [mirroring.optional] + (describing.map { [$0] } ?? [])
    let call = RedisCall(
      UserScript.attach, [keys.attached(toUser: user)], [entry.member, context.perUserMax])
    return run(call, behind: others) { work, answer in
      work.flow.outcome = .value(.simple("OK"))
      let oldest = IndexEntry.all(in: answer[1]).filter { $0.member != work.entry.member }
      return work.examine(oldest, of: work.user) { $0.trim($1, excess: answer.integer(0) ?? 0) }
    }
  }

  /// Entries whose keys are gone go, a few at a time: a login a day must not pile up. Of too many
  /// that live the oldest end.
  private mutating func trim(_ oldest: [Sighting], excess: Int64) -> SessionStep {
    let dead = oldest.filter { !$0.isLiving }.map(\.entry)
    // Expired entries beyond this page must not cost a live key its place.
    if excess > dead.count, oldest.count >= Fragment.pageEntries - 1, !isPruned {
      isPruned = true
      return pruneAttached(of: user) { $0.begin() }
    }
    let living = oldest.filter(\.isLiving).prefix(Int(max(0, excess - Int64(dead.count))))
    let ending = Ending(
      user: user, index: keys.attached(toUser: user), why: .evicted, nonce: bytes(0))
    return end(living.map(\.entry), ending, dropping: dead) { _, _ in .reply(.value(.simple("OK")))
    }
  }
}

/// `SESSION.KILL`: the handle is looked for page by page, among sessions and then attached keys.
/// If the session was regenerated since it was listed, its current id is revoked.
struct SessionKill: Procedure {
  var flow: Flow<Self>
  private let user: [UInt8]
  private let nonce: [UInt8]
  private let handle: [UInt8]
  private var pages = 0
  private var hops = 0
  /// It was found alive: at another master ``Flow/recall`` ends it.
  private var isFound = false
  private var hasTriedStrandedIndex = false
  private(set) var pendingDenials: [PendingDenial] = []

  init(_ context: SessionContext, user: [UInt8], nonce: [UInt8], handle: [UInt8]) {
    flow = Flow(context)
    self.user = user
    self.nonce = nonce
    self.handle = handle
  }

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

  private mutating func kill(_ found: [Sighting], _ index: [UInt8]) -> SessionStep {
    if let successor = found.first?.successor { return follow(successor) }
    let living = found.filter(\.isLiving).map(\.entry)
    isFound = !living.isEmpty
    let ending = Ending(user: user, index: index, why: .killed, nonce: nonce)
    return end(living, ending, dropping: found.filter { !$0.isLiving }.map(\.entry)) {
      work, isMissed in
      guard let entry = found.first?.entry, entry.stored != nil, work.flow.ended.all.isEmpty else {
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
    word == .noMaster && !flow.ended.all.isEmpty ? answer(isConfirmed: false) : nil
  }

  private mutating func finish() -> SessionStep {
    guard !isFound else { return confirm { $0.answer(isConfirmed: $1) } }
    return checkEviction { work, hasEvicted in
      work.confirm { $0.answer(isConfirmed: $1 && !hasEvicted) }
    }
  }

  private mutating func answer(isConfirmed: Bool) -> SessionStep {
    let ended = flow.ended.all
    if !isConfirmed, !ended.isEmpty {
      var denial = PendingDenial(members: ended, hasPlainIDs: context.storesPlainIDs)
      denial.user = user
      pendingDenials = [denial]
    }
    return .reply(Confirmation.reply(count: Int64(ended.count), isConfirmed: isConfirmed))
  }
}

/// `SESSION.STATS USER`.
struct UserCount: Procedure {
  var flow: Flow<Self>
  private let user: [UInt8]

  init(_ context: SessionContext, user: [UInt8]) {
    flow = Flow(context)
    self.user = user
  }

  mutating func begin() -> SessionStep {
    walkSessions(of: user, tidies: false) { work, tally in
      work.readDay { work, day, _ in
        let words = [
          work.keys.logins(on: day.text), bytes("ok:") + work.user, bytes("fail:") + work.user,
        ]
        return work.send([.command("HMGET", words)]) { .reply(Self.reply(tally, logins: $1[0])) }
      }
    }
  }

  private static func reply(_ tally: IndexTally, logins: RESPValue) -> SessionReply {
    .map([
      ("sessions", .integer(tally.count)),
      ("seen", tally.seenMilliseconds > 0 ? .integer(tally.seenMilliseconds) : .null),
      ("logins_ok_today", logins.count(at: 0)), ("logins_fail_today", logins.count(at: 1)),
    ])
  }
}

extension SessionReply {
  static let noKey = SessionReply.error(
    "\(ErrorWord.noKey) there is no such key in the selected database")
}
