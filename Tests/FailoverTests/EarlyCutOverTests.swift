// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// A promoted replica is used before any sentinel names it, for a bounded time.
@Suite struct EarlyCutOverTests {
  typealias Driver = TrackerDriver

  static let a = Driver.a
  static let b = Driver.b
  static let c = Driver.c
  static let cOfA = "slave c 10.0.0.3 6379 @ sessions 10.0.0.1 6379"

  // MARK: Taking over

  static let modes: [(mode: EarlyCutOver, isPlanned: Bool, isEarly: Bool)] = [
    (.never, true, false), (.never, false, false),
    (.crash, true, false), (.crash, false, true),
    (.always, true, true), (.always, false, true),
  ]

  /// `b` was promoted a moment ago, and no sentinel has announced it.
  private static func promoted(_ mode: EarlyCutOver, isPlanned: Bool) -> Driver {
    var driver =
      isPlanned
      ? Driver.planned(selecting: true) { $0.policy.earlyCutOver = mode }
      : Driver.crashed { $0.policy.earlyCutOver = mode }
    driver.promoteB()
    return driver
  }

  @Test(arguments: modes)
  func earlyCutOverFollowsSetting(_ row: (mode: EarlyCutOver, isPlanned: Bool, isEarly: Bool)) {
    let driver = Self.promoted(row.mode, isPlanned: row.isPlanned)
    #expect((driver.view.address == Self.b) == row.isEarly)
    guard row.isEarly else {
      #expect(driver.view.fence != nil)
      return
    }
    #expect(driver.view.isProvisional)
    #expect(driver.view.generation == 2)
    #expect(driver.view.fence == nil)
    #expect(driver.tracker.status.configEpoch == 1, "no sentinel has named a new one")
  }

  /// The leader may die before it has told another sentinel.
  @Test(arguments: modes.filter { !$0.isEarly })
  func withoutEarlyCutOverWaitsForMajority(
    _ row: (mode: EarlyCutOver, isPlanned: Bool, isEarly: Bool)
  ) {
    var driver = Self.promoted(row.mode, isPlanned: row.isPlanned)
    let flags: InstanceFlags =
      row.isPlanned ? [.failoverInProgress, .forcedFailover] : .failoverInProgress
    driver.poll(1, names: Self.b, epoch: 2, flags: flags, state: "reconf_slaves")
    driver.pass(100)
    #expect(driver.view.address == Self.a)
    driver.poll(2, names: Self.b, epoch: 2)
    #expect(driver.view.address == Self.b)
    #expect(driver.view.state == .serving(isProvisional: false))
  }

  @Test func usesPromotedReplicaWithinMilliseconds() {
    var driver = Driver.planned(selecting: true)
    driver.pass(100, tick: 5)
    #expect(driver.view.generation == 1)
    let before = driver.now
    driver.change(Self.b, to: .promoted())
    while driver.view.generation == 1, driver.now - before < 1000 { driver.pass(5, tick: 5) }
    #expect(driver.now - before <= 25)
    let evidence = driver.notes.compactMap { note in
      if case .masterSwitched(_, Self.b, _, true, _, let evidence) = note { evidence } else { nil }
    }
    #expect(evidence.first?.contains("not yet announced") == true)
  }

  /// The promotion closes the connection, also a moment after a question.
  @Test(arguments: [0, 5, 15, 30]) func usesPromotedReplicaWithoutWaitingForTick(
    afterMilliseconds: Int64
  ) {
    var driver = Driver.planned(selecting: true)
    driver.now += afterMilliseconds
    driver.change(Self.b, to: .promoted())
    #expect(driver.view.address == Self.b)
  }

  @Test func aReplicaThatKeepsClosingIsNotAskedInALoop() {
    var driver = Driver.planned(selecting: true)
    driver.probes = []
    for _ in 0..<10 { driver.send(.nodeClosed(Self.b)) }
    #expect(driver.probes.count { $0 == Self.b } == 1)
  }

