// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func attach(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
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

  /// Returns the index entry for a framework's session key in the client's database.
  func attachable(_ key: [UInt8], _ reader: ArgumentReader) throws(CommandError) -> [UInt8] {
    guard (1...1024).contains(key.count) else {
      throw reader.failure("the key must be 1 to 1024 bytes long")
    }
    // A logout deletes attached keys, so Holdfast's own keys cannot be attached.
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
  /// The address, a line feed and the `META`. Nil if neither was given.
  private let about: [UInt8]?
  /// ``Flow/restarts`` at the last pruning, which a failover can interrupt or undo.
  private var prunedAtRestart: Int?

  init(_ context: SessionContext, user: [UInt8], _ entry: IndexEntry, about: [UInt8]?) {
    flow = Flow(context)
    self.user = user
    self.entry = entry
    self.about = about
  }

  mutating func begin() -> SessionStep {
    guard let (database, key) = entry.attached else { return .unexpected }
    return send([RedisCall(KeyScript.lifetime, [key], [database], .read)]) { work, replies in
      guard let ttl = replies[0].clampedInteger else { return .unexpected }
      return ttl == -2 ? .reply(.noKey) : work.attach()
    }
  }

  private mutating func attach() -> SessionStep {
    let describing = about.map {
      RedisCall(UserScript.describe, [keys.aboutAttached(toUser: user)], [entry.member, $0])
    }
    let others = describing.map { [$0] } ?? []
    let call = RedisCall(
      UserScript.attach, [keys.attached(toUser: user)], [entry.member, context.perUserMax])
    return run(call, behind: others) { work, answer in
      work.flow.outcome = .value(.simple("OK"))
      let oldest = IndexEntry.all(in: answer[1]).filter { $0.member != work.entry.member }
      return work.examine(oldest, of: work.user) { $0.trim($1, excess: answer.integer(0) ?? 0) }
    }
  }

  /// Drops a few entries whose keys no longer exist, so that daily logins do not accumulate. If too
  /// many live keys remain, revokes the oldest.
  private mutating func trim(_ oldest: [EntryStatus], excess: Int64) -> SessionStep {
    let dead = oldest.filter { !$0.isLive }.map(\.entry)
    // Expired entries beyond this page must not cost a live key its place.
    if excess > dead.count, oldest.count >= Fragment.pageEntries - 1,
      prunedAtRestart != flow.restarts
    {
      prunedAtRestart = flow.restarts
      return pruneAttached(of: user) { $0.begin() }
    }
    let live = oldest.filter(\.isLive).prefix(Int(max(0, excess - Int64(dead.count))))
    let revocation = Revocation(
      user: user, index: keys.attached(toUser: user), reason: .evicted, nonce: bytes(0))
    return end(live.map(\.entry), revocation, dropping: dead) { work, _ in
      let done = SessionStep.reply(.value(.simple("OK")))
      return work.flow.postponedRemovals.isEmpty ? done : work.confirmRevocation { _, _ in done }
    }
  }
}

extension SessionReply {
  static let noKey = SessionReply.error(
    "\(ErrorWord.noKey) there is no such key in the selected database")
}
