// SPDX-License-Identifier: Apache-2.0
import Glibc

/// What a command has found out about a session.
public struct SessionHint: Sendable, Equatable {
  /// The session's stored id; empty: it is about no session.
  var stored: [UInt8]
  /// Whose it is; nil: nobody's, or unknown.
  var user: [UInt8]?
  /// The content that it was seen with; nil: unknown.
  var content: Content?
  /// By which it was alive.
  var globalEpoch: GlobalEpoch
  /// Nil: not read.
  var clock: RedisClock?

  /// What a write needs to know, so that Redis has little to do.
  struct Content: Sendable, Equatable {
    var version: Int64
    /// Of the data of this version (``StoredData/digest``).
    var digest: UInt64
    var isPacked: Bool
    var idleMilliseconds: Int64
    /// The session's own copy of its user's epoch.
    var epoch: [UInt8]?
    /// When its expiry is next to slide, by the daemon's clock.
    var slidesMilliseconds: Int64
    /// Nil: unknown.
    var end: End?
  }

  /// When a session ends if nobody uses it.
  struct End: Sendable, Equatable {
    /// By the daemon's clock.
    var milliseconds: Int64
    /// The session's field `seen`, for which that holds.
    var seenMilliseconds: Int64
  }
}

/// The epoch of all users, as it was read last. `SESSION.LOGOUTALL *` changes it, and answers once
/// every host has to read it anew: so most commands need not ask for it.
public struct GlobalEpoch: Sendable, Equatable {
  /// It counts for so long.
  static let freshMilliseconds: Int64 = 200

  /// Nil: nobody has ended all sessions.
  var value: [UInt8]?
  /// How keys are spelt, which is read along; nil: not known.
  var layout: KeyLayout?
  /// When it was asked for; nil: never.
  var askedMilliseconds: Int64?

  init() {}

  /// From the values of both keys.
  init(value: [UInt8]?, layout: [UInt8]?, askedMilliseconds: Int64) {
    self.value = value
    self.layout = layout.flatMap { KeyLayout(rawValue: String(decoding: $0, as: UTF8.self)) }
    self.askedMilliseconds = askedMilliseconds
  }

  func isFresh(at now: Int64) -> Bool {
    askedMilliseconds.map { now - $0 < Self.freshMilliseconds } ?? false
  }
}

/// Redis' clock, as it was read last. Sessions' times are all by that one: hosts' clocks differ.
struct RedisClock: Sendable, Equatable {
  /// It counts for so long.
  private static let freshMilliseconds: Int64 = 1000
  /// An answer that took longer says too little of a time at Redis.
  static let delayMillisecondsMax: Int64 = 100

  private let aheadMilliseconds: Int64
  private let askedMilliseconds: Int64

  /// Nil where the answer took too long. `time` is Redis' clock, the others are the daemon's.
  init?(_ time: Int64, askedMilliseconds: Int64, answeredMilliseconds: Int64) {
    guard answeredMilliseconds - askedMilliseconds <= Self.delayMillisecondsMax,
      (0...WriteCondition.versionMax).contains(time)
    else { return nil }
    aheadMilliseconds = time - answeredMilliseconds
    self.askedMilliseconds = askedMilliseconds
  }

  /// What it shows now; nil where it was read too long ago.
  func milliseconds(at now: Int64) -> Int64? {
    now - askedMilliseconds < Self.freshMilliseconds ? now + aheadMilliseconds : nil
  }
}

/// What is known of the sessions that were used here last. It saves Redis work, and each reply is
/// checked against it: others write too, and what is wrong or missing costs a look more.
public struct SessionHints: Sendable {
  private static let places = 4096
  /// By the beginning of the stored id, which is as good as random. A session has two places, side
  /// by side: a new one takes the first, and the one that was there the second.
  private var hints: [SessionHint?] = []
  private(set) var globalEpoch = GlobalEpoch()
  private(set) var clock: RedisClock?

  /// Nothing is known yet.
  public init() {}

  /// A call of the queue of locks, as it finds keys in this Redis.
  public func adapt(_ call: RedisCall, _ context: SessionContext) -> RedisCall {
    globalEpoch.adapt(call, context.keys)
  }

  subscript(_ stored: [UInt8]) -> SessionHint? {
    guard let place = place(of: stored) else { return nil }
    return hints[place]
  }

  private func place(of stored: [UInt8]) -> Int? {
    guard !hints.isEmpty else { return nil }
    let first = Self.firstPlace(stored)
    return (first...first + 1).first { place in
      // Compared by memcmp: `==` looks at the bytes one by one.
      guard let known = hints[place]?.stored, known.count == stored.count else { return false }
      return memcmp(known, stored, stored.count) == 0
    }
  }

  /// Notes what was found out. Whatever an app wrote to Redis, a user's name is short.
  public mutating func learn(_ hint: SessionHint) {
    if let clock = hint.clock { self.clock = clock }
    if hint.globalEpoch.askedMilliseconds ?? .min >= globalEpoch.askedMilliseconds ?? .min {
      // All that lived by the former one may be gone.
      if hint.globalEpoch.value != globalEpoch.value { hints = [] }
      globalEpoch = hint.globalEpoch
    }
    guard !hint.stored.isEmpty, hint.globalEpoch.value == globalEpoch.value,
      hint.user?.count ?? 0 <= ReadQuery.userBytesMax
    else { return }
    if hints.isEmpty { hints = Array(repeating: nil, count: Self.places) }
    if let place = place(of: hint.stored) {
      hints[place] = hint
    } else {
      let first = Self.firstPlace(hint.stored)
      hints.swapAt(first, first + 1)
      hints[first] = hint
    }
  }

  private static func firstPlace(_ stored: [UInt8]) -> Int {
    stored.withUnsafeBytes { bytes in
      guard bytes.count >= 8 else { return 0 }
      let mixed = bytes.loadUnaligned(as: UInt64.self) &* 0x9E37_79B9_7F4A_7C15
      return Int(mixed >> 32) & (places - 2)
    }
  }
}
