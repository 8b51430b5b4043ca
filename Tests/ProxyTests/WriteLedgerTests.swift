// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing

@testable import Proxy

@Suite struct WriteLedgerTests {
  /// Three connections send, execute and confirm writes in any order.
  @Test func neverUnderstatesALoss() {
    var proofCount = 0
    for seed in 1...200 {
      var random = SeededGenerator(seed: UInt64(seed))
      var ledger = WriteLedger()
      var sent: [[Stamp?]] = [[], [], []]
      var executed: [[Int]] = [[], [], []]
      var history: [Stamp?] = []
      var confirmed: [Int] = []
      for step in Int64(1)...100 {
        let link = Int.random(in: 0..<3, using: &random)
        switch Int.random(in: 0..<5, using: &random) {
        case 0:
          let stamp = Stamp(
            key: StampSet(slot: nil), database: 0, writer: "w", counter: "w:\(link)", number: step)
          stamp.origin = ledger.origin(link: link, at: step)
          sent[link].append(step % 4 == 0 ? nil : stamp)
        case 1...2 where !sent[link].isEmpty:
          executed[link].append(history.count)
          history.append(sent[link].removeFirst())
        case 3...4 where !executed[link].isEmpty:
          let position = executed[link].removeFirst()
          confirmed.append(position)
          ledger.confirmed(history[position], at: step)
        default: break
        }
      }
      let writes = ledger.writes
      for length in 0...history.count {
        let kept: [Stamp] = history.prefix(length).compactMap { $0 }
        let replies: [RESPValue] = writes.marks.map { mark in
          let stamp: Stamp? = kept.last { $0.counter == mark.counter }
          return .array([.text("0"), stamp.map { RESPValue.text("\($0.number)") } ?? .null])
        }
        let lostCount = confirmed.count { $0 >= length }
        let finding = writes.finding(in: [.null] + replies, wallMilliseconds: 0)
        if finding == .tailLost { #expect(lostCount > 0, "seed \(seed)") }
        if case .kept(let count?) = finding { #expect(lostCount <= count, "seed \(seed)") }
        if finding == .kept(uncheckedCount: 0) { proofCount += 1 }
      }
    }
    #expect(proofCount > 20)
  }

  @Test func aMissingWriterIsExcusedOnlyIfItMayHaveExpired() {
    let writes = ConfirmedWrites(
      marks: [.init(database: 0, key: "k", writer: "w", counter: "w:0", number: 1)])
    let replies: [RESPValue] = [.text("aof_enabled:1\r\n"), .array([.null, .null])]
    #expect(writes.finding(in: replies, wallMilliseconds: 60_000) == .inconclusive)
    #expect(writes.finding(in: replies, wallMilliseconds: 600_000) == .unverifiable)
    #expect(writes.finding(in: [.null, .error("LOADING")], wallMilliseconds: 0) == nil)
  }
}
