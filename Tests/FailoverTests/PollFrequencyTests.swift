// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// All hosts ask the same sentinels and nodes at the same moment: each asks only what it needs.
@Suite struct PollFrequencyTests {
  typealias Driver = TrackerDriver

  /// All is well, and the lists are some seconds old.
  private static func idle() -> Driver {
    var driver = Driver.withReplicas()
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

  @Test func deadMasterIsProbedRarelyOnceMarkedDown() {
    var driver = Self.idle()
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
