// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

struct PromotionWatchTests {
  private static let old = TrackerDriver.a
  private static let new = TrackerDriver.b

  private func makeWatch(_ freeze: WriteFreeze = .held) -> PromotionWatch {
    PromotionWatch(oldMaster: Self.old, freeze: freeze, renewalMilliseconds: 3000, now: 0)
  }

  private func poll(
    naming master: NodeAddress = old, flags: InstanceFlags = .failoverInProgress,
    hasSelected: Bool = false
  ) -> SentinelPoll {
    SentinelPoll(
      address: TrackerDriver.sentinels[0], id: "id",
      record: MasterRecord(configEpoch: 1, flags: flags), master: master,
      replicas: [ReplicaRecord(address: Self.new, flags: hasSelected ? .promoted : [])])
  }

  @Test func followsTheSelectedReplicaUntilTheLeaderReportsIt() {
    var watch = makeWatch()
    #expect(watch.step(after: poll(), at: 10) == .wait)
    #expect(watch.step(after: poll(hasSelected: true), at: 100) == .follow(Self.new))
    #expect(watch.step(after: poll(naming: Self.new), at: 1200) == .confirm(Self.new))
  }

  @Test func abortsAStuckFailoverOnceAndThenGivesTheReplicasBack() {
    var watch = makeWatch()
    let stuck = poll(hasSelected: true)
    #expect(watch.step(after: stuck, at: 3999) == .follow(Self.new))
    #expect(watch.step(after: stuck, at: 4000) == .abort(stuck))
    #expect(watch.step(after: stuck, at: 4010) == .giveBack)
    #expect(watch.step(after: poll(flags: []), at: 4020) == .fail)
  }

  @Test(
    arguments: [
      (ProbeFailure.timedOut, 100, false), (.refused, 100, true), (.timedOut, 4000, true),
    ] as [(ProbeFailure, Int64, Bool)])
  func aSilentLeaderIsGivenUpOnceItIsDeadOrLate(failure: ProbeFailure, now: Int64, isLost: Bool) {
    var watch = makeWatch()
    #expect(watch.step(after: nil, at: 10) == .reconnect(givesBack: false))
    watch.reconnectFailed(failure)
    #expect(watch.step(after: nil, at: now) == .reconnect(givesBack: isLost))
  }

  @Test func renewsThePauseOnlyForALimitedTime() {
    var pause = WritePause(wanted: 3000, downAfter: 30_000, now: 0)
    _ = pause.renew(at: 0)
    let times: [Int64] = [100, 2000, 3000]
    #expect(times.map { makeWatch().shouldRenew(pause, at: $0) } == [false, true, false])
    #expect(times.map { makeWatch(.renewed).shouldRenew(pause, at: $0) } == [true, true, false])
    #expect(!makeWatch(.renewed).shouldRenew(nil, at: 100))
  }
}
