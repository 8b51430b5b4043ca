// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Writes pause while `redis.address` may mean another master.
struct AddressFenceTests {
  private struct Driver {
    static let node = NodeAddress(host: "redis", port: 6379)
    var tracker = FixedTracker(address: node)
    var now: Int64 = 0
    var runID = "r1"
    var isAddressUnchecked = false

    init() { pass(100) }

    /// Answers a resulting probe immediately.
    mutating func send(_ event: TrackerEvent, doubt: AddressDoubt? = nil) {
      guard tracker.handle(event, nowMilliseconds: now).contains(.probe(Self.node)) else { return }
      var identity = NodeIdentity(role: "master", runID: runID)
      (identity.doubt, identity.isAddressUnchecked) = (doubt, isAddressUnchecked)
      _ = tracker.handle(.nodeProbed(Self.node, identity), nowMilliseconds: now)
    }

    mutating func pass(_ milliseconds: Int64, doubt: AddressDoubt? = nil) {
      for _ in 0..<milliseconds / 10 {
        now += 10
        send(.tick, doubt: doubt)
      }
    }
  }

  private static let other = NodeAddress(host: "10.0.0.2", port: 6379)

  @Test func alternatingAnswersKeepWritesPaused() {
    var driver = Driver()
    driver.pass(1600, doubt: .otherMaster(Self.other))
    for _ in 0..<5 {
      driver.pass(200, doubt: .otherMaster(Self.other))
      driver.pass(1500)
      #expect(driver.tracker.view.isServing && driver.tracker.view.fence?.number == 1)
    }
    driver.pass(700)
    #expect(driver.tracker.view.allowsLocks && driver.tracker.view.generation == 1)
  }

  @Test func aStaleAnswerPausesWritesOnlyUntilTheNextOne() {
    var driver = Driver()
    driver.pass(1600, doubt: .previousMaster(Self.other))
    #expect(driver.tracker.view.isFenced)
    driver.pass(110)
    #expect(!driver.tracker.view.isFenced)
  }

  @Test func anAnswerOnTheOpenConnectionDoesNotEndThePause() {
    var driver = Driver()
    driver.pass(1600, doubt: .previousMaster(Self.other))
    driver.isAddressUnchecked = true
    driver.pass(3000)
    #expect(driver.tracker.view.isFenced)
  }

  @Test func aMoveEndsThePause() {
    var driver = Driver()
    driver.pass(1600, doubt: .otherMaster(Self.other))
    driver.runID = "r2"
    driver.pass(110)
    #expect(driver.tracker.view.allowsLocks && driver.tracker.view.generation == 2)
  }

  @Test func aDataConnectionToAnotherProcessPausesWritesUntilTheAddressIsChecked() {
    var driver = Driver()
    let report = LinkReport(generation: 1, event: .runIDChanged("r2"))
    driver.send(.linkReported(report))
    driver.pass(AddressDoubt.checkMilliseconds - 10)
    #expect(driver.tracker.view.isFenced)
    driver.pass(120)
    #expect(!driver.tracker.view.isFenced)
  }
}
