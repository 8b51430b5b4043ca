// SPDX-License-Identifier: Apache-2.0
import RESP

/// The requests of this host that have or await a session's turn, as a pure state machine.
///
/// A turn makes the requests of one session run one after another, so that their saves rarely
/// conflict. Correctness does not depend on it: every waiter continues in the end.
///
/// A waiter's answer is the lowest version that its read must have, `NOMASTER` if Redis could not
/// be asked, or `LOCKBUSY` if it may not wait.
struct TurnTable: Sendable {
  static let turnMilliseconds: Int64 = 1000
  /// How long a request waits while no other request saves, and how long in all.
  static let idleWaitMilliseconds: Int64 = 2000
  static let waitMillisecondsMax: Int64 = 5000
  /// Beyond this many, a request continues immediately.
  static let waitersPerSessionMax = 1000
  private static let endsPerSessionMax = 1000
  private static let pollMillisecondsMax: Int64 = 20
  /// How long a turn lasts without a master, for which its request's save is waiting.
  private static let outageMillisecondsMax: Int64 = 20_000

  private struct Waiter {
    let client: LockClient
    let token: TurnToken
    var beganMilliseconds: Int64
    /// Nil if Redis' first refusal is final.
    let limitMilliseconds: Int64?
    /// Another request went first, so a read from before the wait is outdated.
    var hasWaited: Bool
    let awaitsMaster: Bool
  }

  private struct Entry {
    var waiters: [Waiter] = []
    var ends: [(token: TurnToken, savedVersion: Int64?)] = []
    /// The call in flight, and the waiter for which it asks.
    var attempt: (beganMilliseconds: Int64, token: TurnToken?)?
    var holder: (token: TurnToken, untilMilliseconds: Int64)?
    var pauseMilliseconds = Int64.min
    var polls = 0
    /// The last change that Redis has reported, and when it did so first.
    var saved: (version: Int64, milliseconds: Int64) = (0, .min)
    var indexedMilliseconds = Int64.max
    /// Whether the session has a master that accepts writes.
    private(set) var isAvailable = true

    /// An outage does not count toward a turn, nor toward the wait since the last save.
    mutating func setAvailable(_ isAvailable: Bool, _ now: Int64) {
      guard isAvailable != self.isAvailable else { return }
      self.isAvailable = isAvailable
      holder?.untilMilliseconds = now + (isAvailable ? turnMilliseconds : outageMillisecondsMax)
      for index in waiters.indices { waiters[index].beganMilliseconds = now }
    }

    func deadline(of waiter: Waiter) -> Int64 {
      let idleEnd = max(waiter.beganMilliseconds, saved.milliseconds) + idleWaitMilliseconds
      return min(idleEnd, waiter.limitMilliseconds ?? .max)
    }

    var dueMilliseconds: Int64 {
      let isPolling = isAvailable && attempt == nil && holder == nil && !waiters.isEmpty
      let poll = isPolling ? pauseMilliseconds : .max
      return waiters.reduce(min(poll, holder?.untilMilliseconds ?? .max)) {
        min($0, deadline(of: $1))
      }
    }
  }

  private var entries: [LockName: Entry] = [:]
  /// The sessions whose turns this host holds. A login ends its turn under another id.
  private var held: [TurnToken: LockName] = [:]
  /// The session for which each connection waits. A wait blocks the connection's later commands.
  private var awaited: [UInt64: LockName] = [:]
  private var index = LockIndex()
  private var tickets: [UInt64: LockName] = [:]
  /// Apart from the lock table's tickets.
  private var lastTicket: UInt64 = 1 << 63
  private var isAvailable: @Sendable (LockName) -> Bool = { _ in false }
  /// Until this time, a turn may expire only because a failover has lost its end.
  private var failoverEndMilliseconds = Int64.min
  private var isStopping = false
  var actions: [LockAction] = []

  var isEmpty: Bool { entries.isEmpty && held.isEmpty && awaited.isEmpty && tickets.isEmpty }
  var nextDeadlineMilliseconds: Int64? { index.first?.milliseconds }

