// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// The record of each failover.
@Suite struct TimelineTests {
  typealias Driver = TrackerDriver

  static let a = Driver.a
  static let b = Driver.b

  @Test func aCrashIsRecordedFromTheFirstSignToTheMajority() throws {
    var driver = Driver.crashed()
    driver.promoteB()
    driver.pass(900) { $0.leading(isForced: false) }
    driver.poll(1, names: Self.b, epoch: 2)
    driver.poll(2, names: Self.b, epoch: 2)
    let timeline = try #require(driver.timelines.last)
    #expect(timeline.number == 1)
    #expect(timeline.kind == .crash)
    #expect(timeline.outcome == .switched)
    #expect(timeline.oldAddress == Self.a)
    #expect(timeline.newAddress == Self.b)
    #expect(timeline.oldGeneration == 1)
    #expect(timeline.newGeneration == 2)
    #expect(timeline.epoch == 2)
    #expect(timeline.possiblyLostBytes == 0)
    #expect(timeline.evidence.contains("selected by sentinel"))
    let times = [
      timeline.firstSignMilliseconds, timeline.objectivelyDownMilliseconds,
      timeline.fencedMilliseconds, timeline.selectedMilliseconds,
      timeline.promotionSeenMilliseconds, timeline.cutOverMilliseconds,
      timeline.confirmedMilliseconds, timeline.endedMilliseconds,
    ].compactMap { $0 }
    #expect(times.count == 8)
    #expect(times == times.sorted())
    #expect(driver.timelines.count <= 10)
    #expect(driver.timelines.allSatisfy { $0.number == 1 })
  }

