// SPDX-License-Identifier: Apache-2.0
import Failover

/// Counts what one upstream's faults do to requests: since the start, and in the current failover.
struct UpstreamMeter {
  /// Identifies a request across its waits: for a master, for a retry and for replicas.
  struct Request: Hashable {
    let client: ClientID
    let position: UInt64
  }

  private(set) var counts = WorkerStatistics()
  var nowMicroseconds: Int64 = 0
  /// When the master last became unusable.
  private var masterLostMicroseconds: Int64 = .min
  /// The effects on requests of the current or last failover.
  private(set) var failover = FailoverStatistics() {
    didSet { unquietMilliseconds = nowMicroseconds / 1000 }
  }
  /// Each request's index in the waits of ``failover``, which bound its size.
  private var waitIndexes: [Request: Int] = [:]
  /// ``FailoverStatistics/total`` when ``news()`` last gave the statistics.
  private var reportedTotal = 0
  /// ``failover`` as of the last quiet period. Later events may belong to the next failover.
  private var quiet = FailoverStatistics()
  /// When an event was last counted or still pending.
  private var unquietMilliseconds: Int64 = 0
  /// Whether the failover is over, except for requests that still wait.
  private var isEnding = false
  /// When the last failover ended; nil during a failover or its first symptoms.
  private var endedMilliseconds: Int64?
  /// Until this time, a new master is expected to lack replicas.
  private var replicasDueMilliseconds: Int64 = .min
  private var isTroubleLogged = false
  /// When each cause of failures last occurred at this master, even if no app received the error.
  private(set) var causeMilliseconds: [FailureCause: Int64] = [:]

  /// Covers a full resync, which Redis delays by 5 s (`repl-diskless-sync-delay`).
  private static let replicaGraceMilliseconds: Int64 = 10_000

  mutating func lostMaster() { masterLostMicroseconds = nowMicroseconds }

  /// A master that was paused answers on the same connection, so those commands have waited too.
  /// Blocking commands wait in any case.
  @inline(__always) mutating func answered(_ due: DueReply, count: UInt32 = 1) {
    guard due.sentMicroseconds < masterLostMicroseconds, due.tries == 0, let kind = due.traffic,
      kind != .pinned
    else { return }
    let milliseconds = (nowMicroseconds - due.sentMicroseconds) / 1000
    counts.longestWaitMilliseconds = max(counts.longestWaitMilliseconds, milliseconds)
    for position in due.position..<due.position + UInt64(count) {
      addWait(milliseconds, of: Request(client: due.client, position: position))
    }
  }

  /// A failover counts each request once, with its longest wait.
  private mutating func addWait(_ milliseconds: Int64, of request: Request) {
    if let index = waitIndexes[request] {
      failover.extendWait(at: index, to: milliseconds)
      quiet.extendWait(at: index, to: milliseconds)
      return
    }
    let index = failover.waits.count
    failover.addWait(milliseconds)
    if failover.waits.count > index { waitIndexes[request] = index }
  }

  // MARK: Connections to Redis

  mutating func lost(_ event: LinkEvent) { counts.linkLosses.add(event) }

  /// Counts a rejection caused by a server fault. Returns whether to log the fault, which happens
  /// once. `NOREPLICAS` from a new master is normal, so it is logged only if it persists.
  mutating func refused(_ text: String, atMilliseconds now: Int64) -> Bool {
    if let cause = FailureCause(error: text.utf8) { saw(cause) }
    if let trouble = counts.trouble, trouble.text == text, trouble.isRecent(atMilliseconds: now) {
      counts.trouble?.count += 1
      counts.trouble?.lastMilliseconds = now
    } else {
      counts.trouble = MasterTrouble(text: text, atMilliseconds: now)
      isTroubleLogged = false
    }
    let isExpected = now < replicasDueMilliseconds && counts.trouble?.isReplicaShortage == true
    guard !isTroubleLogged, !isExpected else { return false }
    isTroubleLogged = true
    return true
  }

  /// Clears a fault that has not recurred for a minute. Returns whether a logged fault has ended.
  mutating func endTrouble(atMilliseconds now: Int64) -> Bool {
    guard let trouble = counts.trouble, !trouble.isRecent(atMilliseconds: now) else { return false }
    counts.trouble = nil
    return isTroubleLogged
  }

  /// A new master does not inherit the old one's fault.
  mutating func forgetTrouble() { counts.trouble = nil }

  /// The master was replaced or restarted, and its replicas have yet to connect.
  mutating func awaitReplicas(nowMilliseconds now: Int64) {
    replicasDueMilliseconds = now + Self.replicaGraceMilliseconds
    counts.recent.endFailover(at: now)
  }

