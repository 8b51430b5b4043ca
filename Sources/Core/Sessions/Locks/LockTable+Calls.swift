// SPDX-License-Identifier: Apache-2.0
import RESP

extension LockTable {
  /// Handles the reply to a call, which is an error if Redis was unreachable. Ignores unknown
  /// tickets.
  package mutating func answered(
    _ ticket: UInt64, _ reply: RESPValue, nowMilliseconds now: Int64,
    random: inout some RandomNumberGenerator
  ) {
    if turns.answered(ticket, reply, now) { return }
    if let release = unconfirmedReleases.removeValue(forKey: ticket) {
      return finish(release, reply, now, &random)
    }
    guard let name = tickets.removeValue(forKey: ticket), var entry = entries[name],
      let attempt = entry.attempt, attempt.ticket == ticket
    else { return }
    var (answer, reply) = (ScriptAnswer(reply), reply)
    if let redirect = answer, redirect.word == .more {
      if follow(redirect, attempt, of: name) { return }
      answer = nil
      if attempt.hops >= SessionTarget.hopsMax { reply = .error(SessionTarget.tooManyHops) }
    }
    entry.attempt = nil
    let held = entry.holder?.token
    if let reply = answer {
      if name.database != nil { actions.append(.freed(name)) }
      applyReply(&entry, name, attempt, reply, now, &random)
    } else {
      fail(&entry, attempt, reply, now, &random)
    }
    entries[name] = entry
    advance(name, now, &random)
    switch attempt.task {
    // If Redis was unreachable, the holder keeps the lock.
    case .release(_?, let token, _, _):
      if answer != nil, held != token { _ = removeHolder(token, now, &random) }
    case .extend(_?, let token, let milliseconds):
      guard answer?.integer(0) == 1, entries[name]?.holder?.token != token,
        var holder = removeHolder(token, now, &random)
      else { break }
      holder.expiryMilliseconds = attempt.beganMilliseconds + milliseconds
      record(holder, of: name)
    case .release(nil, _, _, _), .extend(nil, _, _), nil: break
    }
  }

  /// Follows a redirect to the lock of the session's next id, which is in another hash slot.
  /// Returns false if the chain is too long or damaged.
  private mutating func follow(_ redirect: ScriptAnswer, _ attempt: Attempt, of name: LockName)
    -> Bool
  {
    guard attempt.hops < SessionTarget.hopsMax,
      let stored = redirect.bytes(0).flatMap({ keys.stored(ofLegacyLock: $0) })
    else { return false }
    var next = attempt
    next.hops += 1
    next.isLate = attempt.isLate || redirect.integer(1) == 1
    let sent = send(next, of: name, to: keys.lock(stored))
    entries[name]?.attempt = sent
    return true
  }

  /// Removes a holder that is recorded under a session's old id, after its lock was released or
  /// extended through the new id.
  mutating func removeHolder(
    _ token: [UInt8], _ now: Int64, _ random: inout some RandomNumberGenerator
  ) -> Holder? {
    guard let name = namesByToken[token], name.database == nil, var entry = entries[name],
      let holder = entry.holder
    else { return nil }
    forgetHolder(&entry)
    entries[name] = entry
    advance(name, now, &random)
    return holder
  }

