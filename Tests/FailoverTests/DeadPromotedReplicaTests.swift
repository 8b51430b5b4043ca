// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// The promoted replica fails before the leader of a switchover has seen the promotion.
struct DeadPromotedReplicaTests {
  private typealias Driver = TrackerDriver

  private static func leaderWaits(_ driver: inout Driver) {
    driver.leading()
    RollbackTests.survivors(&driver)
  }

  private static func afterFailure(isRefusing: Bool = true) -> Driver {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    #expect(driver.view.address == Driver.b)
    driver.change(Driver.b, to: isRefusing ? .dead : .frozen)
    driver.views = []
    driver.pass(isRefusing ? 1500 : 4500, tick: 50, each: leaderWaits)
    return driver
  }

  @Test(arguments: [true, false])
  func theOldMasterServesReadsAndThenWritesOnceTheLeaderGivesUp(isRefusing: Bool) {
    var driver = Self.afterFailure(isRefusing: isRefusing)
    #expect(driver.view.address == Driver.a && driver.isServing)
    driver.pass(60_000, tick: 250, each: Self.leaderWaits)
    #expect(driver.isServing && !driver.views.contains { $0.isServing && !$0.isFenced })
    driver.announce(1, "-failover-abort-slave-timeout", FenceTests.aboutA)
    driver.pass(1500, tick: 50) { $0.pollAll(names: Driver.a) }
    #expect(driver.view.address == Driver.a && driver.view.allowsLocks)
  }

  @Test func aReplicaThatComesBackCompletesTheSwitchoverWithoutWritesToTheOldMaster() {
    var driver = Self.afterFailure()
    driver.pass(30_000, tick: 250, each: Self.leaderWaits)
    // One missed poll does not show that the leader has given up.
    driver.lose(1)
    driver.pass(2000, tick: 50, each: RollbackTests.survivors)
    driver.nodes[Driver.b] = .promoted("run-b2")
    driver.pass(1000, tick: 50) { $0.pollAll(names: Driver.b, epoch: 2) }
    #expect(driver.view.address == Driver.b && driver.view.allowsLocks)
    #expect(!driver.views.contains { $0.address == Driver.a && !$0.isFenced })
  }

  @Test func anOldMasterThatHasRestartedServesNoReads() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.nodes[Driver.a] = .master("run-a2")
    driver.change(Driver.b, to: .dead)
    driver.pass(5000, tick: 50, each: Self.leaderWaits)
    #expect(!driver.isServing)
  }

  @Test func writesResumeWithTheAbortIfTheReplicaDiedBeforeItsPromotion() {
    var driver = Driver.planned(selecting: true)
    driver.change(Driver.b, to: .dead)
    driver.pass(5000, tick: 50, each: Self.leaderWaits)
    #expect(driver.isServing && driver.view.isFenced)
    driver.pass(1500, tick: 50) { $0.pollAll(names: Driver.a) }
    #expect(driver.view.allowsLocks)
  }
}
