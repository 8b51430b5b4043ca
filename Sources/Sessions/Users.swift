// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func list(_ reader: inout ArgumentReader) throws(Refusal) -> any SessionWork {
    let user = try reader.user(configuration)
    var from: [UInt8] = Array("-inf".utf8)
    var skip: [UInt8] = bytes(0)
    var isAttached = false
    var count: Int64 = 100
    while let option = try reader.option() {
      switch option {
      case "CURSOR":
        let cursor = try reader.value(of: option)
        if cursor == bytes(0) { continue }
        var parts = cursor.split(separator: UInt8(ascii: "-"), omittingEmptySubsequences: false)
        if parts.count == 3, parts[2].elementsEqual("k".utf8) {
          isAttached = true
          parts.removeLast()
        }
        guard parts.count == 2,
          parts.allSatisfy({
            (1...16).contains($0.count) && $0.allSatisfy { (0x30...0x39).contains($0) }
          })
        else { throw reader.failure("CURSOR takes 0 or what the last SESSION.LIST answered") }
        from = Array(parts[0])
        skip = Array(parts[1])
      case "COUNT": count = try reader.number(of: option, in: 1...1000, unit: "sessions")
      default: throw reader.unknown("CURSOR, COUNT")
      }
    }
    return SingleCall(
      UserScript.list, keys: [keys.index(ofUser: user), keys.attached(toUser: user)],
      [
        prefix, user, database, from, skip, bytes(min(count, Int64(Fragment.pageEntries))),
        bytes(isAttached ? 1 : 0),
      ], isWrite: false
    ) { answer in
      guard let cursor = answer[0].text, let rows = answer[1].elements else { return nil }
      let names = ["handle", "created", "seen", "ttl", "ip", "meta"]
      return .rows(
        cursor: cursor,
        rows.map { row in
          zip(names, row.elements ?? []).map { SessionReply.Field($0, $1) }
        })
    }
  }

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
    return SingleCall(
      UserScript.attach, keys: [keys.attached(toUser: user)],
      [
        prefix, user, database, erased, member, address.map { bytes($0.text) } ?? [], meta,
        perUserMax,
      ]
    ) {
      $0.word == .ok ? .value(.simple("OK")) : .noKey
    }
  }

  /// A framework's own session key in the client's database, as an entry of a user's index.
  func attachable(_ key: [UInt8], _ reader: ArgumentReader) throws(Refusal) -> [UInt8] {
    guard (1...1024).contains(key.count) else { throw reader.failure("a key has 1 to 1024 bytes") }
    // A logout deletes what is attached: not what Holdfast itself lives on.
    let database = reader.clientDatabase ?? configuration.database
    if database == configuration.database && keys.isOwn(key) {
      throw reader.failure("this is a key of Holdfast's own; its sessions are indexed by USER")
    }
    return bytes("k\(database):") + key
  }
}

/// `SESSION.KILL`: the handle is looked for page by page.
struct SessionKill: SessionWork {
  private let context: SessionContext
  private let user: [UInt8]
  private let nonce: [UInt8]
  private let handle: [UInt8]
  /// Which of the user's two indexes, and where in it.
  private var place = bytes(1)
  private var cursor = bytes(0)
  /// The answer that is due is another master's: a cursor means nothing there.
  private var isStale = false
  private var member: [UInt8]?
  private(set) var pendingDenials: [PendingDenial] = []

  init(_ context: SessionContext, user: [UInt8], nonce: [UInt8], handle: [UInt8]) {
    self.context = context
    self.user = user
    self.nonce = nonce
    self.handle = handle
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep { call() }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    guard let answer = ScriptAnswer(answer) else { return .unexpected }
    if isStale, answer.bytes(1) == nil || answer.word == .more {
      (isStale, place, cursor) = (false, bytes(1), bytes(0))
      return call()
    }
    switch answer.word {
    case .ok:
      member = answer.bytes(1)
      return context.confirm
    case .more:
      place = bytes(answer.integer(0) ?? 2)
      cursor = answer.bytes(1) ?? bytes(0)
      return call()
    case .none, .moved, .mismatch, .conflict, .lockLost, .limit, .taken: return .unexpected
    }
  }

