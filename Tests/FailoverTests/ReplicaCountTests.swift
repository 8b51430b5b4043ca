// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Which replicas must have a write (`durability.replicas: all`).
@Suite struct ReplicaCountTests {
  typealias Driver = TrackerDriver

  static let a = Driver.a
  static let b = Driver.b
  static let c = Driver.c

  @Test func emptyListFromNewSentinelDoesNotLowerCount() {
    var driver = Driver.withReplicas()
    driver.poll(3, names: Self.a, id: "new", replicas: [])
    #expect(driver.view.replicaCount == 2)
    #expect(driver.tracker.status.replicas.count == 2)
  }

  /// `a`, as a replica of `b`.
  static func follower(isLinked: Bool) -> Driver.Node {
    .says(
      NodeIdentity(
        role: "slave", runID: "run-a", replicationID: "history-2", master: b,
        isLinkedToMaster: isLinked))
  }

  /// What the former master says some seconds after a planned failover, how many replicas must have
  /// a write, and whether some are on their way.
  static let formers: [(node: Driver.Node, count: Int, isAwaited: Bool)] = [
    (.master(at: 2000), 1, true), (follower(isLinked: false), 1, true), (.frozen, 1, true),
    (follower(isLinked: true), 2, false), (.dead, 2, false),
  ]

  @Test(arguments: formers.indices) func aFormerMasterCountsOnceItFollows(index: Int) {
    let row = Self.formers[index]
    var driver = Driver.planned(selecting: true)
    #expect(driver.view.replicaCount == 2)
    driver.promoteB()
    #expect(driver.view.replicaCount == 1, "the lists are of before")
    #expect(driver.view.areReplicasAwaited)
    let replicas = [ReplicaRecord(address: Self.a), ReplicaRecord(address: Self.c)]
    for number in 1...3 { driver.poll(number, names: Self.b, epoch: 2, replicas: replicas) }
    driver.nodes[Self.a] = row.node
    driver.pass(4000)
    #expect(driver.view.replicaCount == row.count)
    #expect(driver.view.areReplicasAwaited == row.isAwaited)
    driver.pass(60_000)
    #expect(driver.view.replicaCount == 2, "it is not waited for without end")
    #expect(!driver.view.areReplicasAwaited)
  }

  /// Sentinel makes it a replica some ten seconds after it is back.
  @Test func aFormerMasterThatIsRestartedIsAwaitedAgain() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    let replicas = [ReplicaRecord(address: Self.a), ReplicaRecord(address: Self.c)]
    for number in 1...3 { driver.poll(number, names: Self.b, epoch: 2, replicas: replicas) }
    driver.nodes[Self.a] = .dead
    driver.pass(2000)
    #expect(!driver.view.areReplicasAwaited)
    driver.nodes[Self.a] = .master(at: 0)
    driver.pass(2000)
    #expect(driver.view.areReplicasAwaited)
    #expect(driver.view.replicaCount == 1)
  }

  /// The sentinel that leads the failover names the new master and still lists it for a while.
  @Test func newMasterIsNotCountedAsItsOwnReplica() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    let replicas = [ReplicaRecord(address: Self.b), ReplicaRecord(address: Self.c)]
    driver.poll(1, names: Self.b, epoch: 2, replicas: replicas)
    #expect(driver.view.replicaCount == 1)
  }

  /// The replicas that are listed beside the former master, and how many must have a write.
  static let others: [(replicas: [ReplicaRecord], count: Int)] = [
    ([], 1), ([ReplicaRecord(address: c, priority: 0)], 1),
    // Sentinel would promote the former master.
    ([ReplicaRecord(address: c, priority: 200)], 2),
    ([ReplicaRecord(address: c, flags: .subjectivelyDown)], 2),
  ]

  @Test(arguments: others.indices) func formerMasterCountsIfSentinelWouldPreferIt(index: Int) {
    let row = Self.others[index]
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    for number in 1...3 {
      driver.poll(
        number, names: Self.b, epoch: 2, replicas: [ReplicaRecord(address: Self.a)] + row.replicas)
    }
    #expect(driver.view.replicaCount == row.count)
    #expect(driver.view.areReplicasAwaited)
  }

  @Test func aDeadMasterIsNotAwaited() {
    var driver = Driver.crashed()
    driver.promoteB()
    #expect(driver.view.address == Self.b)
    #expect(driver.view.replicaCount == 2, "it may be promoted once it is back")
    #expect(!driver.view.areReplicasAwaited)
  }
}
