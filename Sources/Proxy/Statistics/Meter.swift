// SPDX-License-Identifier: Apache-2.0
import Failover
import Sessions

/// What a shard counts: since its start, by kind of command, and in the failover under way. Nothing
/// else writes these figures.
struct Meter {
  private(set) var counts = ShardStatistics()
  private(set) var traffic: Traffic
  /// What requests go through in the failover under way, or went through in the last one.
  private(set) var failover = FailoverFigures() {
    didSet { unquietMilliseconds = nowMicroseconds / 1000 }
  }
  /// ``FailoverFigures/total`` when ``news()`` last gave the figures.
  private var toldTotal = 0
  /// ``failover`` as it was when nothing had happened for a while: later events may be the first
  /// signs of the next failover.
  private var quiet = FailoverFigures()
  /// When something was counted last, or was still to be.
  private var unquietMilliseconds: Int64 = 0
  /// The failover is over, but for those who still wait.
  private var isEnding = false
  /// When the last failover ended; nil: one is under way, or its first signs are there.
  private var endedMilliseconds: Int64?
  /// Commands that were counted and are to be taken again. Their counts stay: to whoever reads a
  /// counter now and then, a fall is a restart, and all of it is added once more.
  private var withdrawnCount = 0
  /// The clock of latencies, in microseconds.
  var nowMicroseconds: Int64 = 0
  /// When the master could not be used any more, the last time.
  private var masterLostMicroseconds: Int64 = .min
  /// The class of the command that is being taken.
  var takenClass = TrafficClass.write

  var notes = Notes()

  init(commandCount: Int) { traffic = Traffic(commandCount: commandCount) }

  mutating func replaceTraffic(_ new: Traffic) { traffic = new }

  // MARK: Clients

  mutating func connected() { counts.connections += 1 }
  mutating func refusedConnection() { counts.refusedConnections += 1 }
  mutating func refusedClient() { counts.refusedClients += 1 }
  mutating func denied() { counts.denied += 1 }
  mutating func refusedCommand() { counts.refusedCommands += 1 }
  mutating func mismatchedBinding() { counts.bindingMismatches += 1 }

  /// Counts a wrong password, and returns how many there were so far.
  mutating func refusedPassword() -> UInt64 {
    counts.wrongPasswords += 1
    return counts.wrongPasswords
  }

  // MARK: Commands

  mutating func took(_ index: CommandIndex?) { traffic.take(index) }
  mutating func sent() {
    if withdrawnCount > 0 { withdrawnCount -= 1 } else { counts.commands += 1 }
  }
  mutating func answeredHere() { counts.answeredHere += 1 }

  /// A command that was sent will be taken again, and counts once.
  mutating func withdrew(_ index: CommandIndex?) {
    withdrawnCount += 1
    traffic.untake(index)
  }

  /// Counts a reply of Redis and its latency.
  mutating func answered(_ due: DueReply, isError: Bool) {
    guard let kind = due.traffic else { return }
    let microseconds = nowMicroseconds - due.sentMicroseconds
    traffic.answered(kind, microseconds: microseconds, isError: isError)
    // A master that paused answers on the same connection what it had: that has waited, too. Who
    // waits for data does so anyway.
    if due.sentMicroseconds < masterLostMicroseconds, due.tries == 0, kind != .pinned {
      failover.addWait(microseconds / 1000)
    }
  }

  /// The master cannot be used any more.
  mutating func lostMaster() { masterLostMicroseconds = nowMicroseconds }

  mutating func answered(session command: SessionCommand.Kind, _ answer: SessionReply) {
    traffic.note(command, answer)
  }

  mutating func loggedIn(isGood: Bool) { traffic.noteLogin(isGood: isGood) }

  // MARK: Connections to Redis

  mutating func lost(_ event: LinkEvent) { counts.linkLosses.add(event) }

  /// Counts a refusal for a reason of Redis' own; true: it is a new trouble.
  mutating func refused(_ text: String, atMilliseconds now: Int64) -> Bool {
    guard let trouble = counts.trouble, trouble.text == text,
      now - trouble.lastMilliseconds < MasterTrouble.sameMilliseconds
    else {
      counts.trouble = MasterTrouble(text: text, atMilliseconds: now)
      return true
    }
    counts.trouble?.count += 1
    counts.trouble?.lastMilliseconds = now
    return false
  }

