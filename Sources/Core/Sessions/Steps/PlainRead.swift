// SPDX-License-Identifier: Apache-2.0
import RESP

/// Reads a session without a script, at a quarter of the cost to Redis. It handles the common case:
/// a live session that is not bound and need not slide yet. The script decides everything else.
///
/// The fields are read before the user's epoch, so a logout between the two is not missed.
struct PlainRead: Sendable {
  enum Outcome {
    case live(SessionRecord, ttlMilliseconds: Int64)
    case missing
    /// The session belongs to an unexpected user, whose epoch must still be checked.
    case needsEpoch(of: [UInt8], SessionRecord, ttlMilliseconds: Int64)
    case inconclusive
  }

  /// Tolerances for the times of the next slide and of the expiry, which vary with latency.
  private static let slideToleranceMilliseconds: Int64 = 500
  private static let expiryToleranceMilliseconds: Int64 = 1000
  /// Once `seen` is this old, any further use of the session gives it a different value.
  private static let distinctMilliseconds: Int64 = 2

  let query: ReadQuery
  let beganMilliseconds: Int64
  /// Whether the expiry may slide when it is due.
  private let slides: Bool
  private let slidingPercent: Int64
  /// The `SLIDE` option, which can make the expiry slide earlier than `slidingPercent` does.
  private let intervalMilliseconds: Int64?
  private var globalEpoch: GlobalEpoch
  private var session = ReadQuery.Parsed.inconclusive
  /// The expected user's epoch.
  private var epoch: [UInt8]?
  private var repliesCount = 0

  init(
    slides: Bool, slidingPercent: Int64, intervalMilliseconds: Int64? = nil, known: SessionHint?,
    globalEpoch: GlobalEpoch, nowMilliseconds: Int64
  ) {
    self.slides = slides
    self.slidingPercent = slidingPercent
    self.intervalMilliseconds = intervalMilliseconds
    self.globalEpoch = globalEpoch
    beganMilliseconds = nowMilliseconds
    var due = known?.content?.slidesMilliseconds ?? .min
    if let intervalMilliseconds, let idle = known?.content?.idleMilliseconds {
      // The cached time of the last slide is approximate, so the exact times are read a bit early.
      let lastSlide = due.addingClamped(-(idle * slidingPercent / 100))
      due = min(
        due, lastSlide.addingClamped(intervalMilliseconds - Self.expiryToleranceMilliseconds))
    }
    var form = ReadQuery.Form.full
    if nowMilliseconds < due, let cached = known?.content?.end {
      form = known?.user == nil ? .checkingTTL(cached) : .checkingLastUse(cached)
    }
    query = ReadQuery(
      form: form, expectedUser: known?.user,
      readsGlobalEpoch: !globalEpoch.isFresh(at: nowMilliseconds),
      comparesGlobalEpoch: globalEpoch.value != nil)
  }

  /// The epochs that were read, for a script that follows.
  var epochs: Epochs {
    let isRead = repliesCount == query.leadCount
    return Epochs(user: query.expectedUser, ofUser: isRead ? epoch : nil, global: globalEpoch)
  }

  /// Handles the reply to one of the query's commands before the last.
  mutating func receiveLead(_ reply: UnsafeRawBufferPointer) {
    repliesCount += 1
    if repliesCount == 1 {
      session = query.parse(reply)
    } else {
      receiveEpochs(RESPValue(reply: reply) ?? .null)
    }
  }

  /// Handles the reply to the query's last command.
  mutating func receive(_ reply: RESPValue, nowMilliseconds now: Int64) -> Outcome {
    guard repliesCount == query.leadCount else { return .inconclusive }
    if case .checkingLastUse(let cached) = query.form {
      receiveEpochs(reply)
      return outcome(ttl: cached.milliseconds - now)
    }
    guard case .integer(let ttl) = reply, ttl <= ReadQuery.numberMax else { return .inconclusive }
    return outcome(ttl: ttl)
  }