  private mutating func applyReply(
    _ entry: inout Entry, _ name: LockName, _ attempt: Attempt, _ reply: ScriptAnswer, _ now: Int64,
    _ random: inout some RandomNumberGenerator
  ) {
    let count = reply.integer(0) ?? 0
    switch attempt.task {
    case .extend(let client, let token, let milliseconds):
      if count == 1, entry.holder?.token == token {
        entry.holder?.expiryMilliseconds = attempt.beganMilliseconds + milliseconds
      }
      if let client { answer(client, .value(.integer(count))) }
      return
    case .release(let client, let token, _, _):
      if entry.holder?.token == token { forgetHolder(&entry) }
      if let client { answer(client, .value(.integer(count))) }
    case nil: break
    }
    guard let waiter = attempt.waiter else { return }
    let isGone = attempt.isWaiterGone
    if reply.word == .ok, let token = reply.bytes(1), let number = reply.integer(2) {
      if grantsInRow.count >= Self.countedLocksMax { grantsInRow.removeAll(keepingCapacity: true) }
      grantsInRow[name, default: 0] += 1
      let ttl = reply.integer(3) ?? waiter.ttlMilliseconds
      grant(
        &entry, name, isGone ? nil : waiter, token, number, isHandOver: attempt.task != nil,
        sessionVersion: attempt.hops == 0 ? reply.integer(4) : nil,
        from: attempt.beganMilliseconds, until: attempt.beganMilliseconds + ttl, now)
    } else if reply.word == .moved {
      if !isGone { answer(waiter.client, EndReason.regenerated.reply) }
    } else {
      // A lock that an application set may have no TTL.
      let held = reply.integer(1).flatMap { $0 < 0 ? nil : $0 }
      backOff(&entry, isGone ? nil : waiter, held, now, &random)
      if entry.holder == nil { grantsInRow[name] = nil }
      // A daemon that was killed may have granted the lock to a client that is now retrying.
      if let index = entry.waiters.firstIndex(where: { $0.owns(reply.bytes(3)) }) {
        entry.waiters.insert(entry.waiters.remove(at: index), at: 0)
      }
      // It yielded, and a waiter on another host retries within this time.
      if reply.integer(2) == 1 {
        entry.pauseMilliseconds = now + configuration.backoffMilliseconds + 5
      }
    }
  }

  private static let lateMilliseconds: Int64 = 1000
  private static let trustMilliseconds: Int64 = 1000
  private static let countedLocksMax = 10_000

  private mutating func grant(
    _ entry: inout Entry, _ name: LockName, _ waiter: Waiter?, _ token: [UInt8], _ number: Int64,
    isHandOver: Bool, sessionVersion: Int64?, from began: Int64, until expiry: Int64, _ now: Int64
  ) {
    fenceFloor = max(fenceFloor, number + 1)
    entry.failures = 0
    entry.pauseMilliseconds = .min
    entry.foreignMilliseconds = nil
    // Waiting for replicas may have used up most of the TTL.
    let isOld = now - began > Self.lateMilliseconds && now - began > expiry - now
    // Release the lock for the next waiter if this one has left. Do the same if the master is not
    // verified, as when the call was retried on a new one.
    guard let waiter, mayGrant(entry), !isOld else {
      entry.tasks.append(.release(nil, token: token, untilMilliseconds: max(expiry, now)))
      if let waiter { retryUnusableGrant(&entry, waiter, now) }
      return
    }
    statistics.granted += 1
    if isHandOver { statistics.handedOver += 1 }
    statistics.waits.add(now - waiter.beganMilliseconds)
    forgetHolder(&entry)
    heldCounts[waiter.owner, default: 0] += 1
    namesByToken[token] = name
    entry.holder = Holder(
      token: token, owner: waiter.owner, client: waiter.client, expiryMilliseconds: expiry,
      trustedUntilMilliseconds: now + Self.trustMilliseconds,
      renewal: Renewal(
        ttlMilliseconds: waiter.ttlMilliseconds,
        untilMilliseconds: now + waiter.renewalMilliseconds, after: now),
      route: waiter.route, grantedMilliseconds: now)
    var fields: [SessionReply.Field] = [
      .init("token", .bulk(token)), .init("fencing", .integer(number)),
    ]
    if let sessionVersion {
      fields.append(.init(LockOutcome.versionField, .integer(sessionVersion)))
    }
    answer(waiter.client, .fields(fields))
    refuseImmediate(&entry, now)
  }

