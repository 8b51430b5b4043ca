// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Gateway

/// How long a worker sleeps.
struct TickPaceTests {
  /// The pause after ticks of an idle worker, the last of which is this one.
  private static func pause(
    after ticks: Int, isRestless: Bool = false, mayRest: Bool = true, checkIdle: Int64 = 5000
  ) -> Int64 {
    var pace = TickPace()
    var now: Int64 = 0
    var pause: Int64 = 0
    pace.disturbed(nowMilliseconds: 0)
    for _ in 0..<ticks {
      pace.ticked(
        isRestless: isRestless, mayRest: mayRest, checkIdleMilliseconds: checkIdle,
        nowMilliseconds: now)
      pause = pace.nextMilliseconds - now
      now = pace.nextMilliseconds
    }
    return pause
  }

  @Test func usesIdleIntervalOnlyAfterTickWithoutEvents() {
    #expect(Self.pause(after: 1) == 100)
    #expect(Self.pause(after: 2) == 2000)
    #expect(Self.pause(after: 9, mayRest: false) == 100)
    #expect(Self.pause(after: 9, isRestless: true) == 20)
  }

  @Test func ticksOftenEnoughForIdleLinkChecks() {
    #expect(Self.pause(after: 2, checkIdle: 1000) == 500)
    #expect(Self.pause(after: 2, checkIdle: 0) == 100)
  }

  @Test func expeditingBringsNextTickForward() {
    var pace = TickPace()
    pace.ticked(isRestless: false, mayRest: false, checkIdleMilliseconds: 5000, nowMilliseconds: 0)
    for now: Int64 in [10, 25] { pace.expedite(nowMilliseconds: now) }
    #expect(pace.nextMilliseconds == 30)
  }

  @Test func eventEndsIdleInterval() {
    var pace = TickPace()
    for _ in 0..<2 {
      pace.ticked(isRestless: false, mayRest: true, checkIdleMilliseconds: 5000, nowMilliseconds: 0)
    }
    pace.disturbed(nowMilliseconds: 1000)
    #expect(pace.nextMilliseconds == 1100)
    pace.disturbed(nowMilliseconds: 1050)
    #expect(pace.nextMilliseconds == 1100, "not put off")
  }
}

/// A process is gone for good once every worker has told so.
struct SettlingProcessesTests {
  @Test func processSettlesAfterLastWorker() {
    var settling = SettlingProcesses()
    settling.gone(7, workerCount: 3)
    settling.gone(8, workerCount: 1)
    #expect([7, 7, 8, 7].map { settling.settled($0) } == [false, false, true, true])
    #expect(settling.isEmpty)
  }
}