  private mutating func receiveEpochs(_ reply: RESPValue) {
    guard query.readsGlobalEpoch else {
      epoch = reply.bulk
      return
    }
    guard let values = reply.elements, values.count == (query.expectedUser == nil ? 1 : 2) else {
      session = .inconclusive
      return
    }
    if query.expectedUser != nil { epoch = values[0].bulk }
    globalEpoch = GlobalEpoch(value: values.last?.bulk, sentMilliseconds: beganMilliseconds)
  }

  private func outcome(ttl: Int64) -> Outcome {
    switch session {
    case .inconclusive: return .inconclusive
    // A tombstone has none of these fields either.
    case .empty: return ttl == -2 ? .missing : .inconclusive
    case .record(let record):
      guard ttl > 0, isExpiryCurrent(record, ttl), matchesGlobalEpoch(record) else {
        return .inconclusive
      }
      guard let user = record.user, user != query.expectedUser else {
        return record.user == nil || epoch != nil && record.epoch == epoch
          ? .live(record, ttlMilliseconds: ttl) : .inconclusive
      }
      return .needsEpoch(of: user, record, ttlMilliseconds: ttl)
    }
  }

  private func matchesGlobalEpoch(_ record: SessionRecord) -> Bool {
    guard let current = globalEpoch.value else { return true }
    return query.comparesGlobalEpoch && record.globalEpoch == current
  }

  /// Whether the expiry is as expected and need not slide.
  private func isExpiryCurrent(_ record: SessionRecord, _ ttl: Int64) -> Bool {
    if case .checkingTTL(let cached) = query.form {
      let expiry = beganMilliseconds.addingClamped(ttl)
      return abs(expiry - cached.milliseconds) <= Self.expiryToleranceMilliseconds
    }
    // Without times, the parser has already compared `seen`.
    guard let times = record.times else { return true }
    let unseen = times.unseenMilliseconds(ttl: ttl)
    if slides, let intervalMilliseconds, max(0, unseen) >= intervalMilliseconds { return false }
    // Up to a second below zero is clock rounding. More means that the session is damaged.
    return unseen > -1000 && !(slides && unseen >= times.slidingMilliseconds(slidingPercent))
  }

  /// Returns the hint for a session that was read, or nil if the cache is up to date.
  func hint(
    _ stored: [UInt8], _ record: SessionRecord, ttlMilliseconds ttl: Int64,
    nowMilliseconds now: Int64,
    known: SessionHint?, _ knownEpoch: GlobalEpoch
  ) -> SessionHint? {
    let idle: Int64
    let slides: Int64
    var end: SessionHint.End?
    if let times = record.times {
      let unseen = times.unseenMilliseconds(ttl: ttl)
      idle = times.idleMilliseconds
      slides = now.addingClamped(times.slidingMilliseconds(slidingPercent) - unseen)
      let isPrompt = now - beganMilliseconds <= RedisClock.delayMillisecondsMax
      if isPrompt && unseen >= Self.distinctMilliseconds || record.user == nil {
        end = SessionHint.End(
          milliseconds: now.addingClamped(ttl), seenMilliseconds: times.seenMilliseconds)
      }
    } else if let content = known?.content {
      (idle, slides, end) = (content.idleMilliseconds, content.slidesMilliseconds, content.end)
    } else {
      return nil
    }
    // Avoid computing the digest, which reads all of the data.
    if let known, let content = known.content, known.user == record.user,
      content.version == record.version, content.epoch == record.epoch,
      content.idleMilliseconds == idle, globalEpoch == knownEpoch,
      abs(content.slidesMilliseconds - slides) < Self.slideToleranceMilliseconds,
      content.end?.seenMilliseconds == end?.seenMilliseconds
    {
      return nil
    }
    return SessionHint(
      stored: stored, user: record.user,
      content: SessionHint.Content(
        version: record.version, digest: record.data.digest,
        isCompressed: record.data.expandedBytes != nil, idleMilliseconds: idle, epoch: record.epoch,
        slidesMilliseconds: slides, end: end),
      globalEpoch: globalEpoch)
  }
}