  /// No other client has the lock, so even an expired waiter must not get `LOCKBUSY`.
  private mutating func retryUnusableGrant(_ entry: inout Entry, _ waiter: Waiter, _ now: Int64) {
    guard waiter.deadlineMilliseconds <= now else { return requeue(&entry, waiter) }
    guard mayGrant(entry) else { return refuse(waiter, entry, now) }
    guard !waiter.hasHadExtraAttempt else {
      let text = "\(ErrorWord.noMaster) Redis took more than half of the lock's TTL to grant it"
      return answer(waiter.client, .error("\(text); try again later, or raise the TTL"))
    }
    var waiter = waiter
    (waiter.isImmediate, waiter.hasHadExtraAttempt) = (true, true)
    requeue(&entry, waiter)
  }

  /// The maximum pause before the next attempt to get a lock that another host holds. Most locks
  /// are held for a few milliseconds, but some for much longer.
  private func pauseMilliseconds(failures: Int) -> Int64 {
    switch failures {
    case ..<4: min(4 << Int64(failures), configuration.backoffMilliseconds)
    case ..<500: configuration.backoffMilliseconds
    default: 5 * configuration.backoffMilliseconds
    }
  }

  /// Schedules the next attempt to get a lock that another host holds.
  private mutating func backOff(
    _ entry: inout Entry, _ waiter: Waiter?, _ heldMilliseconds: Int64?, _ now: Int64,
    _ random: inout some RandomNumberGenerator
  ) {
    entry.foreignMilliseconds = heldMilliseconds.map { now + $0 }
    refuseImmediate(&entry, now)
    if var waiter {
      waiter.attemptsLeft -= 1
      if waiter.isImmediate || waiter.attemptsLeft <= 0 || waiter.deadlineMilliseconds <= now {
        refuse(waiter, entry, now)
      } else {
        requeue(&entry, waiter)
      }
    }
    let pause = pauseMilliseconds(failures: entry.failures)
    entry.failures += 1
    let random = Int64.random(in: pause / 4...pause, using: &random)
    entry.pauseMilliseconds = now + max(1, min(random, heldMilliseconds.map { $0 + 1 } ?? random))
  }

  /// The waiter returns to the front because it has waited longest.
  private mutating func requeue(_ entry: inout Entry, _ waiter: Waiter) {
    entry.waiters.insert(waiter, at: 0)
    waiterCount += 1
  }

  /// Handles a call that Redis refused or did not answer.
  private mutating func fail(
    _ entry: inout Entry, _ attempt: Attempt, _ reply: RESPValue, _ now: Int64,
    _ random: inout some RandomNumberGenerator
  ) {
    let text: String
    if case .error(let message) = reply {
      text = SessionOperation.withoutScript(message)
    } else {
      text = "ERR Redis sent an unexpected reply to a lock command"
    }
    entry.pauseMilliseconds = now + configuration.backoffMilliseconds
    switch attempt.task {
    case .extend(let client, _, _): if let client { answer(client, .error(text)) }
    case .release(let client, let token, let until, _):
      if let client { answer(client, .error(text)) }
      let end = max(until, entry.holder.map { $0.token == token ? $0.expiryMilliseconds : 0 } ?? 0)
      if end > now {
        entry.tasks.append(.release(nil, token: token, untilMilliseconds: end))
      }
    case nil: break
    }
    guard var waiter = attempt.waiter else { return }
    let word = ErrorWord(of: text)
    let mayHold = word.map { $0.wasExecuted != .no } ?? false
    if mayHold {
      // The fencing number is unknown. A new secret keeps this release from freeing the next lock.
      entry.tasks.append(
        .release(
          nil, token: waiter.secret + [UInt8(ascii: ":")],
          untilMilliseconds: now + waiter.ttlMilliseconds))
      waiter.secret = Hexadecimal.random(bytes: 16, &random)
    }
    guard !attempt.isWaiterGone else { return }
    if !waiter.isImmediate, waiter.deadlineMilliseconds > now,
      attempt.task != nil || mayHold || word == .noMaster
    {
      requeue(&entry, waiter)
    } else {
      answer(waiter.client, .error(text))
    }
  }
}
