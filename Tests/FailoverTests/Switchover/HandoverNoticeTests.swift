// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct HandoverNoticeTests {
  private static func payload(_ subject: String = FenceTests.aboutA) -> String {
    ([subject] + HandoverNotice.command(masterName: "sessions").dropFirst(3)).joined(separator: " ")
  }

  @Test func stopsWritesUntilItExpires() {
    var driver = TrackerDriver.withReplicas()
    driver.announce(1, "+set", Self.payload())
    #expect(driver.isServing && driver.view.fence?.holdsReplies == false)
    driver.pass(2000)
    driver.announce(2, "+set", Self.payload())
    driver.pass(HandoverNotice.milliseconds - 100)
    #expect(driver.view.isFenced)
    driver.pass(200)
    #expect(driver.view.allowsLocks && driver.fenceNotes == ["raised 1", "lifted 1"])
    #expect(driver.timelines.isEmpty)
  }

  @Test func writesStayFencedWhenTheFailoverFollowsTheNotice() {
    var driver = TrackerDriver.withReplicas()
    driver.announce(1, "+set", Self.payload())
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.announce(2, "+set", Self.payload())
    #expect(driver.view.fence?.holdsReplies == true)
    driver.select()
    driver.promoteB()
    #expect(driver.view.address == TrackerDriver.b)
    #expect(driver.fenceNotes == ["raised 1", "raised 2", "lifted 2"])
  }

  @Test func fenceIsLiftedWhenTheMasterChanges() {
    var driver = TrackerDriver.withReplicas()
    driver.announce(1, "+set", Self.payload())
    driver.nodes[TrackerDriver.b] = .promoted()
    driver.pollAll(names: TrackerDriver.b, epoch: 2)
    driver.pass(100)
    #expect(driver.view.address == TrackerDriver.b && !driver.view.isFenced)
  }

  @Test(arguments: [
    payload("master other 10.0.0.1 6379"), payload("master sessions 10.0.0.2 6379"),
    payload("master sessions"), "\(FenceTests.aboutA) quorum 1002",
    "\(FenceTests.aboutA) rename-command CONFIG other",
  ])
  func otherChangesStopNoWrites(_ payload: String) {
    var driver = TrackerDriver.withReplicas()
    driver.announce(1, "+set", payload)
    #expect(!driver.view.isFenced)
  }
}