  mutating func masterChanged() { isStale = true }

  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    if !isConfirmed, let member {
      pendingDenials = [PendingDenial(members: [member], hasPlainIDs: context.storesPlainIDs)]
    }
    return .reply(Confirmation.reply(count: member == nil ? 0 : 1, isConfirmed: isConfirmed))
  }

  private func call() -> SessionStep {
    .call(
      UserScript.kill,
      keys: [context.keys.index(ofUser: user), context.keys.attached(toUser: user)],
      [
        context.prefix, user, context.database, context.erased, handle, nonce, context.tombstone,
        place, cursor,
      ])
  }
}

/// `SESSION.LOGOUTALL`. A new epoch ends all sessions at once; frameworks' keys are deleted one
/// after another, and before the answer.
struct UserLogout: SessionWork {
  /// So many pages of frameworks' keys: more than a user can have (`sessions.perUserMax`).
  private static let pagesMax = 2_000_000 / Fragment.endedEntries

  private let context: SessionContext
  private let user: [UInt8]
  private let nonce: [UInt8]
  private var except: SessionTarget?
  /// The framework's key that is kept.
  private let spared: [UInt8]
  private var isDetaching = false
  /// Another master may not have heard of the new epoch.
  private var mustRepeat = false
  private var repeats = 0
  private var pages = 0
  private var count: Int64 = 0
  /// Ended sessions that still lie there.
  private var left: Int64 = 0
  private var denial = PendingDenial(members: [])
  private(set) var pendingDenials: [PendingDenial] = []

  init(
    _ context: SessionContext, user: [UInt8], nonce: [UInt8], except: SessionTarget?,
    spared: [UInt8]
  ) {
    self.context = context
    self.user = user
    self.nonce = nonce
    self.except = except
    self.spared = spared
    denial.hasPlainIDs = context.storesPlainIDs
  }

  var remainder: (any SessionWork)? { left > 0 ? IndexTidy(context, user: user) : nil }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep { call() }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    guard let answer = ScriptAnswer(answer) else { return .unexpected }
    switch answer.word {
    case .ok where isDetaching:
      addEnded(answer, membersFrom: 2)
      return (answer.integer(1) ?? 0) > 0 && pages < Self.pagesMax ? detach() : finish()
    case .ok:
      addEnded(answer, membersFrom: 4)
      left = max(0, answer.integer(1) ?? 0)
      count = count.addingClamped(left)
      if let former = answer.bytes(2), !former.isEmpty {
        denial.epoch = PendingDenial.Epoch(
          user: user, former: former, current: nonce, spared: except?.stored ?? [])
      }
      return answer.integer(3) == 1 ? detach() : context.confirm
    case .moved:
      if except?.follow(answer.bytes(0) ?? []) != true { except = nil }
      return call()
    case .none, .mismatch, .conflict, .lockLost, .limit, .taken, .more: return .unexpected
    }
  }

  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    word == .noMaster && (isDetaching || repeats > 0) ? Confirmation.interrupted : nil
  }

  mutating func masterChanged() { mustRepeat = isDetaching }

  /// Nonces make the repeat answer what the first run did, so it is all counted anew.
  private mutating func finish() -> SessionStep {
    guard mustRepeat, repeats < Scan.restartsMax else { return context.confirm }
    (mustRepeat, isDetaching, pages, count, left, denial.members) = (false, false, 0, 0, 0, [])
    repeats += 1
    return call()
  }

  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    if !isConfirmed && (denial.epoch != nil || !denial.members.isEmpty) {
      pendingDenials = [denial]
    }
    return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed))
  }

  private mutating func addEnded(_ answer: ScriptAnswer, membersFrom place: Int) {
    count = count.addingClamped(max(0, answer.integer(0) ?? 0))
    denial.members += answer.rest.dropFirst(place).compactMap { value in
      guard case .bulk(let member) = value else { return nil }
      return member
    }
  }

  private func call() -> SessionStep {
    .call(
      UserScript.logoutAll,
      keys: [context.keys.index(ofUser: user), context.keys.attached(toUser: user)],
      [
        context.prefix, user, context.database, context.erased, nonce, context.tombstone,
        except?.stored ?? [], spared,
      ])
  }

  private mutating func detach() -> SessionStep {
    isDetaching = true
    pages += 1
    return .call(
      UserScript.detachAll, keys: [context.keys.attached(toUser: user)],
      [
        context.prefix, user, context.database, context.erased, nonce + bytes(pages),
        context.tombstone, spared,
      ])
  }
}

extension SessionReply {
  static let noKey = SessionReply.error(
    "\(ErrorWord.noKey) there is no such key in the selected database")
}
