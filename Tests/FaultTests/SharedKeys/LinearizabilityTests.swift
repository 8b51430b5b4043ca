// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing

@Suite(.faultTest) struct LinearizabilityTests {
  private typealias Row = (KeyOperation.Command, RESPValue, ClosedRange<Int>)

  private func operation(_ row: Row) -> KeyOperation {
    let period = Duration.seconds(row.2.lowerBound)...Duration.seconds(row.2.upperBound)
    return KeyOperation(command: row.0, reply: row.1, period: period)
  }

  private func check(_ rows: Row...) -> Linearizability { .check(rows.map(operation)) }

  @Test func onlyOverlappingWritesMayBeReordered() {
    let (second, final): (Row, Row) = ((.set(20), .okay, 2...3), (.get, .text("10"), 5...6))
    #expect(check((.set(10), .okay, 0...2), second, final) == .holds)
    #expect(check((.set(10), .okay, 0...1), second, final) == .violated(at: .seconds(6)))
  }

  @Test func findsASetThatRanTwice() {
    let (set, other): (Row, Row) = ((.set(10), .okay, 0...5), (.increment, .integer(11), 1...2))
    #expect(check(set, other, (.get, .text("11"), 6...7)) == .holds)
    #expect(check(set, other, (.get, .text("10"), 6...7)) == .violated(at: .seconds(7)))
  }

  @Test func aDeleteThatReturnsZeroHasDeletedNothing() {
    let grant = { (time: Int) -> Row in (.setIfAbsent(1), .okay, time...time) }
    #expect(check(grant(0), (.delete, .integer(1), 1...5), grant(2)) == .holds)
    #expect(check(grant(0), (.delete, .integer(0), 1...5), grant(2)) == .violated(at: .seconds(2)))
  }

  @Test func anUncertainWriteRunsAtMostOnceAndPerhapsLate() {
    let uncertain: Row = (.increment, .error("UNCERTAIN lost"), 0...1)
    let verdicts = ["1", "2", "3"].map {
      check(uncertain, (.increment, .integer(1), 2...3), (.get, .text($0), 4...5))
    }
    #expect(verdicts == [.holds, .holds, .violated(at: .seconds(5))])
  }

  @Test func aRefusedWriteHasNoEffect() {
    for reply in [RESPValue.null, .error("NOMASTER none")] {
      #expect(check((.setIfAbsent(1), reply, 0...1), (.get, .null, 2...3)) == .holds)
      #expect(check((.setIfAbsent(1), reply, 0...1), (.get, .text("1"), 2...3)) != .holds)
    }
  }

  @Test func theSearchIsBounded() {
    let writes = (1...30).map { operation((.set(Int64($0)), .okay, 0...1)) }
    let history = writes + [operation((.get, .null, 2...3))]
    #expect(Linearizability.check(history, statesMax: 100) == .undecided)
  }

  @Test(arguments: TestRun.seeds([1])) func agreesWithTryingEveryOrder(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let commands: [KeyOperation.Command] = [
      .set(1), .setIfAbsent(2), .setIfPresent(1), .delete, .increment, .get,
    ]
    var validCount = 0
    for _ in 0..<500 {
      let history = (0..<5).map { _ in
        let (command, sent) = (random.pick(commands), random.number(in: 0..<6))
        let reply = command.run(on: random.pick([Int64?.none, 1, 2])).reply
        let period = sent...sent + random.number(in: 0..<4)
        return operation((command, random.oneIn(6) ? .error("UNCERTAIN lost") : reply, period))
      }
      let isValid = hasOrder(history.filter { $0.effect != .refused }, from: nil)
      #expect((Linearizability.check(history) == .holds) == isValid, "\(history)")
      if isValid { validCount += 1 }
    }
    #expect((100...400).contains(validCount))
  }

  private func hasOrder(_ history: [KeyOperation], from value: Int64?) -> Bool {
    guard !history.isEmpty else { return true }
    return history.indices.contains { index in
      var rest = history
      let first = rest.remove(at: index)
      let ends = rest.filter { $0.effect != .unknown }.map(\.period.upperBound)
      guard ends.allSatisfy({ $0 >= first.period.lowerBound }) else { return false }
      let (reply, next) = first.command.run(on: value)
      if first.effect == .certain { return reply == first.reply && hasOrder(rest, from: next) }
      return hasOrder(rest, from: next) || hasOrder(rest, from: value)
    }
  }
}
