// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct SchedulerTests {
  @Test func incidentPollsAllSentinelsAndPollIntervalRecovers() {
    var (input, scheduler, effects) = (TrackerInput.serving(), Scheduler(), Effects())
    for address in sentinelAddresses { input.sentinels.subscribed(address, id: nil, &effects) }
    input.sentinels.markPolled(sentinelAddresses, at: input.now)
    func step(isUrgent: Bool = false) -> [TrackerAction] {
      var effects = Effects()
      if isUrgent { effects.becomeUrgent() }
      scheduler.updatePace(input, &effects)
      _ = scheduler.pollDueSentinels(input, &effects)
      return effects.actions
    }
    #expect(step() == [.setPace(.stable)])
    let polls = sentinelAddresses.map { TrackerAction.pollSentinel($0, withLists: false) }
    #expect(step(isUrgent: true) == [.setPace(.urgent)] + polls)
    input.now += input.configuration.urgentMilliseconds
    #expect(step() == [.setPace(.stable)])
  }

  @Test(arguments: [(0, 50), (1000, 250), (9000, 500)] as [(Int64, Int64)])
  func probesSlowDownAsAFailoverAges(age: Int64, interval: Int64) {
    var input = TrackerInput.serving()
    input.failover = PendingFailover(
      fenceNumber: 1, master: nodeA, startedAt: input.now - age, leader: sentinelAddresses[0],
      isForced: true)
    #expect(Scheduler().probeInterval(nodeA, input) == interval)
  }
}
