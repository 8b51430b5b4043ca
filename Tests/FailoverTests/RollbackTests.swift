// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// The leader is lost before it names the promoted replica: the old master may be taken back.
@Suite struct RollbackTests {
  typealias Driver = TrackerDriver

  static let a = Driver.a
  static let b = Driver.b
  static let c = Driver.c
  static let cOfA = "slave c 10.0.0.3 6379 @ sessions 10.0.0.1 6379"

  /// `b` was promoted, its leader fell silent, and the others have named `a` for 14 s since.
  static func longAfterTheLeaderWasLost() -> Driver {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.lose(1)
    driver.pass(14_000, each: survivors)
    return driver
  }

  /// Survivors name the old master and later demote the promoted one.
  @Test(arguments: [true, false]) func rollsBackOnceMajorityReportsOldMaster(isDemoted: Bool) {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.lose(1)
    if isDemoted { driver.change(Self.b, to: .replica(at: 1000)) }
    #expect(driver.view.fence != nil, "nobody vouches for it")
    // A silent leader may wake with the promotion: it is waited for while requests can wait.
    driver.pass(isDemoted ? 0 : 12_500) {
      Self.survivors(&$0)
      #expect($0.view.address == Self.b)
    }
    driver.pass(isDemoted ? 100 : 1000, each: Self.survivors)
    #expect(driver.view.address == Self.a)
    #expect(driver.view.generation == 3)
    #expect(driver.view.state == .serving(isProvisional: false))
    #expect(driver.view.fence == nil)
    #expect(driver.notes.contains(.generationAbandoned(2, Self.b)))
    driver.pass(20_000, each: Self.survivors)
    #expect(driver.view.generation == 3, "and that is that")
  }