  // MARK: Effects on requests

  mutating func saw(_ cause: FailureCause) { causeMilliseconds[cause] = nowMicroseconds / 1000 }

  mutating func resent(_ count: Int = 1) {
    counts.resent += UInt64(count)
    failover.resent += count
  }

  mutating func judgedWrite(isResolved: Bool) {
    if isResolved {
      counts.resolved += 1
      failover.resolved += 1
    } else {
      counts.unresolved += 1
      failover.unresolved += 1
    }
  }

  mutating func uncertain() {
    saw(.uncertain)
    counts.uncertain += 1
    failover.uncertain += 1
  }

  mutating func noMaster() {
    saw(.noMaster)
    counts.noMaster += 1
    failover.noMaster += 1
  }

  mutating func overloaded() {
    counts.overloaded += 1
    failover.overloaded += 1
  }

  mutating func unreplicated() {
    saw(.unreplicated)
    counts.unreplicated += 1
    failover.unreplicated += 1
  }

  mutating func closedBlocked() {
    counts.closedBlocked += 1
    failover.closedBlocked += 1
  }

  /// - Parameter total: The request's whole wait, if it may have waited for another reason first.
  mutating func waited(
    _ request: Request, milliseconds: Int64, for reason: WaitTimes.Reason, total: Int64? = nil
  ) {
    counts.waits.add(milliseconds, reason)
    let whole = max(milliseconds, total ?? 0)
    counts.longestWaitMilliseconds = max(counts.longestWaitMilliseconds, whole)
    // The first client of a database waits for a link even without a failover.
    guard isPartOfFailover(waitSince: nowMicroseconds / 1000 - whole) else { return }
    addWait(whole, of: request)
  }

  /// A failover also causes the waits of writes that the new master rejects from the start, as it
  /// does with `NOREPLICAS` until a replica has joined it.
  private func isPartOfFailover(waitSince start: Int64) -> Bool {
    guard let endedMilliseconds, start > endedMilliseconds else { return true }
    guard let trouble = counts.trouble else { return false }
    return start <= trouble.lastMilliseconds
      && trouble.sinceMilliseconds - endedMilliseconds <= MasterTrouble.pauseMilliseconds
  }

  /// Adds the writes that an abandoned generation had acknowledged.
  mutating func lost(_ writes: ProvisionalWrites) { failover.add(writes) }

  // MARK: Time

  /// How long nothing must happen before ``quiet`` is updated. Connections are lost before the
  /// control plane detects a failover, so the first effects are counted before it has a number.
  /// Detection takes under half a second and waiting requests are not quiet, so failovers a second
  /// apart get separate statistics.
  private static let quietAfterMilliseconds: Int64 = 1_000

  /// Checks for a quiet period, before each change of master and at each tick. Ticks are rare when
  /// idle.
  ///
  /// - Parameter isQuiet: Whether there has been a master until now, and nothing waits for one.
  mutating func noteCalm(isQuiet: Bool, nowMilliseconds now: Int64) {
    if !isQuiet {
      unquietMilliseconds = now
    } else if isEnding || now - unquietMilliseconds >= Self.quietAfterMilliseconds {
      if quiet.total != failover.total { quiet = failover }
      isEnding = false
    }
  }

  /// The control plane has ended the failover. Events count toward it until no request waits,
  /// however soon the next failover starts.
  mutating func endFailover(nowMilliseconds now: Int64) {
    isEnding = true
    endedMilliseconds = now
    counts.recent.endFailover(at: now)
  }

  /// The master is down, fenced or unconfirmed, so waits count toward a failover again.
  mutating func noteUnrest() { endedMilliseconds = nil }

  /// The statistics of the failover in flight, if they have changed since the last call.
  mutating func news() -> FailoverStatistics? {
    guard failover.total != reportedTotal else { return nil }
    reportedTotal = failover.total
    return failover
  }

  /// Begins a failover with what was counted since ``quiet`` was set. Returns the last failover's
  /// statistics without that, if they have changed.
  mutating func beginFailover(nowMilliseconds now: Int64) -> FailoverStatistics? {
    let all = failover
    failover = quiet
    failover.possiblyLost = all.possiblyLost
    let last = news()
    failover = all.without(quiet)
    let removed = quiet.waits.count
    waitIndexes = waitIndexes.compactMapValues { $0 >= removed ? $0 - removed : nil }
    quiet = FailoverStatistics()
    unquietMilliseconds = now
    isEnding = false
    endedMilliseconds = nil
    reportedTotal = 0
    return last
  }
}
