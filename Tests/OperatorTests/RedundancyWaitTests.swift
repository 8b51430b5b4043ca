// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

struct RedundancyWaitTests {
  private func status(_ state: String, fence: RESPValue = .null) -> Fields {
    ScreenTests.status([("redundancy", .fields([("state", .text(state))])), ("fence", fence)])
  }

  @Test func succeedsOnlyAfterRedundancyIsStable() {
    var wait = RedundancyWait(seconds: 60)
    let states = ["protected", "at-risk", nil, "protected", "lossy", "lossy"]
    let verdicts = states.enumerated().map { step, state in
      wait.observe(state.map { status($0) }, at: Int64(step) * 2000)
    }
    #expect(verdicts == [.waiting, .waiting, .waiting, .waiting, .waiting, .redundant])
  }

  @Test func failsWhileWritesArePausedOrTheAnswerIsUnknown() {
    var wait = RedundancyWait(seconds: 0)
    let answers = [status("protected", fence: .text("x")), status("unknown"), ScreenTests.status()]
    let verdicts = answers.map { wait.observe($0, at: 0) }
    #expect(verdicts == [.timedOut, .unsupported, .unsupported])
  }

  @Test func progressNamesWhatDelaysTheWait() {
    func reason(_ state: String, _ changes: [(String, RESPValue)] = []) -> String {
      let report = RESPValue.fields([("state", .text(state)), ("reason", .text("the verdict"))])
      return RedundancyWait.reason(ScreenTests.status([("redundancy", report)] + changes))
    }
    #expect(reason("at-risk") == "the verdict")
    #expect(reason("protected") == "confirming that the servers stay up")
    #expect(reason("protected", [("risk", .text("no replica"))]) == "no replica")
    #expect(reason("lossy", [("fence", .text("x"))]).contains("writes are paused"))
  }
}
