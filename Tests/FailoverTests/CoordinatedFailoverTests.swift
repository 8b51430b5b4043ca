// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Valkey 9's `SENTINEL FAILOVER name COORDINATED`: the master itself hands over, and follows. As
/// the leader announces that, it has both nodes close all connections.
@Suite struct CoordinatedFailoverTests {
  typealias Driver = TrackerDriver

  static let a = Driver.a
  static let b = Driver.b
  static let flags: InstanceFlags = [.failoverInProgress, .coordinatedFailover]

  /// `b` is master, `a` its replica, and no sentinel has said so.
  static func handedOver() -> Driver {
    var driver = Driver.planned()
    driver.poll(1, names: a, flags: flags, state: "wait_start")
    driver.select()
    driver.change(a, to: ReplicaCountTests.follower(isLinked: true))
    driver.promoteB()
    return driver
  }

  @Test func switchesOnceLeaderReportsPromotion() {
    var driver = Self.handedOver()
    driver.pass(500) { $0.poll(1, names: Self.a, flags: Self.flags, state: "wait_promotion") }
    #expect(driver.view.generation == 1, "commands under way would be cut off")
    #expect(driver.view.fence != nil)
    driver.announce(1, "+promoted-slave", FenceTests.bOfA)
    driver.poll(1, names: Self.b, epoch: 2, flags: Self.flags, state: "reconf_slaves")
    #expect(driver.view.generation == 1, "connections are being closed")
    driver.pass(200)
    #expect(driver.view.address == Self.b)
    #expect(driver.view.state == .serving(isProvisional: false))
    #expect(driver.view.fence == nil)
    #expect(!driver.view.areReplicasAwaited, "the former master follows already")
    #expect(driver.timelines.last?.kind == .planned)
  }

  /// The others name the old master for half a minute, which is none any more.
  @Test func switchesOnNodeRolesIfLeaderIsLost() {
    var driver = Self.handedOver()
    #expect(driver.view.generation == 1)
    driver.lose(1)
    driver.pass(5000, each: RollbackTests.survivors)
    #expect(driver.view.address == Self.b)
    #expect(driver.view.isProvisional)
    #expect(driver.view.fence == nil)
  }
}
