// SPDX-License-Identifier: Apache-2.0
import RESP

extension LockTable {
  /// Returns the arguments of a `SESSION.LOCK` with a different `WAIT`.
  package static func waiting(_ words: [[UInt8]], milliseconds: Int64) -> [[UInt8]] {
    var words = words
    for index in stride(from: 2, to: words.count - 1, by: 2)
    where String(decoding: words[index], as: UTF8.self).uppercased() == "WAIT" {
      words[index + 1] = Array("\(milliseconds)".utf8)
    }
    return words
  }

  /// Handles `SESSION.LOCK`, `SESSION.EXTEND` or `SESSION.UNLOCK`. Each gets exactly one reply, now
  /// or later.
  ///
  /// - Parameter isExecuted: See ``LockRelease/isExecuted``.
  package mutating func execute(
    _ arguments: [[UInt8]], of client: LockClient, isExecuted: Bool = false,
    nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    if let name = arguments.first,
      String(decoding: name, as: UTF8.self).uppercased() == Self.listing
    {
      return answer(client, list(now))
    }
    do throws(CommandError) {
      guard let request = try LockRequest.parse(arguments, configuration, sessions).get() else {
        return answer(client, .noSession)
      }
      switch request {
      case .acquire(let wanted): lock(wanted, client, now, &random)
      case .extend(let name, let token, let milliseconds):
        entries[name, default: Entry()].tasks
          .append(.extend(client, token: token, milliseconds: milliseconds))
        advance(name, now, &random)
      case .release(let name, let token, _) where isExecuted:
        noteRelease(of: name, token: token, by: client, now, &random)
      case .release(let name, let token, let skipsWait):
        entries[name, default: Entry()].tasks
          .append(.release(client, token: token, untilMilliseconds: now, skipsWait: skipsWait))
        advance(name, now, &random)
      }
    } catch {
      answer(client, .error(error.text))
    }
  }

  /// Takes or ends a turn: see ``TurnTable``.
  package mutating func execute(_ turn: TurnRequest, of client: LockClient, nowMilliseconds: Int64)
  {
    turns.execute(turn, of: client, nowMilliseconds)
  }

  private static let listing = "HOLDFAST.LOCKS"

  private mutating func lock(
    _ wanted: LockRequest.Acquire, _ client: LockClient, _ now: Int64,
    _ random: inout some RandomNumberGenerator
  ) {
    let owner = owner(of: client, isConnectionScope: wanted.isConnectionScope)
    var entry = entries[wanted.name] ?? Entry()
    let ownPrefix = wanted.nonce.map { $0 + [UInt8(ascii: ":")] }
    // A retry finds the lock of its first attempt, and gets it from Redis again.
    let isRetry = ownPrefix.map { entry.holder?.token.starts(with: $0) == true } ?? false
    if let holder = entry.holder, holder.expiryMilliseconds <= now || isRetry {
      forgetHolder(&entry)
      store(entry, of: wanted.name)
      entry = entries[wanted.name] ?? Entry()
    }
    guard entry.waiters.count < configuration.waitersPerLockMax,
      waiterCount < configuration.waitersMax,
      heldCounts[owner, default: 0] < configuration.locksPerOwnerMax || owner == .nobody
    else {
      return answer(
        client,
        .error(
          "\(ErrorWord.overloaded) too many locks or waiters; release locks or try again later"))
    }
    if wanted.waitMilliseconds > 0,
      let left = ownLock(entry, client, until: now + wanted.waitMilliseconds, now)
    {
      return answer(
        client,
        .error(
          "\(ErrorWord.lockBusy) this connection already holds the lock for another \(left) ms; "
            + "release it before locking again"))
    }
    var waiter = Waiter(
      client: client, owner: owner, secret: wanted.nonce ?? Hexadecimal.random(bytes: 16, &random),
      ttlMilliseconds: wanted.ttlMilliseconds, beganMilliseconds: now,
      deadlineMilliseconds: now + wanted.waitMilliseconds,
      isImmediate: wanted.waitMilliseconds == 0 || isStopping,
      wantsToWait: wanted.waitMilliseconds > 0, attemptsLeft: max(1, wanted.retries),
      renewalMilliseconds: wanted.renewalMilliseconds, route: wanted.route)
    if entry.mayRelease(tokenOf: waiter) { waiter.secret = Hexadecimal.random(bytes: 16, &random) }
    entry.isShardDown = isShardDown(wanted.name.key)
    entry.distrustHolderIfDue(now)
    if waiter.isImmediate, !mayGrant(entry) || isHeld(entry, now) && !isRetry {
      return refuse(waiter, entry, now)
    }
    addToIndex(&entry, wanted.name, to: client)
    entry.waiters.insert(waiter, at: isRetry ? 0 : entry.waiters.count)
    waiterCount += 1
    // A request without `WAIT` is not delayed by the backoff of other waiters.
    if waiter.isImmediate { entry.pauseMilliseconds = .min }
    entries[wanted.name] = entry
    advance(wanted.name, now, &random)
  }

  /// The remaining TTL of a lock on which a connection would deadlock. Only that connection can
  /// release it, and its later commands are not read during the wait. A process's locks differ: any
  /// of its connections can release them.
  private func ownLock(
    _ entry: Entry, _ client: LockClient, until deadline: Int64, _ now: Int64
  ) -> Int64? {
    guard let holder = entry.holder, holder.owner == .connection(client.connection),
      holder.expiryMilliseconds > deadline,
      !(entry.tasks + [entry.attempt?.task].compactMap { $0 }).contains(where: { $0.frees(holder) })
    else { return nil }
    return holder.expiryMilliseconds - now
  }

  private func isHeld(_ entry: Entry, _ now: Int64) -> Bool {
    if let holder = entry.holder, holder.expiryMilliseconds > now, !holder.isExternal {
      return true
    }
    // Other clients of this host are ahead in the queue.
    return entry.waiters.contains { !$0.isImmediate }
  }

  func owner(of client: LockClient, isConnectionScope: Bool) -> LockOwner {
    if isConnectionScope || client.isInherited { return .connection(client.connection) }
    return client.process.map { .process($0) } ?? .nobody
  }
}
