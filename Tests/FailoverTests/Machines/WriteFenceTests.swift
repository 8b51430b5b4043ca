// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct WriteFenceTests {
  private var input = TrackerInput.serving()
  private var fence = WriteFence()
  private var effects = Effects()

  @discardableResult
  private mutating func announce(
    _ kind: Announcement.FailoverStep.Kind, by index: Int = 0, isForced: Bool = true
  ) -> WriteFence.Progress {
    let step = Announcement.FailoverStep(
      kind: kind, node: kind == .selected ? nodeB : nodeA, isAboutReplica: kind == .selected,
      master: nodeA)
    return fence.announced(
      step, by: input.sentinels.records[index], isForced: isForced, input, &effects)
  }

  @Test mutating func anUnforcedAttemptFencesOnlyAfterTheElection() {
    announce(.attempt, isForced: false)
    #expect(fence.failover == nil)
    let progress = announce(.elected, isForced: false)
    #expect(progress == WriteFence.Progress(didRaise: true))
  }

  @Test mutating func aSecondLeaderContestsTheFailover() {
    announce(.attempt)
    announce(.attempt, by: 1)
    #expect(fence.failover?.isContested == true)
    #expect(fence.failover?.fenceNumber == 1)
  }

  @Test mutating func writesAreCoveredOnceTheSelectedReplicaHasThem() {
    announce(.selected)
    fence.probed(nodeA, input.probe(nodeA, .identified(.masterA())))
    fence.probed(nodeB, input.probe(nodeB, .identified(.replicaB(offset: 99))))
    #expect(fence.failover?.fence.coveredMilliseconds == .min)
    fence.probed(nodeB, input.probe(nodeB, .identified(.replicaB())))
    #expect(fence.failover?.fence.coveredMilliseconds == input.now)
  }

  @Test mutating func liftingNeedsTwoIdleRepliesAndANewProbe() {
    announce(.attempt)
    for _ in 0..<2 {
      input.now += 1
      _ = fence.polled(input.sentinels.records[0], input, &effects)
      _ = fence.liftIfAborted(input)
      #expect(fence.failover != nil)
    }
    input.probe(nodeA, .identified(.masterA()))
    _ = fence.liftIfAborted(input)
    #expect(fence.failover == nil)
    #expect(fence.liftReason == "the failover was aborted; \(nodeA) remains the master")
  }

  @Test mutating func aStuckPromotionRaisesOneFence() {
    let raised = [1, 2].map { fence.promotionStuck("reason \($0)", input, &effects) }
    #expect(raised == [true, false])
    fence.promotionResumed()
    #expect(fence.promotionFence == nil)
  }
}
