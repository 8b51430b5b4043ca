// SPDX-License-Identifier: Apache-2.0
import RESP

/// A session read without a script, which costs Redis a quarter of one. Nearly every read is of a
/// living session that is not bound and need not slide yet; the script decides all else.
///
/// The fields come before the user's epoch. So a session whose user logs out everywhere between the
/// two is told as ended.
struct PlainRead: Sendable {
  /// No two reads find the same moment for the next slide.
  private static let slidesEarlyMilliseconds: Int64 = 500
  /// Nor for its end, as replies take time.
  private static let endsTogetherMilliseconds: Int64 = 1000
  /// Once Redis' clock has gone on by so much, another use of the session has another time.
  private static let distinctMilliseconds: Int64 = 2
  /// A longer user's name was not written by the daemon.
  static let userBytesMax = 256

  /// Whether the expiry slides once it is time to.
  let slides: Bool
  let slidingPercent: Int64
  /// The `SLIDE` option, which can make the expiry slide earlier than `slidingPercent` does.
  private let intervalMilliseconds: Int64?
  /// Whose session it was when it was last read here; nil: nobody's, or unknown.
  let expectedUser: [UInt8]?
  /// As it was known before, or as it is read along.
  private(set) var globalEpoch: GlobalEpoch
  private let asksGlobalEpoch: Bool
  /// Whether sessions are alive by different global epochs.
  private let comparesGlobalEpoch: Bool
  let beganMilliseconds: Int64
  /// When it ends, as far as is known: its times are not asked for as long as that is so. Whoever
  /// uses it or gives it another lifetime changes that. Nil: they are.
  private let expectedEnd: SessionHint.End?
  private var session = Session.unclear
  /// The expected user's epoch.
  private var epoch: [UInt8]?
  private var repliesCount = 0

  /// A session that lives, but for its user's epoch, and its lifetime.
  struct Living: Sendable {
    var data: StoredData
    var version: Int64
    var user: [UInt8]?
    var epoch: [UInt8]?
    var globalEpoch: [UInt8]?
    /// Nil: not asked for.
    var times: Times?
  }

  /// What says when the expiry is to slide.
  struct Times: Sendable {
    var absoluteMilliseconds: Int64
    var idleMilliseconds: Int64
    var seenMilliseconds: Int64

    /// For how long it has not been used. Its lifetime was set when it was last seen, by Redis'
    /// clock: no other one is needed.
    func unseenMilliseconds(ttl: Int64) -> Int64 {
      min(idleMilliseconds, absoluteMilliseconds - seenMilliseconds) - ttl
    }

    /// After so long without use its expiry slides.
    func slidingMilliseconds(_ percent: Int64) -> Int64 { idleMilliseconds * percent / 100 }
  }

  private enum Session {
    case living(Living)
    /// None of its fields is there.
    case nothing
    case unclear
  }

  enum Finding {
    case living(Living, ttlMilliseconds: Int64)
    /// There is nothing by this name.
    case nothing
    /// It is the session of another user than the expected one, whose epoch is to be asked for.
    case needsEpoch(of: [UInt8], Living, ttlMilliseconds: Int64)
    /// The script is to say what this is.
    case unclear
  }

  init(
    slides: Bool, slidingPercent: Int64, intervalMilliseconds: Int64? = nil, known: SessionHint?,
    globalEpoch: GlobalEpoch, nowMilliseconds: Int64
  ) {
    self.slides = slides
    self.slidingPercent = slidingPercent
    expectedUser = known?.user
    self.intervalMilliseconds = intervalMilliseconds
    var due = known?.content?.slidesMilliseconds ?? .min
    if let intervalMilliseconds, let idle = known?.content?.idleMilliseconds {
      // The cached time of the last slide is approximate, so the exact times are read a bit early.
      let lastSlide = due.addingClamped(-(idle * slidingPercent / 100))
      due = min(due, lastSlide.addingClamped(intervalMilliseconds - Self.endsTogetherMilliseconds))
    }
    expectedEnd = nowMilliseconds < due ? known?.content?.end : nil
    self.globalEpoch = globalEpoch
    asksGlobalEpoch = !globalEpoch.isFresh(at: nowMilliseconds)
    comparesGlobalEpoch = globalEpoch.value != nil
    beganMilliseconds = nowMilliseconds
  }

  // MARK: What is asked

  /// The fields of a session, and how they are asked for.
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

