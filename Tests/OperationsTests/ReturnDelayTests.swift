// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Monitor

@Suite struct ReturnDelayTests {
  @Test func alternatingAnswersNeverUndoAMove() {
    var delay = ReturnDelay()
    delay.moved(from: "old", at: 0)
    for now in stride(from: Int64(1000), to: 60_000, by: 2000) {
      let isHeld = delay.holdsBack("old", at: now)
      #expect(isHeld)
      delay.foundCurrent()
    }
  }

  @Test func aLastingReturnAndAnyOtherMoveAreFollowed() {
    var delay = ReturnDelay()
    delay.moved(from: "old", at: 0)
    let answers: [(String, Int64)] = [("third", 500), ("old", 1000), ("old", 2000), ("old", 3000)]
    let held = answers.map { delay.holdsBack($0, at: $1) }
    #expect(held == [false, true, true, false])
    delay.foundCurrent()
    let isHeldMuchLater = delay.holdsBack("old", at: 400_000)
    #expect(!isHeldMuchLater)
  }
}
