// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP

/// What a command has learned about a session, for ``SessionHints``.
package struct SessionHint: Sendable, Equatable {
  /// The stored id, or empty if the hint is not about a session.
  var stored: [UInt8]
  /// Nil if the session is anonymous or its user is unknown.
  var user: [UInt8]?
  /// The state in which the session was last seen, if known.
  var content: Content?
  /// The global epoch that the session matched.
  var globalEpoch: GlobalEpoch
  var clock: RedisClock?
  /// See ``SessionHints/prunedUntilMilliseconds(of:)``.
  var prunedUntilMilliseconds = Int64.min

  /// The cached state that lets reads and writes do less work in Redis.
  struct Content: Sendable, Equatable {
    var version: Int64
    /// The ``StoredData/digest`` of this version's data.
    var digest: UInt64
    var isCompressed: Bool
    var idleMilliseconds: Int64
    /// The session's own copy of its user's epoch.
    var epoch: [UInt8]?
    /// When the expiry is next due to slide, by the daemon's clock.
    var slidesMilliseconds: Int64
    var end: End?
  }

  /// When a session expires unless it is used.
  struct End: Sendable, Equatable {
    /// By the daemon's clock.
    var milliseconds: Int64
    /// The value of the session's `seen` field for which this expiry holds.
    var seenMilliseconds: Int64
  }
}

extension Procedure {
  /// The state of a session that this command has just created or slid.
  func freshContent(_ data: StoredData, version: Int64, idleMilliseconds: Int64, epoch: [UInt8]?)
    -> SessionHint.Content
  {
    let pause = idleMilliseconds / 100 * context.configuration.slidingPercent
    return SessionHint.Content(
      version: version, digest: data.digest, isCompressed: data.expandedBytes != nil,
      idleMilliseconds: idleMilliseconds, epoch: epoch,
      slidesMilliseconds: flow.nowMilliseconds.addingClamped(pause))
  }
}

/// The cached global epoch. `SESSION.LOGOUTALL *` changes it and replies only after every host's
/// copy has expired, so most commands need not read it.
package struct GlobalEpoch: Sendable, Equatable {
  /// How long a cached value is valid.
  static let freshMilliseconds: Int64 = 200

  /// Nil before the first `SESSION.LOGOUTALL *`.
  var value: [UInt8]?
  /// When the read was sent, if ever.
  var sentMilliseconds: Int64?

  func isFresh(at now: Int64) -> Bool {
    sentMilliseconds.map { now - $0 < Self.freshMilliseconds } ?? false
  }
}

/// The cached offset of Redis' clock. All session times use that clock, because hosts' clocks
/// differ.
struct RedisClock: Sendable, Equatable {
  /// How long a cached offset is valid.
  private static let freshMilliseconds: Int64 = 1000
  /// A slower reply gives too imprecise a time.
  static let delayMillisecondsMax: Int64 = 100

  private let aheadMilliseconds: Int64
  private let sentMilliseconds: Int64

  /// Returns nil if the reply was too slow. `time` is Redis' clock, and the others are the
  /// daemon's.
  init?(_ time: Int64, sentMilliseconds: Int64, answeredMilliseconds: Int64) {
    guard answeredMilliseconds - sentMilliseconds <= Self.delayMillisecondsMax,
      (0...WriteCondition.versionMax).contains(time)
    else { return nil }
    aheadMilliseconds = time - answeredMilliseconds
    self.sentMilliseconds = sentMilliseconds
  }

  /// Redis' current time, or nil if the offset is too old.
  func milliseconds(at now: Int64) -> Int64? {
    now - sentMilliseconds < Self.freshMilliseconds ? now + aheadMilliseconds : nil
  }
}

/// A cache of recently used sessions, which saves Redis work. Other hosts write too, so every reply
/// is checked against it. A stale or missing hint only costs another round trip.
package struct SessionHints: Sendable {
  /// The table doubles while half of it is in use. A hint takes about 400 bytes.
  static let capacities = 1024...65_536
  private static let prunedUsersMax = 1000

  /// A two-way set-associative table, indexed by the start of the stored id, which is effectively
  /// random. A new hint goes first, and moves the previous one to second.
  private var hints: [SessionHint?] = []
  private var count = 0
  private var prunedUsers: [[UInt8]: Int64] = [:]
  private(set) var globalEpoch = GlobalEpoch()
  private(set) var clock: RedisClock?

  /// Creates an empty cache.
  package init() {}

  subscript(_ stored: [UInt8]) -> SessionHint? {
    guard let position = position(of: stored) else { return nil }
    return hints[position]
  }

  /// Until this time, none of the user's sessions that this worker has seen expires, so a login at
  /// `sessions.perUserMax` need not examine them all before it evicts one.
  func prunedUntilMilliseconds(of user: [UInt8]) -> Int64 { prunedUsers[user] ?? .min }

  private func position(of stored: [UInt8]) -> Int? {
    guard !hints.isEmpty else { return nil }
    let first = firstPosition(stored)
    return (first...first + 1).first { position in
      // `==` would compare byte by byte.
      guard let known = hints[position]?.stored, known.count == stored.count else { return false }
      return memcmp(known, stored, stored.count) == 0
    }
  }

  /// Caches a hint, unless an application has written an overlong user ID to Redis.
  package mutating func learn(_ hint: SessionHint) {
    if let clock = hint.clock { self.clock = clock }
    if hint.globalEpoch.sentMilliseconds ?? .min >= globalEpoch.sentMilliseconds ?? .min {
      // The sessions of the previous global epoch may all be revoked.
      if hint.globalEpoch.value != globalEpoch.value { (hints, count, prunedUsers) = ([], 0, [:]) }
      globalEpoch = hint.globalEpoch
    }
    guard !hint.stored.isEmpty, hint.globalEpoch.value == globalEpoch.value,
      hint.user?.count ?? 0 <= ReadQuery.userBytesMax
    else { return }
    if hint.prunedUntilMilliseconds != .min, let user = hint.user {
      if prunedUsers.count >= Self.prunedUsersMax { prunedUsers = [:] }
      prunedUsers[user] = hint.prunedUntilMilliseconds
    }
    if let position = position(of: hint.stored) { return hints[position] = hint }
    if count >= hints.count / 2, hints.count < Self.capacities.upperBound { grow() }
    insert(hint)
  }

  private mutating func grow() {
    let old = hints
    hints = Array(repeating: nil, count: max(2 * old.count, Self.capacities.lowerBound))
    count = 0
    for case let hint? in old.reversed() { insert(hint) }
  }

  private mutating func insert(_ hint: SessionHint) {
    let first = firstPosition(hint.stored)
    if hints[first + 1] == nil { count += 1 }
    hints.swapAt(first, first + 1)
    hints[first] = hint
  }

  private func firstPosition(_ stored: [UInt8]) -> Int {
    stored.withUnsafeBytes { bytes in
      guard bytes.count >= 8 else { return 0 }
      let mixed = bytes.loadUnaligned(as: UInt64.self) &* 0x9E37_79B9_7F4A_7C15
      return Int(mixed >> 32) & (hints.count - 2)
    }
  }
}
