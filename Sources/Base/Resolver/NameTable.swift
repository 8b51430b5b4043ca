// SPDX-License-Identifier: Apache-2.0
import NIOCore

/// Why a name has no address.
package struct ResolveError: Error, Sendable, Equatable, CustomStringConvertible {
  /// The host name.
  package let name: String
  /// The message from gai_strerror(3).
  package let reason: String
  /// Whether the resolver answered that the name does not exist, as opposed to failing.
  package let isNameUnknown: Bool

  /// Creates an error.
  package init(name: String, reason: String, isNameUnknown: Bool = false) {
    self.name = name
    self.reason = reason
    self.isNameUnknown = isNameUnknown
  }

  /// A message with the name and the reason.
  package var description: String { "cannot resolve \(name): \(reason)" }
}

/// A log event about a host name.
package enum ResolverNote: Sendable, Equatable {
  /// The name cannot be resolved. Its cached addresses are used if there are any.
  case failing(ResolveError, lastAddresses: [SocketAddress])
  /// The name resolves again.
  case resolved(name: String)
}

/// The cache of addresses, and the requests that wait for a lookup. Performs no I/O and reads no
/// clock.
///
/// Each name has at most one lookup in flight. Its last good addresses are kept until a lookup
/// finds others, and are returned if a lookup fails or is too slow.
struct NameTable {
  /// Identifies a request until it is answered.
  typealias RequestID = UInt64

  /// The immediate response to a request.
  enum Answer: Equatable {
    /// The name has these addresses.
    case known([SocketAddress])
    /// Wait for the lookup. The timeout is set if there are cached addresses to fall back on.
    case wait(timeoutMilliseconds: Int64?)
    /// The cache is full of lookups in flight.
    case refused(ResolveError)
  }

  struct Name {
    /// The last good addresses.
    var addresses: [SocketAddress] = []
    /// The error of the last lookup, if it failed.
    var failure: ResolveError?
    /// When the lookup in flight was started.
    var lookupStartedAt: Int64?
    var waiters: [RequestID] = []
    var askedAt: Int64
    /// Whether a connection has needed the name, as opposed to a lookup in advance.
    var isUsed = false
    var isLogged = false
    var loggedAt: Int64?
  }

  static let addressesMax = 16
  /// The minimum time between two failure events for a flapping name.
  static let logMilliseconds: Int64 = 60_000

  private let namesMax: Int
  private let fallbackMilliseconds: Int64
  private(set) var names: [String: Name] = [:]

  init(namesMax: Int, fallbackMilliseconds: Int64) {
    self.namesMax = namesMax
    self.fallbackMilliseconds = fallbackMilliseconds
  }

  /// Requests a name for a connection. If `mustLookUp` is true, the caller starts a lookup and
  /// passes its result to ``lookedUp(_:_:_:)``.
  mutating func ask(
    _ name: String, _ request: RequestID, _ now: Int64
  ) -> (answer: Answer, mustLookUp: Bool) {
    guard makeRoom(for: name, now) else {
      let error = ResolveError(name: name, reason: "too many lookups are in progress")
      return (.refused(error), false)
    }
    let mustLookUp = begin(name, now)
    guard var entry = names[name] else { return (.wait(timeoutMilliseconds: nil), mustLookUp) }
    entry.isUsed = true
    entry.askedAt = now
    defer { names[name] = entry }
    var timeout: Int64?
    if !entry.addresses.isEmpty {
      let rest = fallbackMilliseconds - (now - (entry.lookupStartedAt ?? now))
      if rest <= 0 { return (.known(entry.addresses), mustLookUp) }
      timeout = rest
    }
    entry.waiters.append(request)
    return (.wait(timeoutMilliseconds: timeout), mustLookUp)
  }

  /// Marks the name as needed soon. Returns true if the caller must start a lookup.
  mutating func lookAhead(_ name: String, _ now: Int64) -> Bool {
    guard makeRoom(for: name, now) else { return false }
    names[name]?.askedAt = now
    return begin(name, now)
  }

  /// Ends a request's wait with the cached result; nil if it was already answered.
  mutating func giveUp(
    _ name: String, _ request: RequestID
  ) -> Result<[SocketAddress], ResolveError>? {
    guard let index = names[name]?.waiters.firstIndex(of: request) else { return nil }
    names[name]?.waiters.remove(at: index)
    guard let entry = names[name] else { return nil }
    if !entry.addresses.isEmpty { return .success(entry.addresses) }
    return .failure(entry.failure ?? Self.timeoutError(name))
  }

  /// Records a lookup's result. Returns the waiting requests, their answer and the event to log.
  mutating func lookedUp(
    _ name: String, _ found: Result<[SocketAddress], ResolveError>, _ now: Int64
  ) -> (waiters: [RequestID], answer: Result<[SocketAddress], ResolveError>, note: ResolverNote?) {
    guard var entry = names[name] else { return ([], found, nil) }
    let waiters = entry.waiters
    entry.waiters = []
    entry.lookupStartedAt = nil
    defer { names[name] = entry }
    switch found {
    case .success(let addresses):
      entry.addresses = Array(addresses.prefix(Self.addressesMax))
      entry.failure = nil
      let wasLogged = entry.isLogged
      entry.isLogged = false
      return (waiters, .success(entry.addresses), wasLogged ? .resolved(name: name) : nil)
    case .failure(let error):
      entry.failure = error
      let note = Self.note(error, &entry, now)
      return (waiters, entry.addresses.isEmpty ? found : .success(entry.addresses), note)
    }
  }

  /// Why the name's cached addresses may be stale; nil if they are fresh.
  func trouble(with name: String, _ now: Int64) -> ResolveError? {
    guard let entry = names[name] else { return nil }
    if let failure = entry.failure { return failure }
    let isSlow = entry.lookupStartedAt.map { now - $0 >= fallbackMilliseconds } ?? false
    return isSlow ? Self.timeoutError(name) : nil
  }

  private static func timeoutError(_ name: String) -> ResolveError {
    ResolveError(name: name, reason: "the lookup timed out")
  }

  /// The event to log for a failed lookup, if any. Names that have never resolved and that no
  /// connection needs are not logged.
  private static func note(_ error: ResolveError, _ entry: inout Name, _ now: Int64)
    -> ResolverNote?
  {
    guard !entry.isLogged, entry.isUsed || !entry.addresses.isEmpty,
      now - (entry.loggedAt ?? .min / 2) >= logMilliseconds
    else { return nil }
    entry.isLogged = true
    entry.loggedAt = now
    return .failing(error, lastAddresses: entry.addresses)
  }

  /// Marks a lookup as started, or returns false if one is already in flight.
  private mutating func begin(_ name: String, _ now: Int64) -> Bool {
    guard names[name]?.lookupStartedAt == nil else { return false }
    names[name]?.lookupStartedAt = now
    return true
  }

  /// Adds the name if necessary. A full cache first evicts a name without addresses, then one that
  /// no connection has needed, then the least recently used one.
  private mutating func makeRoom(for name: String, _ now: Int64) -> Bool {
    if names[name] != nil { return true }
    if names.count >= namesMax {
      let idle = names.filter { $0.value.lookupStartedAt == nil }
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
