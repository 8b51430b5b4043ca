// SPDX-License-Identifier: Apache-2.0
import RESP

extension LockTable {
  /// Cancels the waits of a process or connection that is gone. Its locks are released once it has
  /// settled.
  ///
  /// A child may inherit a process's connection, so waiters get a reply that unblocks the
  /// connection.
  package mutating func ownerGone(
    _ owner: LockOwner, nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    if case .connection(let connection) = owner { turns.connectionGone(connection, now) }
    for name in names(of: owner) {
      guard var entry = entries[name] else { continue }
      let before = entry.waiters.count
      entry.waiters.removeAll { waiter in
        guard Self.isOf(waiter, owner) else { return false }
        notify(waiter, owner)
        return true
      }
      waiterCount -= before - entry.waiters.count
      if let waiter = entry.attempt?.waiter, entry.attempt?.isWaiterGone == false,
        Self.isOf(waiter, owner)
      {
        entry.attempt?.isWaiterGone = true
        notify(waiter, owner)
      }
      // Stop renewing when the connection closes. A PHP worker outlives a request that has died, so
      // nothing else shows that the request has ended.
      if let holder = entry.holder, owner == .connection(holder.client.connection) {
        entry.holder?.renewal = nil
      }
      entries[name] = entry
      advance(name, now, &random)
    }
  }

  /// A connection closed before its client read the reply to this command. If that reply granted a
  /// lock, the lock is released, because no one has its token.
  package mutating func answerUnread(
    _ connection: UInt64, _ position: UInt64, nowMilliseconds now: Int64,
    random: inout some RandomNumberGenerator
  ) {
    for name in names(of: .connection(connection)) {
      guard let holder = entries[name]?.holder, holder.client.connection == connection,
        holder.client.position == position
      else { continue }
      free(name, holder, now, &random)
    }
  }

  /// Releases a departed owner's locks, once none of its commands can still reach Redis.
  package mutating func ownerSettled(
    _ owner: LockOwner, nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    for name in names(of: owner) {
      removeFromIndex(name, from: owner)
      guard let holder = entries[name]?.holder, holder.ends(with: owner) else { continue }
      statistics.freedByDeath += 1
      free(name, holder, now, &random)
    }
  }

  private mutating func free(
    _ name: LockName, _ holder: Holder, _ now: Int64, _ random: inout some RandomNumberGenerator
  ) {
    entries[name]?.tasks.append(
      .release(nil, token: holder.token, untilMilliseconds: holder.expiryMilliseconds))
    advance(name, now, &random)
  }

  /// The locks that a connection has acquired and still holds.
  package func held(by connection: UInt64) -> [HeldLock] {
    names(of: .connection(connection)).compactMap { name in
      guard let holder = entries[name]?.holder, holder.client.connection == connection else {
        return nil
      }
      return HeldLock(
        name: name, token: holder.token, expiryMilliseconds: holder.expiryMilliseconds,
        isConnectionScope: holder.owner == .connection(connection))
    }
  }

  /// Records a lock that this table did not grant: a framework's driver acquired it with `SET NX
  /// PX`, or the old process granted it.
  package mutating func driverTook(_ lock: HeldLock, _ client: LockClient) {
    let owner = owner(of: client, isConnectionScope: lock.isConnectionScope)
    guard owner != .nobody, heldCounts[owner, default: 0] < configuration.locksPerOwnerMax else {
      return
    }
    record(
      Holder(
        token: lock.token, owner: owner, client: client,
        expiryMilliseconds: lock.expiryMilliseconds, isExternal: true),
      of: lock.name)
  }

  /// Releases a lock that the old process granted to a process that has since exited.
  package mutating func holderGone(
    _ lock: HeldLock, _ client: LockClient, nowMilliseconds now: Int64,
    random: inout some RandomNumberGenerator
  ) {
    statistics.freedByDeath += 1
    let holder = Holder(
      token: lock.token, owner: .nobody, client: client,
      expiryMilliseconds: lock.expiryMilliseconds)
    record(holder, of: lock.name)
    free(lock.name, holder, now, &random)
  }

  /// Records a lock's holder.
  mutating func record(_ holder: Holder, of name: LockName) {
    var entry = entries[name] ?? Entry()
    forgetHolder(&entry)
    addToIndex(&entry, name, to: holder.client)
    heldCounts[holder.owner, default: 0] += 1
    (entry.holder, namesByToken[holder.token]) = (holder, name)
    store(entry, of: name)
  }

  /// Records that a driver has released its own lock.
  package mutating func driverFreed(_ name: LockName) {
    guard var entry = entries[name] else { return }
    forgetHolder(&entry)
    store(entry, of: name)
    actions.append(.freed(name))
  }

  private mutating func notify(_ waiter: Waiter, _ owner: LockOwner) {
    switch owner {
    case .process:
      answer(
        waiter.client,
        .error("\(ErrorWord.lockBusy) the process that requested the lock has exited"))
    case .connection, .nobody: break
    }
  }

  private static func isOf(_ waiter: Waiter, _ owner: LockOwner) -> Bool {
    switch owner {
    case .process(let key): waiter.client.process == key
    case .connection(let key): waiter.client.connection == key
    case .nobody: false
    }
  }
}
