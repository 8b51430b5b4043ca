// SPDX-License-Identifier: Apache-2.0
import NIOCore

/// Why a name has no address.
public struct ResolveError: Error, Sendable, Equatable, CustomStringConvertible {
  /// The host name.
  public let name: String
  /// In the words of gai_strerror(3).
  public let reason: String

  /// Why this name has none.
  public init(name: String, reason: String) {
    self.name = name
    self.reason = reason
  }

  /// Name and reason.
  public var description: String { "cannot resolve \(name): \(reason)" }
}

/// What operators want to know of a name.
public enum ResolverNote: Sendable, Equatable {
  /// It cannot be resolved; its last addresses are used, where there are any.
  case failing(ResolveError, lastAddresses: [SocketAddress])
  /// It can be resolved again.
  case resolved(name: String)
}

/// The known addresses of host names, and the askers that wait for a lookup. Pure: looks nothing up
/// and reads no clock.
///
/// Each name has one lookup at a time, however many ask for it. The last good addresses are kept
/// until a lookup finds others; they are given where a lookup fails, or takes too long.
struct NameTable {
  /// Names one question until it is answered.
  typealias Asker = UInt64

  /// What an asker is told at once.
  enum Answer: Equatable {
    /// The name has these addresses.
    case known([SocketAddress])
    /// The lookup is waited for; for so long where there are last good addresses to fall back on.
    case wait(patienceMilliseconds: Int64?)
    /// The name is not looked up.
    case refused(ResolveError)
  }

  struct Name {
    /// The last good addresses.
    var addresses: [SocketAddress] = []
    /// What the last lookup said, where it failed.
    var failure: ResolveError?
    /// When the lookup began that is under way.
    var lookingSince: Int64?
    var askers: [Asker] = []
    var askedAt: Int64
    /// Whether a connection has asked for the name; else it was only looked up ahead of need.
    var isUsed = false
    var isNoted = false
    var notedAt: Int64?
  }

  static let addressesMax = 16
  /// The least time between two notes about a name that comes and goes.
  static let noteMilliseconds: Int64 = 60_000

  private let namesMax: Int
  private let patienceMilliseconds: Int64
  private(set) var names: [String: Name] = [:]

  init(namesMax: Int, patienceMilliseconds: Int64) {
    self.namesMax = namesMax
    self.patienceMilliseconds = patienceMilliseconds
  }

  /// A connection needs the name. `mustLookUp`: the caller begins a lookup, and tells
  /// ``lookedUp(_:_:_:)`` its result.
  mutating func ask(
    _ name: String, _ asker: Asker, _ now: Int64
  ) -> (answer: Answer, mustLookUp: Bool) {
    guard makeRoom(for: name, now) else {
      let error = ResolveError(name: name, reason: "too many lookups are in progress")
      return (.refused(error), false)
    }
    let mustLookUp = begin(name, now)
    guard var entry = names[name] else { return (.wait(patienceMilliseconds: nil), mustLookUp) }
    entry.isUsed = true
    entry.askedAt = now
    defer { names[name] = entry }
    var patience: Int64?
    if !entry.addresses.isEmpty {
      let rest = patienceMilliseconds - (now - (entry.lookingSince ?? now))
      if rest <= 0 { return (.known(entry.addresses), mustLookUp) }
      patience = rest
    }
    entry.askers.append(asker)
    return (.wait(patienceMilliseconds: patience), mustLookUp)
  }

  /// The name may be needed soon. True: the caller begins a lookup.
  mutating func lookAhead(_ name: String, _ now: Int64) -> Bool {
    guard makeRoom(for: name, now) else { return false }
    names[name]?.askedAt = now
    return begin(name, now)
  }

  /// Ends an asker's wait with what is known; nil: it has its answer already.
  mutating func giveUp(
    _ name: String, _ asker: Asker
  ) -> Result<[SocketAddress], ResolveError>? {
    guard let place = names[name]?.askers.firstIndex(of: asker) else { return nil }
    names[name]?.askers.remove(at: place)
    guard let entry = names[name] else { return nil }
    if !entry.addresses.isEmpty { return .success(entry.addresses) }
    return .failure(entry.failure ?? Self.silence(name))
  }

  /// Takes a lookup's result. Returns the askers that get the answer, and what is to be noted.
  mutating func lookedUp(
    _ name: String, _ found: Result<[SocketAddress], ResolveError>, _ now: Int64
  ) -> (askers: [Asker], answer: Result<[SocketAddress], ResolveError>, note: ResolverNote?) {
    guard var entry = names[name] else { return ([], found, nil) }
    let askers = entry.askers
    entry.askers = []
    entry.lookingSince = nil
    defer { names[name] = entry }
    switch found {
    case .success(let addresses):
      entry.addresses = Array(addresses.prefix(Self.addressesMax))
      entry.failure = nil
      let wasNoted = entry.isNoted
      entry.isNoted = false
      return (askers, .success(entry.addresses), wasNoted ? .resolved(name: name) : nil)
    case .failure(let error):
      entry.failure = error
      let note = Self.note(error, &entry, now)
      return (askers, entry.addresses.isEmpty ? found : .success(entry.addresses), note)
    }
  }

  /// Why the name's addresses may be old ones; nil: they are fresh.
  func trouble(with name: String, _ now: Int64) -> ResolveError? {
    guard let entry = names[name] else { return nil }
    if let failure = entry.failure { return failure }
    let isSlow = entry.lookingSince.map { now - $0 >= patienceMilliseconds } ?? false
    return isSlow ? Self.silence(name) : nil
  }

  private static func silence(_ name: String) -> ResolveError {
    ResolveError(name: name, reason: "the lookup timed out")
  }

  /// The note about a failed lookup; nil: there is none. Names that sentinels list and no
  /// connection needs are no news.
  private static func note(_ error: ResolveError, _ entry: inout Name, _ now: Int64)
    -> ResolverNote?
  {
    guard !entry.isNoted, entry.isUsed || !entry.addresses.isEmpty,
      now - (entry.notedAt ?? .min / 2) >= noteMilliseconds
    else { return nil }
    entry.isNoted = true
    entry.notedAt = now
    return .failing(error, lastAddresses: entry.addresses)
  }

  /// Whether a lookup is due: none is under way.
  private mutating func begin(_ name: String, _ now: Int64) -> Bool {
    guard names[name]?.lookingSince == nil else { return false }
    names[name]?.lookingSince = now
    return true
  }

  /// Makes room for a name. In a full table another name goes: one without addresses, else one that
  /// no connection needed, else the one that was needed longest ago.
  private mutating func makeRoom(for name: String, _ now: Int64) -> Bool {
    if names[name] != nil { return true }
    if names.count >= namesMax {
      let idle = names.filter { $0.value.lookingSince == nil }
      let least = idle.min { Self.worth($0.value) < Self.worth($1.value) }
      guard let least else { return false }
      names[least.key] = nil
    }
    names[name] = Name(askedAt: now)
    return true
  }

  private static func worth(_ entry: Name) -> (Int, Int, Int64) {
    (entry.addresses.isEmpty ? 0 : 1, entry.isUsed ? 1 : 0, entry.askedAt)
  }
}