  @Test func plannedFailoversAreNumberedConsecutively() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.pollAll(names: Self.b, epoch: 2)
    #expect(driver.timelines.last?.kind == .planned)
    #expect(driver.timelines.last?.outcome == .switched)
    #expect(driver.timelines.last?.objectivelyDownMilliseconds == nil)
    driver.announce(2, "+try-failover", "master sessions 10.0.0.2 6379")
    #expect(driver.timelines.last?.number == 2)
    #expect(driver.timelines.last?.oldAddress == Self.b)
    #expect(driver.timelines.last?.outcome == .underway)
  }

  /// How far the old master was ahead, and what the new one says about its past.
  static let losses: [(old: Driver.Node, new: Driver.Node, lost: Int64?)] = [
    (.master(at: 1000), .promoted(at: 1001), 0),
    (.master(at: 1500), .promoted(at: 1001), 500),
    (.master(at: 900), .promoted(at: 1001), 0),
    (.master("run-a"), .promoted(at: 1001), nil),
    (.master(at: 1500), .master("run-b"), nil),
    (
      .master(at: 1500),
      .says(
        NodeIdentity(
          role: "master", runID: "run-b", replicationID: "x", secondReplicationID: "y",
          secondOffset: 1001)), nil
    ),
  ]

  @Test(arguments: losses.indices) func possiblyLostBytesAreCountedOrUnknown(index: Int) {
    let row = Self.losses[index]
    var driver = Driver.withReplicas()
    driver.nodes[Self.a] = row.old
    driver.pass(1500)
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.nodes[Self.b] = row.new
    driver.pass(50, tick: 5)
    #expect(driver.view.address == Self.b)
    #expect(driver.timelines.last?.possiblyLostBytes == row.lost)
    // The replica lacks earlier writes in row 1, and has another history in row 5.
    let history: [Int: FailoverTimeline.History] = [1: .behind, 5: .broken]
    #expect(driver.timelines.last?.history == history[index] ?? .continued)
  }

  /// The replica had just been restarted, with what it had saved.
  @Test func aReplicaWithOldDataIsBehind() {
    var driver = Driver.withReplicas()
    driver.nodes[Self.a] = .master(at: 1500)
    driver.pass(2000)
    driver.nodes[Self.a] = .down
    driver.report(.closed)
    driver.announce(1, "+odown", FenceTests.aboutA)
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.promoteB()
    #expect(driver.timelines.last?.possiblyLostBytes == 500)
    #expect(driver.timelines.last?.history == .behind)
  }

  /// The old master keeps answering in a switchover, so its last offset proves nothing. The offset
  /// from before the switchover does.
  @Test(arguments: [(Int64(1201), FailoverTimeline.History.behind), (1501, .continued)])
  func aSwitchoverToAReplicaWithOldDataIsReported(offset: Int64, history: FailoverTimeline.History)
  {
    var driver = Driver.withReplicas()
    driver.nodes[Self.a] = .master(at: 1500)
    driver.pass(1500)
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.nodes[Self.a] = .master(at: 1700)
    driver.pass(300)
    driver.change(Self.b, to: .promoted("run-b2", at: offset))
    driver.announce(1, "+promoted-slave", FenceTests.bOfA)
    for number in 1...3 { driver.poll(number, names: Self.b, epoch: 2) }
    #expect(driver.view.address == Self.b)
    #expect(driver.timelines.last?.history == history)
  }

  /// Its leader slept, and tells of the promotion after this host has gone back.
  @Test func promotionThatWinsAfterRollbackBreaksHistory() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.lose(1)
    driver.nodes[Self.a] = .master(at: 1010)
    driver.pass(14_000, each: RollbackTests.survivors)
    #expect(driver.view.address == Self.a)
    driver.poll(1, names: Self.b, epoch: 2)
    driver.poll(2, names: Self.b, epoch: 2)
    #expect(driver.view.address == Self.b)
    #expect(driver.timelines.last?.history == .broken)
  }

  @Test func recordsAbortedFailover() {
    var driver = Driver.planned(selecting: true)
    driver.giveUp()
    #expect(driver.timelines.last?.outcome == .aborted)
    #expect(driver.timelines.last?.newAddress == nil)
    #expect(driver.timelines.last?.endedMilliseconds != nil)
  }

  @Test func aFalseAlarmIsAborted() {
    var driver = Driver.withReplicas()
    driver.announce(1, "+odown", FenceTests.aboutA)
    #expect(driver.timelines.last?.outcome == .underway)
    driver.announce(1, "-odown", FenceTests.aboutA)
    driver.pass(1500)
    #expect(driver.timelines.last?.outcome == .aborted)
  }

  @Test func rollbackIsRecordedAsAbandoned() {
    let driver = RollbackTests.longAfterTheLeaderWasLost()
    #expect(driver.view.address == Self.a)
    #expect(driver.timelines.last?.outcome == .abandoned)
    #expect(driver.timelines.last?.confirmedMilliseconds == nil)
    #expect(driver.timelines.allSatisfy { $0.number == 1 })
    #expect(
      driver.timelines.last?.evidence.contains("; back to \(Self.a): still reported by 2 of 3")
        == true)
    #expect(driver.timelines.last?.doubtedMilliseconds != nil, "writes waited a second time")
  }

  @Test func recordsMasterRestartAsRestart() {
    var driver = Driver.withReplicas { $0.policy.usesFastFailover = false }
    driver.nodes[Self.a] = .master("run-a2")
    driver.report(.closed)
    let reported = driver.now
    driver.poll(1, names: Self.a)
    driver.poll(2, names: Self.a)
    #expect(driver.timelines.last?.kind == .restart)
    #expect(driver.timelines.last?.history == .restarted)
    #expect(driver.timelines.last?.promotionSeenMilliseconds == nil, "nobody was promoted")
    #expect(driver.timelines.last?.outcome == .switched)
    #expect(driver.timelines.last?.newAddress == Self.a)
    #expect(driver.timelines.last?.firstSignMilliseconds ?? .max <= reported)
  }

  @Test func aSwitchWithoutAnyEventIsOfUnknownKind() {
    var driver = Driver.withReplicas()
    driver.nodes[Self.b] = .promoted()
    driver.pollAll(names: Self.b, epoch: 2)
    #expect(driver.timelines.last?.kind == .unknown)
    #expect(driver.timelines.last?.outcome == .switched)
    #expect(driver.timelines.last?.confirmedMilliseconds != nil)
  }

  @Test func anOutageWithoutAFailoverHasARecord() throws {
    var driver = Driver.withReplicas()
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    driver.pass(200)
    let open = try #require(driver.timelines.last)
    #expect(open.kind == .outage && open.outcome == .underway && open.number == 1)
    #expect(open.evidence == "10.0.0.1:6379: connection refused")
    driver.pass(100)
    #expect(driver.view.failoverNumber == 1, "requests that wait are counted as its own")
    driver.nodes[Self.a] = .master("run-a")
    driver.pass(200)
    driver.pollAll(names: Self.a, epoch: 1)
    #expect(driver.view.isServing)
    let record = try #require(driver.timelines.last)
    #expect(record.outcome == .returned && record.kind == .outage && record.number == 1)
    let lasted = try #require(record.endedMilliseconds) - (record.startMilliseconds ?? 0)
    #expect((300...600).contains(lasted))
  }

  /// Sentinel clears its mark as it ends a failover: the old master is as dead as before.
  @Test func replacedMasterIsNotLoggedAsUp() {
    func isUp(_ driver: Driver) -> Bool {
      driver.notes.contains { if case .masterUp = $0 { true } else { false } }
    }
    var driver = Driver.crashed()
    driver.promoteB()
    driver.announce(1, "-odown", FenceTests.aboutA)
    #expect(driver.view.address == Self.b && !isUp(driver))
    driver = Driver.withReplicas()
    driver.announce(1, "+odown", FenceTests.aboutA)
    driver.announce(1, "-odown", FenceTests.aboutA)
    #expect(isUp(driver))
  }

  @Test func outageAndResultingFailoverShareOneRecord() {
    var driver = Driver.withReplicas()
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    driver.pass(200)
    #expect(driver.timelines.last?.kind == .outage)
    driver.announce(1, "+odown", FenceTests.aboutA)
    #expect(driver.timelines.last?.kind == .crash)
    #expect(driver.timelines.allSatisfy { $0.number == 1 })
  }

  @Test func startupAndTransientLinkFailureAreNotRecorded() {
    var driver = Driver.withReplicas()
    driver.report(.closed)
    driver.pass(5000)
    #expect(driver.timelines.isEmpty)
    // The old suspicion is not the first sign of what comes much later.
    let later = driver.now
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    #expect(driver.timelines.last?.firstSignMilliseconds ?? .min >= later)
  }

  @Test func recordsOutagePresentAtStartup() throws {
    var driver = Driver()
    let start = driver.now
    for number in 1...3 { driver.lose(number) }
    driver.pass(1500)
    #expect(driver.timelines.isEmpty, "a daemon may start a moment before its sentinels")
    driver.pass(3000)
    let begun = try #require(driver.timelines.last)
    #expect(begun.kind == .outage && begun.outcome == .underway && begun.oldAddress == nil)
    #expect(abs((begun.startMilliseconds ?? 0) - start) < 100 && !begun.evidence.isEmpty)
    driver.pollAll(names: Self.a)
    let ended = try #require(driver.timelines.last)
    #expect(ended.number == begun.number && ended.outcome == .returned)
    #expect(ended.newAddress == Self.a && ended.endedMilliseconds != nil)
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    #expect(driver.timelines.last?.number == begun.number + 1)
  }

  // MARK: The number of replicas

  @Test func promotableReplicaCountUsesLongestListForCurrentMaster() {
    var driver = Driver.withReplicas()
    #expect(driver.view.replicaCount == 2)
    let replicas = [
      ReplicaRecord(address: Self.b), ReplicaRecord(address: Driver.c, flags: .subjectivelyDown),
      ReplicaRecord(address: NodeAddress(host: "10.0.0.4", port: 6379), priority: 0),
      ReplicaRecord(address: NodeAddress(host: "10.0.0.5", port: 6379)),
    ]
    driver.poll(1, names: Self.a, replicas: replicas)
    #expect(driver.view.replicaCount == 3, "down or not, but for priority 0")
    driver.poll(2, names: Self.a)
    #expect(driver.view.replicaCount == 3, "no list, no news")
    driver.poll(3, names: Self.b, epoch: 0, replicas: [])
    #expect(driver.view.replicaCount == 3, "another master's")
    driver.lose(1)
    #expect(driver.view.replicaCount == 2)
    driver.lose(2)
    driver.lose(3)
    #expect(driver.view.replicaCount > 0, "who cannot be asked has not said that there are none")
  }

  @Test func fixedMasterCountsConnectedReplicas() {
    let node = NodeAddress(host: "redis", port: 6379)
    var tracker = FixedTracker(address: node)
    _ = tracker.handle(.tick, nowMilliseconds: 0)
    for (count, now) in [(2, Int64(1)), (1, 2), (0, 3)] {
      let identity = NodeIdentity(role: "master", runID: "r", replicaCount: count)
      let actions = tracker.handle(.nodeProbed(node, identity), nowMilliseconds: now)
      #expect(tracker.view.replicaCount == count)
      #expect(actions.contains(.publish(tracker.view)))
    }
  }
}