  private static let names = ["data", "version", "user", "epoch", "size", "network"]
  /// A user's epoch is random, so it stands for the user too.
  private static let briefNames = names.map { $0 == "user" ? "seen" : $0 }
  private static let timeNames = ["absolute", "idle", "seen"]
  private static let brief = Fields(briefNames)
  private static let briefWithGlobalEpoch = Fields(briefNames + ["all"])
  private static let short = Fields(names)
  private static let shortWithGlobalEpoch = Fields(names + ["all"])
  private static let whole = Fields(names + timeNames)
  private static let wholeWithGlobalEpoch = Fields(names + timeNames + ["all"])
  private static let pttl = Array("*2\r\n$4\r\nPTTL\r\n".utf8)
  private static let get = Array("*2\r\n$3\r\nGET\r\n".utf8)
  private static let mget = [2, 3, 4].map { Array("*\($0)\r\n$4\r\nMGET\r\n".utf8) }

  private static let headsBytesMax = pttl.count + mget[2].count

  /// Whether it relies on what is known of its lifetime: if it finds anything else, a whole read is
  /// to follow.
  var isShort: Bool { expectedEnd != nil }

  /// Whether it is a short read of a user's session, which does without `PTTL`. The lifetime is the
  /// known one while `seen` is: a script that sets one sets the other.
  private var isBrief: Bool { isShort && expectedUser != nil }

  private var fields: Fields {
    if isBrief { return comparesGlobalEpoch ? Self.briefWithGlobalEpoch : Self.brief }
    if isShort { return comparesGlobalEpoch ? Self.shortWithGlobalEpoch : Self.short }
    return comparesGlobalEpoch ? Self.wholeWithGlobalEpoch : Self.whole
  }
  private var leadCount: Int { !isBrief && (expectedUser != nil || asksGlobalEpoch) ? 2 : 1 }

