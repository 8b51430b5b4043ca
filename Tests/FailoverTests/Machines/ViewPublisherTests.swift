// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct ViewPublisherTests {
  private var input = TrackerInput.serving()
  private var publisher = ViewPublisher()
  private var effects = Effects()

  private mutating func update(after delay: Int64 = 1) {
    input.now += delay
    publisher.update(input, liftReason: "", failoverNumber: 0, &effects)
  }

  @Test mutating func theViewPrecedesItsLogEvents() {
    input.promotionFence = Fence(number: 1, reason: "stuck", sinceMilliseconds: 0)
    update()
    update()
    let note = TrackerNote.fenceRaised(number: 1, reason: "stuck")
    #expect(effects.actions == [.publish(publisher.view), .note(note)])
  }

  @Test mutating func afterAStallAllSentinelsMustConfirmTheMaster() {
    publisher.stalled(at: input.now, &effects)
    update()
    input.poll(0...1, master: nodeA)
    update()
    #expect(!publisher.view.isServing)
    input.poll(2...2, master: nodeA)
    update()
    #expect(publisher.view.isServing)
  }

  @Test mutating func withoutAQuorumRequestsFailAfterDownAfterMilliseconds() {
    input.probe(nodeA, .failed(.refused))
    input.lose(0...1)
    update()
    update(after: 4999)
    #expect(!publisher.view.isServing && !publisher.view.isFailoverImpossible)
    update()
    #expect(publisher.view.isFailoverImpossible)
  }
}
