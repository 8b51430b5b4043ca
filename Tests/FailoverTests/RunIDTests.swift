// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// A node is used only if it is the process that the sentinels monitor.
@Suite struct RunIDTests {
  typealias Driver = TrackerDriver

  /// Every sentinel names `a`, and read this run id there `age` milliseconds ago.
  private func poll(
    _ driver: inout Driver, runID: String, age: Int64 = 0, replicas: [ReplicaRecord]? = nil
  ) {
    var record = MasterRecord(configEpoch: 1, runID: runID)
    record.infoAgeMilliseconds = age
    for (index, sentinel) in Driver.sentinels.enumerated() {
      driver.now += 1
      driver.send(
        .sentinelPolled(
          SentinelPoll(
            address: sentinel, id: "id-\(index + 1)", record: record, master: Driver.a,
            replicas: replicas)))
    }
  }

  @Test func anotherRedisAtTheMastersAddressIsRejected() {
    var driver = Driver()
    poll(&driver, runID: "remote", age: 5000)
    driver.pass(1000)
    #expect(!driver.views.contains { $0.isServing })
    #expect("\(driver.view.state)".contains("run id is run-a, but they report remote"))
    #expect(driver.notes.count { "\($0)".contains("run id") } == 1)
    driver.nodes[Driver.a] = .master("remote")
    driver.pass(1000)
    #expect(driver.isServing && driver.view.runID == "remote")
  }

  @Test func aRestartIsFollowedImmediatelyAndDroppedIfSentinelsNeverSeeIt() {
    var driver = Driver()
    poll(&driver, runID: "run-a")
    driver.nodes[Driver.a] = .master("new")
    driver.report(.closed)
    poll(&driver, runID: "run-a", age: 1000)
    #expect(driver.isServing && driver.view.runID == "new")
    driver.pass(5000)
    poll(&driver, runID: "run-a")
    #expect(!driver.isServing)
    poll(&driver, runID: "new")
    poll(&driver, runID: "new")
    #expect(driver.isServing)
  }

  @Test func aProcessThatRanBesideTheMasterIsNotItsRestart() {
    var driver = Driver()
    poll(&driver, runID: "run-a")
    driver.pass(8000)
    var other = NodeIdentity(role: "master", runID: "other")
    other.uptimeMilliseconds = 5000
    driver.nodes[Driver.a] = .says(other)
    driver.report(.closed)
    poll(&driver, runID: "run-a", age: 8000)
    #expect(!driver.views.contains { $0.runID == "other" })
    for _ in 0..<2 { poll(&driver, runID: "other") }
    #expect(driver.isServing && driver.view.runID == "other")
  }

  @Test func anOpenConnectionToTheOldProcessIsGivenUpWhenTheNameMoves() {
    var driver = Driver()
    poll(&driver, runID: "run-a")
    driver.pass(5000)
    poll(&driver, runID: "moved")
    #expect(!driver.isServing)
    driver.pass(2000)
    #expect(driver.foreignProbes.contains(Driver.a))
  }

  @Test(arguments: ["run-b", "local"])
  func earlyCutOverNeedsTheSelectedProcess(runID: String) {
    var driver = Driver()
    var replica = ReplicaRecord(address: Driver.b)
    (replica.runID, replica.infoAgeMilliseconds) = ("run-b", 0)
    poll(&driver, runID: "run-a", replicas: [replica])
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.change(Driver.b, to: .master(runID))
    driver.pass(200)
    #expect(driver.view.address == (runID == "run-b" ? Driver.b : Driver.a))
  }
}