  /// Fields, epochs and lifetime, in one write.
  func call(_ stored: [UInt8], _ keys: SessionKeys) -> RedisCall {
    let (session, userEpoch, fields) = (keys.sessions, keys.userEpochs, fields)
    let shared = asksGlobalEpoch ? [keys.globalEpoch, keys.layout] : []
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
          encoded: asksGlobalEpoch ? Self.mget[epochCount - 1] : Self.get, argumentsDue: epochCount)
        if let expectedUser { writer.write(userEpoch.head, expectedUser, userEpoch.tail) }
        for key in shared { writer.write(key) }
      }
      if !isBrief {
        lead.byteCount = writer.begin(encoded: Self.pttl, argumentsDue: 1)
        writer.write(session.head, stored, session.tail)
      }
    }
    if epochCount == 0 { lead.secondOffset = lead.byteCount }
    if isBrief { lead.byteCount = lead.secondOffset }
    return RedisCall(reading: frame, after: lead)
  }

  static func epochCall(of user: [UInt8], _ keys: SessionKeys) -> RedisCall {
    let key = keys.epoch(ofUser: user)
    return RedisCall(
      reading: RequestWriter.requests(headCount: 1, byteCount: get.count + key.count) { writer in
        writer.begin(encoded: get, argumentsDue: 1)
        writer.write(key)
      })
  }

  // MARK: What is answered

  /// The next reply to a read before the call.
  mutating func receiveLead(_ reply: UnsafeRawBufferPointer) {
    repliesCount += 1
    if repliesCount == 1 {
      session = readSession(reply)
    } else {
      receiveEpochs((try? RESPValue.parse(reply, from: 0, limits: ScanLimits()))?.value ?? .null)
    }
  }

  /// Takes the reply to the call.
  mutating func receive(_ reply: RESPValue, nowMilliseconds now: Int64) -> Finding {
    guard repliesCount == leadCount else { return .unclear }
    if isBrief, let end = expectedEnd {
      receiveEpochs(reply)
      return finding(ttl: end.milliseconds - now)
    }
    // Numbers beyond 2^53 are nobody's, and the script's to judge.
    guard case .integer(let ttl) = reply, ttl <= Self.numberMax else { return .unclear }
    return finding(ttl: ttl)
  }

  private mutating func receiveEpochs(_ reply: RESPValue) {
    guard asksGlobalEpoch else {
      epoch = reply.bulk
      return
    }
    guard let values = reply.elements, values.count == (expectedUser == nil ? 2 : 3) else {
      session = .unclear
      return
    }
    if expectedUser != nil { epoch = values[0].bulk }
    globalEpoch = GlobalEpoch(
      value: values[values.count - 2].bulk, layout: values[values.count - 1].bulk,
      askedMilliseconds: beganMilliseconds)
  }

  private func finding(ttl: Int64) -> Finding {
    switch session {
    case .unclear: return .unclear
    // A tombstone has none of these fields either, and a session may have another spelling.
    case .nothing: return ttl == -2 && globalEpoch.layout == .braces ? .nothing : .unclear
    case .living(let living):
      guard ttl > 0, !mustSlide(living, ttl), livesByGlobalEpoch(living) else { return .unclear }
      guard let user = living.user, user != expectedUser else {
        return living.user == nil || epoch != nil && living.epoch == epoch
          ? .living(living, ttlMilliseconds: ttl) : .unclear
      }
      return .needsEpoch(of: user, living, ttlMilliseconds: ttl)
    }
  }

  /// The epochs that were read, for the script that is to follow.
  var epochs: Epochs {
    let isRead = repliesCount == leadCount && globalEpoch.layout == .braces
    return Epochs(user: expectedUser, ofUser: isRead ? epoch : nil, global: globalEpoch)
  }

  private func livesByGlobalEpoch(_ living: Living) -> Bool {
    guard let current = globalEpoch.value else { return true }
    return comparesGlobalEpoch && living.globalEpoch == current
  }

  private func mustSlide(_ living: Living, _ ttl: Int64) -> Bool {
    guard let times = living.times else {
      let end = beganMilliseconds.addingClamped(ttl)
      return !isBrief && abs(end - (expectedEnd?.milliseconds ?? 0)) > Self.endsTogetherMilliseconds
    }
    let unseen = times.unseenMilliseconds(ttl: ttl)
    if slides, let intervalMilliseconds, max(0, unseen) >= intervalMilliseconds { return true }
    // A second below zero is the rounding of clocks; more is damage, and the script's to judge.
    return unseen <= -1000 || slides && unseen >= times.slidingMilliseconds(slidingPercent)
  }

  /// What a read has found out about a session; nil: nothing new.
  func hint(
    _ stored: [UInt8], _ living: Living, ttlMilliseconds ttl: Int64, nowMilliseconds now: Int64,
    known: SessionHint?, _ knownEpoch: GlobalEpoch
  ) -> SessionHint? {
    let idle: Int64
    let slides: Int64
    var end: SessionHint.End?
    if let times = living.times {
      let unseen = times.unseenMilliseconds(ttl: ttl)
      idle = times.idleMilliseconds
      slides = now.addingClamped(times.slidingMilliseconds(slidingPercent) - unseen)
      let isPrompt = now - beganMilliseconds <= RedisClock.delayMillisecondsMax
      if isPrompt && unseen >= Self.distinctMilliseconds || living.user == nil {
        end = SessionHint.End(
          milliseconds: now.addingClamped(ttl), seenMilliseconds: times.seenMilliseconds)
      }
    } else if let content = known?.content {
      (idle, slides, end) = (content.idleMilliseconds, content.slidesMilliseconds, content.end)
    } else {
      return nil
    }
    // The digest takes a look at all data.
    if let known, let content = known.content, known.user == living.user,
      content.version == living.version, content.epoch == living.epoch,
      content.idleMilliseconds == idle, globalEpoch == knownEpoch,
      abs(content.slidesMilliseconds - slides) < Self.slidesEarlyMilliseconds,
      content.end?.seenMilliseconds == end?.seenMilliseconds
    {
      return nil
    }
    return SessionHint(
      stored: stored, user: living.user,
      content: SessionHint.Content(
        version: living.version, digest: living.data.digest,
        isPacked: living.data.expandedBytes != nil, idleMilliseconds: idle, epoch: living.epoch,
        slidesMilliseconds: slides, end: end),
      globalEpoch: globalEpoch)
  }

  private func readSession(_ reply: UnsafeRawBufferPointer) -> Session {
    guard var values = BulkFields(reply), values.count == fields.count else { return .unclear }
    let data = Self.bytes(values.next())
    let version = Self.number(values.next())
    let third = values.next()
    if isBrief, Self.number(third) != expectedEnd?.seenMilliseconds { return .unclear }
    let (user, epoch) = (isBrief ? expectedUser : Self.bytes(third), Self.bytes(values.next()))
    let size = values.next()
    let isBound = !Self.isNull(values.next())
    if !isBound, Self.isNull(size), data == nil, version == nil, user == nil { return .nothing }
    guard !isBound, user?.count ?? 0 <= Self.userBytesMax, let data, let version else {
      return .unclear
    }
    var times: Times?
    if !isShort {
      guard let absolute = Self.number(values.next()), let idle = Self.number(values.next()),
        let seen = Self.number(values.next())
      else { return .unclear }
      times = Times(
        absoluteMilliseconds: absolute, idleMilliseconds: idle, seenMilliseconds: seen)
    }
    let expanded = Self.number(size)
    guard Self.isNull(size) || expanded != nil else { return .unclear }
    return .living(
      Living(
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

  /// As the scripts read numbers: 0 to 2^53.
  private static func number(_ element: BulkFields.Element) -> Int64? {
    guard case .bytes(let digits) = element, let number = BulkFields.number(digits) else {
      return nil
    }
    return number <= numberMax ? number : nil
  }

  private static let numberMax: Int64 = 1 << 53
}
