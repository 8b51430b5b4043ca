// SPDX-License-Identifier: Apache-2.0
import RESP

// The ends of processes and connections.
extension LockTable {
  /// A process or a connection is gone: it waits for nothing any more. What it holds is freed once
  /// it is settled.
  ///
  /// A process may leave its connection to a child. Who waits there is told, so that the connection
  /// goes on.
  public mutating func ownerGone(
    _ owner: LockOwner, nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    for name in names(of: owner) {
      guard var entry = entries[name] else { continue }
      let before = entry.waiters.count
      entry.waiters.removeAll { waiter in
        guard Self.isOf(waiter, owner) else { return false }
        tell(waiter, owner)
        return true
      }
      waiterCount -= before - entry.waiters.count
      if let waiter = entry.attempt?.waiter, entry.attempt?.isWaiterGone == false,
        Self.isOf(waiter, owner)
      {
        entry.attempt?.isWaiterGone = true
        tell(waiter, owner)
      }
      entries[name] = entry
      advance(name, now, &random)
    }
  }

  /// A connection has ended, and its client has not read the answer to this command. If that was a
  /// lock, nobody knows its token.
  public mutating func answerUnread(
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

  /// Nothing that a gone process or connection has sent can reach Redis any more: its locks are
  /// freed.
  public mutating func ownerSettled(
    _ owner: LockOwner, nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    for name in names(of: owner) {
      removeFromIndex(name, from: owner)
      guard let holder = entries[name]?.holder, holder.owner == owner else { continue }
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

  /// The locks that a connection has taken and holds.
  public func held(by connection: UInt64) -> [HeldLock] {
    names(of: .connection(connection)).compactMap { name in
      guard let holder = entries[name]?.holder, holder.client.connection == connection else {
        return nil
      }
      return HeldLock(
        name: name, token: holder.token, expiryMilliseconds: holder.expiryMilliseconds,
        isConnectionScope: holder.owner == .connection(connection))
    }
  }

  /// A lock is held that was not asked for here: a framework's driver has taken it by itself, with
  /// `SET NX PX`, or the daemon before has given it.
  public mutating func driverTook(_ lock: HeldLock, _ client: LockClient) {
    let owner = owner(of: client, isConnectionScope: lock.isConnectionScope)
    guard owner != .nobody, heldCounts[owner, default: 0] < configuration.locksPerOwnerMax else {
      return
    }
    note(
      Holder(
        token: lock.token, owner: owner, client: client,
        expiryMilliseconds: lock.expiryMilliseconds, isHearsay: true),
      of: lock.name)
  }

  /// The daemon before has given a lock to a process that has ended since: it is freed.
  public mutating func holderGone(
    _ lock: HeldLock, _ client: LockClient, nowMilliseconds now: Int64,
    random: inout some RandomNumberGenerator
  ) {
    statistics.freedByDeath += 1
    let holder = Holder(
      token: lock.token, owner: .nobody, client: client,
      expiryMilliseconds: lock.expiryMilliseconds)
    note(holder, of: lock.name)
    free(lock.name, holder, now, &random)
  }

  /// Somebody holds a lock, or holds it by another name.
  mutating func note(_ holder: Holder, of name: LockName) {
    var entry = entries[name] ?? Entry()
    forgetHolder(&entry)
    addToIndex(&entry, name, to: holder.client)
    heldCounts[holder.owner, default: 0] += 1
    entry.holder = holder
    store(entry, of: name)
  }

  /// A driver has freed a lock by itself.
  public mutating func driverFreed(_ name: LockName) {
    guard var entry = entries[name] else { return }
    forgetHolder(&entry)
    store(entry, of: name)
    actions.append(.freed(name))
  }

  private mutating func tell(_ waiter: Waiter, _ owner: LockOwner) {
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
