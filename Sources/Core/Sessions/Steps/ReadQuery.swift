// SPDX-License-Identifier: Apache-2.0
import RESP

/// The fields of a session that a ``PlainRead`` found, before its epochs and expiry are checked.
struct SessionRecord: Sendable {
  var data: StoredData
  var version: Int64
  var user: [UInt8]?
  var epoch: [UInt8]?
  var globalEpoch: [UInt8]?
  /// Nil unless the form was ``ReadQuery/Form/full``.
  var times: Times?

  /// The times that determine when the expiry slides.
  struct Times: Sendable {
    var absoluteMilliseconds: Int64
    var idleMilliseconds: Int64
    var seenMilliseconds: Int64

    /// The time since the last slide. The TTL was set at that slide, so no clock is needed.
    func unseenMilliseconds(ttl: Int64) -> Int64 {
      min(idleMilliseconds, absoluteMilliseconds - seenMilliseconds) - ttl
    }

    /// The expiry slides after this much time.
    func slidingMilliseconds(_ percent: Int64) -> Int64 { idleMilliseconds * percent / 100 }
  }
}

/// The commands of a ``PlainRead``, and the parser for the session's fields.
struct ReadQuery: Sendable {
  /// How the expiry is determined. The more this worker has cached, the less Redis has to do.
  enum Form {
    /// Reads the session's times and its `PTTL`.
    case full
    /// Skips the times, and checks that `PTTL` still matches the cached expiry.
    case checkingTTL(SessionHint.End)
    /// Skips `PTTL` too, and reads `seen` instead of `user`. A script that changes the expiry also
    /// sets `seen`, and a user's epoch is random, so it identifies the user. Needs a known user.
    case checkingLastUse(SessionHint.End)
  }

  enum Parsed {
    case record(SessionRecord)
    /// None of the fields exists.
    case empty
    case inconclusive
  }

  /// A longer user ID was not written by the daemon.
  static let userBytesMax = 256
  /// The largest integer that scripts accept.
  static let numberMax: Int64 = 1 << 53

  let form: Form
  /// The cached user, whose epoch is read too. Nil if anonymous or unknown.
  let expectedUser: [UInt8]?
  /// The cached global epoch is too old, so it is read too.
  let readsGlobalEpoch: Bool
  /// A global epoch exists, so the session's copy of it is read.
  let comparesGlobalEpoch: Bool

  /// Whether an inconclusive result may only mean that the cache is stale.
  var reliesOnCache: Bool { if case .full = form { false } else { true } }

  private var readsTTL: Bool { if case .checkingLastUse = form { false } else { true } }
  var leadCount: Int { readsTTL && (expectedUser != nil || readsGlobalEpoch) ? 2 : 1 }

  // MARK: The request

  /// The encoded parts of an `HMGET` before and after the key.
  private struct Fields {
    let count: Int
    let hmget: [UInt8]
    let names: [UInt8]

    init(_ names: [String]) {
      count = names.count
      hmget = Array("*\(2 + names.count)\r\n$5\r\nHMGET\r\n".utf8)
      self.names = names.flatMap { Array("$\($0.utf8.count)\r\n\($0)\r\n".utf8) }
    }
  }

  private static func fields(_ third: String, _ rest: [String] = []) -> (Fields, all: Fields) {
    let names = ["data", "version", third, "epoch", "size", "network"] + rest
    return (Fields(names), Fields(names + ["all"]))
  }

  private static let fullFields = fields("user", ["absolute", "idle", "seen"])
  private static let ttlFields = fields("user")
  private static let lastUseFields = fields("seen")
  private static let pttl = Array("*2\r\n$4\r\nPTTL\r\n".utf8)
  private static let get = Array("*2\r\n$3\r\nGET\r\n".utf8)
  private static let mget = [2, 3].map { Array("*\($0)\r\n$4\r\nMGET\r\n".utf8) }
  private static let headsBytesMax = pttl.count + mget[1].count

  private var fields: Fields {
    switch form {
    case .full: comparesGlobalEpoch ? Self.fullFields.all : Self.fullFields.0
    case .checkingTTL: comparesGlobalEpoch ? Self.ttlFields.all : Self.ttlFields.0
    case .checkingLastUse: comparesGlobalEpoch ? Self.lastUseFields.all : Self.lastUseFields.0
    }
  }

