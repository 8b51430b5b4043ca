// SPDX-License-Identifier: Apache-2.0
import Sessions

/// Rate-limits repeated log events.
struct LogThrottle {
  private var clients = NoteLimiter(countMax: 64)
  private var sessions = NoteLimiter(countMax: 64)
  /// Separate, so that a wave of refused requests does not hide who was logged out.
  private var refusals = NoteLimiter(countMax: 64)
  private(set) var isPoolExhausted = false
  private var movedCount = 0

  mutating func admits(_ thing: String, at now: Int64) -> Bool {
    clients.admit(thing, at: now) != nil
  }

  /// Returns how many session events were suppressed since the last one, or nil to suppress this
  /// one.
  mutating func admits(_ note: SessionNote, at now: Int64) -> Int? {
    switch note {
    case .bindingMismatch(let handle, _, _): return sessions.admit(handle, at: now)
    case .incident(let incident, _) where incident.kind.isRefusal:
      let user = String(decoding: incident.user, as: UTF8.self)
      let subject = "\(incident.kind) \(incident.namespace.text) \(incident.route ?? "") \(user)"
      return refusals.admit(subject, at: now)
    case .incident:
      // Each revocation has ended other sessions, so none is a repetition.
      return sessions.admit(nil, at: now)
    }
  }

  /// Whether the pool's state has changed and the change may be logged.
  mutating func poolChanged(isExhausted: Bool, at now: Int64) -> Bool {
    guard isExhausted != isPoolExhausted, !isExhausted || admits("pool", at: now) else {
      return false
    }
    isPoolExhausted = isExhausted
    return true
  }

  mutating func subscriberMoved() { movedCount += 1 }

  /// Returns how many subscribers have moved since the last report, at most once in ten seconds.
  mutating func takeMoves(at now: Int64) -> Int? {
    guard movedCount > 0, admits("moves", at: now) else { return nil }
    defer { movedCount = 0 }
    return movedCount
  }
}
