// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Proxy

@Suite("A client's running session commands, by position")
struct SessionRunsTests {
  @Test("Removing runs in any order keeps the others at their positions")
  func anyOrder() {
    var random = SeededGenerator(seed: 4)
    for count in 1...12 {
      var runs = SessionRuns()
      var expected: [UInt64: SessionRun] = [:]
      var position: UInt64 = 0
      for _ in 0..<count {
        position += UInt64.random(in: 1...3, using: &random)
        let run = SessionRun(operation: nil, purpose: .asked(isSilent: false))
        runs.append(run, at: position)
        expected[position] = run
      }
      for removed in expected.keys.shuffled(using: &random) {
        runs.remove(removed)
        runs.remove(removed)
        expected[removed] = nil
        #expect((0...position + 1).allSatisfy { runs[$0] === expected[$0] })
        #expect(runs.count == expected.count && runs.isEmpty == expected.isEmpty)
        #expect(
          zip(runs.all, expected.sorted { $0.key < $1.key }).allSatisfy { $0 === $1.value })
      }
    }
  }
}