  /// The epoch is on the disk of a leader that has announced the promotion: started again, it makes
  /// the others follow.
  @Test func announcedPromotionDelaysRollbackUntilReverted() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.announce(1, "+promoted-slave", FenceTests.bOfA)
    driver.lose(1)
    driver.pass(8000) {
      Self.survivors(&$0)
      #expect($0.view.address == Self.b)
      #expect($0.view.fence != nil)
    }
    driver.nodes[Self.b] = .replica(at: 1000)
    driver.pass(1000, each: Self.survivors)
    #expect(driver.view.address == Self.a)
    #expect(driver.view.fence == nil)
  }

  /// The new epoch was in that file alone: the leader comes back by another id.
  @Test func rollsBackAnnouncedPromotionIfLeaderLosesItsConfiguration() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.announce(1, "+promoted-slave", FenceTests.bOfA)
    driver.lose(1)
    driver.pass(3000, each: Self.survivors)
    #expect(driver.view.address == Self.b, "the leader may come back with it")
    #expect(driver.view.fence != nil)
    driver.pass(200) {
      $0.poll(1, names: Self.a, epoch: 0, id: "new")
      Self.survivors(&$0)
    }
    #expect(driver.view.address == Self.a)
    #expect(driver.view.fence == nil)
  }

  static func survivors(_ driver: inout Driver) {
    driver.poll(2, names: a)
    driver.poll(3, names: a)
  }

  /// What forbids to go back.
  static let undecided: [(why: String, each: @Sendable (inout Driver) -> Void)] = [
    ("one of three names it", { $0.poll(2, names: RollbackTests.a) }),
    (
      "the leader goes on",
      {
        $0.leading()
        RollbackTests.survivors(&$0)
      }
    ),
    ("nobody answers", { _ in }),
    (
      "it does not answer",
      {
        $0.nodes[RollbackTests.a] = .down
        RollbackTests.survivors(&$0)
      }
    ),
    (
      "it is a replica",
      {
        $0.nodes[RollbackTests.a] = .replica("run-a")
        RollbackTests.survivors(&$0)
      }
    ),
  ]

  @Test(arguments: undecided.indices) func doesNotRollBackWithoutConclusiveSentinelReports(
    index: Int
  ) {
    let row = Self.undecided[index]
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    for number in 1...3 { driver.lose(number) }
    driver.pass(14_000, each: row.each)
    #expect(driver.view.address == Self.b, "\(row.why)")
    #expect(driver.view.fence != nil, "\(row.why)")
    #expect(driver.view.isServing, "reads go on: \(row.why)")
  }

  @Test(arguments: [b, c]) func survivorsOfADeadMasterFailOverAgain(choice: NodeAddress) {
    var driver = Driver.crashed()
    driver.promoteB()
    #expect(driver.view.address == Self.b)
    driver.lose(1)
    driver.pass(5000, each: Self.survivors)
    #expect(driver.view.address == Self.b)
    #expect(driver.view.fence != nil)
    driver.announce(2, "+odown", FenceTests.aboutA)
    driver.announce(2, "+try-failover", FenceTests.aboutA)
    let payload = choice == Self.b ? FenceTests.bOfA : Self.cOfA
    driver.select(2, payload: payload)
    #expect(driver.view.fence != nil)
    if choice == Self.c { driver.nodes[Self.c] = .promoted("run-c") }
    driver.pass(100, tick: 5)
    #expect(driver.view.address == Self.b, "the first leader may wake, and win")
    #expect(driver.view.fence != nil)
    #expect(driver.fenceNotes.suffix(2) == ["raised 2", "raised 3"], "no write went on in between")
    driver.poll(2, names: choice, epoch: 3, flags: .failoverInProgress, state: "reconf_slaves")
    driver.poll(3, names: choice, epoch: 3)
    #expect(driver.view.address == choice)
    #expect(driver.view.generation == (choice == Self.b ? 2 : 3))
    #expect(driver.view.state == .serving(isProvisional: false))
    #expect(driver.view.fence == nil)
    let ended = driver.timelines.filter { $0.endedMilliseconds != nil }
    #expect(ended.map(\.outcome) == (choice == Self.b ? [.switched] : [.abandoned, .switched]))
    #expect(ended.first?.selectedMilliseconds ?? .max <= ended.first?.cutOverMilliseconds ?? 0)
  }

  /// It is about to be replaced again, and may have lost its data.
  @Test func doesNotRollBackToRestartedMasterMarkedDown() {
    var driver = Driver.crashed { $0.policy.usesFastFailover = false }
    driver.promoteB()
    driver.lose(1)
    driver.nodes[Self.a] = .master("run-a2")
    driver.pass(14_000) {
      for number in 2...3 { $0.poll(number, names: Self.a, flags: .objectivelyDown) }
    }
    #expect(driver.view.address == Self.b)
    #expect(driver.view.fence != nil)
    driver.pass(500, each: Self.survivors)
    #expect(driver.view.address == Self.a)
  }

  /// Each of two leaders has promoted a node, by one epoch.
  @Test func anOldMasterThatFollowsAThirdNodeConfirmsNothing() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.poll(1, names: Self.b, epoch: 2)
    driver.change(
      Self.a,
      to: .says(
        NodeIdentity(role: "slave", runID: "run-a", master: Self.c, isLinkedToMaster: true)))
    driver.pass(200)
    #expect(driver.view.isProvisional)
    driver.change(
      Self.a,
      to: .says(
        NodeIdentity(role: "slave", runID: "run-a", master: Self.b, isLinkedToMaster: true)))
    driver.pass(200)
    #expect(driver.view.state == .serving(isProvisional: false))
  }

  @Test func secondFailoverFencesProvisionalMasterImmediately() {
    var driver = Driver.crashed()
    driver.promoteB()
    driver.announce(1, "+failover-state-wait-promotion", FenceTests.bOfA)
    driver.leading(isForced: false)
    #expect(driver.view.fence == nil, "the failover that made it")
    driver.lose(1)
    driver.announce(2, "+failover-state-select-slave", FenceTests.aboutA)
    #expect(driver.view.fence?.reason.contains("is failing over") == true)
    driver.pass(500, tick: 20) { $0.leading(2, state: "select_slave", isForced: false) }
    #expect(driver.view.fence?.reason.contains("is failing over") == true)
    driver.pass(500, tick: 20) { $0.idle(2) }
    #expect(
      driver.view.fence?.reason.contains("no majority has confirmed") == true,
      "given up, and the leader of the first is lost")
    #expect(driver.view.address == Self.b)
  }

  @Test func thawedLeadersPromotionIsFollowedOnlyWithNewEpoch() {
    var driver = Self.longAfterTheLeaderWasLost()
    #expect(driver.view.address == Self.a)
    driver.leading(promoted: Self.b)
    driver.pass(500, tick: 5) { if $0.now % 50 < 5 { $0.leading(promoted: Self.b) } }
    #expect(driver.view.address == Self.a, "this promotion was given up once")
    #expect(driver.view.fence != nil, "it may be completed after all")
    driver.poll(1, names: Self.b, epoch: 2)
    driver.poll(2, names: Self.b, epoch: 2)
    #expect(driver.view.address == Self.b)
    #expect(driver.view.state == .serving(isProvisional: false))
    #expect(driver.view.generation == 4)
  }
}
