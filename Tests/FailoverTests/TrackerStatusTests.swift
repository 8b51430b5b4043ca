// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// What people are told of a tracker besides its view.
@Suite struct TrackerStatusTests {
  typealias Driver = TrackerDriver

  // MARK: What each sentinel sees

  @Test(
    arguments: [
      ([], 900, .up), (.disconnected, 0, .silent), ([], 2500, .silent),
      (.subjectivelyDown, 0, .down),
      (.objectivelyDown, 0, .quorumDown), (.failoverInProgress, 0, .leads),
    ] as [(InstanceFlags, Int64, TrackerStatus.Sentinel.Opinion)])
  func sentinelOpinionIsUpOnlyIfMasterResponds(
    flags: InstanceFlags, silence: Int64, opinion: TrackerStatus.Sentinel.Opinion
  ) {
    var driver = Driver.settled()
    driver.silentMilliseconds = silence
    driver.poll(1, names: Driver.a, flags: flags)
    #expect(driver.tracker.status.sentinels[0].opinion == opinion)
  }

  @Test func reportsSentinelInTiltMode() {
    var driver = Driver.settled()
    driver.announce(1, "+tilt", "#tilt mode entered")
    #expect(driver.tracker.status.sentinels[0].opinion == .tilted)
    driver.announce(1, "-tilt", "#tilt mode exited")
    #expect(driver.tracker.status.sentinels[0].opinion == .up)
  }

  // MARK: What is waited for

  @Test func describesPendingFailoverStep() {
    var driver = Driver.withReplicas { $0.policy.whenImpossible = .wait }
    #expect(driver.tracker.status.awaited == nil)
    func awaits(_ words: String, _ comment: Comment) {
      let awaited = driver.tracker.status.awaited ?? "nothing"
      #expect(awaited.contains(words), "\(comment): \(awaited)")
    }
    driver.nodes[Driver.a] = .dead
    driver.report(.closed)
    awaits("can still reach the master", "nobody has missed it")
    for number in 1...3 { driver.poll(number, names: Driver.a, flags: .disconnected) }
    awaits("as down (after", "it is silent")
    driver.poll(1, names: Driver.a, flags: .subjectivelyDown)
    awaits("(1 of 2 so far)", "one sentinel is not enough")
    driver.poll(3, names: Driver.a, flags: .subjectivelyDown)
    awaits("to agree that the master is down", "enough miss it, and have not asked each other yet")
    driver.poll(2, names: Driver.a, flags: [.subjectivelyDown, .objectivelyDown])
    awaits("elect a leader", "a quorum agrees")
    driver.poll(2, names: Driver.a, flags: .failoverInProgress, state: "wait_start")
    awaits("elect a leader", "one has only asked for votes")
    driver.poll(2, names: Driver.a, flags: .failoverInProgress, state: "select_slave")
    awaits("sentinel sentinel-2:26379, the failover leader", "one leads")
    for number in 1...3 { driver.lose(number) }
    awaits("a sentinel to become reachable", "nobody answers")
  }

  @Test func reportsWhenRequestsBeginToFail() throws {
    var driver = ImpossibleFailoverTests.dead()
    #expect(driver.tracker.status.givesUpMilliseconds == nil, "a failover may come")
    driver.lose(2)
    driver.lose(3)
    let end = try #require(driver.tracker.status.givesUpMilliseconds)
    #expect(end > driver.now && driver.view.isWaiting)
    driver.pass(end - driver.now + 20)
    #expect(driver.view.isFailoverImpossible)
  }

  // MARK: Before an outage

  @Test(arguments: [(1, 2), (2, 2), (3, 3)])
  func aFailoverNeedsTheQuorumOrAMajorityWhicheverIsLarger(quorum: Int, needed: Int) {
    var driver = Driver.withReplicas()
    driver.quorum = quorum
    for number in 1...3 { driver.poll(number, names: Driver.a) }
    driver.lose(3)
    #expect(driver.tracker.status.sentinelsNeeded == needed)
  }