  mutating func execute(_ request: TurnRequest, of client: LockClient, _ now: Int64) {
    switch request.kind {
    case .take(let wait), .retake(let wait): take(request, wait, client, now)
    case .end(let version):
      let name = held.removeValue(forKey: request.token) ?? request.name
      change(name, now) { _, entry in
        if entry.holder?.token == request.token { entry.holder = nil }
        if entry.ends.count < Self.endsPerSessionMax { entry.ends.append((request.token, version)) }
      }
    }
  }

  private mutating func take(
    _ request: TurnRequest, _ wait: Int64?, _ client: LockClient, _ now: Int64
  ) {
    let isRepeated = request.kind == .retake(waitMilliseconds: wait)
    change(request.name, now) { table, entry in
      let waiter = Waiter(
        client: client, token: request.token, beganMilliseconds: now,
        limitMilliseconds: wait.map { now + min($0, Self.waitMillisecondsMax) },
        hasWaited: entry.holder != nil || !entry.waiters.isEmpty
          || isRepeated && !entry.isAvailable,
        awaitsMaster: isRepeated)
      if wait == nil, waiter.hasWaited { return table.answer(waiter, Self.busy) }
      guard entry.waiters.count < Self.waitersPerSessionMax else {
        return table.answer(waiter, Self.proceed(from: 0))
      }
      entry.waiters.append(waiter)
      if wait != nil { table.awaited[client.connection] = request.name }
    }
  }

  /// Removes a closed connection's waiter, whose turn would delay the others for nothing.
  mutating func connectionGone(_ connection: UInt64, _ now: Int64) {
    guard let name = awaited.removeValue(forKey: connection) else { return }
    change(name, now) { _, entry in entry.waiters.removeAll { $0.client.connection == connection } }
  }

  /// Handles the reply to a call. Returns false if the ticket is not this table's.
  mutating func answered(_ ticket: UInt64, _ reply: RESPValue, _ now: Int64) -> Bool {
    guard let name = tickets.removeValue(forKey: ticket) else { return false }
    change(name, now) { table, entry in
      guard let (began, token) = entry.attempt.take() else { return }
      guard let answer = ScriptAnswer(reply), answer.word == .ok else {
        return table.dismiss(&entry, Self.unavailable) { _ in true }
      }
      table.apply(answer, to: &entry, of: name, askedFor: token, at: began, now)
    }
    return true
  }

  private mutating func apply(
    _ answer: ScriptAnswer, to entry: inout Entry, of name: LockName, askedFor token: TurnToken?,
    at began: Int64, _ now: Int64
  ) {
    let (version, left) = (answer.integer(3) ?? 0, answer.integer(4) ?? 0)
    if version != entry.saved.version { entry.saved = (version, now) }
    if answer.integer(0) == 1, let token {
      guard let first = entry.waiters.first, first.token == token else {
        // The waiter has lost its place. Repeating the version keeps this from counting as a read.
        return entry.ends.insert((token, version), at: 0)
      }
      entry.waiters.removeFirst()
      (entry.holder, held[token], entry.polls) = ((token, now + left), name, 0)
      self.answer(first, Self.proceed(from: first.hasWaited ? .max : version))
    }
    // If a turn has ended without a change, its route probably only reads this time.
    if let route = answer.bytes(1).flatMap({ TurnToken($0) })?.route, let age = answer.integer(2) {
      dismiss(&entry, Self.proceed(from: .max)) {
        began - $0.beganMilliseconds > age && $0.token.route == route
      }
    }
    guard let first = entry.waiters.first, first.token == token else { return }
    guard first.limitMilliseconds != nil else {
      return dismiss(&entry, Self.busy) { $0.token == token }
    }
    entry.waiters[0].hasWaited = true
    entry.pauseMilliseconds = now + min(4 << min(entry.polls, 3), Self.pollMillisecondsMax)
    entry.polls += 1
  }

