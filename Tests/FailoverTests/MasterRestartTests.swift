// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Failover

/// The rule: a restarted master is not served while a replica may have more data.
@Suite struct MasterRestartTests {
  private typealias Driver = TrackerDriver

  private static func orphan(at offset: UInt64) -> Driver.Node {
    .says(NodeIdentity(role: "slave", runID: "run-b", offset: offset, replicationID: "history-1"))
  }

  private static func poll(_ driver: inout Driver) {
    for number in 1...3 {
      driver.poll(number, names: Driver.a, replicas: [ReplicaRecord(address: Driver.b)])
    }
  }

  /// Restarts a master that was last probed at offset 1000.
  private static func restart(
    as master: Driver.Node = .master("run-a2"), replica: Driver.Node = orphan(at: 1000),
    after delay: Int64 = 0, maintenance: Maintenance = .none, isFast: Bool = true
  ) -> Driver {
    var driver = Driver { $0.policy.usesFastFailover = isFast }
    driver.downAfterMilliseconds = 5000
    driver.nodes[Driver.a] = .says(
      NodeIdentity(
        role: "master", runID: "run-a", offset: 1000, replicationID: "history-1",
        maintenance: maintenance))
    driver.pass(100, each: poll)
    driver.nodes = [Driver.a: delay > 0 ? .dead : master, Driver.b: replica]
    driver.report(.closed)
    driver.pass(delay, each: poll)
    driver.nodes[Driver.a] = master
    driver.pass(1000, tick: 50, each: poll)
    return driver
  }

  @Test(arguments: TestRun.seeds(1...30))
  func aMasterIsReplacedUnlessItProvesThatItHasAllData(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let offset = 1000 + random.number(in: 0..<3)
    // Only a snapshot has an offset.
    let loaded = random.oneIn(3) ? nil : 999 + random.number(in: 0..<4)
    let driver = Self.restart(
      as: loaded.map { .promoted("run-a2", at: Int64($0) + 1) } ?? .master("run-a2"),
      replica: Self.orphan(at: UInt64(offset)), after: Int64(random.number(in: 0..<4) * 70),
      maintenance: random.oneIn(2) ? .marked : .none)
    let isStale = loaded ?? 0 < offset
    #expect(driver.views.contains { $0.runID == "run-a2" } == !isStale)
    #expect((driver.tracker.hold != nil) == isStale)
    #expect(driver.commanded.count == (isStale ? 1 : 0))
  }

  @Test func noServerIsTouchedWithoutFastFailover() {
    let driver = Self.restart(isFast: false)
    #expect(driver.tracker.hold == nil && driver.commanded.isEmpty && driver.isServing)
  }

  @Test func aLaggingReplicaDoesNotBeatAnAppendOnlyFile() {
    #expect(Self.restart(replica: Self.orphan(at: 10)).isServing)
  }

  @Test func theHoldEndsIfTheReplicaDiesButNotIfItIsSilent() {
    var driver = Self.restart()
    driver.nodes[Driver.b] = .frozen
    driver.pass(4000, tick: 100, each: Self.poll)
    #expect(driver.tracker.hold != nil)
    driver.nodes[Driver.b] = .dead
    driver.pass(1000, tick: 100, each: Self.poll)
    #expect(driver.tracker.hold == nil && driver.isServing)
  }

  @Test(arguments: [true, false], [0, 3000] as [Int64])
  func aFailedPromotionIsNotRolledBackToOlderData(isFast: Bool, downtime: Int64) {
    var driver = Driver.crashed { $0.policy.usesFastFailover = isFast }
    driver.promoteB()
    driver.lose(1)
    driver.pass(downtime, tick: 100, each: RollbackTests.survivors)
    driver.nodes[Driver.a] = .master("run-a2")
    driver.pass(20_000, tick: 100, each: RollbackTests.survivors)
    #expect(driver.view.address == (isFast ? Driver.b : Driver.a))
    #expect(driver.tracker.hold?.address == (isFast ? Driver.a : nil))
  }

  @Test func theHoldDoesNotTimeOutIntoALoss() throws {
    var driver = Self.restart()
    var master = NodeIdentity(role: "master", runID: "run-a2")
    master.uptimeMilliseconds = 3 * MasterHold.millisecondsMax
    driver.nodes[Driver.a] = .says(master)
    driver.pass(master.uptimeMilliseconds, tick: 1000, each: Self.poll)
    #expect(try #require(driver.tracker.hold).applies(to: master))
    #expect(!driver.views.contains { $0.runID == "run-a2" })
  }
}
