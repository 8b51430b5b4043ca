// SPDX-License-Identifier: Apache-2.0

import Testing

@testable import Failover

/// All hosts ask the same sentinels and nodes at the same moment: each asks only what it needs.
@Suite struct PollFrequencyTests {
  typealias Driver = TrackerDriver

  /// All is well, and the lists are some seconds old.
  private static func idle(configure: (inout TrackerConfiguration) -> Void = { _ in }) -> Driver {
    var driver = Driver.withReplicas(configure: configure)
    driver.pass(8000)
    driver.polls = []
    return driver
  }

  @Test func announcedFailoverFetchesNoLists() {
    var driver = Self.idle()
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.pass(300) { $0.leading(state: "select_slave") }
    let count = driver.polls.count
    driver.select()
    #expect(driver.polls.count == count, "the choice is a listed replica")
    driver.pass(300) { $0.leading() }
    #expect(driver.polls.count >= 3)
    #expect(!driver.polls.contains { $0.withLists })
  }

  @Test func missedSelectionEventFetchesListsImmediately() {
    var driver = Self.idle()
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.polls = []
    driver.leading()
    #expect(driver.polls.map(\.withLists) == [true])
  }

  /// A leader that stood still may say so for minutes.
  @Test func failoverOfAnotherNodeCausesNoPollLoop() {
    var driver = Self.idle()
    driver.poll(1, names: Driver.c, epoch: 0, flags: .failoverInProgress, state: "wait_promotion")
    driver.polls = []
    driver.poll(1, names: Driver.c, epoch: 0, flags: .failoverInProgress, state: "wait_promotion")
    #expect(driver.polls.isEmpty)
  }

  @Test func unlistedSelectedReplicaFetchesListsImmediately() {
    var driver = Self.idle()
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.polls = []
    driver.select(payload: "slave x 10.0.0.7 6379 @ sessions 10.0.0.1 6379")
    #expect(driver.polls.map(\.withLists) == [true])
  }

  /// No event ends the flag `disconnected`, and locks wait while no replica is available.
  @Test(arguments: [false, true]) func aDisconnectedReplicaIsRereadUntilItIsMarked(isMarked: Bool) {
    var driver = Driver.withReplicas()
    var replica = ReplicaRecord(address: Driver.b)
    replica.runID = "run-b"
    func answer(_ driver: inout Driver) {
      let due = driver.openPolls
      driver.openPolls = []
      for poll in due {
        let number = (Driver.sentinels.firstIndex(of: poll.sentinel) ?? 0) + 1
        driver.poll(number, names: Driver.a, replicas: poll.withLists ? [replica] : nil)
      }
    }
    driver.pass(70_000) { answer(&$0) }
    var lost = replica
    lost.flags = isMarked ? [.disconnected, .subjectivelyDown] : .disconnected
    for number in 1...3 { driver.poll(number, names: Driver.a, replicas: [lost]) }
    #expect(driver.view.roster?.availableCount == 0)
    driver.polls = []
    driver.pass(2200) { answer(&$0) }
    #expect(driver.polls.count(where: \.withLists) == (isMarked ? 0 : 3))
    #expect(driver.view.roster?.availableCount == (isMarked ? 0 : 1))
  }

  @Test func deadMasterIsProbedRarelyOnceMarkedDown() {
    var driver = Self.idle { $0.policy.usesFastFailover = false }
    driver.nodes[Driver.a] = .dead
    driver.report(.closed)
    driver.announce(2, "+sdown", FenceTests.aboutA)
    driver.probes = []
    driver.pass(1000)
    #expect(driver.probes.count >= 8, "it may be restarted at any moment")
    driver.announce(1, "+sdown", FenceTests.aboutA)
    driver.pass(40)
    driver.probes = []
    driver.pass(1200)
    #expect(driver.probes.count == 2)
    driver.probes = []
    driver.announce(1, "-sdown", FenceTests.aboutA)
    #expect(driver.probes == [Driver.a])
  }
}