  /// Selections that must not be followed although the node says master.
  static let refused: [(why: String, events: @Sendable (inout Driver) -> Void)] = [
    (
      "nobody was selected",
      { $0.announce(1, "+failover-state-select-slave", FenceTests.aboutA) }
    ),
    (
      "an unknown sentinel's word",
      {
        $0.send(
          .announced(
            sentinel: NodeAddress(host: "stranger", port: 1), name: "+selected-slave",
            payload: FenceTests.bOfA))
      }
    ),
    (
      "of another master's name",
      { $0.select(payload: "slave b 10.0.0.2 6379 @ other 10.0.0.1 6379") }
    ),
    (
      "of another master's address",
      { $0.select(payload: "slave b 10.0.0.2 6379 @ sessions 10.0.0.9 6379") }
    ),
    (
      "a node that no sentinel lists",
      { $0.select(payload: "slave x 10.0.0.7 6379 @ sessions 10.0.0.1 6379") }
    ),
    ("the master itself", { $0.select(payload: "slave a 10.0.0.1 6379 @ sessions 10.0.0.1 6379") }),
    (
      "two leaders",
      {
        $0.select()
        $0.leading()
        $0.select(2, payload: EarlyCutOverTests.cOfA)
      }
    ),
    (
      "the leader gave up",
      {
        $0.select()
        $0.idle()
        $0.idle()
      }
    ),
    (
      "the leader started again",
      {
        $0.select()
        $0.announce(1, "+try-failover", FenceTests.aboutA)
      }
    ),
    (
      "another leader has not chosen yet",
      {
        $0.select()
        $0.lose(1)
        $0.announce(2, "+try-failover", FenceTests.aboutA)
      }
    ),
    (
      "a sentinel names another by a higher epoch",
      {
        $0.select()
        $0.poll(3, names: EarlyCutOverTests.c, epoch: 2)
      }
    ),
  ]

  @Test(arguments: refused.indices) func aMasterThatNobodyPromotedIsNotUsed(index: Int) {
    let row = Self.refused[index]
    var driver = Driver.withReplicas()
    row.events(&driver)
    driver.nodes[Self.b] = .promoted()
    driver.nodes[Self.c] = .promoted("run-c")
    driver.nodes[NodeAddress(host: "10.0.0.7", port: 6379)] = .promoted("run-x")
    if row.why.hasPrefix("a sentinel names") { driver.nodes[Self.c] = .frozen }
    driver.pass(500, tick: 5)
    #expect(driver.view.generation == 1, "\(row.why)")
  }

  @Test func ignoresProbeSentBeforeSelection() {
    var driver = Driver.planned()
    driver.now += 1
    // The question before the selection goes out, and is answered after it.
    _ = driver.tracker.handle(
      .announced(
        sentinel: Driver.sentinels[1], name: "+promoted-slave",
        payload: "slave b 10.0.0.2 6379 @ sessions 10.0.0.9 6379"), nowMilliseconds: driver.now)
    let asked = driver.now
    driver.now += 10
    _ = driver.tracker.handle(
      .announced(
        sentinel: Driver.sentinels[0], name: "+selected-slave", payload: FenceTests.bOfA),
      nowMilliseconds: driver.now)
    driver.now += 1
    _ = driver.tracker.handle(
      .nodeProbed(Self.b, NodeIdentity(role: "master", runID: "run-b")),
      nowMilliseconds: driver.now)
    #expect(driver.view.generation == 1, "asked at \(asked)")
  }

  @Test func keepsProbingUnreachableReplica() {
    var driver = Driver.planned(selecting: true)
    driver.nodes[Self.b] = .down
    driver.pass(100, tick: 5)
    #expect(driver.view.generation == 1)
    driver.promoteB()
    #expect(driver.view.generation == 2)
  }

  // MARK: While no sentinel names it