  /// Pipelines the reads of the fields, the epochs and the TTL.
  func call(_ stored: [UInt8], _ keys: SessionKeys) -> RedisCall {
    let (session, userEpoch, fields) = (keys.sessions, keys.userEpochs, fields)
    let shared = readsGlobalEpoch ? [keys.globalEpoch] : []
    let epochCount = shared.count + (expectedUser == nil ? 0 : 1)
    let keyBytes = 2 * session.byteCount(stored) + userEpoch.byteCount(expectedUser ?? [])
    let heads = fields.hmget.count + fields.names.count + Self.headsBytesMax
    var lead = RedisCall.Lead()
    lead.count = leadCount
    let frame = RequestWriter.requests(
      headCount: 5, byteCount: shared.reduce(heads + keyBytes) { $0 + $1.count }
    ) { writer in
      writer.begin(encoded: fields.hmget, argumentsDue: 1 + fields.count)
      writer.write(session.head, stored, session.tail)
      writer.write(encoded: fields.names, count: fields.count)
      if epochCount > 0 {
        lead.secondOffset = writer.begin(
          encoded: readsGlobalEpoch ? Self.mget[epochCount - 1] : Self.get, argumentsDue: epochCount
        )
        if let expectedUser { writer.write(userEpoch.head, expectedUser, userEpoch.tail) }
        for key in shared { writer.write(key) }
      }
      if readsTTL {
        lead.byteCount = writer.begin(encoded: Self.pttl, argumentsDue: 1)
        writer.write(session.head, stored, session.tail)
      }
    }
    if epochCount == 0 { lead.secondOffset = lead.byteCount }
    if !readsTTL { lead.byteCount = lead.secondOffset }
    // Only a cluster needs the keys apart from the frame, and building them costs allocations.
    let target = keys.isCluster ? CallTarget.pipeline(targets(stored, keys, shared)) : .anyShard
    return RedisCall(reading: frame, after: lead, at: target)
  }

  private func targets(_ stored: [UInt8], _ keys: SessionKeys, _ shared: [[UInt8]]) -> [CallTarget]
  {
    let session = CallTarget.key(keys.session(stored))
    let epochs = (expectedUser.map { [keys.epoch(ofUser: $0)] } ?? []) + shared
    var targets = [session]
    if let first = epochs.first { targets.append(readsGlobalEpoch ? .keys(epochs) : .key(first)) }
    return readsTTL ? targets + [session] : targets
  }

  static func epochCall(of user: [UInt8], _ keys: SessionKeys) -> RedisCall {
    let key = keys.epoch(ofUser: user)
    return RedisCall(
      reading: RequestWriter.requests(headCount: 1, byteCount: get.count + key.count) { writer in
        writer.begin(encoded: get, argumentsDue: 1)
        writer.write(key)
      }, at: .key(key))
  }

  // MARK: The reply

  /// Parses the reply to `HMGET`. A bound or damaged session is left to the script.
  func parse(_ reply: UnsafeRawBufferPointer) -> Parsed {
    guard var values = BulkFields(reply), values.count == fields.count else { return .inconclusive }
    let data = Self.bytes(values.next())
    let version = Self.number(values.next())
    let user: [UInt8]?
    if case .checkingLastUse(let cached) = form {
      guard Self.number(values.next()) == cached.seenMilliseconds else { return .inconclusive }
      user = expectedUser
    } else {
      user = Self.bytes(values.next())
    }
    let epoch = Self.bytes(values.next())
    let size = values.next()
    let isBound = !Self.isNull(values.next())
    if !isBound, Self.isNull(size), data == nil, version == nil, user == nil { return .empty }
    guard !isBound, user?.count ?? 0 <= Self.userBytesMax, let data, let version else {
      return .inconclusive
    }
    var times: SessionRecord.Times?
    if case .full = form {
      guard let absolute = Self.number(values.next()), let idle = Self.number(values.next()),
        let seen = Self.number(values.next())
      else { return .inconclusive }
      times = .init(absoluteMilliseconds: absolute, idleMilliseconds: idle, seenMilliseconds: seen)
    }
    let expanded = Self.number(size)
    guard Self.isNull(size) || expanded != nil else { return .inconclusive }
    return .record(
      SessionRecord(
        data: StoredData(bytes: data, expandedBytes: expanded.map { Int($0) }), version: version,
        user: user, epoch: epoch,
        globalEpoch: comparesGlobalEpoch ? Self.bytes(values.next()) : nil, times: times))
  }

  private static func bytes(_ element: BulkFields.Element) -> [UInt8]? {
    if case .bytes(let bytes) = element { Array(bytes) } else { nil }
  }

  private static func isNull(_ element: BulkFields.Element) -> Bool {
    if case .null = element { true } else { false }
  }

  private static func number(_ element: BulkFields.Element) -> Int64? {
    guard case .bytes(let digits) = element, let number = BulkFields.number(digits) else {
      return nil
    }
    return number <= numberMax ? number : nil
  }
}
