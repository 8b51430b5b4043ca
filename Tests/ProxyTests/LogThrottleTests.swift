// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// What a client can cause as often as it likes is told now and then.
struct LogThrottleTests {
  @Test func logsEachKeyOncePerTenSeconds() {
    var limiter = NoteLimiter(countMax: 4)
    #expect(limiter.admit("a", at: 0) == 0)
    #expect((1..<100).allSatisfy { limiter.admit("a", at: Int64($0) * 100) == nil })
    #expect(limiter.admit("a", at: 10_000) == 99, "so many were left out")
    #expect(limiter.admit("b", at: 10_000) == 0)
  }

  @Test func eventsWithoutASubjectAreOnlyCapped() {
    var limiter = NoteLimiter(countMax: 4)
    #expect((0..<10).count { limiter.admit(nil, at: Int64($0)) != nil } == 4)
    #expect(limiter.admit(nil, at: 10_000) == 6)
  }

  @Test func trackedKeysAreBoundedAndExpire() {
    var limiter = NoteLimiter(countMax: 4)
    let told = (0..<1000).filter { limiter.admit("\($0)", at: 0) != nil }
    #expect(told.count == 4 && limiter.count == 4)
    #expect(limiter.admit("new", at: 9_999) == nil)
    #expect(limiter.admit("new", at: 10_000) == 997)
    #expect(limiter.count == 1, "the others are forgotten")
    #expect(limiter.admit("0", at: 10_001) == 0)
  }

  /// `REPORT` answers with a mark, `ENFORCE` with a refusal; each may be asked for by every request
  /// of a page.
  @Test(arguments: [true, false]) func bindingMismatchLoggingIsRateLimitedPerSession(
    isEnforced: Bool
  ) {
    let master = SessionCommandTests.master()
    let words: [RESPValue] = [
      .bulk(Array((isEnforced ? "MISMATCH" : "OK").utf8)), .integer(5000), .integer(0),
      .bulk(Array("data".utf8)), .null, .integer(1), .null,
    ]
    var answer: [UInt8] = []
    answer.write(.array(words), .two)
    master.scriptAnswer = { _ in answer }
    let rig = Rig.serving(master)
    let client = rig.connect()
    let get = "SESSION.GET \(SessionCommandTests.id) IP 10.0.0.9"
    for _ in 0..<50 {
      let replies = rig.send(client, get, get, get, get)
      #expect(replies.allSatisfy { $0.hasPrefix("-BINDMISMATCH") == isEnforced }, "\(replies)")
    }
    #expect(rig.notes.count == 1 && rig.worker.statistics.bindingMismatches == 200)
    rig.advance(10_000)
    rig.send(client, get)
    #expect(rig.notes.count == 2 && rig.notesLeftOut == 199)
    let others = (0..<1000).map { "SESSION.GET \(format64($0)) IP 10.0.0.9" }
    for other in others { rig.send(client, other) }
    #expect(rig.notes.count < 100, "and of a bounded number of sessions")
  }

  private func format64(_ number: Int) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: 64 - digits.count) + digits
  }

  @Test func poolExhaustionLoggingIsRateLimited() {
    let rig = Rig.serving {
      $0.dedicatedMax = 1
      $0.waitMilliseconds = 60_000
    }
    func fillAndEmpty() {
      let holder = rig.connect()
      rig.send(holder, "MULTI")
      let waiter = rig.connect()
      rig.push(waiter, "MULTI")
      rig.advance(40)
      rig.leave(holder)
      rig.advance(40)
      rig.leave(waiter)
      rig.advance(40)
    }
    for _ in 0..<50 { fillAndEmpty() }
    #expect(rig.workerNotes == [.poolExhausted(leased: 1), .poolRecovered])
    rig.advance(10_000)
    fillAndEmpty()
    #expect(rig.workerNotes.count == 4, "and again later")
  }
}
