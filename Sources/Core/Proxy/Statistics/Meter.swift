// SPDX-License-Identifier: Apache-2.0
import Sessions

/// Counts a worker's clients and commands. ``UpstreamMeter`` counts the effects of faults.
struct Meter {
  private(set) var counts = WorkerStatistics()
  private(set) var traffic: Traffic
  /// Requeued commands that were already counted. The counter is not decremented, because a scraper
  /// would treat a decrease as a restart.
  private var withdrawnCount = 0
  var nowMicroseconds: Int64 = 0
  var currentClass = TrafficClass.write

  var notes = LogThrottle()

  private var sampler = RequestSampler()
  private static let sampleMilliseconds: Int64 = 500
  /// The class of the last command that Redis answered with an error.
  private var lastErrorClass = TrafficClass.read

  init(commandCount: Int) { traffic = Traffic(commandCount: commandCount) }

  mutating func replaceTraffic(_ new: Traffic) { traffic = new }

  // MARK: Clients

  mutating func connected() { counts.connections += 1 }
  mutating func refusedConnection() { counts.refusedConnections += 1 }
  mutating func refusedClient() { counts.refusedClients += 1 }
  mutating func denied() { counts.denied += 1 }
  mutating func refusedCommand() { counts.refusedCommands += 1 }
  mutating func mismatchedBinding() { counts.bindingMismatches += 1 }
  mutating func noticed(_ incident: SessionIncident) { counts.incidents.add(incident) }

  mutating func refusedLock(isBusy: Bool) {
    if isBusy { counts.busyLocks += 1 } else { counts.locksWithoutMaster += 1 }
  }

  /// Keeps the reply count of a client that is being removed.
  mutating func removed(_ client: Client) {
    if client.isApp { counts.replies += client.order.answered }
  }

  mutating func refusedPassword() -> UInt64 {
    counts.wrongPasswords += 1
    return counts.wrongPasswords
  }

  // MARK: Commands

  mutating func took(_ index: CommandIndex?) { traffic.take(index) }
  mutating func sent() {
    if withdrawnCount > 0 { withdrawnCount -= 1 } else { counts.commands += 1 }
  }

  /// Apps choose their key prefixes, so further ones share one entry for each command.
  private static let crossSlotUsesMax = 100

  mutating func crossedSlots(_ use: CrossSlotUse) {
    let hasRoom = counts.crossSlot[use] != nil || counts.crossSlot.count < Self.crossSlotUsesMax
    counts.crossSlot[hasRoom ? use : use.withoutKeys, default: 0] += 1
  }

  mutating func answeredHere() { counts.answeredHere += 1 }

  /// Redirected commands are about to be retried, and must not be counted twice.
  mutating func willRepeat(_ count: Int) { withdrawnCount += count }

  /// A sent command was requeued, and must not be counted twice.
  mutating func withdrew(_ index: CommandIndex?) {
    withdrawnCount += 1
    traffic.untake(index)
  }

  mutating func answered(_ due: DueReply, isError: Bool, count: UInt32 = 1) {
    guard let kind = due.traffic else { return }
    if isError { lastErrorClass = kind }
    let microseconds = nowMicroseconds - due.sentMicroseconds
    traffic.answered(kind, microseconds: microseconds, isError: isError, count: count)
  }

  mutating func answered(session command: SessionCommand.Kind, _ answer: SessionReply) {
    traffic.note(command, answer)
  }

  mutating func loggedIn(isGood: Bool) { traffic.noteLogin(isGood: isGood) }

  mutating func rotate(nowMilliseconds now: Int64) {
    traffic.rotate(nowMilliseconds: now)
    if now - sampler.sampledMilliseconds >= Self.sampleMilliseconds { sampleRequests(at: now) }
  }

  // MARK: What apps receive

  /// Counts an operator's command, which is not part of the apps' traffic.
  mutating func askedConsole() { counts.consoleCommands += 1 }

  mutating func failed(_ cause: FailureCause, at now: Int64) {
    // Sampling first keeps earlier requests from looking like a recovery.
    if now > sampler.sampledMilliseconds { sampleRequests(at: now) }
    // An ACL can deny only the writes, or only the scripts of session commands.
    let isWrite = cause.affectsOnlyWrites || cause == .noPermission && lastErrorClass != .read
    counts.failed[cause, default: 0] += 1
    counts.recent.addFailure(cause, isWrite: isWrite, at: now)
  }

  /// The recent requests, including those since the last sample.
  func recentRequests(at now: Int64) -> RecentRequests {
    var (sampler, recent) = (sampler, counts.recent)
    sampler.sample(traffic.commands, into: &recent, at: now)
    return recent
  }

  private mutating func sampleRequests(at now: Int64) {
    sampler.sample(traffic.commands, into: &counts.recent, at: now)
  }
}
