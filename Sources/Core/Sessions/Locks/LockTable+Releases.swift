// SPDX-License-Identifier: Apache-2.0
import RESP

// The two ways to release a lock without making the client wait for replicas again.
extension LockTable {
  /// A `SESSION.UNLOCK` with `NOWAIT`, whose call has two replies: the master's, which ends the
  /// attempt, and the one that replicas have confirmed.
  struct UnconfirmedRelease {
    let name: LockName
    let token: [UInt8]
    let expiryMilliseconds: Int64
    let attemptTicket: UInt64

    /// Returns nil if the attempt must wait for replicas, as one that also grants the lock must.
    /// The holder must be known, so that at most one release is pending per granted lock.
    init?(_ attempt: Attempt, of name: LockName, heldBy holder: Holder?) {
      guard case .release(_, let token, _, skipsWait: true) = attempt.task, attempt.waiter == nil,
        let holder, holder.token == token
      else { return nil }
      (self.name, self.token) = (name, token)
      (expiryMilliseconds, attemptTicket) = (holder.expiryMilliseconds, attempt.ticket)
    }
  }

  /// Handles the second reply. A release that may be lost is repeated until the lock would expire.
  mutating func finish(
    _ release: UnconfirmedRelease, _ reply: RESPValue, _ now: Int64,
    _ random: inout some RandomNumberGenerator
  ) {
    // If the reply was not held, there was no early one, so this reply also ends the attempt.
    guard tickets[release.attemptTicket] == nil else {
      return answered(release.attemptTicket, reply, nowMilliseconds: now, random: &random)
    }
    guard ScriptAnswer(reply)?.word != .ok, now < release.expiryMilliseconds else { return }
    entries[release.name, default: Entry()].tasks
      .append(.release(nil, token: release.token, untilMilliseconds: release.expiryMilliseconds))
    advance(release.name, now, &random)
  }

  /// Records a release that Redis has executed together with a write.
  mutating func noteRelease(
    of name: LockName, token: [UInt8], by client: LockClient, _ now: Int64,
    _ random: inout some RandomNumberGenerator
  ) {
    answer(client, .value(.integer(1)))
    guard var entry = entries[name], entry.holder?.token == token else {
      _ = removeHolder(token, now, &random)
      return
    }
    forgetHolder(&entry)
    // The next grant still counts as a handover, and needs no backoff.
    if !entry.waiters.isEmpty {
      entry.tasks.append(.release(nil, token: token, untilMilliseconds: now))
    }
    entries[name] = entry
    advance(name, now, &random)
  }
}
