// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct TimelineRecorderTests {
  private var input = TrackerInput.serving()
  private var recorder = TimelineRecorder()
  private var effects = Effects()

  private mutating func update() {
    recorder.update(input, gap: nil, liftReason: "", startedAt: 0, &effects)
  }

  @Test mutating func aFalseAlarmIsEmittedOnceAndClosedAfterASecond() {
    recorder.objectivelyDown(input, &effects)
    for delay in [0, 999, 1] as [Int64] {
      input.now += delay
      update()
    }
    #expect(effects.timelines.map(\.outcome) == [.underway, .aborted])
    #expect(effects.timelines.last?.endedMilliseconds == 2000)
  }

  @Test mutating func aSwitchToALaggingReplicaRecordsTheLoss() {
    input.now += 10
    let new = Generation(2, nodeB, .promotedB(at: 60), previous: nodeA, at: input.now)
    let decision = Decision(claim: new.claim, identity: new.lastIdentity, evidence: "votes")
    recorder.switched(to: new, decision, stalledAt: .min / 2, input, &effects)
    update()
    #expect(effects.timelines.map(\.outcome) == [.switched])
    #expect(effects.timelines.last?.history == .behind)
    #expect(effects.timelines.last?.possiblyLostBytes == 40)
  }

  @Test mutating func anOutageWithoutAFailoverEndsAsReturned() {
    for state in [.waiting(reason: "timed out"), input.view.state] {
      input.view.state = state
      update()
    }
    #expect(effects.timelines.map(\.outcome) == [.underway, .returned])
    #expect(effects.timelines.allSatisfy { $0.kind == .outage && $0.evidence == "timed out" })
  }
}
