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

  init(commandCount: Int) { traffic = Traffic(commandCount: commandCount) }

  mutating func replaceTraffic(_ new: Traffic) { traffic = new }

  // MARK: Clients

  mutating func connected() { counts.connections += 1 }
  mutating func refusedConnection() { counts.refusedConnections += 1 }
  mutating func refusedClient() { counts.refusedClients += 1 }
  mutating func denied() { counts.denied += 1 }
  mutating func refusedCommand() { counts.refusedCommands += 1 }
  mutating func mismatchedBinding() { counts.bindingMismatches += 1 }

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

  /// Redirected commands are about to be retried, and must not be counted twice.
  mutating func willRepeat(_ count: Int) { withdrawnCount += count }

  /// A sent command was requeued, and must not be counted twice.
  mutating func withdrew(_ index: CommandIndex?) {
    withdrawnCount += 1
    traffic.untake(index)
  }

  mutating func answered(_ due: DueReply, isError: Bool, count: UInt32 = 1) {
    guard let kind = due.traffic else { return }
    let microseconds = nowMicroseconds - due.sentMicroseconds
    traffic.answered(kind, microseconds: microseconds, isError: isError, count: count)
  }

  mutating func answered(session command: SessionCommand.Kind, _ answer: SessionReply) {
    traffic.note(command, answer)
  }

  mutating func loggedIn(isGood: Bool) { traffic.noteLogin(isGood: isGood) }

  mutating func rotate(nowMilliseconds now: Int64) { traffic.rotate(nowMilliseconds: now) }
}
