// SPDX-License-Identifier: Apache-2.0
import RESP

/// The locks that a host's processes hold and wait for, as a pure state machine.
///
/// Each lock has at most one call in flight. Waiters are served in order, and a released lock
/// passes to the next waiter in the same call. A lock that another host holds is polled with a
/// backoff.
package struct LockTable: Sendable {
  private(set) var configuration: LockConfiguration
  private(set) var sessions: SessionConfiguration
  private(set) var keys: SessionKeys
  var entries: [LockName: Entry] = [:]
  /// The locks that have waiters, tasks or a call in flight. Only they depend on the master.
  private(set) var active: Set<LockName> = []
  /// The locks that this host holds, by token. A regenerated session's lock has two names.
  var namesByToken: [[UInt8]: LockName] = [:]
  /// This host's consecutive grants of each lock. An idle lock has no entry to count in.
  var grantsInRow: [LockName: Int] = [:]
  var turns = TurnTable()
  private var index = LockIndex()
  var tickets: [UInt64: LockName] = [:]
  var ticketCount: UInt64 = 0
  /// The releases that await replicas, keyed by the ticket under which their confirmation arrives.
  var unconfirmedReleases: [UInt64: UnconfirmedRelease] = [:]
  var waiterCount = 0
  var waitingSaves: [CommandID: BlockedSave.Wait] = [:]
  var heldCounts: [LockOwner: Int] = [:]
  /// Greater than every fencing number granted here.
  var fenceFloor: Int64 = 1
  var actions: [LockAction] = []
  /// During shutdown, clients cannot wait.
  private(set) var isStopping = false
  /// Whether locks may be granted: the master is verified, and neither provisional nor fenced.
  package private(set) var isVerified = false
  /// Whether the cluster shard that has a key is down.
  private(set) var isShardDown: @Sendable ([UInt8]) -> Bool = { _ in false }
  /// See ``LockStatistics``.
  package internal(set) var statistics = LockStatistics()

  /// Creates an empty table.
  package init(_ configuration: LockConfiguration, sessions: SessionConfiguration) {
    self.configuration = configuration
    self.sessions = sessions
    keys = SessionKeys(prefix: sessions.prefix)
  }

  /// Applies new limits and session settings, and keeps the queued waiters.
  package mutating func reconfigure(
    _ configuration: LockConfiguration, sessions: SessionConfiguration
  ) {
    self.configuration = configuration
    self.sessions = sessions
    keys = SessionKeys(prefix: sessions.prefix)
  }

  /// Removes and returns the pending actions, in order.
  package mutating func takeActions() -> [LockAction] {
    defer { (actions, turns.actions) = ([], []) }
    return actions + turns.actions
  }

  /// Reports whether the master is verified. While it is not, waiters stay queued and no lock is
  /// granted.
  package mutating func masterVerified(
    _ isVerified: Bool, nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    guard isVerified != self.isVerified else { return }
    self.isVerified = isVerified
    turns.availabilityChanged({ _ in isVerified }, now)
    for name in active.sorted() {
      if isVerified { entries[name]?.pauseMilliseconds = .min }
      advance(name, now, &random)
    }
  }

  /// Reports which keys have no verified master in a cluster. Their locks are not granted.
  package mutating func shardsChanged(
    isDown: @escaping @Sendable ([UInt8]) -> Bool, nowMilliseconds now: Int64,
    random: inout some RandomNumberGenerator
  ) {
    (isVerified, isShardDown) = (true, isDown)
    turns.availabilityChanged({ !isDown($0.key) }, now)
    for name in active.sorted() where entries[name]?.isShardDown != isDown(name.key) {
      entries[name]?.pauseMilliseconds = .min
      advance(name, now, &random)
    }
  }

  /// Whether a lock's master is verified.
  func mayGrant(_ entry: Entry) -> Bool { isVerified && !entry.isShardDown }

  /// Begins shutdown: sends waiters to the new process and refuses new waits. Calls in flight
  /// complete.
  package mutating func stop(
    nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    isStopping = true
    turns.stop(now)
    for name in active.sorted() {
      guard var entry = entries[name] else { continue }
      // A request without `WAIT` is about to get Redis' reply.
      if let waiter = entry.attempt?.waiter, entry.attempt?.isWaiterGone == false,
        !waiter.isImmediate
      {
        entry.attempt?.isWaiterGone = true
        refuse(waiter, entry, now)
      }
      for waiter in entry.waiters { refuse(waiter, entry, now) }
      waiterCount -= entry.waiters.count
      entry.waiters = []
      entries[name] = entry
      advance(name, now, &random)
    }
  }

  /// Times out waiters, renews locks, and retries the locks whose backoff has ended.
  package mutating func expire(
    nowMilliseconds now: Int64, random: inout some RandomNumberGenerator
  ) {
    turns.expire(now)
    for name in takeDue(now) {
      guard var entry = entries[name] else { continue }
      if let holder = entry.holder, holder.expiryMilliseconds <= now {
        forgetHolder(&entry)
      }
      entry.renewIfDue(now)
      entry.distrustHolderIfDue(now)
      if mayGrant(entry) { entry.keepExpiredWaitersUntilAnswered(now) }
      if let waiter = entry.attempt?.waiter, entry.attempt?.isWaiterGone == false,
        !waiter.isImmediate, waiter.deadlineMilliseconds <= now
      {
        entry.attempt?.isWaiterGone = true
        refuse(waiter, entry, now)
      }
      let over = entry.waiters.filter { $0.deadlineMilliseconds <= now && !$0.isImmediate }
      for waiter in over { refuse(waiter, entry, now) }
      if !over.isEmpty {
        entry.waiters.removeAll { $0.deadlineMilliseconds <= now && !$0.isImmediate }
        waiterCount -= over.count
      }
      entries[name] = entry
      advance(name, now, &random)
    }
  }

  private mutating func takeDue(_ now: Int64) -> [LockName] {
    var names: [LockName] = []
    while let (name, due) = index.first, due <= now {
      index.removeFirst()
      guard entries[name]?.indexedMilliseconds == due else { continue }
      entries[name]?.indexedMilliseconds = .max
      names.append(name)
    }
    return names
  }

  /// When to call ``expire(nowMilliseconds:random:)`` next. Nil if there is no deadline.
  package var nextDeadlineMilliseconds: Int64? {
    [index.first?.milliseconds, turns.nextDeadlineMilliseconds].compactMap { $0 }.min()
  }

  /// Stores an entry, or removes it if it is idle.
  mutating func store(_ entry: Entry, of name: LockName) {
    if entry.isActive { active.insert(name) } else { active.remove(name) }
    if entry.isIdle {
      entries[name] = nil
      for owner in entry.owners { index.remove(name, of: owner) }
    } else {
      var entry = entry
      indexDeadline(&entry, name)
      entries[name] = entry
    }
    if index.isStale(entries.count) {
      index.rebuild(
        entries.compactMap { name, entry in
          entry.indexedMilliseconds == .max ? nil : (name, entry.indexedMilliseconds)
        })
    }
    // Keep the first deadline accurate, so that an idle host does not wake up needlessly.
    while let (name, noted) = index.first {
      guard var entry = entries[name], entry.indexedMilliseconds == noted else {
        index.removeFirst()
        continue
      }
      guard entry.dueMilliseconds != noted else { return }
      index.removeFirst()
      entry.indexedMilliseconds = .max
      indexDeadline(&entry, name)
      entries[name] = entry
    }
  }

  private mutating func indexDeadline(_ entry: inout Entry, _ name: LockName) {
    guard let due = entry.dueMilliseconds, due < entry.indexedMilliseconds else { return }
    entry.indexedMilliseconds = due
    index.addDeadline(name, dueMilliseconds: due)
  }

  /// Indexes a lock under its client's connection and process.
  mutating func addToIndex(_ entry: inout Entry, _ name: LockName, to client: LockClient) {
    var owners = [LockOwner.connection(client.connection)]
    if let process = client.process { owners.append(.process(process)) }
    for owner in owners where index.add(name, of: owner) { entry.owners.append(owner) }
  }

  /// The locks that an owner holds or has requested.
  func names(of owner: LockOwner) -> [LockName] { index.names(of: owner) }

  mutating func removeFromIndex(_ name: LockName, from owner: LockOwner) {
    index.remove(name, of: owner)
    entries[name]?.owners.removeAll { $0 == owner }
  }

  /// Starts a lock's next call, if it has work to do and no call in flight.
  mutating func advance(
    _ name: LockName, _ now: Int64, _ random: inout some RandomNumberGenerator
  ) {
    guard var entry = entries[name] else { return }
    defer { store(entry, of: name) }
    entry.isShardDown = isShardDown(name.key)
    if !mayGrant(entry) { refuseImmediate(&entry, now) }
    guard entry.attempt == nil else { return }
    let isPaused = now < entry.pauseMilliseconds
    if let task = entry.tasks.first, task.hasClient || !isPaused {
      entry.tasks.removeFirst()
      begin(&entry, name, task, now)
    } else if mayGrant(entry), !isPaused, entry.holder?.isExternal ?? true, !entry.waiters.isEmpty {
      begin(&entry, name, nil, now)
    }
  }

  private mutating func begin(_ entry: inout Entry, _ name: LockName, _ task: Task?, _ now: Int64) {
    let isFree: Bool
    switch task {
    case .extend: isFree = false
    // The same call releases the lock and grants it to the next waiter.
    case .release(_, let token, _, _):
      isFree = mayGrant(entry) && (entry.holder == nil || entry.holder?.token == token)
    case nil: isFree = true
    }
    let waiter = isFree ? entry.waiters.first : nil
    if waiter != nil {
      entry.waiters.removeFirst()
      waiterCount -= 1
    }
    let isYielding = grantsInRow[name, default: 0] >= configuration.grantsInRowMax
    let attempt = Attempt(
      beganMilliseconds: now, task: task, waiter: waiter, isYielding: isYielding)
    entry.attempt = send(attempt, of: name, to: name.key, heldBy: entry.holder)
  }

  /// Sends an attempt's call for the lock's key or a redirect's target.
  mutating func send(
    _ attempt: Attempt, of name: LockName, to key: [UInt8], heldBy holder: Holder? = nil
  ) -> Attempt {
    var attempt = attempt
    ticketCount += 1
    tickets[ticketCount] = name
    attempt.ticket = ticketCount
    var call = call(attempt, key, in: name.database)
    if let release = UnconfirmedRelease(attempt, of: name, heldBy: holder) {
      call.earlyTicket = attempt.ticket
      ticketCount += 1
      unconfirmedReleases[ticketCount] = release
    }
    actions.append(.call(ticket: ticketCount, call))
    return attempt
  }

  private func call(_ attempt: Attempt, _ key: [UInt8], in database: Int?) -> RedisCall {
    var freed: [UInt8] = []
    switch attempt.task {
    case .extend(_, let token, let milliseconds):
      return RedisCall(LockScript.extend, [key], [token, bytes(milliseconds)])
    case .release(_, let token, _, _): freed = token
    case nil: break
    }
    if let database { return RedisCall(LockScript.release, [key], [bytes(database), freed]) }
    let waiter = attempt.waiter
    let waits = waiter?.isImmediate == false ? bytes(attempt.isYielding ? "yield" : "wait") : []
    return RedisCall(
      LockScript.change,
      [key, key + bytes(":wanted"), keys.session(keys.stored(ofLock: key) ?? [])],
      [
        freed, waiter?.secret ?? [], bytes(waiter?.ttlMilliseconds ?? 0), bytes(fenceFloor), waits,
        flag(attempt.isLate),
      ])
  }

  // MARK: Refusals

  /// Refuses the requests that cannot wait.
  mutating func refuseImmediate(_ entry: inout Entry, _ now: Int64) {
    if let waiter = entry.attempt?.waiter, entry.attempt?.isWaiterGone == false,
      waiter.isImmediate
    {
      entry.attempt?.isWaiterGone = true
      refuse(waiter, entry, now)
    }
    guard entry.waiters.contains(where: \.isImmediate) else { return }
    for waiter in entry.waiters where waiter.isImmediate {
      refuse(waiter, entry, now)
      waiterCount -= 1
    }
    entry.waiters.removeAll(where: \.isImmediate)
  }

  mutating func refuse(_ waiter: Waiter, _ entry: Entry, _ now: Int64) {
    let reply = refusal(entry, now)
    if isStopping, waiter.wantsToWait {
      let client = waiter.client
      actions.append(
        .leave(
          connection: client.connection, position: client.position, reply,
          leftMilliseconds: max(1, waiter.deadlineMilliseconds - now)))
    } else {
      answer(waiter.client, reply)
    }
  }

  private func refusal(_ entry: Entry, _ now: Int64) -> SessionReply {
    guard mayGrant(entry) else {
      return .error(
        "\(ErrorWord.noMaster) locks cannot be granted without a verified master and enough "
          + "replicas; try again later")
    }
    let until = entry.heldUntilMilliseconds ?? now
    let left =
      isStopping
      ? "and holdfastd is shutting down; try again later"
      : until > now ? "for another \(until - now) ms unless it is released" : "by another client"
    let holder = entry.holder?.summary(now) ?? ""
    return .error(
      "\(ErrorWord.lockBusy) the lock is held \(left)\(isStopping || until <= now ? "" : holder)")
  }

  mutating func answer(_ client: LockClient, _ reply: SessionReply) {
    actions.append(.answer(connection: client.connection, position: client.position, reply))
  }

  mutating func forgetHolder(_ entry: inout Entry) {
    guard let holder = entry.holder.take() else { return }
    let owner = holder.owner
    namesByToken[holder.token] = nil
    heldCounts[owner, default: 1] -= 1
    if heldCounts[owner] == 0 { heldCounts[owner] = nil }
  }
}
