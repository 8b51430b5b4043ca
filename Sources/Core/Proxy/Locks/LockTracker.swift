// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

/// Queues the lock attempts of frameworks' drivers, and reports lock owners that have exited.
final class LockTracker: WorkerComponent {
  let context: WorkerContext
  private(set) var driverLocks = DriverLockQueue()
  private(set) var exits = OwnerExits()

  init(context: WorkerContext) { self.context = context }

  /// Queues a driver's command if others already wait for the same lock. Returns nil otherwise.
  func queueBehindWaiters(_ client: Client, _ frame: UnsafeRawBufferPointer, _ kind: EntryKind)
    -> Disposition?
  {
    let upstream = route(client)
    guard kind == .driverLock, !driverLocks.isEmpty, let link = upstream.sharedLink(of: client),
      link.isReady, upstream.view.isServing,
      client.sessionLink == nil,
      let name = lockName(Array(frame), client), driverLocks.hasWaiters(name)
    else { return nil }
    guard context.hasRoom(client, frame.count) else { return .wait(.inFlight) }
    guard context.budget.admits(frame.count, configuration) else {
      return context.refuseOverload(client)
    }
    let due = DueReply(
      client: client.id, position: client.order.issue(), kind: kind,
      isSilent: context.consumeReplyMode(client), releasedBytes: 0)
    context.meter.sent()
    var refusal: [UInt8] = []
    refusal.writeNull(client.version)
    upstream.retries.deferCommand(
      due, Array(frame), of: client, on: link, isUnknown: false, refusal: refusal,
      retryMilliseconds: .max, deadlineMilliseconds: startDriverWait(due, name))
    return .done
  }

  /// Schedules a retry for a busy lock, within the configured time. Returns whether it did.
  func mustWaitForDriverLock(_ link: Link, _ reply: UnsafeRawBufferPointer) -> Bool {
    guard let locks = configuration.driverLocks, locks.waitMilliseconds > 0,
      let entry = link.queue.entries.first, entry.kind == .driverLock, ServerReply.isNull(reply),
      let client = clients[entry.client], let command = reader.first(of: link),
      let name = lockName(command, client)
    else { return false }
    let due = DueReply(
      client: entry.client, position: entry.position, kind: entry.kind, isSilent: false,
      releasedBytes: 0)
    let deadline = startDriverWait(due, name)
    guard now < deadline else { return false }
    let isFirst = driverLocks.isFirst(entry.client, for: name)
    let pause = Int64.random(in: 25...50, using: &context.host.random)
    return link.upstream.errorHandler.deferFirst(
      link, refusal: reply, retryMilliseconds: isFirst ? now + pause : .max,
      deadlineMilliseconds: deadline)
  }

  func reportDriverLock(_ due: DueReply, _ command: [UInt8], _ reply: UnsafeRawBufferPointer) {
    guard let client = clients[due.client], let name = lockName(command, client) else { return }
    driverLocks.remove(due)
    if due.kind == .driverRelease {
      guard reply.first != UInt8(ascii: "-"), !reply.starts(with: ":0".utf8) else { return }
      context.outbox.append(.driverFreed(name))
    } else if reply.first == UInt8(ascii: "+"),
      let (token, milliseconds) = reader.withArguments(command, { DriverLocks.grant($0) })
    {
      let client = client.lane.flatMap { clients[$0.owner] } ?? client
      client.hasLocks = true
      let lock = HeldLock(
        name: name, token: token, expiryMilliseconds: now + milliseconds,
        isConnectionScope: configuration.driverLocks?.isConnectionScope ?? false)
      context.outbox.append(.driverLock(client.id, client.peer, lock))
    }
  }

  private func lockName(_ command: [UInt8], _ client: Client) -> LockName? {
    reader.withArguments(command) { arguments in
      DriverLocks.key(arguments).map { LockName(Array($0), database: client.database) }
    }
  }

  /// Adds a command to a lock's queue unless it is already there, and returns its deadline.
  private func startDriverWait(_ due: DueReply, _ name: LockName) -> Int64 {
    driverLocks.add(
      due, for: name, deadlineMilliseconds: now + (configuration.driverLocks?.waitMilliseconds ?? 0)
    )
  }

  /// Schedules the next attempt of the first waiter for each lock.
  func orderDriverWaiters(asking freed: LockName? = nil) {
    let retries = driverLocks.retries(freed: freed, at: now)
    for link in links.all { link.deferred.retryLocks(retries) }
  }

  /// Tells the first driver that waits for a lock to try again now.
  func released(_ name: LockName) {
    orderDriverWaiters(asking: name)
    for link in links.all where !link.deferred.isEmpty { link.upstream.retries.resendDue(link) }
  }

  func removeWait(_ due: DueReply) { driverLocks.remove(due) }

  func removeWaits(of client: Client) { driverLocks.remove(of: client.id) }

  func processExited(_ key: UInt64) {
    exits.add(.process(key), deadlineMilliseconds: now + 1000)
    settleExits()
  }

  /// A connection that has taken locks is gone.
  func noteConnectionEnd(_ client: Client, hasUnread: Bool) {
    guard client.hasLocks else {
      // The command that is still running may be waiting for a turn.
      if !client.sessionRuns.isEmpty { context.outbox.append(.connectionGone(client.id)) }
      return
    }
    // Commands that the old process answered are not counted here.
    let isUnread = hasUnread || !client.order.isSettled || client.unreadBytes > 0
    if isUnread, client.order.issued > 0 {
      context.outbox.append(.answerUnread(client.id, position: client.order.issued - 1))
    }
    context.outbox.append(.connectionGone(client.id))
    // Connections that a shutdown closes still have live owners, so their locks expire by TTL.
    guard !context.drain.isActive else { return }
    exits.add(.connection(client.id), deadlineMilliseconds: now)
    settleExits()
  }

  /// Reports owners of locks that are gone, once none of their commands can still reach Redis.
  func settleExits() {
    guard !exits.isEmpty else { return }
    for owner in exits.takeSettled(Array(links.all), clients.all, at: now) {
      switch owner {
      case .process(let key): context.outbox.append(.processSettled(key))
      case .connection(let id): context.outbox.append(.connectionSettled(id))
      }
    }
  }
}