  @Test func staleSentinelReportsCauseNoRollback() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.notes = []
    driver.pass(1100) {
      $0.leading()
      $0.poll(2, names: Self.a)
      $0.poll(3, names: Self.a)
      #expect($0.view.address == Self.b)
      #expect($0.view.isProvisional)
      #expect($0.view.fence == nil)
    }
    let disagreements = driver.notes.filter {
      if case .sentinelsDisagree = $0 { true } else { false }
    }
    #expect(disagreements.isEmpty)
  }

  @Test(arguments: [true, false]) func majorityWithHigherEpochConfirmsCutOver(isInTime: Bool) {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.pass(isInTime ? 1000 : 4000) { $0.leading() }
    #expect((driver.view.fence == nil) == isInTime)
    driver.poll(
      1, names: Self.b, epoch: 2, flags: .failoverInProgress, state: "reconf_slaves")
    #expect(driver.view.address == Self.b)
    #expect(driver.view.generation == 2)
    #expect((driver.view.fence == nil) == isInTime, "the leader alone may still lose it")
    #expect(driver.view.isProvisional, "a minority, and the old one is master yet")
    #expect(driver.tracker.status.configEpoch == 2)
    driver.poll(2, names: Self.b, epoch: 2)
    #expect(driver.view.state == .serving(isProvisional: false))
    #expect(driver.view.fence == nil)
    #expect(driver.notes.contains(.generationConfirmed(2, epoch: 2)))
  }

  /// The others may never hear of what the leader has announced: all that was written since the
  /// promotion is lost then.
  @Test(arguments: [0, 500, 1000, 1100])
  func leaderReportDoesNotExtendConfirmationTimeout(afterMilliseconds: Int64) {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    let adopted = driver.now
    driver.pass(afterMilliseconds, tick: 50) { $0.leading() }
    driver.pass(2500, tick: 50) {
      $0.poll(1, names: Self.b, epoch: 2, flags: .failoverInProgress, state: "reconf_slaves")
      $0.poll(2, names: Self.a)
      $0.poll(3, names: Self.a)
      if $0.now - adopted >= 1200 { #expect($0.view.fence != nil) }
    }
    let fence = driver.views.first { $0.generation == 2 && $0.fence != nil }?.fence
    #expect((1100...1200).contains((fence?.sinceMilliseconds ?? .max) - adopted))
  }

  @Test func unconfirmedMasterIsFencedAfterTimeout() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    let adopted = driver.now
    driver.pass(10_000, tick: 50) { $0.leading() }
    let fenced = driver.views.first { $0.generation == 2 && $0.fence != nil }
    let since = fenced?.fence?.sinceMilliseconds ?? .max
    #expect((1100...1200).contains(since - adopted))
    #expect(fenced?.isProvisional == true)
    #expect(driver.view.isProvisional, "reads go on")
    #expect(driver.view.fence?.number == 2)
    #expect(driver.view.address == Self.b)
    #expect(driver.pace == .urgent)
  }

  @Test func followsAnotherNodeWithHigherEpoch() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.nodes[Self.c] = .master("run-c")
    driver.poll(2, names: Self.c, epoch: 3)
    #expect(driver.view.address == Self.c)
    #expect(driver.view.generation == 3)
    #expect(driver.notes.contains(.generationAbandoned(2, Self.b)))
  }

  @Test func returnsToOldMasterWithHigherEpoch() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.poll(2, names: Self.a, epoch: 3)
    #expect(driver.view.address == Self.b, "its leader is still at it")
    driver.idle()
    driver.pass(100)
    #expect(driver.view.address == Self.a)
    #expect(driver.view.generation == 3)
  }

  @Test func stopsUsingPromotedNodeOnceDemoted() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.change(Self.b, to: .replica("run-b"))
    driver.pass(300) { $0.leading() }
    #expect(driver.view.isWaiting)
    #expect(driver.view.address == Self.b, "the old one is not used: nothing is decided")
  }

  @Test func restartedPromotedNodeIsUnusedUntilSentinelReportsIt() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.nodes[Self.b] = .master("run-b2")
    driver.pass(500) { $0.poll(2, names: Self.a) }
    #expect(driver.view.isWaiting)
    driver.poll(2, names: Self.b, epoch: 2)
    #expect(driver.view.runID == "run-b2")
    #expect(driver.isServing)
  }
}