  @Test func reportsRiskIfFailoverIsImpossible() {
    var driver = Driver.withReplicas()
    #expect(driver.tracker.status.risk == nil)
    let down = [ReplicaRecord(address: Driver.b, flags: .subjectivelyDown)]
    for number in 1...3 { driver.poll(number, names: Driver.a, replicas: down) }
    #expect(driver.tracker.status.risk == "no replica can be promoted")
    driver.lose(2)
    #expect(driver.tracker.status.risk == "no replica can be promoted", "two of three are enough")
    driver.lose(3)
    #expect(driver.tracker.status.risk == "a failover needs 2 sentinels, but only 1 is up")
    driver.lose(1)
    #expect(driver.tracker.status.risk == "no sentinel is reachable" && driver.isServing)
  }

  /// A list that is still of the old master says nothing about the new one.
  @Test func replicasAreUnknownRightAfterASwitch() {
    var driver = Driver.planned(selecting: true)
    #expect(driver.tracker.status.areReplicasKnown)
    driver.promoteB()
    #expect(driver.view.address == Driver.b && !driver.tracker.status.areReplicasKnown)
    let old = [ReplicaRecord(address: Driver.b), ReplicaRecord(address: Driver.c)]
    driver.poll(1, names: Driver.b, epoch: 2, replicas: old)
    #expect(!driver.tracker.status.areReplicasKnown, "the leader has not made its new list yet")
    driver.poll(1, names: Driver.b, epoch: 2, replicas: [ReplicaRecord(address: Driver.a)])
    #expect(driver.tracker.status.replicas.map(\.address) == [Driver.a])
  }

  // MARK: Reasons

  private static func reason(_ driver: Driver) -> String {
    switch driver.view.state {
    case .waiting(let reason), .failoverImpossible(let reason): reason
    case .serving: ""
    }
  }

  /// As Redis 6.2 says it, and as later ones do.
  @Test(arguments: ["`SENTINEL`", "'SENTINEL'"]) func explainsRedisServerAtSentinelAddress(
    name: String
  ) {
    let answer = "ERR unknown command \(name), with args beginning with: `MYID`, "
    #expect(
      ProbeFailure.malformed(answer).reason == "this address is a Redis server, not a sentinel")
  }

  @Test func failureCommonToAllSentinelsIsReportedOnce() {
    var driver = ImpossibleFailoverTests.dead()
    for number in 1...3 { driver.lose(number) }
    let all = "no sentinel is reachable (all 3: timed out)"
    #expect(Self.reason(driver).hasSuffix(all), "\(Self.reason(driver))")
    driver.send(.sentinelFailed(Driver.sentinels[1], .refused))
    #expect(Self.reason(driver).contains("sentinel-2:26379: connection refused"))
  }

  @Test func abortedFailoverIncludesReason() throws {
    var driver = Driver.planned()
    driver.giveUp()
    driver.pass(2000)
    let timeline = try #require(driver.timelines.last)
    #expect(
      timeline.outcome == .aborted
        && timeline.evidence.hasSuffix("aborted the failover: slave-timeout"))
  }

  @Test func outageCausedByStallNamesStall() throws {
    var driver = Driver.settled()
    driver.report(.stalled(isRepeated: false))
    let timeline = try #require(driver.timelines.last)
    #expect(timeline.kind == .outage && timeline.evidence.contains("was stalled"))
  }

  @Test func adviceOnADeadMasterPutsTheFailoverBeforeItsStart() throws {
    var driver = Driver.withReplicas { $0.policy.whenImpossible = .wait }
    driver.nodes[Driver.a] = .dead
    driver.report(.closed)
    for number in 1...3 { driver.poll(number, names: Driver.a, flags: .subjectivelyDown) }
    let advice = try #require(driver.tracker.status.outageAdvice)
    #expect(advice.hasPrefix("If a replica can take over, wait") && advice.contains("has no guard"))
  }

  @Test func unreachableSentinelsAreNotReportedAsDead() {
    let silence = "\(TrackerNote.quorumLost(alive: 0, needed: 2))"
    #expect(silence.contains("no sentinel is reachable") && silence.contains("may not be possible"))
  }
}
