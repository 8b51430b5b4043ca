// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// A sentinel that lost its file comes back by another id, a container by the old id at another
/// address. The others hear of it two seconds later.
@Suite struct SentinelIdentityTests {
  typealias Driver = TrackerDriver

  static let a = Driver.a
  static let b = Driver.b
  static let replicas = [ReplicaRecord(address: b), ReplicaRecord(address: Driver.c)]

  /// Each sentinel lists the two others.
  static func settled() -> Driver {
    var driver = Driver()
    for number in 1...3 {
      let peers = (1...3).filter { $0 != number }.map {
        PeerSentinel(address: Driver.sentinels[$0 - 1], id: "id-\($0)")
      }
      driver.poll(number, names: a, peers: peers, replicas: replicas)
    }
    return driver
  }

  @Test func replacedIDDoesNotCountTowardMajority() {
    var driver = Self.settled()
    driver.lose(3)
    driver.poll(3, names: Self.a, id: "new")
    #expect(driver.tracker.status.sentinelsKnown == 3)

    driver.lose(2)
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.promoteB()
    #expect(driver.view.isProvisional)
    driver.poll(1, names: Self.b, epoch: 2, flags: .failoverInProgress, state: "reconf_slaves")
    driver.poll(3, names: Self.b, epoch: 2, id: "new")
    #expect(driver.view.state == .serving(isProvisional: false), "two of three")
  }

  static let changes = [
    ("+sentinel", "sentinel new 10.0.1.9 26379 @ sessions 10.0.0.1 6379"),
    ("+sentinel-invalid-addr", "sentinel id-2 10.0.1.2 26379 @ sessions 10.0.0.1 6379"),
    ("+sentinel-address-switch", "master sessions 10.0.0.1 6379 ip 10.0.1.9 port 26379 for id-2"),
  ]

  @Test(arguments: changes) func membershipEventFetchesListsFromItsSender(
    name: String, payload: String
  ) {
    var driver = Self.settled()
    driver.polls = []
    driver.announce(1, name, payload)
    #expect(driver.polls.map(\.sentinel) == [Driver.sentinels[0]])
    #expect(driver.polls.map(\.withLists) == [true])
  }

  @Test func movedSentinelIsWatchedImmediately() {
    var driver = Self.settled()
    let there = NodeAddress(host: "10.0.1.9", port: 26379)
    driver.lose(2)
    driver.announce(1, "+sentinel-address-switch", Self.changes[2].1)
    driver.poll(1, names: Self.a, peers: [PeerSentinel(address: there, id: "id-2")])
    #expect(driver.watched == Driver.sentinels + [there])
    driver.send(
      .sentinelPolled(
        SentinelPoll(
          address: there, id: "id-2", record: MasterRecord(configEpoch: 1), master: Self.a)))
    #expect(driver.tracker.status.sentinelsReachable == 3)
    #expect(driver.tracker.status.sentinelsKnown == 3)
  }

  /// It lists nobody, and names whom its first configuration does.
  @Test func recreatedSentinelIsNotMajorityByItself() {
    var driver = Self.settled()
    driver.nodes[Self.b] = .master("run-b")
    for number in 1...3 { driver.poll(number, names: Self.b, epoch: 2) }
    #expect(driver.view.address == Self.b)
    driver.lose(2)
    driver.lose(3)
    driver.pass(100_000, tick: 100) {
      $0.poll(1, names: Self.a, epoch: 0, id: "new", peers: [])
    }
    #expect(driver.view.address == Self.b, "a has come back, and says that it is master")
    #expect(driver.view.generation == 2)
  }

  @Test func recreatedSentinelGetsNoFailoverRequest() {
    var driver = Self.settled()
    #expect(driver.tracker.status.sentinelsToCommand.map(\.id) == ["id-1", "id-2", "id-3"])
    driver.poll(1, names: Self.a, epoch: 0, id: "id-0")
    driver.lose(3)
    #expect(driver.tracker.status.sentinelsToCommand.map(\.id) == ["id-2"])
    driver.poll(1, names: Self.a, id: "id-0")
    #expect(driver.tracker.status.sentinelsToCommand.map(\.id) == ["id-0", "id-2"])
  }

  /// Epochs begin anew then, below ours.
  @Test func aFailoverIsFollowedAfterAllHaveLostTheirFiles() {
    var driver = Driver()
    driver.nodes[Self.a] = .master(at: 1000)
    driver.nodes[Self.b] = .replica(at: 1000)
    for number in 1...3 {
      driver.poll(number, names: Self.a, epoch: 5, replicas: Self.replicas)
    }
    for number in 1...3 {
      driver.lose(number)
      driver.poll(number, names: Self.a, epoch: 0, id: "new-\(number)", replicas: Self.replicas)
    }
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.promoteB()
    #expect(driver.view.address == Self.b)
    driver.pass(6000) {
      for number in 1...3 { $0.poll(number, names: Self.b, epoch: 1, id: "new-\(number)") }
    }
    #expect(driver.view.generation == 2)
    #expect(driver.view.state == .serving(isProvisional: false))
    #expect(driver.view.fence == nil)
  }
}