  /// Forgets a trouble that has not come back for a minute; true: there was one.
  mutating func endTrouble(atMilliseconds now: Int64) -> Bool {
    guard let trouble = counts.trouble, !trouble.isRecent(atMilliseconds: now) else { return false }
    counts.trouble = nil
    return true
  }

  /// Another master has none of the last one's troubles.
  mutating func forgetTrouble() { counts.trouble = nil }

  // MARK: What a failover does to them

  mutating func resent(_ count: Int = 1) {
    counts.resent += UInt64(count)
    failover.resent += count
  }

  mutating func uncertain() {
    counts.uncertain += 1
    failover.uncertain += 1
  }

  mutating func noMaster() {
    counts.noMaster += 1
    failover.noMaster += 1
  }

  mutating func overloaded() {
    counts.overloaded += 1
    failover.overloaded += 1
  }

  mutating func unreplicated() {
    counts.unreplicated += 1
    failover.unreplicated += 1
  }

  mutating func closedBlocked() {
    counts.closedBlocked += 1
    failover.closedBlocked += 1
  }

  mutating func waited(milliseconds: Int64, for reason: WaitTimes.Reason) {
    counts.waits.add(milliseconds, reason)
    counts.longestWaitMilliseconds = max(counts.longestWaitMilliseconds, milliseconds)
    // The first client of a database waits for its link at any time.
    guard isPartOfFailover(waitSince: nowMicroseconds / 1000 - milliseconds) else { return }
    failover.addWait(milliseconds)
  }

  /// A failover also causes the waits of writes that the new master rejects from the start, as it
  /// does with `NOREPLICAS` until a replica has joined it.
  private func isPartOfFailover(waitSince start: Int64) -> Bool {
    guard let endedMilliseconds, start > endedMilliseconds else { return true }
    guard let trouble = counts.trouble else { return false }
    return start <= trouble.lastMilliseconds
      && trouble.sinceMilliseconds - endedMilliseconds <= MasterTrouble.pauseMilliseconds
  }

  /// Adds the writes that a given-up generation had acknowledged.
  mutating func lost(_ writes: ProvisionalWrites) { failover.add(writes) }

  // MARK: Time

  /// How long nothing must have happened before ``quiet`` is set anew. A connection is lost before
  /// the control plane knows of the failover: the first effects on requests are counted before the
  /// failover has a number. It hears of it within half a second, and what waits meanwhile is not
  /// quiet; so a failover that comes a second after another has figures of its own.
  private static let quietAfterMilliseconds: Int64 = 1_000

  /// Looks whether it is quiet. Called before each change of the master and at each tick: these are
  /// rare where nothing happens.
  ///
  /// - Parameter isQuiet: Nothing waits for a master, and there was one until now.
  mutating func noteCalm(isQuiet: Bool, nowMilliseconds now: Int64) {
    if !isQuiet {
      unquietMilliseconds = now
    } else if isEnding || now - unquietMilliseconds >= Self.quietAfterMilliseconds {
      if quiet.total != failover.total { quiet = failover }
      isEnding = false
    }
  }

  /// The control plane says that the failover is over. What is counted until nobody waits any more
  /// still belongs to it, however soon the next one comes.
  mutating func endFailover(nowMilliseconds now: Int64) {
    isEnding = true
    endedMilliseconds = now
  }

  /// The master is missed, fenced or not confirmed: waits are a failover's doing again.
  mutating func noteUnrest() { endedMilliseconds = nil }

  mutating func rotate(nowMilliseconds now: Int64) { traffic.rotate(nowMilliseconds: now) }

  /// The figures of the failover under way, if they have changed since the last call.
  mutating func news() -> FailoverFigures? {
    guard failover.total != toldTotal else { return nil }
    toldTotal = failover.total
    return failover
  }

  /// Begins a failover with what was counted since ``quiet`` was set. Returns the last failover's
  /// figures without that, if they have changed.
  mutating func beginFailover(nowMilliseconds now: Int64) -> FailoverFigures? {
    let all = failover
    failover = quiet
    failover.possiblyLost = all.possiblyLost
    let last = news()
    failover = all.without(quiet)
    quiet = FailoverFigures()
    unquietMilliseconds = now
    isEnding = false
    endedMilliseconds = nil
    toldTotal = 0
    return last
  }
}
