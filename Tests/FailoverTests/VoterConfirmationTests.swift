// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover

/// When the sentinels, or a cluster's masters, renew a write lease.
@Suite struct VoterConfirmationTests {
  private static let master = TrackerDriver.a

  // MARK: Sentinel

  private func request(_ driver: inout TrackerDriver) {
    driver.send(
      .linkReported(LinkReport(generation: driver.view.generation, event: .confirmationWanted)))
  }

  @Test func aMajorityCountsFromTheRequestAndRoutinePollsPublishNothing() {
    var driver = TrackerDriver.withReplicas()
    driver.pollAll(names: Self.master)
    #expect(driver.view.confirmedMilliseconds == .min)
    let (askedAt, pollCount) = (driver.now, driver.polls.count)
    for _ in 0..<4 { request(&driver) }
    #expect(driver.polls.count == pollCount + 3, "the workers share one poll of each sentinel")
    driver.now += 30
    driver.poll(1, names: Self.master)
    #expect(driver.view.confirmedMilliseconds == .min)
    driver.poll(2, names: Self.master)
    #expect(driver.view.confirmedMilliseconds == askedAt)
  }

  @Test func aReplyToAnEarlierPollDoesNotCount() {
    var driver = TrackerDriver.withReplicas()
    let sentAt = driver.now
    driver.now += 300
    request(&driver)
    driver.poll(1, names: Self.master)
    var poll = SentinelPoll(
      address: TrackerDriver.sentinels[1], id: "id-2",
      record: MasterRecord(configEpoch: 1, flags: [], quorum: 2, otherSentinels: 2),
      master: Self.master)
    poll.sentMilliseconds = sentAt
    driver.send(.sentinelPolled(poll))
    #expect(driver.view.confirmedMilliseconds == .min)
  }

  @Test func oneLeaderOutweighsTheOthers() {
    var driver = TrackerDriver.withReplicas()
    request(&driver)
    driver.leading()
    driver.idle(2)
    driver.idle(3)
    #expect(driver.view.confirmedMilliseconds == .min)
  }

  @Test func aMinorityIsPolledLessOftenAndShowsInTheView() {
    var driver = TrackerDriver.withReplicas()
    driver.lose(2)
    driver.lose(3)
    driver.polls = []
    driver.pass(3000, tick: 100) {
      request(&$0)
      $0.idle()
    }
    #expect(driver.view.confirmedMilliseconds == .min && driver.view.isConfirmationOverdue)
    #expect(driver.polls.count { $0.sentinel == TrackerDriver.sentinels[0] } < 20)
    driver.pass(1100)
    #expect(!driver.view.isConfirmationOverdue, "no worker asks any longer")
  }

  /// The third sentinel may lead a failover that the others have not heard of.
  @Test(arguments: [false, true])
  func confirmationIsDelayedIfAMajorityReconnectsWithoutAPossibleLeader(isThirdBack: Bool) {
    var driver = TrackerDriver.withReplicas()
    driver.lose(2)
    driver.lose(3)
    func pass(_ milliseconds: Int64, answering sentinels: [Int]) {
      driver.pass(milliseconds, tick: 100) { driver in
        request(&driver)
        for sentinel in sentinels { driver.idle(sentinel) }
      }
    }
    pass(1000, answering: [1])
    pass(500, answering: isThirdBack ? [1, 2, 3] : [1, 2])
    #expect((driver.view.confirmedMilliseconds > .min) == isThirdBack)
    pass(1000, answering: [1, 2])
    #expect(driver.view.confirmedMilliseconds > .min)
  }

  // MARK: Cluster

  /// Whether a request is confirmed for the shard of node 0, whose replica is node 3.
  private func isConfirmed(after change: (SimulatedCluster, SimulatedHost) -> Void) -> Bool {
    let cluster = SimulatedCluster()
    let host = SimulatedHost(cluster)
    cluster.run(for: 300)
    change(cluster, host)
    let (askedAt, before) = (cluster.now, host.view.shards[0].generation)
    host.send(.reported(.confirmationWanted(shard: 0)))
    cluster.run(for: 100)
    let view = host.view.shards[0]
    return view.generation == before && view.confirmedMilliseconds >= askedAt
  }

  @Test(arguments: [[3], [3, 1], [3, 1, 2]]) func aClusterNeedsMostMasters(silent: [Int]) {
    let result = isConfirmed { cluster, _ in
      for node in silent { cluster.nodes[node].hostFailure = .timedOut }
    }
    #expect(result == (silent.count < 3))
  }

  @Test func aMasterThatTheOthersHaveFlaggedIsNotConfirmed() {
    let result = isConfirmed { cluster, host in
      host.outside = { probe, address in
        guard address != cluster.address(0),
          case .answered(_, var reply) = cluster.answer(probe, at: address)
        else { return nil }
        if let index = reply.topology?.table.nodes.firstIndex(where: { $0.id == cluster[0].id }) {
          reply.topology?.table.nodes[index].isFailed = true
        }
        return .answered(address, reply)
      }
    }
    #expect(!result)
  }
}