  /// Ends the waits and turns whose time is up, and asks for turns that other hosts hold.
  mutating func expire(_ now: Int64) {
    while let (name, due) = index.first, due <= now {
      index.removeFirst()
      guard entries[name]?.indexedMilliseconds == due else { continue }
      change(name, now) { table, entry in
        entry.indexedMilliseconds = .max
        let isSilent = entry.attempt.map { now - $0.beganMilliseconds >= Self.turnMilliseconds }
        let reply = isSilent == true ? Self.unavailable : Self.proceed(from: .max)
        let before = entry
        table.dismiss(&entry, reply) { before.deadline(of: $0) <= now }
      }
    }
  }

  /// Reports which sessions have a master that accepts writes.
  mutating func availabilityChanged(
    _ isAvailable: @escaping @Sendable (LockName) -> Bool, _ now: Int64
  ) {
    self.isAvailable = isAvailable
    failoverEndMilliseconds = now + 2 * Self.turnMilliseconds
    let changed = entries.filter { $1.isAvailable != isAvailable($0) }
    for name in changed.keys.sorted() { change(name, now) { _, _ in } }
  }

  /// Lets all requests continue, now and from now on.
  mutating func stop(_ now: Int64) {
    isStopping = true
    for name in entries.keys.sorted() { change(name, now) { _, _ in } }
  }

  // MARK: Steps

  /// Changes a session's entry, and then starts its next call.
  private mutating func change(
    _ name: LockName, _ now: Int64, _ body: (inout TurnTable, inout Entry) -> Void
  ) {
    var entry = entries.removeValue(forKey: name) ?? Entry()
    if let holder = entry.holder, holder.untilMilliseconds <= now {
      (entry.holder, held[holder.token]) = (nil, nil)
    }
    entry.setAvailable(isAvailable(name), now)
    body(&self, &entry)
    if isStopping { dismiss(&entry, Self.proceed(from: .max)) { _ in true } }
    if !entry.isAvailable {
      dismiss(&entry, Self.unavailable) { !$0.awaitsMaster || $0.limitMilliseconds == nil }
    } else if entry.attempt == nil {
      beginCall(&entry, name, now)
    }
    guard entry.attempt != nil || entry.holder != nil || !entry.waiters.isEmpty else { return }
    let due = entry.dueMilliseconds
    if due < entry.indexedMilliseconds {
      entry.indexedMilliseconds = due
      index.addDeadline(name, dueMilliseconds: due)
    }
    entries[name] = entry
  }

  /// The call that ends a turn also asks for the next one.
  private mutating func beginCall(_ entry: inout Entry, _ name: LockName, _ now: Int64) {
    let end = entry.ends.isEmpty ? nil : entry.ends.removeFirst()
    let waiter = entry.holder == nil ? entry.waiters.first : nil
    guard end != nil || waiter != nil && entry.pauseMilliseconds <= now else { return }
    (entry.attempt, entry.pauseMilliseconds) = ((now, waiter?.token), .min)
    lastTicket += 1
    tickets[lastTicket] = name
    let arguments = [
      end?.token.text ?? [], end?.savedVersion.map { bytes($0) } ?? [], waiter?.token.text ?? [],
      bytes(now - (waiter?.beganMilliseconds ?? now)), flag(now >= failoverEndMilliseconds),
    ]
    let call = RedisCall(TurnScript.change, [name.key], arguments, .background)
    actions.append(.call(ticket: lastTicket, call))
  }

  // MARK: Answers

  private static let busy = SessionReply.error("\(ErrorWord.lockBusy) another request has the turn")
  private static let unavailable = SessionReply.error("\(ErrorWord.noMaster) no turn can be taken")

  private static func proceed(from version: Int64) -> SessionReply { .value(.integer(version)) }

  private mutating func dismiss(
    _ entry: inout Entry, _ reply: SessionReply, where isOver: (Waiter) -> Bool
  ) {
    for waiter in entry.waiters where isOver(waiter) { answer(waiter, reply) }
    entry.waiters.removeAll(where: isOver)
  }

  private mutating func answer(_ waiter: Waiter, _ reply: SessionReply) {
    if waiter.limitMilliseconds != nil { awaited[waiter.client.connection] = nil }
    actions.append(
      .answer(connection: waiter.client.connection, position: waiter.client.position, reply))
  }
}
